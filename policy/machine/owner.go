package machine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// claimsFirst is how many unanswered claims make a node postpone the news that an app runs.
const claimsFirst = 8

// claimsGoFirst reports whether apps that don't run yet need the store more urgently than those that do.
func (m *Machine) claimsGoFirst() bool { return m.agenda.claims > claimsFirst }

// decideOwned decides what this node, the owner, writes to the app's record next.
func (m *Machine) decideOwned(a *app) {
	if !m.ownsByClaim(a) {
		m.claimAgainOrRelease(a)
		return
	}
	a.take = takeNone
	rec, c := a.rec, a.claim
	switch up := m.isUp(a) && rec.Phase == policy.PhaseStarting && !m.awaitsFollowers(a); {
	case up && m.claimsGoFirst():
		a.queue.reason = forClaims
	case up:
		m.write(a, OpRunning, func(rec *policy.AppRecord) {
			rec.Phase, rec.Since = policy.PhaseRunning, m.cfg.Wall()
			m.noteOwnRun(rec)
			for i, e := range rec.Ended {
				rec.Ended[i].Failed = e.Failed && e.Node != m.cfg.Self
			}
		})
	case m.ended(rec.Next):
		m.write(a, OpClearDead, func(rec *policy.AppRecord) { rec.Next = policy.Slot{} })
	case m.awaitsShutdown(a):
	case m.groupStopIsDue(a):
		m.requestStop(a)
	case a.run != nil:
	case m.follows(a) && m.groupStopReason(a) != "":
		m.release(a)
	case m.stopReason(a) != "" || c.state == claimReleased:
		m.release(a)
	case !m.runnable(a) && c.allowsStart():
		m.release(a)
	case c.state == claimRestarting && a.reasserting() && m.passed(c.restart):
		m.claimAgainOrRelease(a)
	case c.allowsStart():
		// Nothing to write. startOwned starts the app once its epoch is on disk and any pause is over.
	case m.holdsFollowers(a):
	case a.endsNode(*c.end):
		m.markEnded(a)
	default:
		m.release(a)
	}
}

// claimAgainOrRelease handles a record that names the node's session, but not by the latest
// acknowledged claim. Such a record gives no right to start the app. This node claims the app again
// or releases it.
func (m *Machine) claimAgainOrRelease(a *app) {
	if a.run != nil || m.doubtsLapsedClaim(a) {
		return
	}
	a.claim = nil
	if m.mayClaim(a) {
		m.sendClaim(a)
		return
	}
	m.release(a)
}

// release gives the app back. All its processes are gone.
func (m *Machine) release(a *app) {
	if m.holdsFollowers(a) || a.awaitsLastCopy() {
		return
	}
	m.write(a, OpRelease, func(rec *policy.AppRecord) { m.releaseInto(a, rec) })
}

// releaseInto frees the app in rec, and notes the start type for the next instance.
func (m *Machine) releaseInto(a *app, rec *policy.AppRecord) {
	c := cmp.Or(a.claim, &claim{})
	c.state = claimReleased
	end := *cmp.Or(c.end, &runEnd{kind: endStopped})
	m.noteOwnRun(rec)
	a.noteState(rec)
	m.handBack(a, rec)
	rec.Owner = policy.Slot{Epoch: rec.Owner.Epoch, Nonce: rec.Owner.Nonce}
	rec.From, rec.Since, rec.Unclean = m.cfg.Self, m.cfg.Wall(), m.uncleanNote(a)
	rec.High = max(rec.High, m.heardEpoch(a)) // nodes treat an epoch below one they have seen as damage
	switch {
	case !end.stopped() && (end.duringStart || end.followUp == tryNextNode):
		rec.Error = fmt.Sprintf("%s: %s", m.cfg.Self, end.text())
		if c.progress != startCompleted {
			break // the next node inherits this claim's StartType
		}
		rec.StartType, rec.StartFrom = policy.StartNormal, ""
		if a.tellsFailover() {
			rec.StartType, rec.StartFrom = policy.StartFailover, m.cfg.Self
		}
	case c.progress == startNotBegun || end.duringStart:
		// The app never ran here, so the next node inherits this claim's StartType.
	case m.phase == PhaseClosing && a.tellsFailover():
		rec.StartType, rec.StartFrom = policy.StartFailover, m.cfg.Self
	case end.stopped() && rec.Want == policy.WantRun && rec.First == policy.FirstNone && m.passedOn(a) && m.phase == PhaseUp:
		rec.StartType, rec.StartFrom = policy.StartTakeover, m.cfg.Self
	default:
		rec.StartType, rec.StartFrom = policy.StartNormal, ""
	}
	if m.endStops(a, end) && rec.First == policy.FirstNone {
		if rec.Want, rec.Next = policy.WantStopped, (policy.Slot{}); !end.duringStart {
			rec.Finished = rec.Owner.Epoch
		}
	}
}

