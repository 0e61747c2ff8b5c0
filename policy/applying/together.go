package applying

import (
	"slices"

	"github.com/regent/regent/policy"
)

// This file reads from a specification which apps form a group, and which jobs only follow it.

// Service returns the group that an app belongs to, or that a job follows, in start order. Jobs are no members, unless all
// are jobs: then the first one is the group. An app without a group is its own. specs must be sorted by app.
func Service(specs []policy.Spec, app policy.App) []policy.App {
	s := policy.FindSpec(specs, app)
	if s == nil || len(s.Together) == 0 {
		return []policy.App{app}
	}
	n := slices.IndexFunc(s.Together, func(name policy.App) bool {
		member := policy.FindSpec(specs, name)
		return member != nil && member.Schedule.IsSet()
	})
	if n < 0 {
		return s.Together
	}
	return slices.Clip(s.Together[:max(n, 1)])
}
