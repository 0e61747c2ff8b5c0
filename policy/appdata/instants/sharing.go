package instants

// Does a standby get the result of the last take, or a new one?

import (
	"time"

	"github.com/regent/regent/policy"
)

// Last is the result of the last take. No member of the group has started or ended since.
type Last struct {
	At    policy.Time   // 0: the take has failed
	Age   time.Duration // when the standby asked; negative if the take came later
	Every time.Duration
}

// Fulfills takes the wish of a standby: an instant after one that it has, and no older than within, unless that is 0.
// All standbys share the pauses of one interval, so the answer is yes whenever it can be.
func (l Last) Fulfills(after policy.Time, within time.Duration) bool {
	switch {
	case l.Age < 0: // it was taken while this standby waited
		return true
	case within > 0 && l.Age > within:
		return false
	case l.At == 0: // the next try would cost as much, and fail too
		return l.Age < l.Every/2
	}
	return l.At > after && l.Age < l.Every*4/5 // the next copy may be a little early, and must get a new one
}
