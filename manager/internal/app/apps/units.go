package apps

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/trouble"
)

type keeper struct {
	keeping
	end     context.CancelFunc
	adopted chan struct{} // closed after the first round
}

// keeping is the part of an app's configuration that the keeper of its unit knows.
type keeping struct {
	app         policy.App
	stopTimeout time.Duration
	ownTime     bool
	project     string // the file and the variables of a Compose project
	scheduled   bool
}

// awaitAdoptions waits until the units that ran before they became apps have stopped.
func awaitAdoptions(ctx context.Context, keepers []keeper) error {
	for _, k := range keepers {
		if !async.Receive(ctx, k.adopted) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// keepUnits takes the units of this node's apps from systemd, and stops those that run. It does so before an app is started,
// because a unit that runs on a standby would be a second copy. It does not wait for these stops: a remark holds the app back.
func (a *Runners) keepUnits() {
	kept := map[string]keeper{}
	var added []func()
	for _, app := range a.defs.Config.Apps {
		if app.Unit == "" || !a.defs.Config.MayRunOn(app.Name, a.Self) {
			continue
		}
		wanted := keeping{app.Name, app.Stop.Timeout, app.HasOwnStopTime(), "", app.Schedule.IsSet()}
		if app.Compose != "" {
			wanted.project = fmt.Sprintln(app.Compose, app.VolumeDir, app.Env)
		}
		if k, ok := a.units[app.Unit]; ok && k.keeping == wanted {
			kept[app.Unit] = k
			delete(a.units, app.Unit)
			continue
		}
		ctx, cancel := context.WithCancel(context.Background())
		adopted, announced := make(chan struct{}), make(chan struct{}, 1)
		kept[app.Unit] = keeper{wanted, cancel, adopted}
		log := a.Log.With("app", string(app.Name), "unit", app.Unit)
		var wasAdopting atomic.Bool
		remark := func(t trouble.Trouble) {
			if t.Kind == trouble.Adopting && wasAdopting.Swap(t.Text != "") && t.Text == "" {
				a.Copies.Of(app.Name).LookAgain() // before the end of the remark lets another node start
			}
			if ctx.Err() == nil {
				a.Remark(t.About(app.Name))
			}
			if t.Kind == trouble.Adopting {
				async.Offer(announced, struct{}{})
			}
		}
		added = append(added, func() {
			go func() {
				osproc.Command{App: app}.Keep(ctx, log, remark)
				async.Offer(announced, struct{}{})
				close(adopted)
			}()
			<-announced
		})
	}
	for unit, old := range a.units {
		if old.end(); kept[unit].end == nil {
			a.Log.Info("no app has this unit any longer, and it stays stopped", "unit", unit, "hint", "to give it back to systemd, and to see where its data is, run: regent release "+unit)
		}
		a.Remark(trouble.Trouble{App: old.app, Kind: trouble.Mount})
		a.Remark(trouble.Trouble{App: old.app, Kind: trouble.Container})
		a.Remark(trouble.Trouble{App: old.app, Kind: trouble.Timer})
		if kept[unit].app != old.app {
			a.Remark(trouble.Trouble{App: old.app, Kind: trouble.Adopting})
			a.Remark(trouble.Trouble{App: old.app, Kind: trouble.Stray})
		}
	}
	var firstRounds sync.WaitGroup
	for _, keep := range added {
		firstRounds.Go(keep)
	}
	firstRounds.Wait()
	a.units = kept
}
