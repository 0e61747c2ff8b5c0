package apps

import (
	"context"
	"fmt"
	"maps"

	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/manager/internal/workload"
	"github.com/regent/regent/manager/run/samehost"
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

// CheckAcceptance returns why the app could not start here even if its data were accepted.
func (r *Reloader) CheckAcceptance(ctx context.Context, name policy.App) error {
	c := r.Agent.Config()
	app, ok := c.App(name)
	if !ok {
		return nil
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