// passedOn reports whether another node will run the app next. Otherwise the app is only stopped, and
// its next start is a normal one.
func (m *Machine) passedOn(a *app) bool {
	if m.live(a.rec.Next) {
		return true
	}
	n := m.placeAndCount(a)
	return n != "" && n != m.cfg.Self
}

// endStops reports whether the end of an app stops it in the whole cluster. It does if
//   - the app ended by itself and does not make its node exit,
//   - its very first start failed under Erlang's rules, or
//   - all restarts failed and on_crash_loop is stop.
//
// In these cases the next node tries instead:
//   - Any other start fails.
//   - The app crashes again and again, and on_crash_loop is next_node.
//   - The app makes its node exit: that is a failover.
func (m *facts) endStops(a *app, end runEnd) bool {
	switch {
	case end.stopped(), end.followUp != noRestart, m.serviceOf(a) != nil:
		return false
	case end.couldNotStart():
		inLoop := a.claim.progress == startCompleted && cmp.Or(end.of, a).Spec.OnCrashLoop == policy.CrashStop
		return !a.endsNode(end) && (a.getsOneTry() || inLoop)
	}
	return !a.endsNode(end)
}

// getsOneTry reports whether a failure of the start under way stops the app. OTP gives up after a failed first start,
// and leaves the rest to the caller. A start that a node was told at boot has no caller. regent's rules never give up,
// because the cause is often a service that is slow for a moment.
func (a *app) getsOneTry() bool {
	return a.Spec.Rules != policy.RegentRules && a.firstAttempt && a.boot == bootNone
}

// endedWindow is in milliseconds. If an app makes two nodes exit within that time, it stays stopped.
const endedWindow = policy.Time(10 * time.Minute / time.Millisecond)

// recent reports whether a node's exit is within endedWindow of now. A time further in the future comes
// from a wrong clock, and is not recent.
func recent(e policy.EndedNode, now policy.Time) bool {
	return max(now-e.At, e.At-now) < endedWindow
}

// hasEndedNodes reports whether the app was stopped because it made nodes exit.
func (a *app) hasEndedNodes() bool { return a.isStopped() && len(a.rec.Ended) > 1 && a.rec.Error != "" }

// hasEndedAllItsNodes reports whether the app was stopped because it made nodes exit, and no node is left
// that it has not ended within endedWindow. A supervisor boots those nodes again, and their --start must
// not go on ending them.
func (m *facts) hasEndedAllItsNodes(a *app) bool {
	if !a.hasEndedNodes() {
		return false
	}
	now := m.cfg.Wall()
	untried := func(n node.Name) bool {
		ended := func(e policy.EndedNode) bool {
			return e.Node == n && recent(e, now) && !m.passed(m.now.Add((e.At + endedWindow).Sub(now)))
		}
		mayGetIt := a.Spec.Timeout != policy.Infinite || n == m.cfg.Self
		return !slices.ContainsFunc(a.rec.Ended, ended) && m.candidate(a, n) && mayGetIt
	}
	return !slices.ContainsFunc(a.Spec.Nodes(), untried)
}

// markEnded notes in the record that this app makes this node exit.
func (m *Machine) markEnded(a *app) {
	end := a.claim.end
	m.write(a, OpMarkEnded, func(rec *policy.AppRecord) {
		a.noteState(rec)
		if m.hasEndedAnotherNode(rec) {
			m.releaseInto(a, rec)
		}
		m.noteEnded(rec, end.duringStart, end.text())
	})
}

func (m *facts) hasEndedAnotherNode(rec *policy.AppRecord) bool {
	return slices.ContainsFunc(rec.Ended, func(e policy.EndedNode) bool { return e.Node != m.cfg.Self && recent(e, m.cfg.Wall()) })
}

// noteEnded adds this node's exit to rec. If the app has ended another node within endedWindow, the app stays stopped.
func (m *Machine) noteEnded(rec *policy.AppRecord, duringStart bool, why string) {
	now := m.cfg.Wall()
	rec.Ended = slices.DeleteFunc(rec.Ended, func(e policy.EndedNode) bool { return !recent(e, now) })
	rec.Ended = append(rec.Ended, policy.EndedNode{Node: m.cfg.Self, At: now, Failed: duringStart})
	rec.Error = fmt.Sprintf("%s: %s", m.cfg.Self, why)
	if m.hasEndedAnotherNode(rec) {
		stopInto(rec, "the app ended two nodes within ten minutes; the second was ")
	}
}

// stopInto stops the app in rec, and puts the reason before the error.
func stopInto(rec *policy.AppRecord, reason string) {
	rec.Want, rec.First, rec.Next, rec.Error = policy.WantStopped, policy.FirstNone, policy.Slot{}, reason+rec.Error
}

// appEndsNode stops this node after an app has ended, as the app's restart type demands.
func (m *Machine) appEndsNode(a *app) {
	reason := ""
	if a.claim != nil && a.claim.end != nil {
		a, reason = cmp.Or(a.claim.end.of, a), a.claim.end.text()
	}
	m.exitNode(a, reason)
}
