package osproc

import (
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/resource/compose"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/resource/project"
)

// projectBody lets Docker run Command.Compose.
type projectBody struct{ viaStandIn }

// composeEnv returns the environment of compose. The containers get all its variables REGENT_*, so it has none of the node's.
func (c Command) composeEnv(s run.Start, login NATS) []string {
	return c.environment(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "REGENT_") }), s, login).list()
}

// Project returns the Compose project outside of an instance. Its file may require the variables of one, so they get placeholders.
func (c Command) Project() compose.App {
	const none = "none"
	app, _, _ := strings.Cut(c.Unit, ".")
	s := run.Start{App: policy.App(app), Node: none, Cluster: none, Session: none, StartType: policy.StartNormal}
	env := c.composeEnv(s, NATS{none, none, compose.NoFile, compose.NoFile, compose.NoFile, compose.NoFile})
	p := compose.NewApp(c.Unit, c.Compose, c.VolumeDir, env)
	if c.Routine {
		return p.Routine()
	}
	return p
}

func (b projectBody) examine(_ identity, hurry bool) (checkup.Fault, error) {
	return badUnitIf(b.Project().Check(hurry))
}

func (b projectBody) call(s run.Start, login NATS, _ identity) (execCall, error) {
	return execCall{Env: b.composeEnv(s, login), StandIn: compose.StandIn{App: b.App}}, systemd.CheckMachine()
}

// awaitsServices reports whether the containers say when the start is complete.
func (b projectBody) awaitsServices() bool {
	return !b.Checks.Ready.IsSet() && !b.Checks.Health.IsSet()
}

func (b projectBody) checks(ready, health run.Probe) (policy.Checks, run.Probe, run.Probe) {
	c := b.Checks
	if b.awaitsServices() {
		c.Ready = policy.Check{Exec: []string{b.Unit}, Interval: systemd.Tick, Timeout: time.Second} // nothing executes it
		return c, func(context.Context) error { return compose.ReadReport(b.Unit).Unready() }, health
	}
	return c, b.pastProxy(c.Ready, ready), b.pastProxy(c.Health, health)
}

// pastProxy makes a tcp check reach the container.
func (b projectBody) pastProxy(c policy.Check, probe run.Probe) run.Probe {
	if c.TCP == "" {
		return probe
	}
	return func(ctx context.Context) error { return compose.ReadReport(b.Unit).Connect(ctx, c.TCP) }
}

// followReports passes on what the stand-in says about the services, until the instance ends.
func (b projectBody) followReports(i *run.Instance, standIn int) {
	defer i.ShowServices("")
	var extended time.Time
	var allRan bool // a short start_timeout can't wait for the next regular extension
	pause := 2 * systemd.Tick
	for async.Sleep(i.Ending(), async.UntilBeat(pause)) && !async.Closed(i.Gone()) {
		r := compose.ReadReport(b.Unit)
		if r.PID != standIn {
			continue
		}
		if r.Ready { // only the text for people is left
			pause = 5 * systemd.Tick
		}
		if i.ShowServices(r.Services); b.awaitsServices() && (r.AllRun != allRan || time.Since(extended) > 30*time.Second) {
			if more := r.MoreTime(b.Checks.StartTimeout, extended.IsZero()); more > 0 {
				i.AllowStartTime(more)
			}
			extended, allRan = time.Now(), r.AllRun
		}
	}
}

func (b projectBody) start(i *run.Instance, c *child, call execCall, detach func() bool) error {
	detach()
	defer i.KeepCheckingIf(func() bool { r := compose.ReadReport(b.Unit); return r.Down != "" && r.OnlySidecars })
	go b.followReports(i, c.group.PGID)
	return b.startStandIn(i, c, call, func() string { return compose.Stopping }, func() string { return compose.Interruption(b.Unit) })
}

func (b projectBody) keep(ctx context.Context, k unit.Keeper) {
	b.Project().Keep(ctx, compose.Keeper{App: k.App, Log: k.Log, Remark: k.Remark})
}

func (b projectBody) mayRun() bool                       { return b.Project().MayRun() }
func (projectBody) stopError(end *os.ProcessState) error { return project.StopError(end.ExitCode()) }
