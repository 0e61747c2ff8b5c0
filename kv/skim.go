package kv

import (
	"context"
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
)

// skim returns the sequences and the data of up to n messages that follow seq. It needs only one request, but also the right
// to DIRECT.GET. Any replica may answer, and a replica may lack messages. So the result ends at the first gap or error, and
// the caller must ask the leader for the rest. jetstreamext.GetBatch is not used, because it receives each message twice.
func (s stream) skim(ctx context.Context, seq policy.Revision, n int) (found []message) {
	ctx, cancel := s.limitAttempt(ctx)
	defer cancel()
	answers, err := s.nc.SubscribeSync(s.nc.NewInbox())
	if err != nil {
		return nil
	}
	defer func() { _ = answers.Unsubscribe() }()
	if s.nc.PublishRequest(s.api+".DIRECT.GET."+s.name, answers.Subject, fmt.Appendf(nil, `{"seq":%d,"batch":%d}`, seq+1, n)) != nil {
		return nil
	}
	for {
		m, err := answers.NextMsgWithContext(ctx)
		if seq++; err != nil || m.Header.Get(jetstream.SequenceHeader) != strconv.FormatUint(uint64(seq), 10) { // the last answer has none
			return found
		}
		found = append(found, message{Seq: seq, Data: m.Data})
	}
}
