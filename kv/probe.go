package kv

import (
	"context"
	"time"

	"github.com/google/uuid"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
)

const probeKey = "probe"

// probeAgain is the time after which an unanswered probe is sent again. A store that works answers far sooner,
// and a failover waits at most this long after a new leader has begun.
const probeAgain = time.Second

// Probe writes to the key "probe". Only an acknowledged write proves that the store works: a stuck stream
// can look healthy, and a leader that was cut off still answers reads. The returned revision is later than
// every write that was acknowledged before the call.
func (s *Store) Probe(ctx context.Context) (policy.Revision, error) {
	ctx, cancel := context.WithTimeout(ctx, writeMax)
	defer cancel()
	value, _ := policy.EncodeJSON(object{"by": s.opts.Node, "v": policy.RecordVersion}) // can't fail
	id := uuid.NewString()

	// If the leader changes, nobody may answer the write, and a failover would wait for writeMax although the next leader works.
	// A slow leader does answer, so the earlier attempts go on. The store applies only one of them, because they have one ID.
	acknowledged := make(chan policy.Revision, 1)
	again := func() {
		if seq, err := s.records.publish(ctx, s.message(probeKey, value, nil, id)); err == nil {
			async.Offer(acknowledged, policy.Revision(seq))
			cancel()
		}
	}
	go func() {
		for async.Sleep(ctx, probeAgain) {
			go again()
		}
	}()

	rev, _, err := s.write(ctx, s.records, probeKey, value, nil, id)
	select {
	case later := <-acknowledged:
		return later, nil
	default:
		return rev, err
	}
}
