package audit

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// The events that older versions have left in the history.

// intendedOverlaps returns a function that reports whether y was meant to run beside x.
// With "takeover: overlap", the first release started an app beside its old instance on purpose.
func (a *app) intendedOverlaps() func(x, y *instance) bool {
	beside := map[policy.Epoch]node.Name{}
	for _, c := range a.claims {
		if c.Op == "A7 reserve" {
			beside[c.Epoch] = c.From
		}
	}
	return func(x, y *instance) bool {
		return beside[y.start.Epoch] == x.start.Node && x.start.Node != y.start.Node
	}
}

// noteOldEvent takes an event without a writer, a number or a clock.
func (h *history) noteOldEvent(e *Event) {
	if slices.Contains([]EventType{Claimed, AppStarting, AppStopped, AppExited, AppStartFailed, Fenced, Certified}, e.Type) {
		h.gap(1, "events of an older version of regent, which lack the details for this check")
	}
}

// idOfDeath is the same for all reports of one death. An older version reports a death under its own ID.
func (e *Event) idOfDeath() (id string, isDeath bool) {
	if e.Session == "" || e.Type != NodeDown && e.Type != Certified {
		return "", false
	}
	return string(e.Type) + " " + string(e.Session), true
}
