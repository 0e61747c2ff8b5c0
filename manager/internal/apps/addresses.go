package apps

import (
	"context"

	"github.com/regent/regent/manager/internal/floatingip"
	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/policy/config"
)

// isAddress reports whether the app is nothing but its floating addresses.
func (d Definitions) isAddress(app config.App) bool {
	return len(app.FloatingIPs) > 0 && len(app.Command) == 0 && app.Unit == "" && d.InGo[string(app.Name)] == nil
}

// idle stands in for an app that is only an address.
func idle() run.Application {
	return run.Func(func(ctx context.Context, _ run.Start) error { <-ctx.Done(); return nil })
}

// withAddresses adds the app's addresses to its cleanup, which may be nil.
func (a *Runners) withAddresses(app config.App, c run.Cleanup) run.Cleanup {
	if len(app.FloatingIPs) == 0 {
		return c
	}
	return &floatingip.Holder{Cleanup: c, IPs: app.FloatingIPs, Deadline: a.Deadline, Log: a.Log.With("app", string(app.Name))}
}

// checkAddresses returns why this node could not hold the app's addresses now.
func checkAddresses(app config.App) error {
	for _, ip := range app.FloatingIPs {
		if err := floatingip.Check(ip); err != nil {
			return err
		}
	}
	return nil
}
