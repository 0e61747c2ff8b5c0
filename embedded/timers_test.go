package embedded

import (
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// timingAtStart holds nats-server's timers from before any test has started a server.
var timingAtStart = currentTiming()

var fastTiming = raftTiming{
	electionMin: 300 * time.Millisecond, electionMax: 600 * time.Millisecond,
	campaignMin: 30 * time.Millisecond, campaignMax: 150 * time.Millisecond,
	heartbeat:  100 * time.Millisecond,
	lostQuorum: 1200 * time.Millisecond, lostQuorumCheck: 1200 * time.Millisecond,
}

// If this test fails, a new version of nats-server has renamed or changed its timers. Read its
// server/raft.go, measure again, and update stockTiming and the timer names.
func TestStockRaftTimersAreUnchanged(t *testing.T) {
	if timingAtStart != stockTiming {
		t.Errorf("nats-server %s has %+v, expected %+v", server.VERSION, timingAtStart, stockTiming)
	}
}

func TestRaftTimersAreConsistentForEveryLease(t *testing.T) {
	for _, lease := range []time.Duration{0, time.Second, 3 * time.Second, 10 * time.Second, 30 * time.Second, time.Hour} {
		switch v := timingFor(lease); {
		case v.electionMin < 3*v.heartbeat:
			t.Errorf("%v: two lost heartbeats cause an election", lease)
		case v.electionMax <= v.electionMin || v.campaignMax <= v.campaignMin:
			t.Errorf("%v: no room for chance, elections would collide", lease)
		case v.lostQuorum < v.electionMax:
			t.Errorf("%v: a leader resigns before others could want it to", lease)
		case lease <= 3*time.Second && v != fastTiming, lease == time.Hour && v != stockTiming:
			t.Errorf("%v: %+v", lease, v)
		}
	}
}

func TestElectionTimeoutsAreFarEnoughApartForSlowDisks(t *testing.T) {
	for rank, fsync := range []time.Duration{200 * time.Millisecond, 50 * time.Millisecond, 20 * time.Millisecond} {
		own, next := fastTiming.staggerByRank(rank, fsync), fastTiming.staggerByRank(rank+1, fsync)
		if own.electionMin <= 8*fsync || own.electionMax <= own.electionMin || next.electionMin-own.electionMax <= 4*fsync {
			t.Errorf("rank %d has %+v, the next %+v", rank, own, next)
		}
	}
}

func TestRaftTimersAreSetOncePerProcess(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	linked, before := currentTiming(), chosen
	t.Cleanup(func() {
		linked.apply()
		if chosen = before; before == (raftTiming{}) {
			chooseOnce = sync.Once{}
		}
	})
	for _, lease := range []time.Duration{time.Hour, 3 * time.Second} {
		stockTiming.apply()
		chooseOnce = sync.Once{}
		chooseTiming(timingFor(lease), log)
		chooseTiming(timingFor(10*time.Second), log)
		if got := currentTiming(); got != timingFor(lease) {
			t.Errorf("%v: %+v", lease, got)
		}
	}

	chooseOnce = sync.Once{}
	stockTiming.apply()
	lostQuorumCheck++ // as if nats-server had other values
	moved := currentTiming()
	chooseTiming(timingFor(0), log)
	if currentTiming() != moved {
		t.Error("unknown timers were touched")
	}
}
