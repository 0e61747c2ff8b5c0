package natsd

import (
	"time"
	_ "unsafe" // for go:linkname
)

// The timers of raft and of the routes are package variables. If nats-server renames one, the link silently creates a new
// variable with value zero.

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

//go:linkname peerRemoveTimeout github.com/nats-io/nats-server/v2/server.peerRemoveTimeout
var peerRemoveTimeout time.Duration

//go:linkname routeConnectDelay github.com/nats-io/nats-server/v2/server.routeConnectDelay
var routeConnectDelay time.Duration

//go:linkname routeReconnectDelay github.com/nats-io/nats-server/v2/server.routeReconnectDelay
var routeReconnectDelay time.Duration

// SetRedial sets how long every nats-server in this process waits before it dials a lost route, and between two attempts.
// Like SetTiming, it changes only stock values.
func SetRedial(pause time.Duration) (done bool) {
	if routeConnectDelay != time.Second || routeReconnectDelay != time.Second {
		return false
	}
	routeConnectDelay, routeReconnectDelay = pause, pause
	return true
}

// Timing has a value for each raft timer.
type Timing struct {
	ElectionMin, ElectionMax    time.Duration // a follower starts an election after this much silence
	CampaignMin, CampaignMax    time.Duration // delay of an election that no timeout has caused
	Heartbeat                   time.Duration // how often an idle leader contacts its followers
	LostQuorum, LostQuorumCheck time.Duration // a leader resigns after this much silence of its followers; interval of the check
	IgnoreRemoved               time.Duration // how long JetStream ignores a removed server
}

// Stock has the values of nats-server.
var Stock = Timing{
	ElectionMin: 4 * time.Second, ElectionMax: 9 * time.Second,
	CampaignMin: 100 * time.Millisecond, CampaignMax: 800 * time.Millisecond,
	Heartbeat:  time.Second,
	LostQuorum: 10 * time.Second, LostQuorumCheck: 10 * time.Second,
	IgnoreRemoved: 5 * time.Minute,
}

// SetTiming sets the timers of every nats-server in this process, and only if all have their stock values.
// Running servers read them without a lock.
func SetTiming(t Timing) (done bool) {
	if currentTiming() != Stock {
		return false
	}
	t.apply()
	return true
}

func currentTiming() Timing {
	return Timing{
		minElectionTimeout, maxElectionTimeout, minCampaignTimeout, maxCampaignTimeout,
		hbInterval, lostQuorumInterval, lostQuorumCheck, peerRemoveTimeout,
	}
}

func (t Timing) apply() {
	minElectionTimeout, maxElectionTimeout = t.ElectionMin, t.ElectionMax
	minCampaignTimeout, maxCampaignTimeout = t.CampaignMin, t.CampaignMax
	hbInterval, peerRemoveTimeout = t.Heartbeat, t.IgnoreRemoved
	lostQuorumInterval, lostQuorumCheck = t.LostQuorum, t.LostQuorumCheck
}
