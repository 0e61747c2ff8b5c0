package apps

import (
	"context"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/resource/floatingip"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/trouble"
)

// WatchNetworks tells the state machine whether clients could reach the floating addresses here, until ctx ends.
// Nodes outside an app's list take part too, because their answers help the others.
func (r *Reloader) WatchNetworks(ctx context.Context) {
	configs := make(chan *config.Config)
	defer async.Start(ctx, func(ctx context.Context) {
		floatingip.Watch(ctx, configs, func(app policy.App, f floatingip.Finding) {
			r.Agent.Post(machine.ReachProbed{App: app, ReachFinding: f.ReachFinding})
			r.Agent.Post(machine.Remarked{App: app, Kind: trouble.SecondHolder, Text: f.SecondHolder, Advice: floatingip.IfSecondHolder})
		}, r.Runners.Log)
	})()
	var told *config.Config
	for range r.Agent.Statuses(ctx) {
		if c := r.Agent.Config(); c != told {
			select {
			case configs <- c:
				told = c
			case <-ctx.Done():
			}
		}
	}
}
