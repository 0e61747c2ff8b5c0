package workload

import (
	"context"
	"slices"

	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/manager/run/osproc"
)

// checks are the keys ready, health and eligible. The body's runner runs the first two.
type checks struct{ Definition }

func (c checks) problems() Problems {
	return slices.Concat(c.programProblems("ready", c.Checks.Ready.Exec), c.programProblems("health", c.Checks.Health.Exec), c.programProblems("eligible", c.Checks.Eligible.Exec))
}

// WatchEligibility repeats the check "eligible" until ctx ends. The Host needs only its Guard and its Pool.
func (w Workload) WatchEligibility(ctx context.Context, h Host, s run.Start, report func(error)) {
	r := &osproc.Runner{Command: w.def.program(nil), Groups: h.Guard.Recorder(), Pool: h.Pool}
	r.Watch(ctx, w.def.Checks.Eligible, s, report)
}
