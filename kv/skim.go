package kv

import (
	"context"
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
)

// skim returns the sequences and the data of up to n messages that follow seq. It needs only one request, but also the right
// to DIRECT.GET. Any replica may answer, and a replica may lack messages. So the result ends at the first gap or error, and
// the caller must ask the leader for the rest. jetstreamext.GetBatch is not used, because it receives each message twice.
func (s stream) skim(ctx context.Context, seq policy.Revision, n int) (found []message) {
	ctx, cancel := s.limitAttempt(ctx)
	defer cancel()
	answers := make(chan *nats.Msg, n+1) // one more ends the batch; it has no sequence
	sub, err := s.nc.ChanSubscribe(s.nc.NewInbox(), answers)
	if err != nil {
		return nil
	}
	defer func() { _ = sub.Unsubscribe() }()
	if s.nc.PublishRequest(s.api+".DIRECT.GET."+s.name, sub.Subject, fmt.Appendf(nil, `{"seq":%d,"batch":%d}`, seq+1, n)) != nil {
		return nil
	}
	for {
		select {
		case <-ctx.Done():
			return found
		case m := <-answers:
			if seq++; m.Header.Get(jetstream.SequenceHeader) != strconv.FormatUint(uint64(seq), 10) {
				return found
			}
			found = append(found, message{Seq: seq, Data: m.Data})
		}
	}
}
