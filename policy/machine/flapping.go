package machine

import (
	"time"

	"github.com/regent/regent/policy"
)

// What if a machine keeps failing, as with a loose cable? Each return would interrupt its apps twice more. So the node counts
// its failures in its session record. From the second one on, it takes no app back until it has been calm, and the check fails.

// failuresAt returns the count for a new session.
func (m *facts) failuresAt(now policy.Time) policy.Failures {
	last := m.self.value.Node
	switch {
	case last == nil, last.State == policy.SessionClosed: // an orderly restart follows a repair
		return policy.Failures{}
	case m.cfg.WasStopped && m.lease.LatestSession() == "": // without a quorum, a node that stops can't close its session
		return policy.Failures{}
	case last.State.Over():
		return last.Failures.Back(last.Death.At, now, m.cfg.Calm)
	}
	return last.Failures
}

// untilCalm returns how long this node leaves an app where it is. Erlang's rules and an admin's own keys say that themselves.
func (m *facts) untilCalm(a *app) time.Duration {
	own := m.self.value.Node
	if own == nil || a.Spec.Rules != policy.RegentRules || a.Spec.Failback != (policy.Failback{}) {
		return 0
	}
	now := m.cfg.Wall()
	calmAt := own.Failures.CalmAt(now, m.cfg.Calm)
	if calmAt == 0 {
		return 0
	}
	return calmAt.Sub(now)
}
