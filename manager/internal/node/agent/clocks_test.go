package agent

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/kvtest"
)

// offClock simulates the clock of another host: the uptime differs, and the date is wrong by years.
type offClock struct {
	Clock
	up   time.Duration
	date time.Duration
}

func (c offClock) Now() machine.Instant { return c.Clock.Now().Add(c.up) }
func (c offClock) Wall() int64          { return c.Clock.Wall() + c.date.Milliseconds() }

const year = 365 * 24 * time.Hour

// cutStore and cutBus fail while the host is cut off.
type cutStore struct {
	*kvtest.Memory
	cut *atomic.Bool
}

func (s cutStore) CAS(ctx context.Context, w policy.Write) (policy.Revision, policy.Outcome, error) {
	if s.cut.Load() {
		return 0, policy.OutcomeUnknown, errDown
	}
	return s.Memory.CAS(ctx, w)
}

func (s cutStore) ReadVia(ctx context.Context, key policy.Key, _ bool) (policy.Record, error) {
	if s.cut.Load() {
		return policy.Record{}, errDown
	}
	return s.Memory.Read(ctx, key)
}

type cutBus struct {
	*bus
	cut *atomic.Bool
}

func (b cutBus) PublishHeartbeat(beat machine.Heartbeat, to ...node.Name) error {
	if b.cut.Load() {
		return errDown
	}
	return b.bus.PublishHeartbeat(beat, to...)
}

// Leases work between nodes whose dates are decades apart. The node that is cut off kills its app
// before the other node starts it.
func TestLeasesWorkWithClocksDecadesApart(t *testing.T) {
	for name, dates := range map[string][2]time.Duration{
		"owner ahead":     {30 * year, -40 * year},
		"owner behind":    {-40 * year, 30 * year},
		"beyond any date": {280 * year, -280 * year},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(r *rig) {
				var cut atomic.Bool
				n1 := r.boot("n1@h", func(o *setup) {
					o.Clock = offClock{r.clock, 9 * year, dates[0]}
					o.Store, o.Publish = cutStore{r.store, &cut}, cutBus{r.bus, &cut}.PublishHeartbeat
				})
				n2 := r.boot("n2@h", func(o *setup) { o.Clock = offClock{r.clock, 0, dates[1]} })
				n1.startApp(r.t)
				n1.await(r.t, "n1 runs the app", n1.runs)
				n2.startApp(r.t)
				cut.Store(true)
				off := time.Now()
				n2.await(r.t, "failover", n2.runs)
				first, second := n1.apps.last(), n2.apps.last()
				<-first.ended
				if !first.end.Before(second.begin) {
					r.t.Errorf("ended at %v, the next began at %v", first.end, second.begin)
				}
				if took, most := second.begin.Sub(off), lease.FailoverMax()+time.Duration(r.spec.Timeout); took > most {
					r.t.Errorf("failover took %v, at most %v are promised", took, most)
				}
				cut.Store(false)
				n1.await(r.t, "n1 is back", func(s *machine.Status) bool { return s.Session != "" })
				n1.await(r.t, "takeover", n1.runs)
			})
		})
	}
}
