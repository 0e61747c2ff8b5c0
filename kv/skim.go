package kv

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
)

// A batch delays all else on its link, such as the renewals of a node. So batches grow only while they are quick.
const (
	skimMax   = 1024 // messages
	skimBytes = 1024 // for each message that a batch asks for; the server ends the batch when it has sent that much
	skimQuick = 100 * time.Millisecond
)

// skimSize is how many messages the next batch asks for.
type skimSize int

// after returns the size that follows a batch of n messages.
func (size skimSize) after(n int, took time.Duration) skimSize {
	switch {
	case n == 0: // a smaller batch may end before the gap, or in time
		return eventReaders
	case took > 2*skimQuick:
		return max(size/2, eventReaders)
	case took < skimQuick && n == int(size):
		return min(2*size, skimMax)
	}
	return size
}

// skimAll passes batches of the messages after seq to a function, until that fails or the smallest batch is empty.
func (s stream) skimAll(ctx context.Context, seq policy.Revision, each func([]message) error) error {
	for size := skimSize(eventReaders); ; {
		began := time.Now()
		found := s.skim(ctx, seq, int(size))
		if len(found) == 0 && size == eventReaders {
			return nil
		}
		seq, size = seq+policy.Revision(len(found)), size.after(len(found), time.Since(began))
		if err := each(found); err != nil {
			return err
		}
	}
}

// skim returns the sequences and the data of up to n messages that follow seq. It needs only one request, but also the right
// to DIRECT.GET. Any replica may answer, and a replica may lack messages. So the result is empty if it would have a gap, or after an error,
// and the caller must ask the leader for the rest. jetstreamext.GetBatch is not used, because it receives each message twice.
func (s stream) skim(ctx context.Context, seq policy.Revision, n int) (found []message) {
	ctx, cancel := s.limitAttempt(ctx)
	defer cancel()
	answers := make(chan *nats.Msg, n+1) // one more ends the batch
	sub, err := s.nc.ChanSubscribe(s.nc.NewInbox(), answers)
	if err != nil {
		return nil
	}
	defer func() { _ = sub.Unsubscribe() }()
	request := fmt.Appendf(nil, `{"seq":%d,"batch":%d,"max_bytes":%d,"no_hdr":true}`, seq+1, n, n*skimBytes) // headers cost more than the events
	if s.nc.PublishRequest(s.api+".DIRECT.GET."+s.name, sub.Subject, request) != nil {
		return nil
	}
	for found = make([]message, 0, n); ; {
		select {
		case <-ctx.Done():
			return nil
		case m := <-answers:
			switch {
			case m.Header.Get("Status") == "":
				seq++
				found = append(found, message{Seq: seq, Data: m.Data})
			case m.Header.Get(jetstream.LastSequenceHeader) == strconv.FormatUint(uint64(seq), 10): // the end of the batch fits the count
				return found
			default:
				return nil
			}
		}
	}
}
