package osproc

import (
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"syscall"
	"time"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/logins"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/resource/compose"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/resource/service"
	"github.com/regent/regent/policy/trouble"
)

// body is what the process of a Runner does. It executes a program, or it stands in for a systemd unit or a Compose project.
type body interface {
	// examine returns why the body could not start now.
	examine(id identity, hurry bool) (checkup.Fault, error)
	// keep and mayRun are about copies that somebody else starts: see Command.Keep and Command.MayRun.
	keep(context.Context, unit.Keeper)
	mayRun() bool

	// call returns what the process needs for one start.
	call(run.Start, NATS, identity) (execCall, error)
	// checks may replace the probes of an instance, and add a ready check.
	checks(ready, health run.Probe) (policy.Checks, run.Probe, run.Probe)
	// allowsShortcuts reports whether the node may prepare a start in advance, or fork without an exec helper.
	allowsShortcuts() bool
	// sealed names the slice that is killed with the process, if any.
	sealed() samehost.Unit
	// start lets the child begin. Until it calls detach(), a stop kills the child.
	start(i *run.Instance, c *child, call execCall, detach func() bool) error
	// processes returns those of the app.
	processes(*child) []int
	// followLogins keeps the app's processes in its cgroup, and may set the child's mark. Call end() when the child is gone.
	followLogins(*run.Instance, *child) (end func())
	// freezer returns nil if the app can't be frozen on this machine.
	freezer(c *child, hasPauses bool) run.Freezer
	// lid returns the cgroup that a pause freezes.
	lid(*run.Instance, *child) (cgroup.Dir, pauseLimit)

	// leftProcesses and stillStops are about the app's other processes, after the child has ended by itself or by a stop.
	leftProcesses(*child) bool
	stillStops(*child) bool
	// stopError returns why the app was killed in a stop, if the child has told.
	stopError(*os.ProcessState) error
}

// pauseLimit is the method Max of a pause.Target.
type pauseLimit func() (time.Duration, error)

// body is the one place that tells the kinds of a command apart.
func (c Command) body() body {
	switch {
	case c.Compose != "":
		return projectBody{viaStandIn{c}}
	case c.Unit != "":
		return unitBody{viaStandIn{c}}
	}
	return programBody{c}
}

// Keep keeps the unit or the Compose project stopped unless it runs as an app, until ctx ends. It returns when it has tried that once.
// An empty text withdraws a remark.
func (c Command) Keep(ctx context.Context, log *slog.Logger, remark func(trouble.Trouble)) {
	c.body().keep(ctx, unit.Keeper{App: c.App, Log: log, Remark: remark})
}

// MayRun reports whether the unit runs, or the Compose project runs without regent. It is also true if systemd or Docker does not tell.
func (c Command) MayRun() bool { return c.body().mayRun() }

// checks is that of most bodies.
func (c Command) checks(ready, health run.Probe) (policy.Checks, run.Probe, run.Probe) {
	return c.Checks, ready, health
}

// programBody executes the app's command.
type programBody struct{ Command }

func (b programBody) examine(id identity, _ bool) (checkup.Fault, error) {
	switch err := b.checkProgram(id); {
	case err == nil:
		return "", nil
	case errors.Is(err, errDirectory):
		return checkup.NoDirectory, err
	case errors.Is(err, errInterpreter):
		return checkup.NoInterpreter, err
	case errors.Is(err, fs.ErrNotExist):
		return checkup.Missing, err
	default:
		return checkup.NotExecutable, err
	}
}

func (b programBody) call(s run.Start, login NATS, id identity) (execCall, error) {
	return b.resolve(s, login, id)
}

func (programBody) start(i *run.Instance, c *child, call execCall, detach func() bool) error {
	if err := c.execute(call); err != nil {
		return err
	}
	detach()
	i.SetPID(c.group.PGID)
	return i.MarkStarted()
}

func (programBody) keep(context.Context, unit.Keeper) {}
func (programBody) mayRun() bool                      { return false }
func (programBody) allowsShortcuts() bool             { return true }
func (programBody) sealed() samehost.Unit             { return "" }
func (programBody) processes(c *child) []int {
	return procinfo.Descendants(c.group.PGID, procinfo.ProcessesMax)
}
func (programBody) leftProcesses(c *child) bool {
	return c.leftProcesses() || logins.Fetch(c.group.Cgroup) || c.leftProcesses() // a process may move in either direction meanwhile
}
func (programBody) stillStops(c *child) bool         { return c.groupAlive() || c.workStops() }
func (programBody) stopError(*os.ProcessState) error { return nil }

