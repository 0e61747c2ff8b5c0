package embedded

import (
	"log/slog"
	"sync"
	"time"
	_ "unsafe" // for go:linkname
)

// nats-server has no option for its raft timers. With the stock values, writes to the bucket fail
// for 4 to 9 s after the process that leads its stream dies (median 6.9 s, worst 8.6 s, measured
// with 2.15.2). That is longer than the lease of a node. With the values below it takes 0.35 to 0.5
// s, or 1.4 s on an overloaded host, and load causes no needless elections.
//
// The timers are package variables of nats-server, and go:linkname gives access to them. If a later
// version renames one, the link silently creates a new variable with value zero. So regent changes
// the timers only if all of them have their stock values. TestStockRaftTimersAreUnchanged
// notices such a version.

//go:linkname minElectionTimeout github.com/nats-io/nats-server/v2/server.minElectionTimeout
var minElectionTimeout time.Duration

//go:linkname maxElectionTimeout github.com/nats-io/nats-server/v2/server.maxElectionTimeout
var maxElectionTimeout time.Duration

//go:linkname minCampaignTimeout github.com/nats-io/nats-server/v2/server.minCampaignTimeout
var minCampaignTimeout time.Duration

//go:linkname maxCampaignTimeout github.com/nats-io/nats-server/v2/server.maxCampaignTimeout
var maxCampaignTimeout time.Duration

//go:linkname hbInterval github.com/nats-io/nats-server/v2/server.hbInterval
var hbInterval time.Duration

//go:linkname lostQuorumInterval github.com/nats-io/nats-server/v2/server.lostQuorumInterval
var lostQuorumInterval time.Duration

//go:linkname lostQuorumCheck github.com/nats-io/nats-server/v2/server.lostQuorumCheck
var lostQuorumCheck time.Duration

// peerRemoveTimeout is how long JetStream ignores a removed server: 5 minutes. The cluster port keeps
// former voters out, so regent shortens this time. A former voter can then become a voter again at once.
//
//go:linkname peerRemoveTimeout github.com/nats-io/nats-server/v2/server.peerRemoveTimeout
var peerRemoveTimeout time.Duration

// raftTiming has a value for each timer.
type raftTiming struct {
	electionMin, electionMax    time.Duration // a follower starts an election after this much silence
	campaignMin, campaignMax    time.Duration // delay of an election that no timeout has caused
	heartbeat                   time.Duration // how often an idle leader contacts its followers
	lostQuorum, lostQuorumCheck time.Duration // a leader resigns after this much silence of its followers; interval of the check
}

var stockTiming = raftTiming{
	electionMin: 4 * time.Second, electionMax: 9 * time.Second,
	campaignMin: 100 * time.Millisecond, campaignMax: 800 * time.Millisecond,
	heartbeat:  time.Second,
	lostQuorum: 10 * time.Second, lostQuorumCheck: 10 * time.Second,
}

// timingFor returns the timing for a lease. Three heartbeats fit into the shortest election timeout.
// A leader that has lost its followers resigns before a node that uses it gives up its lease. Leases
// above 3 s are for slow disks, so they slow the timers down in proportion.
func timingFor(lease time.Duration) raftTiming {
	unit, stock := max(lease, 3*time.Second)/30, stockTiming // 100 ms by default
	return raftTiming{
		heartbeat:       min(unit, stock.heartbeat),
		electionMin:     min(3*unit, stock.electionMin),
		electionMax:     min(6*unit, stock.electionMax),
		campaignMin:     min(3*unit/10, stock.campaignMin),
		campaignMax:     min(3*unit/2, stock.campaignMax),
		lostQuorum:      min(12*unit, stock.lostQuorum),
		lostQuorumCheck: min(12*unit, stock.lostQuorumCheck),
	}
}

// staggerByRank gives each voter, by rank, its own time slot to start an election. Slow disks need this.
//
// A candidate calls fsync four times before it asks for votes, and a voter four times before it answers.
// At 50 ms per fsync, random timeouts would let two candidates split the vote again and again. So the
// first slot begins after more time than eight fsyncs take, and slots are more than four fsyncs apart.
func (t raftTiming) staggerByRank(rank int, fsync time.Duration) raftTiming {
	wait := max(fsync, t.electionMin/6)
	t.electionMin = time.Duration(10+7*rank) * wait
	t.electionMax = t.electionMin + 2*wait
	return t
}

func (o *Options) raftTiming() raftTiming {
	t := timingFor(o.Lease)
	if len(o.Voters) <= 1 {
		return t
	}
	fsync := SlowSync(o.DataDir, t.electionMin/20)
	if fsync == 0 {
		return t
	}
	rank := 0
	for _, v := range o.Voters {
		if v.Name < o.Name {
			rank++
		}
	}
	t = t.staggerByRank(rank, fsync)
	o.Logger.Info("the disk is slow: this voter waits longer before an election", "fsync", fsync.Round(time.Millisecond), "wait", t.electionMin.Round(time.Millisecond))
	return t
}

func currentTiming() raftTiming {
	return raftTiming{
		electionMin: minElectionTimeout, electionMax: maxElectionTimeout,
		campaignMin: minCampaignTimeout, campaignMax: maxCampaignTimeout,
		heartbeat:  hbInterval,
		lostQuorum: lostQuorumInterval, lostQuorumCheck: lostQuorumCheck,
	}
}

func (t raftTiming) apply() {
	minElectionTimeout, maxElectionTimeout = t.electionMin, t.electionMax
	minCampaignTimeout, maxCampaignTimeout = t.campaignMin, t.campaignMax
	hbInterval = t.heartbeat
	lostQuorumInterval, lostQuorumCheck = t.lostQuorum, t.lostQuorumCheck
}

var (
	chooseOnce sync.Once // running servers read the timers without a lock
	chosen     raftTiming
)

// chooseTiming sets the raft timers before the first server of this process starts, and returns them.
func chooseTiming(t raftTiming, log *slog.Logger) raftTiming {
	chooseOnce.Do(func() {
		chosen, peerRemoveTimeout = t, 2*time.Second
		if currentTiming() == stockTiming {
			t.apply()
		} else {
			log.Warn("regent can't shorten the elections of this nats-server version: writes will stop for 4 to 9 s when a voter dies")
		}
	})
	if chosen != t {
		log.Warn("all NATS servers in one process share the election timers of the first one. These timers may not suit this server's lease or disk")
	}
	return chosen
}
