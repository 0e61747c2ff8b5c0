package apps

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/manager/run/osproc"
)

type keeper struct {
	stopTimeout time.Duration
	end         context.CancelFunc
}

// keepUnits takes the units of this node's apps from systemd, and stops those that run. It does so before an app is started,
// because a unit that runs on a standby would be a second copy.
func (a *Runners) keepUnits() {
	kept := map[string]keeper{}
	var first sync.WaitGroup
	for _, app := range a.defs.Config.Apps {
		if spec, distributed := a.defs.Config.Spec(app.Name); app.Unit == "" || distributed && !slices.Contains(spec.Nodes(), a.Self) {
			continue
		}
		if k, ok := a.units[app.Unit]; ok && k.stopTimeout == app.Stop.Timeout {
			kept[app.Unit] = k
			delete(a.units, app.Unit)
			continue
		}
		ctx, cancel := context.WithCancel(context.Background())
		kept[app.Unit] = keeper{app.Stop.Timeout, cancel}
		log := a.Log.With("app", string(app.Name), "unit", app.Unit)
		first.Go(func() { osproc.KeepUnit(ctx, app.Unit, app.Stop.Timeout, log) })
	}
	first.Wait()
	for unit, old := range a.units {
		if old.end(); kept[unit].end == nil {
			a.Log.Warn("no app has this unit any longer, but it still can't start", "unit", unit, "hint", "run: regent release "+unit)
		}
	}
	a.units = kept
}
