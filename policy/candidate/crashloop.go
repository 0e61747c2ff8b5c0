package candidate

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
)

// Is a service in a crash loop? With quick standbys its record nearly always has an owner. The answer is only for people.

const (
	loopMin = 3
	// crashGap is long enough for a command that never passes --health, with the default timeouts.
	crashGap = 2 * time.Minute
)

// crashes counts the failed runs that have followed one another within crashGap.
// A candidate of 0.2.0 copies it unchanged, so it must expire by its own time.
type crashes struct {
	Count int         `json:"count"`
	At    policy.Time `json:"at"` // of the last one
}

func (c crashes) recent(now policy.Time) int {
	if now.Sub(c.At).Abs() >= crashGap {
		return 0
	}
	return c.Count
}

// crashesSoFar returns the count for the claim that replaces r. A lost lease is not the command's fault.
func (r Record) crashesSoFar() crashes {
	switch {
	case r.Last.Outcome == Succeeded, r.Last.WasRequested():
		return crashes{}
	case r.Last.Node == "", r.Last.Outcome == Killed:
		return r.Crashes
	}
	return crashes{Count: r.Crashes.recent(r.Since) + 1, At: r.Since}
}

// crashLoop continues the words "NAME is", or is empty.
func (r Record) crashLoop(now policy.Time) string {
	if n := r.Crashes.recent(now); n >= loopMin {
		return fmt.Sprintf("in a crash loop: the %s has failed %d times in a row. See: regent events", r.noun(), n)
	}
	return ""
}
