package machine

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// When does an app move back to a better node? At once, unless a pause (pause.go) or the app's setting
// "failback" holds it. The better node decides, and its heartbeats tell the others how long it waits.

// returnIsHeld reports whether this node must not ask for the app yet, although it wants the app.
func (m *Machine) returnIsHeld(a *app) bool {
	if a.take == takeCommand {
		return false
	}
	wait, _ := m.failbackWait(a)
	return !m.passed(m.now.Add(wait)) || m.pauseOf(a) != nil
}

func (m *Machine) failbackWait(a *app) (time.Duration, string) {
	return a.Spec.Failback.Wait(m.cfg.Wall(), m.now.Sub(m.session.began), m.now.Sub(m.past.troubleAt), a.rec.Failbacks)
}

// announceFailback tells the other nodes when this node will ask for the app.
func (m *Machine) announceFailback(a *app, wants bool) {
	var next status.Failback
	if wants && a.take != takeCommand {
		if wait, setting := m.failbackWait(a); wait > 0 {
			next = status.Failback{Node: m.cfg.Self, At: m.cfg.Wall().Add(wait), Setting: setting}
		}
	}
	if next.Setting != a.failback.Setting || next.At.Sub(a.failback.At).Abs() > time.Second/2 {
		a.failback, m.heartbeat.changed = next, true
	}
}

// nextFailback returns the earliest return that a node has announced. It is empty if there is none.
func (m *Machine) nextFailback(a *app) status.Failback {
	next := a.failback
	for mb, ab := range m.reporters(a) {
		if f := ab.Failback; mb.isUp() && f.At != 0 && (next.At == 0 || f.At < next.At) {
			next = f
		}
	}
	return next
}

// countFailback notes in a new claim that it moves the app back by priority.
func (m *Machine) countFailback(a *app, rec *policy.AppRecord) {
	if m.mine(rec.Next) && !rec.Next.Command {
		rec.Failbacks = a.Spec.Failback.Count(rec.Failbacks, m.cfg.Wall())
	}
}
