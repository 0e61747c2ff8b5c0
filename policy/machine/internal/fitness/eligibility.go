package fitness

import (
	"cmp"
	"errors"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
	"github.com/regent/regent/policy/status"
)

// eligibility is what this node knows of its check "eligible". Waits that double keep a flapping check from moving the app.
type eligibility struct {
	passes   bool
	problem  string
	failures int           // in a row
	damping  time.Duration // grows whenever the check tells this node to hand the app over
	leaveAt  clock.Instant
	returnAt clock.Instant
}

const dampingMin, dampingMax = 5 * time.Second, 10 * time.Minute

// Checked takes the result of one attempt of the check. An owner must leave after the given number of failures in a
// row. Checked reports whether anything has changed, and whether the other nodes must hear of it at once.
func (s *State) Checked(now clock.Instant, err error, retries int, owner bool) (changed, urgent bool) {
	e, fails := &s.eligibility, err != nil && !errors.Is(err, policy.ErrNotChecked)
	if e.passes && !fails {
		return false, false
	}
	if e.passes, e.problem = err == nil, ""; !e.passes {
		e.problem = status.OneLine(err.Error())
	} else if e.failures > 0 {
		e.returnAt = now.Add(max(e.damping, dampingMin))
	}
	if !fails {
		e.failures = 0
	} else if e.failures++; e.failures == retries && owner {
		if now.Sub(max(e.leaveAt, e.returnAt)) > dampingMax {
			e.damping = 0
		}
		e.leaveAt, e.damping = now.Add(e.damping), min(max(2*e.damping, dampingMin), dampingMax)
	}
	return true, e.failures <= retries
}

func (e *eligibility) endWaits() { e.damping, e.leaveAt, e.returnAt = 0, 0, 0 }

// CheckStanding returns "" if the last attempt has passed.
func (s *State) CheckStanding() status.Standing {
	switch {
	case s.eligibility.passes:
		return ""
	case s.eligibility.failures == 0:
		return status.StandingUnchecked
	}
	return status.StandingIneligible
}

// CheckError returns why the last attempt has not passed, or "".
func (s *State) CheckError() string { return cmp.Or(s.WhyUnreachable(), s.eligibility.problem) }

// LeaveAt returns when an owner hands the app over. must is false until the check has failed often enough.
func (s *State) LeaveAt(retries int) (at clock.Instant, must bool) {
	at, must = s.eligibility.leaveAt, retries > 0 && s.eligibility.failures >= retries
	if r := s.reach; r.standing == status.StandingIneligible && (!must || r.leaveAt < at) {
		return r.leaveAt, true
	}
	return at, must
}

// ReturnAt returns when this node may ask for the app by priority.
func (s *State) ReturnAt() clock.Instant { return max(s.eligibility.returnAt, s.reach.returnAt) }
