package embedded

import (
	"log/slog"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// linkedAtStart was read before any server of this process could be started.
var linkedAtStart = currentTiming()

// If this fails, a new nats-server has renamed or changed its timers: look at
// server/raft.go, measure again, and adapt stockTiming and the names.
func TestRaftTimingIsWhatWeKnow(t *testing.T) {
	if linkedAtStart != stockTiming {
		t.Errorf("nats-server %s has %+v, expected %+v", server.VERSION, linkedAtStart, stockTiming)
	}
}

func TestTimingRelations(t *testing.T) {
	for _, lease := range []time.Duration{0, time.Second, 3 * time.Second, 10 * time.Second, 30 * time.Second, time.Hour} {
		switch v := timingFor(lease); {
		case v.ElectionMin < 3*v.Heartbeat:
			t.Errorf("%v: two lost heartbeats cause an election", lease)
		case v.ElectionMax <= v.ElectionMin || v.CampaignMax <= v.CampaignMin:
			t.Errorf("%v: no room for chance, elections would collide", lease)
		case v.LostQuorum < v.ElectionMax:
			t.Errorf("%v: a leader resigns before others could want it to", lease)
		case lease <= 3*time.Second && v != fastTiming, lease == time.Hour && v != stockTiming:
			t.Errorf("%v: %+v", lease, v)
		}
	}
}

func TestTurnsLeaveTimeForSlowDisks(t *testing.T) {
	for rank, fsync := range []time.Duration{200 * time.Millisecond, 50 * time.Millisecond, 20 * time.Millisecond} {
		own, next := fastTiming.inTurn(rank, fsync), fastTiming.inTurn(rank+1, fsync)
		if own.ElectionMin <= 8*fsync || own.ElectionMax <= own.ElectionMin || next.ElectionMin-own.ElectionMax <= 4*fsync {
			t.Errorf("rank %d has %+v, the next %+v", rank, own, next)
		}
	}
}

func TestTimingIsChosenOnce(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	linked, chosen := currentTiming(), timing.chosen
	t.Cleanup(func() {
		linked.apply()
		timing.chosen = chosen
	})
	for _, lease := range []time.Duration{time.Hour, 3 * time.Second} {
		stockTiming.apply()
		timing.chosen = raftTiming{}
		chooseTiming(timingFor(lease), log)
		chooseTiming(timingFor(10*time.Second), log)
		if got := currentTiming(); got != timingFor(lease) {
			t.Errorf("%v: %+v", lease, got)
		}
	}

	timing.chosen = raftTiming{}
	stockTiming.apply()
	lostQuorumCheck++ // as if nats-server had other values
	moved := currentTiming()
	chooseTiming(timingFor(0), log)
	if currentTiming() != moved {
		t.Error("unknown timers were touched")
	}
}
