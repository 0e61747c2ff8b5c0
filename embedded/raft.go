package embedded

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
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
// the timers only if all of them have their stock values. A test of this package fails if one has
// not.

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

// raftTiming has a value for each timer.
type raftTiming struct {
	ElectionMin, ElectionMax     time.Duration // a follower starts an election after this much silence
	CampaignMin, CampaignMax     time.Duration // delay of an election that no timeout has caused
	Heartbeat                    time.Duration // interval of an idle leader
	LostQuorum, LostQuorumChecks time.Duration // a leader resigns after this much silence of its followers; interval of the check
	InTurn                       bool          // the disk is slow: see inTurn
}

var stockTiming = raftTiming{
	ElectionMin: 4 * time.Second, ElectionMax: 9 * time.Second,
	CampaignMin: 100 * time.Millisecond, CampaignMax: 800 * time.Millisecond,
	Heartbeat:  time.Second,
	LostQuorum: 10 * time.Second, LostQuorumChecks: 10 * time.Second,
}

// fastTiming is for leases of up to fastLease. Three heartbeats fit into the shortest election
// timeout. A leader that lost its followers resigns before a client that uses it gives up its
// lease.
var fastTiming = raftTiming{
	ElectionMin: 300 * time.Millisecond, ElectionMax: 600 * time.Millisecond,
	CampaignMin: 30 * time.Millisecond, CampaignMax: 150 * time.Millisecond,
	Heartbeat:  100 * time.Millisecond,
	LostQuorum: 1200 * time.Millisecond, LostQuorumChecks: 1200 * time.Millisecond,
}

const fastLease = 3 * time.Second

// timingFor returns the timing for a lease. It slows the timers down in proportion to a longer
// lease: longer leases are for slow disks, and elections must wait for the disks too.
func timingFor(lease time.Duration) raftTiming {
	t, factor := fastTiming, max(float64(lease)/float64(fastLease), 1)
	for _, d := range []struct{ t, stock *time.Duration }{
		{&t.ElectionMin, &stockTiming.ElectionMin}, {&t.ElectionMax, &stockTiming.ElectionMax},
		{&t.CampaignMin, &stockTiming.CampaignMin}, {&t.CampaignMax, &stockTiming.CampaignMax},
		{&t.Heartbeat, &stockTiming.Heartbeat},
		{&t.LostQuorum, &stockTiming.LostQuorum}, {&t.LostQuorumChecks, &stockTiming.LostQuorumChecks},
	} {
		*d.t = min(time.Duration(factor*float64(*d.t)), *d.stock)
	}
	return t
}

// inTurn gives the voter of this rank a time of its own to start an election. That is for slow disks.
//
// A candidate waits four times for its disk before it asks for votes, and a voter four times before
// it answers. With 50 ms for each wait, random times would let two candidates block each other again
// and again. So the first turn is longer than eight waits, and more than four lie between two turns.
func (t raftTiming) inTurn(rank int, fsync time.Duration) raftTiming {
	wait := max(fsync, t.ElectionMin/6)
	t.ElectionMin = time.Duration(10+7*rank) * wait
	t.ElectionMax, t.InTurn = t.ElectionMin+2*wait, true
	return t
}

// raftTiming returns the timing for this voter's lease and disk.
func (o *Options) raftTiming() raftTiming {
	t := timingFor(o.Lease)
	if !o.clustered() {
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
	t = t.inTurn(rank, fsync)
	o.Logger.Info("the disk is slow: this voter waits longer before an election", "fsync", fsync.Round(time.Millisecond), "wait", t.ElectionMin.Round(time.Millisecond))
	return t
}

// SlowSync returns the time of the quickest of five synced writes, or 0 if one is within limit.
func SlowSync(dir string, limit time.Duration) time.Duration {
	f, err := os.Create(filepath.Join(dir, "probe"))
	if err != nil {
		return 0 // CheckDisk reports this error
	}
	defer func() { _, _ = f.Close(), os.Remove(f.Name()) }()
	var times []time.Duration
	for range 5 {
		begin := time.Now()
		if _, err := f.WriteString("\n"); err != nil || f.Sync() != nil || time.Since(begin) <= limit {
			return 0
		}
		times = append(times, time.Since(begin))
	}
	return slices.Min(times)
}

func currentTiming() raftTiming {
	return raftTiming{
		ElectionMin: minElectionTimeout, ElectionMax: maxElectionTimeout,
		CampaignMin: minCampaignTimeout, CampaignMax: maxCampaignTimeout,
		Heartbeat:  hbInterval,
		LostQuorum: lostQuorumInterval, LostQuorumChecks: lostQuorumCheck,
	}
}

func (t raftTiming) apply() {
	minElectionTimeout, maxElectionTimeout = t.ElectionMin, t.ElectionMax
	minCampaignTimeout, maxCampaignTimeout = t.CampaignMin, t.CampaignMax
	hbInterval = t.Heartbeat
	lostQuorumInterval, lostQuorumCheck = t.LostQuorum, t.LostQuorumChecks
}

// timing holds the timers that the first server of this process has chosen. They can't change
// afterwards, because running servers read the variables without a lock.
var timing struct {
	sync.Mutex
	chosen raftTiming
}

func chosenTiming() raftTiming {
	timing.Lock()
	defer timing.Unlock()
	return timing.chosen
}

// chooseTiming sets the raft timers of this process once, before its first server starts.
func chooseTiming(t raftTiming, log *slog.Logger) {
	timing.Lock()
	defer timing.Unlock()
	switch {
	case timing.chosen == t:
		return
	case timing.chosen != raftTiming{}:
		log.Warn("an earlier server of this process has set the raft timers for another lease or disk")
		return
	case currentTiming() != stockTiming:
		log.Warn("raft timing of this nats-server is not what was expected and is left alone: expect writes to stop for 4 to 9 s when a voter dies")
	default:
		t.apply()
	}
	timing.chosen = t
}
