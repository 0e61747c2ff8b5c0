package osproc

import (
	"context"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/app/run"
)

const programEvery = 5 * time.Second

// watchProgram tells the instance whether its program has been replaced on disk. The first looks come early, to see the
// original files. Nobody waits for it, because the disk may hang.
func watchProgram(i *run.Instance, b body, c *child) {
	var w procinfo.ProgramWatcher
	upgrade := procinfo.Upgrade{Runs: procinfo.Installing}
	look := func() string { return w.Look(b.processes(c)) }
	for pause := 10 * time.Millisecond; !async.ReceiveWithin(context.Background(), c.exited, pause) && i.Ending().Err() == nil; pause = min(10*pause, programEvery) {
		i.MarkReplaced(upgrade.Filter(look))
	}
}
