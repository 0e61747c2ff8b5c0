package embedded

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/embedded/internal/natsd"
)

var fastTiming = natsd.Timing{
	IgnoreRemoved: 2 * time.Second,
	ElectionMin:   300 * time.Millisecond, ElectionMax: 600 * time.Millisecond,
	CampaignMin: 30 * time.Millisecond, CampaignMax: 150 * time.Millisecond,
	Heartbeat:  100 * time.Millisecond,
	LostQuorum: 1200 * time.Millisecond, LostQuorumCheck: 1200 * time.Millisecond,
}

func TestRaftTimersAreConsistentForEveryLease(t *testing.T) {
	for _, lease := range []time.Duration{0, time.Second, 3 * time.Second, 10 * time.Second, 30 * time.Second, time.Hour} {
		slowest := natsd.Stock
		slowest.IgnoreRemoved = fastTiming.IgnoreRemoved
		switch v := timingFor(lease); {
		case v.ElectionMin < 3*v.Heartbeat:
			t.Errorf("%v: two lost heartbeats cause an election", lease)
		case v.ElectionMax <= v.ElectionMin || v.CampaignMax <= v.CampaignMin:
			t.Errorf("%v: no room for chance, elections would collide", lease)
		case v.LostQuorum < v.ElectionMax:
			t.Errorf("%v: a leader resigns before others could want it to", lease)
		case lease <= 3*time.Second && v != fastTiming, lease == time.Hour && v != slowest:
			t.Errorf("%v: %+v", lease, v)
		}
	}
}

func TestElectionTimeoutsAreFarEnoughApartForSlowDisks(t *testing.T) {
	for rank, fsync := range []time.Duration{200 * time.Millisecond, 50 * time.Millisecond, 20 * time.Millisecond} {
		own, next := staggerByRank(fastTiming, rank, fsync), staggerByRank(fastTiming, rank+1, fsync)
		if own.ElectionMin <= 8*fsync || own.ElectionMax <= own.ElectionMin || next.ElectionMin-own.ElectionMax <= 4*fsync {
			t.Errorf("rank %d has %+v, the next %+v", rank, own, next)
		}
	}
}

func TestRaftTimersAreSetOncePerProcess(t *testing.T) {
	var out bytes.Buffer
	log := slog.New(slog.NewTextHandler(&out, nil))
	first := chooseTiming(fastTiming, log)
	if got := chooseTiming(timingFor(time.Hour), log); got != first || !strings.Contains(out.String(), "share the election timers") {
		t.Errorf("%+v after %+v: %s", got, first, &out)
	}
}
