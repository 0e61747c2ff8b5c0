// Package apps turns the definitions of apps into runners, and replaces them at a reload.
package apps

import (
	"cmp"
	"errors"
	"slices"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
)

// ErrConfig is wrapped by errors about the node's configuration.
var ErrConfig = errors.New("invalid configuration")

// Definitions are all that a node knows about its apps.
type Definitions struct {
	Config *config.Config
	InGo   map[string]func() run.Application
	Start  map[policy.App]policy.RestartType // the apps that start with the node; an empty type is the configured one

	SecretFiles []string
}

// All returns the node's apps, sorted by name. An app in Go that the configuration does not mention
// is a local app without a NATS login.
func (d Definitions) All() []config.App {
	all := slices.Clone(d.Config.Apps)
	for name := range d.InGo {
		if _, mentioned := d.Config.App(policy.App(name)); !mentioned {
			all = append(all, config.App{Name: policy.App(name), Type: policy.Temporary, NoLogin: true, Stop: config.Stop{Timeout: config.DefaultStopTimeout}})
		}
	}
	slices.SortFunc(all, func(a, b config.App) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Refusal returns why an app can never run here. The node does not boot then.
func (d Definitions) Refusal() error {
	for _, app := range d.Config.Apps {
		if err := workload.Of(d.of(app, "")).Refusal(); err != nil {
			return err
		}
	}
	return nil
}

// Configs describes all apps for the state machine.
func (d Definitions) Configs() (all []machine.AppConfig) {
	for _, a := range d.All() {
		spec, _ := d.Config.Spec(a.Name)
		permitted, listed := d.Config.Permissions[a.Name]
		w := workload.Of(d.of(a, ""))
		c := machine.AppConfig{
			App: a.Name, Spec: spec, Type: a.Type, Defined: w.Defined(), What: w.What(), Freeze: w.Freeze(),
			Restart: a.Restart,
			Denied:  listed && !permitted, StartLimit: a.Checks.StartLimit(),
			After: a.After, HasAddresses: len(a.FloatingIPs) > 0, HasData: len(w.VisibleData()) > 0,
		}
		c.Needs = machine.Needs{Group: d.Config.Together(a.Name), Members: d.Config.Needs(a.Name)}
		c.OnCrashLoop, c.CrashLoopGiven = a.OnCrashLoop, a.CrashLoopGiven
		c.CleanupBlocks = a.Cleanup.Blocks || len(a.Mounts) > 0 // a disk that is still mounted always blocks
		if a.Checks.Eligible.IsSet() {
			c.EligibleRetries = a.Checks.Eligible.Retries
		}
		if d.Config.Rules != policy.ErlangRules || a.CrashLoopGiven {
			c.Restart.Jitter, c.Restart.KeepGrowing = 0.2, true
		}
		if a.MovesIfUnhealthy() {
			c.Restart.UnhealthyMax = 2
			if !a.HasProcesses() && len(a.Mounts) == 0 && d.InGo[string(a.Name)] == nil { // there is nothing that a restart could cure
				c.Restart.UnhealthyMax = 1
			}
		}
		if t, start := d.Start[a.Name]; start {
			c.Start, c.Type = true, cmp.Or(t, c.Type)
		}
		all = append(all, c)
	}
	return all
}

// of returns the definition of one app. The Nonce is that of the node's run, if the node runs already.
func (d Definitions) of(app config.App, id policy.Nonce) workload.Definition {
	groupInGo := slices.ContainsFunc(d.Config.Together(app.Name), func(member policy.App) bool { return d.InGo[string(member)] != nil })
	return workload.Definition{App: app, Config: d.Config, InGo: d.InGo[string(app.Name)], GroupInGo: groupInGo, NodeRun: id}
}
