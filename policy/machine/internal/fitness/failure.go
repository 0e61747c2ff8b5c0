package fitness

import (
	"cmp"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
	"github.com/regent/regent/policy/trouble/fault"
)

// Failure describes a failed start or a crash loop. In a group, the State of the head holds it for all members.
type Failure struct {
	App   policy.App // the member that has failed
	Kind  Kind
	Why   string      // only for display
	Fault fault.Fault // of a failed start

	Curable bool          // a problem has caused it, and Examined learns when that is gone
	Untried bool          // the node has only found a problem
	OnTrial bool          // a rehearsal has shown that the app fails here while it works on its owner
	EndedAt clock.Instant // when the instance ended; 0: there was none
	At      policy.Time   // only for display
}

// Kind says how an app has failed.
type Kind int

// Only FailedStart undoes the start command that waits for the app.
const (
	FailedStart Kind = iota
	TimedOut         // start_timeout, with next_node
	CrashLoop        // with next_node
	WrongData        // the node has refused to start the app on its data
)

// The pause after a failure doubles each time.
const (
	FirstPause = 10 * time.Second
	pauseMax   = 10 * time.Minute
)

// failure is the mark "failed here", which is set while Why is not empty. The length of the pause outlasts the mark.
type failure struct {
	Failure
	pause   time.Duration
	retryAt clock.Instant
	offered bool // see OfferRetry

	sawProblem bool // the last look has found a problem
	blindCures int  // see blindCuresMax
}

// Failed reports whether the app has the mark "failed here". No running app moves to such a node.
func (s *State) Failed() bool { return s.failure.Why != "" }

// FailedBy reports whether the app has the mark for this kind of failure.
func (s *State) FailedBy(k Kind) bool { return s.Failed() && s.failure.Kind == k }

// IsUntried reports whether the mark comes from a problem, and not from a start.
func (s *State) IsUntried() bool { return s.Failed() && s.failure.Untried }

// WhyFailed returns the reason for the mark, or "".
func (s *State) WhyFailed() string { return s.failure.Why }

// Fault returns the cause behind WhyFailed.
func (s *State) Fault() fault.Fault {
	switch {
	case !s.Failed():
		return ""
	case s.IsUntried():
		return fault.Untried
	case s.FailedBy(CrashLoop):
		return fault.CrashLoop
	}
	return cmp.Or(s.failure.Fault, fault.Other)
}

// What sets the mark?

// Fail sets the mark, and begins the pause before this node may retry.
func (s *State) Fail(now clock.Instant, cause Failure, jitter func(time.Duration) time.Duration) {
	f := &s.failure
	if now.Sub(f.retryAt) > pauseMax {
		f.pause, f.blindCures = 0, 0 // the app has run well since, or was not needed here
	}
	s.EndWait()
	f.pause = min(max(2*f.pause, FirstPause), pauseMax)
	f.Failure, f.retryAt, f.offered = cause, now.Add(jitter(f.pause)), false
}

// StartTimedOut notes that the start which has just failed took too long.
func (s *State) StartTimedOut() { s.failure.Kind = TimedOut }

// CommandGivenUp undoes Commanded, unless the app has failed again. It takes the earlier result of WhyFailed.
func (s *State) CommandGivenUp(why string) { s.failure.Why = cmp.Or(s.failure.Why, why) }

// FirstRecall reports whether this process must still look for failures of its predecessor. It says so only once.
func (s *State) FirstRecall() bool {
	first := !s.recalled
	s.recalled = true
	return first
}

// What clears the mark for one more attempt? If that fails too, the next pause is longer.

// Commanded is called for an operator's start or takeover, but not for a start at boot. It reports whether the mark was set.
func (s *State) Commanded() bool { return s.unmark() }

// Retrying is called when this node has claimed the app, or the pause of a local app is over. It reports whether the mark was set.
func (s *State) Retrying() bool { return s.unmark() }

