package machine

import (
	"cmp"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/missed"
	"github.com/regent/regent/policy/status"
)

// What does the check "eligible" decide? A node takes no app from the first failure on. The owner waits for several
// failures in a row, so the standbys have noticed a cause that all nodes share. It then leaves as in a drain: only if
// the app can run elsewhere. Waits that double keep a flapping check from moving the app. They never delay a failover.

// EligibilityChecked is the result of one attempt of the check. policy.ErrNotChecked counts as no result.
type EligibilityChecked struct {
	App   policy.App
	Err   error
	Round int64 // of the last CheckAgain before the attempt began
}

func (in EligibilityChecked) apply(m *Machine) {
	a := m.appOf[in.App]
	if a == nil {
		return
	}
	if a.recheck.note(in) {
		m.touch(a)
		m.markChanged()
	}
	if changed, urgent := a.fitness.Checked(m.now, in.Err, a.EligibleRetries, a.claim != nil); changed {
		m.touch(a)
		m.heartbeat.changed = m.heartbeat.changed || urgent
	}
}

// lacksPass reports whether the app has a check, and its last attempt on this node has not passed. Addresses bring a check of their own.
func (a *app) lacksPass() bool {
	return a.Spec != nil && (a.EligibleRetries > 0 && a.fitness.CheckStanding() != "" || a.fitness.ReachStanding() != "")
}

// whyIneligible returns "" if the check passes, or if this node keeps the app all the same.
func (m *facts) whyIneligible(a *app) status.Standing {
	if !a.lacksPass() || m.serviceOf(a) != nil || m.keepsIneligible(a) { // such a job only holds its runs
		return ""
	}
	return cmp.Or(a.fitness.ReachStanding(), a.fitness.CheckStanding())
}

// keepsIneligible reports whether the app last ran in this process, and must not leave yet or can't. That includes
// an app whose next node has failed to start it. A node that has just booted keeps nothing: its mount may be missing.
func (m *facts) keepsIneligible(a *app) bool {
	head, self := m.head(a), m.cfg.Self
	if at, must := a.fitness.LeaveAt(a.EligibleRetries); head.claim != nil && (!must || !m.passed(at)) {
		return true
	}
	ranHere := head.claim != nil || head.home() == self || head.home() != "" && head.moveFailed() && head.rec.StartFrom == self
	if !head.hasClaimed || !ranHere {
		return false
	}
	stuck := m.cannotRunWithout(head, self)
	if stuck == head && a.fitness.ReachStanding() != "" && m.hasNextNode(a) { // a node where the app has failed is better than one without clients
		stuck = nil
	}
	return m.heldOn(head) == self || stuck != nil
}

// refuseUnfit refuses to bring the app to this node while its check fails, while it lacks the data or the new settings, or while a failed cleanup blocks it.
func (m *facts) refuseUnfit(a *app) *Refusal {
	if why, text := m.groupObstacle(a); why == status.StandingIneligible {
		return refuse(RefuseNowhere, "%s fails the check eligible of %s: %s. See: regent why %[2]s", m.cfg.Self, a.App, text)
	} else if why == status.StandingNoData {
		return refuse(RefuseNowhere, "%s lacks the data of %s: %s. See: regent why %[2]s", m.cfg.Self, a.App, text)
	} else if why == status.StandingOutdated {
		return refuse(RefuseUnfit, "%s has missed a regent apply, and would start %s with its old settings. %s", m.cfg.Self, a.App, missed.Hint)
	} else if a.rec.IsBlocked() {
		return a.refuseByNote()
	}
	return nil
}
