package apps

import (
	"context"
	"slices"
	"sync"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/policy"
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
				w := workload.Of(r.Runners.definition(r.Agent.Config(), *app))
				checks.Go(func() {
					for ctx.Err() == nil {
						untilNext, round := r.rechecks.begin(ctx, app.Name)
						report := func(err error) { r.Agent.Post(machine.EligibilityChecked{App: app.Name, Err: err, Round: round}) }
						w.WatchEligibility(untilNext, r.Runners.Host, run.Start{App: app.Name, Node: st.Node, Cluster: cluster}, report)
					}
				})
			}
		}
	}
	stop()
}

// CheckAgain breaks off the app's present attempt or pause, so that the next attempt begins at once. It does not block.
func (r *Reloader) CheckAgain(c machine.CheckAgain) {
	r.rechecks.mu.Lock()
	defer r.rechecks.mu.Unlock()
	s := r.rechecks.of(c.App)
	s.round = c.Round
	s.end()
}

// rechecks has the present series of attempts of each app.
type rechecks struct {
	mu     sync.Mutex
	series map[policy.App]*series
}

type series struct {
	round int64
	end   context.CancelFunc
}

// of needs the lock.
func (r *rechecks) of(app policy.App) *series {
	if r.series == nil {
		r.series = map[policy.App]*series{}
	}
	if r.series[app] == nil {
		r.series[app] = &series{end: func() {}}
	}
	return r.series[app]
}

// begin returns a context that ends with the next CheckAgain, and the round of the last one.
func (r *rechecks) begin(ctx context.Context, app policy.App) (_ context.Context, round int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.of(app)
	ctx, s.end = context.WithCancel(ctx)
	return ctx, s.round
}
