package apps

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// DataOf describes the apps that have directories which a node can see without a start.
func (a *Runners) DataOf(c *config.Config) map[policy.App]storage.Data {
	all := map[policy.App]storage.Data{}
	for _, app := range c.Apps {
		if len(app.Data) > 0 {
			all[app.Name] = workload.Of(a.definition(c, app)).Copied()
		}
	}
	maps.DeleteFunc(all, func(_ policy.App, d storage.Data) bool { return len(d.Dirs) == 0 })
	return all
}

// checkData returns why the owner of an app could not start it again on the directories that c names. It may hang.
func (r *Reloader) checkData(c *config.Config, app config.App) error {
	if len(app.Data) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), examineLimit(app))
	defer cancel()
	if err := r.Runners.Stamps.CheckChange(ctx, app.Name, workload.Of(r.Runners.definition(c, app)).VisibleData()); err != nil {
		return fmt.Errorf("%w: %w", config.ErrMachine, err)
	}
	return nil
}

// filesAsData checks the apps that don't change. No plan has checked the files that a node has booted with.
func (r *Reloader) filesAsData(c *config.Config, planned []config.Change) []config.Change {
	return slices.Concat(async.Map(c.Apps, func(app config.App) []config.Change {
		isElsewhere := !c.MayRunOn(app.Name, r.Roster.Self)
		isChecked := slices.ContainsFunc(planned, func(c config.Change) bool { return config.AppOf(c.Key) == app.Name })
		if len(app.Data) == 0 || isElsewhere || isChecked {
			return nil
		}
		err := checkDataKind(workload.Of(r.Runners.definition(c, app)))
		if err == nil {
			return nil
		}
		advice := fmt.Sprintf("%s can't start %v: %v", app.Name, config.ErrMachine, err)
		return []config.Change{{Key: fmt.Sprintf("apps.%s.data", app.Name), Effect: config.Unusable, Advice: advice}}
	})...)
}

// CheckAcceptance returns why the app could not start here even if its data were accepted.
func (r *Reloader) CheckAcceptance(ctx context.Context, name policy.App) error {
	c := r.Agent.Config()
	app, ok := c.App(name)
	if !ok {
		return nil
	}
	if err := checkDataKind(workload.Of(r.Runners.definition(c, *app))); err != nil {
		return err
	}
	return samehost.AwaitDisk(readFileMax, func() error {
		if why := r.Runners.Stamps.WhyNotAccept(ctx, name, workload.Of(r.Runners.definition(c, *app)).VisibleData()); why != "" {
			return fmt.Errorf("%s. Let the node's user read and write that directory first", why)
		}
		return nil
	})
}

// HasStamps reports whether a start of the app judges any directory.
func (r *Reloader) HasStamps(name policy.App) bool {
	c := r.Agent.Config()
	app, ok := c.App(name)
	return ok && workload.Of(r.Runners.definition(c, *app)).HasStamps()
}
