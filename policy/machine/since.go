package machine

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Since when is a node down, and since when is an app in its state? These times are only for display.

// wallAt returns what the wall clock showed at an instant.
func (m *Machine) wallAt(t Instant) policy.Time {
	return m.cfg.Wall() - policy.Time(m.now.Sub(t).Milliseconds())
}

// downSince returns since when a node that is not up has been silent; 0: unknown. A node that has booted
// later knows only what the session record says.
func (m *Machine) downSince(mb *member) policy.Time {
	rec := mb.value.Node
	switch {
	case rec != nil && rec.State == policy.SessionClosed && (mb.process == "" || mb.process == rec.Process):
		return rec.Since
	case mb.process != "":
		return mb.silentSince
	case rec != nil && rec.State.Over():
		return rec.Death.At
	}
	return 0
}

// addSince corrects the time in the status of an app. The app's record does not change when its owner
// dies, or when the owner restarts the app. A local app has no record.
func (m *Machine) addSince(a *app, s *status.App) {
	switch {
	case s.State == status.AppRunning && s.Local():
		for _, n := range s.RunningOn {
			if began := m.beganOn(a, n); s.Since == 0 || began != 0 && began < s.Since {
				s.Since = began
			}
		}
	case s.State == status.AppRunning, s.State == status.AppStarting:
		s.Since = max(s.Since, m.beganOn(a, s.Node))
	case a.rec == nil || a.silence.session == "" || a.isStopped():
	default:
		lost := m.wallAt(a.silence.since)
		if owner := m.memberOf[a.rec.Owner.Node]; owner != nil && !owner.isUp() && m.downSince(owner) != 0 {
			lost = min(lost, m.downSince(owner))
		}
		s.Since = max(s.Since, lost)
	}
}

// beganOn returns when the app's instance on node n began to start; 0: unknown.
func (m *Machine) beganOn(a *app, n node.Name) policy.Time {
	if n == m.cfg.Self && a.run != nil {
		return a.run.beganWall
	}
	return m.reportOf(a, n).Began
}
