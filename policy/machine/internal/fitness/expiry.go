package fitness

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
)

// When does the mark "failed here" expire? When the app has run well for a while on another node, and this node
// sees no cause any longer. Most failures come from something that all nodes share, such as a database that restarts.
//
// That is no proof that the app works here. The only proof is a start, and each wrong guess costs an outage. So the node
// is a full standby again, but it *stands back*: it does not take a running app by priority until an operator acts.
//
// At first the node has also *failed lately*: if the app fails again, the untried nodes come before it. Otherwise an
// app that always crashes after two minutes would find an untried node each time, and would move for ever.

// expiry outlasts later marks. Otherwise a problem that comes and goes would bring the app back each time.
type expiry struct {
	wellSince clock.Instant // see Well; 0: the app is not

	member   policy.App  // whose failure has expired; empty: the node does not stand back
	failedAt policy.Time // only for display
	lately   bool        // see FailedLately
}

// MayExpire reports whether the mark is set, and only a past start speaks for it.
func (s *State) MayExpire() bool { return s.Failed() && !s.failure.hasEvidence() }

// hasEvidence reports whether the node knows more than that the app has once failed here.
func (f *failure) hasEvidence() bool {
	awaitsLook := f.Curable && f.blindCures < blindCuresMax // Examined ends it
	return f.sawProblem || f.Untried || awaitsLook || f.OnTrial || f.Kind == WrongData
}

// Well notes that the app runs well on some node, and returns when it will have done so for that long.
func (s *State) Well(now clock.Instant, long time.Duration) clock.Instant {
	if s.expiry.wellSince == 0 {
		s.expiry.wellSince = now
	}
	return s.expiry.wellSince.Add(long)
}

// EndWait makes the next call of Well begin anew.
func (s *State) EndWait() { s.expiry.wellSince = 0 }

// Expire clears a mark that MayExpire. The node then stands back.
func (s *State) Expire() {
	s.expiry.member = s.failure.App
	s.expiry.failedAt = s.failure.At
	s.expiry.lately = true
	s.unmark()
}

// FailedLately reports whether the node stands back, and the next failure of the app may still have the same cause.
func (s *State) FailedLately() bool { return s.expiry.lately }

// EndLately lets the node count as untried again. It still stands back.
func (s *State) EndLately() { s.expiry.lately = false }

// StandsBack reports whether a mark has expired, and nothing has shown since that the app works here.
func (s *State) StandsBack() bool { return s.expiry.member != "" }

// FailedAt returns the time of the failure because of which the node stands back, or 0.
func (s *State) FailedAt() policy.Time { return s.expiry.failedAt }

// StepForward is called when an operator wants the app here, or when this node has got the app anyway.
func (s *State) StepForward() { s.expiry = expiry{wellSince: s.expiry.wellSince} }