// standIn is the struct of settings that makes an exec helper the stand-in of a unit or a project. The helper calls Run, which
// never returns.
type standIn interface {
	Run(env []string, started func(mainPID int, failure string), changed func(policy.Presence), ended func(why string))
}

func init() {
	gob.Register(unit.StandIn{})
	gob.Register(compose.StandIn{})
}

// viaStandIn has what a unit and a project share. Their processes are in a slice, and not in the child's group.
type viaStandIn struct{ Command }

func (viaStandIn) allowsShortcuts() bool     { return false }
func (b viaStandIn) sealed() samehost.Unit   { return samehost.Unit(b.Unit) }
func (b viaStandIn) processes(*child) []int  { return samehost.Unit(b.Unit).Processes() }
func (viaStandIn) leftProcesses(*child) bool { return false }
func (viaStandIn) stillStops(*child) bool    { return false }

// startStandIn sends the call to the child. The app runs before its start is complete, so a stop sends SIGTERM and does not kill.
// stopping() says what a slow stop waits for, and interruption() why the started app is down.
func (b viaStandIn) startStandIn(i *run.Instance, c *child, call execCall, stopping, interruption func() string) error {
	if b.HasOwnStopTime() { // the node does not kill after stop.timeout, so systemd or Docker limits the stop
		i.AwaitPlannedStop(func() { i.ShowStatus(stopping()) })
	}
	defer context.AfterFunc(i.Ending(), func() { c.signal(syscall.SIGTERM) })()
	systemd.StirOnChange(b.Unit, c.process, c.exited)
	err := c.execute(call)
	if err == nil {
		i.SetPID(cmp.Or(c.mainPID, c.group.PGID))
		i.AllowInterruptions(interruption, systemd.InterruptionMax)
		err = i.MarkStarted()
	}
	if err != nil && i.Ending().Err() != nil {
		<-c.exited
	}
	return err
}

func badUnitIf(err error) (checkup.Fault, error) {
	if err == nil {
		return "", nil
	}
	return checkup.BadUnit, err
}

// unitBody lets systemd run Command.Unit.
type unitBody struct{ viaStandIn }

func (b unitBody) examine(_ identity, hurry bool) (checkup.Fault, error) {
	return badUnitIf(unit.Check(b.Unit, b.Kind, systemd.Patience(hurry)))
}

func (b unitBody) call(s run.Start, login NATS, _ identity) (execCall, error) {
	return execCall{
		Env:     Command{App: config.App{Env: b.Env}}.environment(nil, s, login).list(),
		StandIn: unit.StandIn{App: b.App, Kind: b.Kind, IsNeeded: b.IsNeeded},
	}, systemd.CheckMachine()
}

func (b unitBody) sealed() samehost.Unit {
	if b.Kind == service.Oneshot { // a seal would kill its ExecStop
		return ""
	}
	return b.viaStandIn.sealed()
}

func (b unitBody) start(i *run.Instance, c *child, call execCall, detach func() bool) error {
	detach()
	context.AfterFunc(i.Ending(), func() {
		if i.Killed() == nil { // systemd passes a stop on by itself, but a kill may follow
			<-i.Gone()
		}
		if b.Kind == service.Daemon && i.Killed() != nil {
			unit.HaltBound(b.Unit)
		}
	})
	go func() {
		<-i.Done()
		unit.UnsealIfAtRest(b.Unit)
	}()
	c.onPresence = func(p policy.Presence) {
		p.PID = cmp.Or(p.PID, c.group.PGID)
		i.ReportPresence(p)
	}
	go func() {
		for {
			select {
			case <-i.RestartAllowed():
				unit.AllowRestart(c.process)
			case <-c.exited:
				return
			}
		}
	}()
	stopping := func() string { return unit.Stopping(context.Background(), b.Unit) }
	return b.startStandIn(i, c, call, stopping, func() string {
		why := unit.Interruption(b.Unit)
		if why != "" { // its processes may still be the same
			systemd.Stir(c.process)
		}
		return why
	})
}

func (unitBody) keep(ctx context.Context, k unit.Keeper) { k.Keep(ctx) }
func (b unitBody) mayRun() bool                          { return unit.MayRun(b.Unit) }
func (unitBody) stopError(end *os.ProcessState) error    { return service.StopError(end.ExitCode()) }
