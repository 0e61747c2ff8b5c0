package bus

// How do pulses pass a bad server? Under a short lease, there is no time to find out which server is bad. So each node sends
// and receives all pulses through two servers. If one server of a cluster is bad, each node still has a good one.

import (
	"context"
	"hash/maphash"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/async"
)

const (
	spareCheck    = 250 * time.Millisecond // how often the node looks whether its spare is still at another server
	sparePauseMax = 15 * time.Second       // between two searches, if no address leads to another server
)

// KeepSpare makes an alternate connection carry all pulses too, until ctx ends. Call SubscribePulses first.
func (b *Bus) KeepSpare(ctx context.Context) {
	reconnected := b.conn.NATS().StatusChanged(nats.CONNECTED)
	defer b.conn.NATS().RemoveStatusListener(reconnected)
	var sub *nats.Subscription
	use := func(nc *nats.Conn) {
		old := sub
		if b.spare.Swap(nc) == nc {
			return
		}
		sub = nil
		if nc != nil {
			sub, _ = nc.Subscribe(b.cluster.pulse(b.self, "*"), b.onPulse) // fails only if nc is closed, and then Alternate replaces it
		}
		if old != nil {
			_ = old.Unsubscribe() // likewise
		}
	}
	defer use(nil)
	for pause := spareCheck; ctx.Err() == nil; {
		nc := b.conn.spare()
		use(nc)
		if nc != nil {
			pause = spareCheck
			SleepToBeat(ctx, spareCheck)
		} else if async.ReceiveWithin(ctx, reconnected, pause) {
			pause = spareCheck
		} else if len(b.conn.alternates.list()) == 0 {
			pause = min(2*pause, sparePauseMax)
		}
	}
}

// publish sends through the main connection. It gives up at once if that would hold up the pulses for the spare:
// nats.go keeps a connection locked while it waits for a silent server.
func (b *Bus) publish(subject string, data []byte) error {
	if b.spare.Load() != nil && b.conn.current.Load().id == "" {
		return nats.ErrDisconnected
	}
	return b.conn.NATS().Publish(subject, data)
}

// recentMax is far more than the pulses that arrive between two copies of one.
const recentMax = 256

// recent knows the latest pulses. A repeated pulse is harmless, but each copy would get its own answers.
type recent struct {
	mu       sync.Mutex
	now, old map[uint64]bool
}

var recentSeed = maphash.MakeSeed()

func (r *recent) isNew(data []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	sum := maphash.Bytes(recentSeed, data)
	if r.now[sum] || r.old[sum] {
		return false
	}
	if r.now == nil || len(r.now) == recentMax {
		r.now, r.old = map[uint64]bool{}, r.now
	}
	r.now[sum] = true
	return true
}