// RoleChanged is called when a local app becomes distributed, or an app follows the head of a group.
func (s *State) RoleChanged() {
	s.unmark()
	s.StepForward()
}

// StoppedLocally is called for the stop of a local app. Only a failed start still shows after that.
func (s *State) StoppedLocally() {
	if s.failure.Kind != FailedStart {
		s.unmark()
	}
}

func (s *State) unmark() bool {
	was := s.Failed()
	s.failure.Why = ""
	return was
}

// What clears the mark, and the pauses with it?

// Reset is called for "regent reset". It also forgets a problem, and ends the waits of the check "eligible".
func (s *State) Reset() {
	s.forgetFailure()
	s.StepForward()
	s.DropProblem()
	s.eligibility.endWaits()
	s.reach.endWaits()
}

// Reloaded is called when a member has got a new definition. The failure of another member stays.
func (s *State) Reloaded(member policy.App) {
	if s.failure.App == member {
		s.forgetFailure()
	}
	if s.expiry.member == member {
		s.StepForward()
	}
}

// DataArrived is called when a member's data has become fit for a start.
func (s *State) DataArrived(member policy.App) {
	if s.FailedBy(WrongData) && s.failure.App == member {
		s.forgetFailure()
	}
}

// Look is the result of one search for the problems of a whole group.
type Look struct {
	Began clock.Instant
	App   policy.App // the first member that has a problem
	Why   string     // empty: none has
}

// blindCuresMax limits the cures of problems that no look has seen. The start itself may cause such a problem, and
// each cure would then take the app from a node where it works.
const blindCuresMax = 3

// Examined clears a curable failure when no problem is left. Any other failed start may have another cause, so only its
// pause ends. Examined reports whether the failure has changed.
func (s *State) Examined(l Look) bool {
	f := &s.failure
	if l.Began < f.EndedAt {
		return false
	}
	saw, mayExpire := f.sawProblem, s.MayExpire()
	f.sawProblem = l.Why != ""
	before := *f
	switch {
	case !s.Failed():
	case l.Why != "":
		if f.Curable {
			f.App, f.Why = l.App, l.Why // the first problem may be gone, and another one left
		}
	case f.Curable && (saw || f.EndedAt == 0):
		s.forgetFailure()
	case f.Curable && f.blindCures < blindCuresMax:
		f.blindCures++
		s.unmark()
	case saw && f.Kind != CrashLoop:
		f.endPauseBy(l.Began)
	}
	return *f != before || s.MayExpire() != mayExpire
}

func (s *State) forgetFailure() { s.failure, s.recalled = failure{}, true }

// How long is the pause?

// RetryAt returns when this node may try the app again, if no other node runs it.
func (s *State) RetryAt() clock.Instant { return s.failure.retryAt }

// BacksOff reports whether earlier failures would lengthen the next pause.
func (s *State) BacksOff() bool { return s.failure.pause != 0 }

// Postpone lengthens the present pause, but no later one.
func (s *State) Postpone(by time.Duration) { s.failure.retryAt = s.failure.retryAt.Add(by) }

// StartedElsewhere cuts the pause down to FirstPause: the cause may be gone, and a failover may need this node. The
// pause after a crash loop stays, because a crashing app starts successfully too.
func (s *State) StartedElsewhere(now clock.Instant) {
	if s.Failed() && !s.FailedBy(CrashLoop) {
		s.failure.endPauseBy(now.Add(FirstPause))
	}
}

// RanWell ends the pause, because the app has been healthy on some node for a while.
func (s *State) RanWell(now clock.Instant) { s.failure.endPauseBy(now) }

func (f *failure) endPauseBy(at clock.Instant) { f.pause, f.retryAt = 0, min(f.retryAt, at) }

// OfferRetry is called when RetryAt has passed.
func (s *State) OfferRetry() { s.failure.offered = true }

// OffersRetry reports whether the heartbeats say that the pause is over.
func (s *State) OffersRetry() bool { return s.Failed() && s.failure.offered }
