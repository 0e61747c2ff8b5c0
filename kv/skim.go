package kv

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/synadia-io/orbit.go/jetstreamext"

	"github.com/regent/regent/policy"
)

// Limits of one answer. It is short enough for a slow link, and for the memory of the server.
const (
	skimMax      = 1000
	skimBytesMax = 256 << 10
)

// skim returns some of the messages that follow seq. It is many times quicker than scan, but needs the right to DIRECT.GET.
// Any replica may answer, and a replica may lack messages. So the result ends at the first gap or error, and the
// caller must ask the leader for the rest.
func (s stream) skim(ctx context.Context, seq policy.Revision) (found []message) {
	ctx, cancel := s.limitAttempt(ctx)
	defer cancel()
	js, err := jetstream.NewWithAPIPrefix(s.nc, s.api)
	if err != nil {
		return nil
	}
	answers, err := jetstreamext.GetBatch(ctx, js, s.name, skimMax, jetstreamext.GetBatchSeq(uint64(seq+1)), jetstreamext.GetBatchMaxBytes(skimBytesMax))
	if err != nil {
		return nil
	}
	for m, err := range answers {
		if seq++; err != nil || m.Sequence != uint64(seq) {
			break
		}
		found = append(found, message{Subject: m.Subject, Seq: seq, Data: m.Data, Time: m.Time})
	}
	return found
}
