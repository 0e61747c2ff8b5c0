package embedded

import (
	"log/slog"
	"sync"
	"time"

	"github.com/regent/regent/embedded/internal/natsd"
)

// nats-server has no option for its raft timers. With the stock values, writes to the bucket fail
// for 4 to 9 s after the process that leads its stream dies (median 6.9 s, worst 8.6 s, measured
// with 2.15.2). That is longer than the lease of a node. With the values below it takes 0.35 to 0.5
// s, or 1.4 s on an overloaded host, and load causes no needless elections.

// timingFor returns the timing for a lease. Three heartbeats fit into the shortest election timeout.
// A leader that has lost its followers resigns before a node that uses it gives up its lease. Leases
// above 3 s are for slow disks, so they slow the timers down in proportion.
func timingFor(lease time.Duration) natsd.Timing {
	unit, stock := max(lease, 3*time.Second)/30, natsd.Stock // 100 ms by default
	return natsd.Timing{
		IgnoreRemoved:   2 * time.Second, // the cluster port keeps former voters out, and they may become voters again at once
		Heartbeat:       min(unit, stock.Heartbeat),
		ElectionMin:     min(3*unit, stock.ElectionMin),
		ElectionMax:     min(6*unit, stock.ElectionMax),
		CampaignMin:     min(3*unit/10, stock.CampaignMin),
		CampaignMax:     min(3*unit/2, stock.CampaignMax),
		LostQuorum:      min(12*unit, stock.LostQuorum),
		LostQuorumCheck: min(12*unit, stock.LostQuorumCheck),
	}
}

// staggerByRank gives each voter, by rank, its own time slot to start an election. Slow disks need this.
//
// A candidate calls fsync four times before it asks for votes, and a voter four times before it answers.
// At 50 ms per fsync, random timeouts would let two candidates split the vote again and again. So the
// first slot begins after more time than eight fsyncs take, and slots are more than four fsyncs apart.
func staggerByRank(t natsd.Timing, rank int, fsync time.Duration) natsd.Timing {
	wait := max(fsync, t.ElectionMin/6)
	t.ElectionMin = time.Duration(10+7*rank) * wait
	t.ElectionMax = t.ElectionMin + 2*wait
	return t
}

func (o *Options) raftTiming() natsd.Timing {
	t := timingFor(o.Lease)
	if len(o.Voters) <= 1 {
		return t
	}
	fsync := SlowSync(o.DataDir, t.ElectionMin/20)
	if fsync == 0 {
		return t
	}
	rank := 0
	for _, v := range o.Voters {
		if v.Name < o.Name {
			rank++
		}
	}
	t = staggerByRank(t, rank, fsync)
	o.Logger.Info("the disk is slow: this voter waits longer before an election", "fsync", fsync.Round(time.Millisecond), "wait", t.ElectionMin.Round(time.Millisecond))
	return t
}

var (
	chooseOnce sync.Once // running servers read the timers without a lock
	chosen     natsd.Timing
)

// redial is the pause before a voter dials a lost route again. Frozen apps wait for the routes after a pause of the network.
const redial = 250 * time.Millisecond

// chooseTiming sets the raft timers before the first server of this process starts, and returns them.
func chooseTiming(t natsd.Timing, log *slog.Logger) natsd.Timing {
	chooseOnce.Do(func() {
		natsd.SetRedial(redial)
		if chosen = t; !natsd.SetTiming(t) {
			log.Warn("regent can't shorten the elections, because this program has changed the raft timers of nats-server: writes may stop for 4 to 9 s when a voter dies")
		}
	})
	if chosen != t {
		log.Warn("all NATS servers in one process share the election timers of the first one. These timers may not suit this server's lease or disk")
	}
	return chosen
}
