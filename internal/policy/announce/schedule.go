// Package announce has the rules of the key "announce": when the owner runs the command that points clients at it, and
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

// Schedule follows the runs for one instance.
type Schedule struct {
	Every time.Duration
	// Inherited says that the command has succeeded for an earlier instance, and that the app has not moved since.
	Inherited bool

	successes int
	retry     time.Duration // the last pause after a failure; 0 after a success
	isOverdue bool
}

// Add takes the result of a run, and returns the pause until the next one. The time counts from the first run.
func (s *Schedule) Add(succeeded bool, now time.Duration) (pause time.Duration) {
	if !succeeded {
		s.isOverdue = now >= Patience
		s.retry = min(max(2*s.retry, firstRetry), s.Every, retryMax)
		return s.retry
	}
	s.retry = 0
	s.successes++
	if s.successes <= len(afterFirstSuccess) {
		return min(afterFirstSuccess[s.successes-1], s.Every)
	}
	return s.Every
}

// State says whether clients have been pointed at this owner.
func (s *Schedule) State() policy.AnnounceState {
	switch {
	case s.successes > 0 || s.Inherited:
		return policy.AnnounceDone
	case s.isOverdue:
		return policy.AnnounceOverdue
	}
	return policy.AnnouncePending
}
