package status

import (
	"time"

	"github.com/regent/regent/policy"
)

// Survival says which pause of the whole network an instance survives. It is zero if that is unknown.
type Survival struct {
	PauseMS int64            `json:"pause_ms"`
	Killed  policy.FreezeBar `json:"killed,omitempty"` // why the node kills the app when its lease runs out; empty: it freezes the app

	HeadStartMS int64 `json:"head_start_ms,omitempty"` // how long the other nodes wait for a frozen owner after a pause; 0: unknown
	Yields      bool  `json:"yields,omitempty"`        // the node kills the frozen app if it could harm a successor
}

// Pause returns PauseMS, limited to what a duration can hold several times.
func (s Survival) Pause() time.Duration {
	const year = 365 * 24 * time.Hour
	return time.Duration(min(max(s.PauseMS, 0), year.Milliseconds())) * time.Millisecond
}
