// Package replica (not for users) decides which replicas of the records are dead or behind. It does not trust the flags of NATS: a
// killed server counts as online for minutes, and one that restarts counts as offline at once.
package replica

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Wanted is the number of replicas with which one server may go down.
const Wanted = 3

const (
	patience    = 20 * time.Second // a restart of a server, or a burst of writes, is over by then
	heardWithin = 5 * time.Second  // a healthy replica answers its leader each second
	inFlightMax = 10               // so many writes may be on their way to a healthy replica
)

// Peer is what the leader says of another replica.
type Peer struct {
	Server  string
	Silent  time.Duration // since its last answer; 0: the leader has never heard it, or see justAnswered
	Current bool
	Lag     uint64
}

// justAnswered reports whether Silent is 0 because an answer arrived while the leader made its report.
// A replica that the leader has never heard lacks all writes, or has no lag and is not current.
func (p Peer) justAnswered() bool {
	return p.Silent == 0 && (p.Current || p.Lag > 0 && p.Lag <= inFlightMax)
}

// State says what is wrong with a replica.
type State string

// The states.
const (
	Down   State = "down"
	Behind State = "behind"
)

// Fault is a replica that would not stand in for another one.
type Fault struct {
	Server string `json:"server"`
	State  State  `json:"state"`
}

// Watch follows the reports of the leaders. The zero value has seen none.
type Watch struct {
	at    time.Time
	peers map[string]peer
}

type peer struct {
	state     State
	lagsSince time.Time // zero: it does not lag
}

// Observe takes a report of a leader that has led for so long; 0 is unknown.
func (w *Watch) Observe(now time.Time, led time.Duration, peers []Peer) {
	next := map[string]peer{}
	for _, p := range peers {
		old := w.peers[p.Server]
		if now.Sub(w.at) > patience { // it may have caught up meanwhile
			old.lagsSince = time.Time{}
		}
		next[p.Server] = old.after(now, led, p)
	}
	w.at, w.peers = now, next
}

func (old peer) after(now time.Time, led time.Duration, p Peer) peer {
	var next peer
	if p.justAnswered() {
		return next
	}
	silent, heard := p.Silent, p.Silent > 0 && p.Silent < heardWithin
	if led > 0 && (silent == 0 || silent > led) { // followers don't hear one another
		silent, heard = led, false
	}
	switch {
	case silent >= patience:
		next.state = Down
	case !heard:
		next.state, next.lagsSince = old.state, old.lagsSince
	case !p.Current && p.Lag > inFlightMax:
		next.lagsSince = cmp.Or(old.lagsSince, now)
		if old.state != "" || now.Sub(next.lagsSince) >= patience {
			next.state = Behind
		}
	}
	return next
}

// Faults returns the faults of the latest report, sorted by server.
func (w *Watch) Faults() (faults []Fault) {
	for _, server := range slices.Sorted(maps.Keys(w.peers)) {
		if state := w.peers[server].state; state != "" {
			faults = append(faults, Fault{server, state})
		}
	}
	return faults
}
