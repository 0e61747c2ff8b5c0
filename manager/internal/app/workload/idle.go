package workload

import (
	"context"
	"slices"

	"github.com/regent/regent/manager/internal/app/pause"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/storage"
)

// idleRunner starts the instance that stands for a member of a group while that member is out. It runs nothing, and holds
// no address and no disk. It only stamps the data, so that the standbys go on copying the whole group.
func (w Workload) idleRunner(h Host) run.Runner {
	d := w.def
	return run.Go{
		New: func() run.Application {
			return run.Func(func(ctx context.Context, _ run.Start) error { <-ctx.Done(); return nil })
		},
		Owner: h.Owner, Cleanup: idleSite{&site{Host: h, def: d, resources: append(copyBarsOf(d), idleData{data{d}})}},
		StopTimeout: d.Stop.Timeout, Grace: d.Config.KillGrace(d.Name, h.Guard.Lease),
		Abort: func(reason error) { h.Abort(d.Name, reason) },
	}
}

type idleSite struct{ *site }

// Arrange lets the rest of the group be frozen and paused.
func (s idleSite) Arrange(i *run.Instance, start run.Start) (func() error, error) {
	i.AllowFreeze(nil)
	pause.Of(i.Ending()).Attach(pause.NoProcesses{})
	return s.takeResources(i, start)
}

type idleData struct{ data }

// Take stamps only data that regent copies. It stamps all directories or none, because the record would forget the others.
// A disk is not mounted now.
func (d idleData) Take(h Host, i *run.Instance, s run.Start) (func() error, error) {
	needsMount := func(dir storage.Dir) bool { return dir.Mount }
	if h.Stamps == nil || d.CopyEvery == 0 || slices.ContainsFunc(d.stamped(), needsMount) {
		return nil, nil
	}
	if err := d.checkBeforeStamps(h, i, s); err != nil {
		return nil, err
	}
	d.Runs = true
	return h.Stamps.TakeStill(i, s, d.stamped())
}
