// Package announce (not for users) has the rules of the key "announce": when the owner runs the command that points clients at it, and
// what others may read of its output.
//
// The command states a wanted state. So it is repeated after a success too: a late call of the old owner, or a change
// by hand, may have pointed the clients elsewhere.
package announce

import (
	"time"

	"github.com/regent/regent/policy"
)

const (
	// RunMax limits one run. Some providers need a minute to move an address.
	RunMax = 2 * time.Minute
	// Patience is how long the runs must fail before a takeover or a rehearsal gives up. Some providers refuse
	// each call until the last move is complete.
	Patience = time.Minute

	firstRetry = 2 * time.Second
	retryMax   = 5 * time.Minute
)

// afterFirstSuccess are the pauses in which a late call of the old owner is likely to arrive.
var afterFirstSuccess = [...]time.Duration{10 * time.Second, 30 * time.Second}

// Schedule follows the runs on one owner, also through restarts of the app. Times count from the first run.
type Schedule struct {
	Every time.Duration

	successes int
	retry     time.Duration // the last pause after a failure; 0 after a success
	isOverdue bool
	last, due time.Duration
}

// Add takes the result of a run.
func (s *Schedule) Add(succeeded bool, now time.Duration) {
	s.last = now
	if !succeeded {
		s.isOverdue = now >= Patience
		s.retry = min(max(2*s.retry, firstRetry), s.Every, retryMax)
		s.due = now + s.retry
		return
	}
	s.retry = 0
	s.successes++
	pause := s.Every
	if s.successes <= len(afterFirstSuccess) {
		pause = min(afterFirstSuccess[s.successes-1], pause)
	}
	s.due = now + pause
}

// Restarted brings the next run forward, because what the command has set up may have ended with the app.
// A crash loop must not flood a provider.
func (s *Schedule) Restarted() { s.due = min(s.due, s.last+afterFirstSuccess[0]) }

// Due returns the time of the next run.
func (s *Schedule) Due() time.Duration { return s.due }

// State says whether clients have been pointed at this owner.
func (s *Schedule) State() policy.AnnounceState {
	switch {
	case s.successes > 0:
		return policy.AnnounceDone
	case s.isOverdue:
		return policy.AnnounceOverdue
	}
	return policy.AnnouncePending
}
