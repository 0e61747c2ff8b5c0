package apps

import (
	"context"
	"slices"
	"sync"

	"github.com/regent/regent/manager/run/osproc"
)

// keepUnits takes the units of this node's apps from systemd, and stops those that run. It does so before an app is started,
// because a unit that runs on a standby would be a second copy.
func (a *Runners) keepUnits() {
	kept := map[string]context.CancelFunc{}
	var first sync.WaitGroup
	for _, app := range a.defs.Config.Apps {
		if spec, distributed := a.defs.Config.Spec(app.Name); app.Unit == "" || distributed && !slices.Contains(spec.Nodes(), a.Self) {
			continue
		}
		if kept[app.Unit] = a.units[app.Unit]; kept[app.Unit] == nil {
			ctx, cancel := context.WithCancel(context.Background())
			kept[app.Unit] = cancel
			first.Go(func() {
				osproc.KeepUnit(ctx, app.Unit, app.Stop.Timeout, a.Log.With("app", string(app.Name), "unit", app.Unit))
			})
		}
	}
	first.Wait()
	for unit, cancel := range a.units {
		if kept[unit] == nil {
			cancel()
			a.Log.Warn("no app has this unit any longer, but it still can't start", "unit", unit, "hint", "run: regent release "+unit)
		}
	}
	a.units = kept
}
