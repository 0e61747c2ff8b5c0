package machine

import "github.com/regent/regent/policy/node"

// In a large failover, a thousand apps are on the agenda, but most of them only wait. A round skips such an app until
// its wait is over, or something about it changes. The simulation checks with CheckRest that no change is missed.

// queue says for what an app waits, according to its last decision.
type queue struct {
	reason    queueReason
	node      node.Name // the better node
	skippable bool      // the app waits for nothing else, and has not changed since
}

type queueReason int

const (
	notQueued     queueReason = iota
	forRoom                   // the throttle is full
	forAnswer                 // a write of the app's record is under way
	forClaims                 // the app runs, and this node writes the claims of other apps first
	forBetterNode             // the app is free, and a better node will claim it
)

// onlyQueues reports whether the app's next decision depends on nothing but its queue. In doubt, it says no.
func (m *Machine) onlyQueues(a *app) bool {
	if a.run == nil && a.home() == m.cfg.Self && m.isDrained(m.cfg.Self) { // the drain may begin to count meanwhile: see drainSettles
		return false
	}
	return a.queue.reason != notQueued && !a.waits && !m.hasCommands(a) && m.joined(a) == nil && len(a.After) == 0 &&
		(a.run == nil && a.claim == nil || a.run.works())
}

// staysQueued reports whether a new decision about the app would change nothing. An app that waits for a better node
// is decided again while the throttle is full, because it then waits for room.
func (m *Machine) staysQueued(a *app) bool {
	if !a.queue.skippable {
		return false
	}
	switch a.queue.reason {
	case forRoom:
		return m.throttle.full()
	case forAnswer:
		return a.req != nil && !a.req.resolving
	case forClaims:
		return m.claimsGoFirst()
	}
	return !m.throttle.full()
}
