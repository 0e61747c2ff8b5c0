package machine

import (
	"errors"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// What does the check "eligible" decide? A node takes no app from the first failure on. The owner waits for several
// failures in a row, so the standbys have noticed a cause that all nodes share. It then leaves as in a drain: only if
// the app can run elsewhere. Waits that double keep a flapping check from moving the app. They never delay a failover.

// EligibilityChecked is the result of one attempt of the check. policy.ErrNotChecked counts as no result.
type EligibilityChecked struct {
	App policy.App
	Err error
}

// eligibility is what this node knows of its check.
type eligibility struct {
	passes     bool
	problem    string
	failures   int           // in a row
	hasClaimed bool          // this process has owned the app
	damping    time.Duration // grows whenever the check tells this node to hand the app over
	leaveAt    Instant       // when the app leaves, once there are enough failures
	returnAt   Instant       // when this node may ask for the app by priority
}

const dampingMin, dampingMax = 5 * time.Second, 10 * time.Minute

func (in EligibilityChecked) apply(m *Machine) {
	a := m.appOf[in.App]
	if a == nil || a.eligibility.passes && (in.Err == nil || errors.Is(in.Err, policy.ErrNotChecked)) {
		return
	}
	e := &a.eligibility
	if e.passes, e.problem = in.Err == nil, ""; !e.passes {
		e.problem = status.OneLine(in.Err.Error())
	} else if e.failures > 0 {
		e.returnAt = m.now.Add(max(e.damping, dampingMin))
	}
	if e.passes || errors.Is(in.Err, policy.ErrNotChecked) {
		e.failures = 0
	} else if e.failures++; e.failures == a.EligibleRetries && a.claim != nil {
		if m.now.Sub(max(e.leaveAt, e.returnAt)) > dampingMax {
			e.damping = 0
		}
		e.leaveAt, e.damping = m.now.Add(e.damping), min(max(2*e.damping, dampingMin), dampingMax)
	}
	m.touch(a)
	m.heartbeat.changed = m.heartbeat.changed || e.failures <= a.EligibleRetries
}

// lacksPass reports whether the app has a check, and its last attempt on this node has not passed.
func (a *app) lacksPass() bool {
	return a.Spec != nil && a.EligibleRetries > 0 && !a.eligibility.passes
}

// whyIneligible returns "" if the check passes, or if this node keeps the app all the same.
func (m *Machine) whyIneligible(a *app) status.Standing {
	switch {
	case !a.lacksPass() || m.keepsIneligible(a):
		return ""
	case a.eligibility.failures == 0:
		return status.StandingUnchecked
	}
	return status.StandingIneligible
}

// keepsIneligible reports whether the app last ran in this process, and must not leave yet or can't. That includes
// an app whose next node has failed to start it. A node that has just booted keeps nothing: its mount may be missing.
func (m *Machine) keepsIneligible(a *app) bool {
	e, head, self := &a.eligibility, m.head(a), m.cfg.Self
	if head.claim != nil && (e.failures < a.EligibleRetries || !m.passed(e.leaveAt)) {
		return true
	}
	ranHere := head.claim != nil || head.home() == self || head.home() != "" && head.moveFailed() && head.rec.StartFrom == self
	return head.eligibility.hasClaimed && ranHere && (m.heldOn(head) == self || !m.canLeave(head, self))
}

// refuseUnfit refuses to bring the app to this node while its check fails, or while a failed cleanup blocks it.
func (m *Machine) refuseUnfit(a *app) *Refusal {
	if why, text := m.groupObstacle(a); why == status.StandingIneligible {
		return refuse(RefuseNowhere, "%s fails the check eligible of %s: %s. See: regent why %[2]s", m.cfg.Self, a.App, text)
	} else if a.rec.IsBlocked() {
		return a.refuseByNote()
	}
	return nil
}
