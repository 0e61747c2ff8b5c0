package notice

import (
	"time"

	"github.com/regent/regent/policy/audit"
)

// IsNews reports whether a loss of this age still deserves an event: it is recent, or the receiver has got nothing since then.
// After 30 days the history may have dropped an earlier event of the same loss.
func IsNews(loss audit.Event, age time.Duration, read Position) bool {
	const day = 24 * time.Hour
	return age < day || age < 30*day && loss.Time.After(read.Time)
}
