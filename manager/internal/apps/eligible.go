package apps

import (
	"context"
	"slices"
	"sync"

	"github.com/regent/regent/manager/internal/workload"
	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
)

// WatchEligibility runs the check "eligible" of each app whose list has this node, until ctx ends.
func (r *Reloader) WatchEligibility(ctx context.Context, cluster string) {
	var checked []*config.App
	stop := func() {}
	for st := range r.Agent.Statuses(ctx) {
		var wanted []*config.App
		for i := range st.Apps {
			if app, ok := r.Agent.Config().App(st.Apps[i].Name); ok && app.Checks.Eligible.IsSet() && slices.Contains(slices.Concat(st.Apps[i].Nodes...), st.Node) {
				wanted = append(wanted, app)
			}
		}
		if !slices.Equal(wanted, checked) { // after a reload or a new list
			stop()
			var checks sync.WaitGroup
			ctx, cancel := context.WithCancel(ctx)
			checked, stop = wanted, func() { cancel(); checks.Wait() }
			for _, app := range wanted {
				w, host := workload.Of(r.Runners.definition(r.Agent.Config(), *app)), workload.Host{Guard: r.Runners.Guard, Pool: r.Runners.pool}
				report := func(err error) { r.Agent.Post(machine.EligibilityChecked{App: app.Name, Err: err}) }
				checks.Go(func() {
					w.WatchEligibility(ctx, host, run.Start{App: app.Name, Node: st.Node, Cluster: cluster}, report)
				})
			}
		}
	}
	stop()
}
