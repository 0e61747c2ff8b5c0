package machine

import (
	"time"

	"github.com/regent/regent/policy"
)

// silence is the clock of an app's Timeout: how long the owner has been silent.
type silence struct {
	session policy.Session // of the silent owner; empty: the owner is heard, or there is none
	since   Instant
	atStart policy.Session // of an owner that was silent already when the app was started or permitted here
}

// watchOwner keeps the clock of the Timeout. The clock starts when the owner's session is first
// suspected, or when this node first sees a record with an owner that it does not hear. It stops
// only if the same session is heard again, or if the owner changes.
func (m *Machine) watchOwner(a *app) {
	if a.rec == nil || a.rec.Owner.Empty() || m.mine(a.rec.Owner) || m.ownerHeard(a) {
		a.silence.session, a.silence.atStart = "", ""
		return
	}
	if s := a.rec.Owner.Session; a.silence.session != s {
		a.silence.session, a.silence.since = s, m.now
	}
}

// noteOwnerDown notes that start or permit was called here while the owner was down. The app then
// starts as if it had never run: no Timeout applies, and it is no failover.
func (a *app) noteOwnerDown() {
	if a.silence.session != "" && a.rec != nil && a.silence.session == a.rec.Owner.Session {
		a.silence.atStart = a.silence.session
	}
}

// countsAsStart reports whether a claim would be a start and not a failover: see noteOwnerDown.
func (a *app) countsAsStart() bool {
	return a.silence.atStart != "" && a.rec.Owner.Session == a.silence.atStart
}

func (m *Machine) ownerHeard(a *app) bool {
	mb := m.memberOf[a.rec.Owner.Node]
	return mb != nil && mb.present() && mb.beat.Session == a.rec.Owner.Session && !m.ended(a.rec.Owner)
}

// timeoutOver reports whether the Timeout of a silent owner is over. An infinite one is over only
// if the owner is no longer in the app's list.
func (m *Machine) timeoutOver(a *app) bool {
	switch {
	case a.silence.session == "":
		return false
	case a.Spec.Timeout == policy.Infinite:
		return !a.listed(a.rec.Owner.Node)
	}
	return m.passed(a.silence.since.Add(a.timeout()))
}

// timeout must not be called if the Timeout is infinite.
func (a *app) timeout() time.Duration { return time.Duration(a.Spec.Timeout) }
