package machine

import (
	"slices"

	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

// showFollowing completes the status of a job from that of the app that it follows.
func (m *display) showFollowing(a *app, s, head *status.App) {
	s.Follows, s.Next = head.Name, head.Next
	if m.isStoppedAlone(a) {
		return
	}
	s.Wanted, s.Ended = head.Wanted, false
	on := slices.IndexFunc(s.Candidates, func(c status.Candidate) bool { return c.Node == head.Node })
	switch {
	case s.State == status.AppRunning, s.State == status.AppStarting:
		s.Cause = status.CauseTogether
	case m.liveOwner(a) != "", a.newer, s.Cause == status.CauseStuck, a.rec.IsBlocked():
	case head.Node == "":
		s.State, s.Cause, s.Error, s.WaitEnds = head.State, head.Cause, head.Error, head.WaitEnds
		s.Fault = head.Fault
		s.FailoverAt, s.WaitingFor, s.NextAttempt = head.FailoverAt, head.WaitingFor, head.NextAttempt
		if head.Cause == status.CauseAwaitsData && s.DataOn == "" { // only the service can say for which data
			s.Cause, s.Error = status.CauseTogether, ""
		}
	case head.State == status.AppStopping && a.isStopped():
	case s.Cause == status.CauseProof: // an earlier run may be alive, or somebody uses its disk
		s.State, s.FailoverAt = status.AppWaiting, 0
	case on >= 0 && s.Candidates[on].Standing == status.StandingCleanup:
		s.State, s.Cause, s.FailoverAt = status.AppBlocked, status.CauseCleanup, 0
	default:
		s.State, s.Cause, s.FailoverAt = status.AppWaiting, status.CauseTogether, 0
		if on >= 0 && s.Candidates[on].Standing.Unable() {
			s.Fault, s.Error = fault.Other, explain.CandidateSentence(s.Candidates[on])
		}
		if on >= 0 && s.Candidates[on].Standing == status.StandingIncomplete {
			step := ". Copy the data from "
			if a.isKept() {
				step = ". It waits for a copy from "
			}
			s.Error += step + string(s.DataOn) + ". " + trouble.ToAcceptLoss(a.App, head.Node)
		}
	}
}
