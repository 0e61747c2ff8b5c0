package manager

import (
	"context"
	"log/slog"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// How does a node with Options.FollowDeployments change the cluster's specification? Package applying decides.

const (
	deployPause    = 250 * time.Millisecond // between two looks at the status
	deployPatience = 5 * time.Second        // for one command; the next look repeats it
)

// deployedNode has the calls of Node that a deployer uses.
type deployedNode interface {
	View() *machine.Status
	Permit(ctx context.Context, app policy.App, permitted bool) error
	StopApp(ctx context.Context, app policy.App) error
	ensureStarted(ctx context.Context, app policy.App, restart RestartType) error
	applySpecs(ctx context.Context, listed []node.Name, specs []policy.Spec) (Applied, error)
}

type deployer struct {
	node      deployedNode
	log       *slog.Logger
	withdrawn map[policy.App]bool // the apps that it has stopped here, and must start again
	forbidden map[policy.App]bool // the apps that it must still permit again
	refusal   string              // the last one in the log
}

func newDeployer(n deployedNode, log *slog.Logger) *deployer {
	return &deployer{node: n, log: log, withdrawn: map[policy.App]bool{}, forbidden: map[policy.App]bool{}}
}

func (d *deployer) run(ctx context.Context, own func() *Config, voters func() []node.Name) {
	for bus.Sleep(ctx, deployPause) {
		st := d.node.View()
		if st.Phase != machine.PhaseUp || st.Session == "" {
			continue
		}
		d.permitAgain(ctx)
		f := applying.Deployment{Self: st.Node, Own: own().Specs, Cluster: st.Specs, Apps: st.Apps, Voters: voters()}
		for _, s := range f.Own {
			if f.IsMisfit(s.App) && f.IsStarted(s.App) {
				d.withdraw(ctx, s.App)
			} else if !f.IsMisfit(s.App) && d.withdrawn[s.App] {
				d.resume(ctx, s.App)
			}
		}
		if specs, ok := f.Next(); ok {
			d.apply(ctx, specs)
		}
	}
}

// withdraw gives the app away before the stop, which would otherwise end it for all nodes.
func (d *deployer) withdraw(ctx context.Context, app policy.App) {
	d.withdrawn[app] = true
	d.try(ctx, func(ctx context.Context) error { return d.node.Permit(ctx, app, false) })
	d.try(ctx, func(ctx context.Context) error { return d.node.StopApp(ctx, app) })
	d.forbidden[app] = true
	d.permitAgain(ctx)
}

// permitAgain must succeed in the end, or this node could never run the app again.
func (d *deployer) permitAgain(ctx context.Context) {
	for app := range d.forbidden {
		if d.try(ctx, func(ctx context.Context) error { return d.node.Permit(ctx, app, true) }) {
			delete(d.forbidden, app)
		}
	}
}

// resume does not end an operator's stop: the start is then refused, and "regent start" reaches this node too.
func (d *deployer) resume(ctx context.Context, app policy.App) {
	delete(d.withdrawn, app)
	d.try(ctx, func(ctx context.Context) error { return d.node.ensureStarted(ctx, app, "") })
}

func (d *deployer) apply(ctx context.Context, specs []policy.Spec) {
	d.try(ctx, func(ctx context.Context) error {
		_, err := d.node.applySpecs(ctx, nil, specs)
		return err
	})
}

func (d *deployer) try(ctx context.Context, command func(context.Context) error) (done bool) {
	limited, cancel := context.WithTimeout(ctx, deployPatience)
	defer cancel()
	err := command(limited)
	if err != nil && ctx.Err() == nil && err.Error() != d.refusal {
		d.refusal = err.Error()
		d.log.Info("the cluster does not follow this version of the program yet", "cause", err)
	}
	return err == nil
}
