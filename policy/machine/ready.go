package machine

// This file limits the time of a start, and shows what the checks of an instance have found. The
// checks themselves run in manager/run.

import (
	"cmp"
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// startMax limits the start of a distributed app that has no StartLimit.
const startMax = 5 * time.Minute

// slowStart is how long the status may show a restart as "running", for an app without checks and without a StartLimit.
// Such a start usually takes no time, and is not worth two heartbeats.
const slowStart = time.Second

func (m *Machine) noteSlowStart(a *app) {
	if r := a.run; r != nil && !r.up && !r.slow && m.passed(r.began.Add(slowStart)) {
		r.slow, m.heartbeat.changed = true, true
	}
}

// startOverdue reports whether the app's instance should be up by now, and is not.
func (m *Machine) startOverdue(a *app) bool {
	if a.run == nil || a.run.up || a.run.goneAt != 0 || a.run.stopping() || a.Spec == nil && a.StartLimit == 0 {
		return false
	}
	return m.passed(a.run.began.Add(cmp.Or(a.StartLimit, startMax)))
}

func (a *app) startTooLong(r *run) string {
	text := fmt.Sprintf("its start was not complete after %v (start_timeout)", cmp.Or(a.StartLimit, startMax))
	if r.condition.Check != "" {
		text += ": " + r.condition.Check
	}
	return text
}

// timedOut returns the runEnd for a start that took too long. Normally the next node tries. But a restart
// that exceeds StartLimit is treated like any other failed restart.
func (a *app) timedOut(r *run, lastLines string) runEnd {
	e := runEnd{kind: endStartFailed, followUp: tryNextNode, cause: status.ExitCause{Kind: status.ExitStartTimeout}, reason: a.startTooLong(r)}
	if lastLines != "" {
		e.reason += "; last lines: " + lastLines
	}
	if a.StartLimit > 0 && a.claim != nil && a.claim.progress == startCompleted {
		e.followUp = noRestart // decideRestart may still change this to a restart
	}
	return e
}

// Checked says that the condition of an instance has changed. The machine only shows it.
type Checked struct {
	Run       InstanceID
	Condition policy.Condition
}

func (in Checked) apply(m *Machine) {
	if a := m.touchRun(in.Run); a != nil && a.run.condition != in.Condition {
		a.run.condition = in.Condition
		m.markChanged()
	}
}

// readiness returns, for heartbeats, whether this node's instance is not ready, and its health.
// Heartbeats must carry this: the app's record still says "running" during a restart, and a local app has
// no record.
func (a *app) readiness() (unready bool, c policy.Condition) {
	if a.run == nil {
		return false, c
	}
	return (a.StartLimit > 0 || a.run.slow) && !a.run.up || a.run.goneAt != 0 && !a.run.stopping(), a.run.condition
}

func (m *Machine) readinessOn(a *app, n node.Name) (unready bool, c policy.Condition) {
	if n == m.cfg.Self {
		return a.readiness()
	}
	r := m.reportOf(a, n)
	return r.Unready, r.Condition
}

// showReadiness adds the results of checks to the status of an app.
func (m *Machine) showReadiness(a *app, s *status.App) {
	if a.Spec != nil {
		var unready bool
		if unready, s.Condition = m.readinessOn(a, s.Node); unready && s.State == status.AppRunning {
			s.State, s.Cause = status.AppStarting, status.CauseStarting
		}
		return
	}
	for _, n := range s.StartedOn { // of many copies, the first one with a text is shown
		unready, c := m.readinessOn(a, n)
		if unready && len(s.RunningOn) == 0 {
			s.State = status.AppStarting
		}
		named := func(text string) string {
			if text == "" || len(s.StartedOn) == 1 {
				return text
			}
			return string(n) + ": " + text
		}
		s.StatusText, s.Check = cmp.Or(s.StatusText, named(c.StatusText)), cmp.Or(s.Check, named(c.Check))
	}
}
