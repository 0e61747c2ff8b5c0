package workload

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
)

// checks are the keys ready, health and eligible. The body's runner runs the first two.
type checks struct{ Definition }

func (c checks) problems() Problems {
	all := c.afterStart(append(c.problemsOf("ready", c.Checks.Ready), c.problemsOf("health", c.Checks.Health)...))
	return append(all, checks{c.offDisks()}.problemsOf("eligible", c.Checks.Eligible)...)
}

// afterStart leaves out the problems that the start of the app may remove, because it mounts something.
func (c checks) afterStart(all Problems) Problems {
	if mayMount(c.App) || c.groupMayMount() {
		all = c.unlessMountedLater(all)
	}
	return c.unlessOnDisks(all)
}

func (c checks) problemsOf(key string, check policy.Check) Problems {
	file := check.CAFile
	if file == "" {
		return c.programProblems(key, check.Exec)
	}
	if !filepath.IsAbs(file) {
		file = filepath.Join(c.Dir, file)
	}
	_, err := os.Stat(file)
	if err != nil {
		err = fmt.Errorf("%s: ca_file: %w", key, err)
	}
	return unusableIf(err, key, file)
}

// WatchEligibility repeats the check "eligible" until ctx ends. The Host needs only its Guard, its Pool and its Logs.
func (w Workload) WatchEligibility(ctx context.Context, h Host, s run.Start, report func(error)) {
	r := &osproc.Runner{Command: w.def.offDisks().program(nil), Groups: h.Guard.Recorder(), Pool: h.Pool, Excerpts: h.excerptsOf(w.def)}
	r.Watch(ctx, w.def.Checks.Eligible, s, report)
}
