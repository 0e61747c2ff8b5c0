package machine

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

// showApart adds what a member needs, and corrects its state if it is out. Such a member keeps its node, because it keeps its data there.
func (m *display) showApart(a *app, s *status.App) {
	if m.reliesOn(a) == nil {
		return
	}
	needed := m.withNeeded(a)
	s.Needs = names(needed[:len(needed)-1])
	s.Apart = m.isApart(a)
	s.StoppedAlone = m.stoppedMember(a) != nil
	s.GivenUp = m.setbackOf(a).Why != ""
	if halt := m.haltOf(a); halt != nil && halt.End == "" {
		s.Halt = status.HaltOrdered
	} else if halt != nil {
		s.Halt = status.HaltEnded
	}
	s.Candidates = slices.Clone(s.Candidates) // earlier statuses share them
	for i := range s.Candidates {
		c := &s.Candidates[i]
		c.OthersLack = c.Fault == fault.Untried && m.onlyOthersLack(a, c.Node)
	}

	cause := m.outCause(a)
	isIdle := m.isIdleOrGone(a)
	switch {
	case m.isOrderedToStop(a) || m.placer(a).isStopped() || s.Cause == status.CauseStuck:
	case cause == nil && m.isIdleOn(a, s.Node) && s.State == status.AppRunning:
		s.State = status.AppStarting
	case cause != nil && !isIdle && s.State != status.AppFrozen:
		s.State = status.AppStopping
		m.showOut(a, cause, s, false)
	case cause != nil && isIdle:
		m.showOut(a, cause, s, true)
	}
}

// onlyOthersLack reports whether node n has all that the app needs, but not all that its group needs.
func (m *facts) onlyOthersLack(a *app, n node.Name) bool {
	lacks := func(b *app) bool {
		if n == m.cfg.Self {
			return b.lacks
		}
		return m.reportOf(b, n).Lacks
	}
	return slices.ContainsFunc(m.group(a), lacks) && !slices.ContainsFunc(m.withNeeded(a), lacks)
}

func (m *display) showOut(a, cause *app, s *status.App, isDown bool) {
	halt := m.haltOf(cause)
	state, why, text := status.AppStopped, status.CauseStopped, ""
	switch setback := m.setbackOf(cause); {
	case halt != nil && halt.End == "":
		stop := *halt
		stop.Verb = policy.OrderStop
		s.Order, s.Wanted, s.Since = &stop, false, halt.At
	case cause != a:
		state, why = status.AppBlocked, status.CauseTogether
		text = fmt.Sprintf("it needs %s, which does not run", cause.App)
	case halt != nil:
		why, s.Since, s.Ended, s.Wanted = status.CauseEnded, halt.At, true, halt.End == policy.EndedBadly
		if s.Wanted {
			text = halt.Reason
		}
	default:
		state, why, text = status.AppBackoff, status.CauseGivenUp, setback.Why
		s.NextAttempt = setback.Until
	}
	if !isDown {
		return
	}
	s.State, s.Cause, s.Error, s.Fault, s.FailoverAt = state, why, text, "", 0
	if why == status.CauseGivenUp && m.setbackOf(cause).WrongData {
		s.Fault = fault.WrongData
	} else if text != "" {
		s.Fault = fault.Other
	}
}
