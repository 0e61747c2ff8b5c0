package machine

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
)

// decideOwned decides what this node, the owner, writes to the app's record next.
func (m *Machine) decideOwned(a *app) {
	if !a.ownsByClaim(m) {
		m.decideLanded(a)
		return
	}
	a.take = takeNone
	rec, c := a.rec, a.claim
	why := m.stopReason(a)
	switch {
	case a.run != nil && a.run.up && !a.run.stopping && rec.Phase == policy.PhaseStarting:
		m.write(a, OpRunning, func(rec *policy.AppRecord) {
			rec.Phase, rec.Since = policy.PhaseRunning, m.cfg.Wall()
			for i, e := range rec.Ended {
				rec.Ended[i].Failed = e.Failed && e.Node != m.cfg.Self
			}
		})
	case m.ended(rec.Next):
		m.write(a, OpClearDead, func(rec *policy.AppRecord) { rec.Next = policy.Slot{} })
	case a.run != nil:
	case why != "" || c.givenUp:
		m.release(a)
	case !m.runnable(a) && (c.over == nil || c.over.followUp == restartHere):
		m.release(a)
	case c.over == nil:
		// The start waits until the epoch is on disk.
	case c.over.followUp == restartHere && a.reasserting():
		if m.passed(c.restart) {
			m.decideLanded(a)
		}
	case c.over.followUp == restartHere:
		// startOwned starts it again after a pause.
	case a.endsNode(*c.over):
		m.markEnded(a)
	default:
		m.release(a)
	}
}

// decideLanded handles a record that names the node's session, but not by the latest acknowledged claim.
// Such a record gives no right to start the app. This node claims the app again or releases it.
func (m *Machine) decideLanded(a *app) {
	if a.run != nil {
		return
	}
	a.claim = nil
	if m.mayClaim(a) {
		m.sendClaim(a)
		return
	}
	m.release(a)
}

// release gives the app back (A3). All its processes are gone. Even if this write fails, the node
// starts nothing under this claim again.
func (m *Machine) release(a *app) {
	if a.claim != nil {
		a.claim.givenUp = true
	}
	m.write(a, OpRelease, func(rec *policy.AppRecord) { m.releaseInto(a, rec) })
}

func (m *Machine) releaseInto(a *app, rec *policy.AppRecord) {
	over := ended{stopped: true}
	if a.claim != nil && a.claim.over != nil {
		over = *a.claim.over
	}
	rec.Owner = policy.Slot{Epoch: rec.Owner.Epoch, Nonce: rec.Owner.Nonce}
	rec.From, rec.Since = m.cfg.Self, m.cfg.Wall()
	m.raiseHigh(a, rec)
	switch {
	case !over.stopped && (over.failed || over.followUp == tryNextNode):
		rec.Error = fmt.Sprintf("%s: %s", m.cfg.Self, over.reason)
		if !a.claim.ran {
			break // the next node is told the same StartKind as this one
		}
		rec.StartKind, rec.StartFrom = policy.StartNormal, ""
		if a.tellsFailover() {
			rec.StartKind, rec.StartFrom = policy.StartFailover, m.cfg.Self
		}
	case a.claim == nil || !a.claim.begun || over.failed:
		// It never ran here: the next node is told the same StartKind as this one.
	case m.life == lifeClosing && a.tellsFailover():
		rec.StartKind, rec.StartFrom = policy.StartFailover, m.cfg.Self
	case over.stopped && rec.Want == policy.WantRun && rec.First == policy.FirstNone && m.passedOn(a) && m.life == lifeUp:
		rec.StartKind, rec.StartFrom = policy.StartTakeover, m.cfg.Self
	default:
		rec.StartKind, rec.StartFrom = policy.StartNormal, ""
	}
	if m.endStops(a, over) && rec.Want == policy.WantRun && rec.First == policy.FirstNone {
		rec.Want, rec.Next = policy.WantStopped, policy.Slot{}
	}
}

// passedOn reports whether another node will run the app next. Otherwise the app is only stopped,
// and its next start is a normal one.
func (m *Machine) passedOn(a *app) bool {
	if next := a.rec.Next; m.live(next) {
		return true
	}
	n := m.placeAndCount(a)
	return n != "" && n != m.cfg.Self
}

// endStops reports whether the end of an app stops it in the whole cluster. It does if
//   - the app ended by itself and does not make its node exit,
//   - its very first start failed, or
//   - all restarts failed and on_crash_loop is stop.
//
// In these cases the next node tries instead:
//   - A failover fails to start, or a node was told at its own start to run the app (B-7).
//   - The app crashes again and again, and on_crash_loop is next_node.
//   - The app makes its node exit: that is a failover (B-6).
func (m *Machine) endStops(a *app, over ended) bool {
	switch {
	case over.stopped, over.followUp != noRestart:
		return false
	case over.failed:
		inLoop := a.claim.ran && a.Spec.OnCrashLoop == policy.CrashStop
		return a.kind == policy.Temporary && (a.firstAttempt && !a.atBoot || inLoop)
	}
	return !a.endsNode(over)
}

// endedWindow is in milliseconds. If an app makes two nodes exit within that time, it stays stopped
// (B-6).
const endedWindow = policy.Time(10 * time.Minute / time.Millisecond)

// recent also rejects times far in the future: they come from a wrong clock.
func recent(e policy.EndedNode, now policy.Time) bool {
	return max(now-e.At, e.At-now) < endedWindow
}

// markEnded notes in the record that this app makes this node exit (B-6). If it did so to another
// node within endedWindow, the app stays stopped.
func (m *Machine) markEnded(a *app) {
	now := m.cfg.Wall()
	again := slices.ContainsFunc(a.rec.Ended, func(e policy.EndedNode) bool {
		return e.Node != m.cfg.Self && recent(e, now)
	})
	over := a.claim.over
	if again {
		a.claim.givenUp = true
	}
	m.write(a, OpMarkEnded, func(rec *policy.AppRecord) {
		rec.Ended = slices.DeleteFunc(rec.Ended, func(e policy.EndedNode) bool { return !recent(e, now) })
		rec.Ended = append(rec.Ended, policy.EndedNode{Node: m.cfg.Self, At: now, Failed: over.failed})
		rec.Error = fmt.Sprintf("%s: %s", m.cfg.Self, over.reason)
		if again {
			m.releaseInto(a, rec)
			rec.Want, rec.First, rec.Next = policy.WantStopped, policy.FirstNone, policy.Slot{}
			rec.Error = fmt.Sprintf("ended two nodes within ten minutes, last %s: %s", m.cfg.Self, over.reason)
		}
	})
}

// appEndsNode stops this node, because an app with such a restart type has ended.
func (m *Machine) appEndsNode(a *app) {
	reason := ""
	if a.claim != nil && a.claim.over != nil {
		reason = a.claim.over.reason
	}
	m.beginClose(exitApp, fmt.Sprintf("%s app %s terminated: %s", a.kind, a.App, reason))
}
