package workload

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/regent/regent/manager/internal/app/applog"
	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/app/pause"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/fence/guard"
	"github.com/regent/regent/manager/internal/node/keys"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/trouble"
)

// Host is what a node offers to its apps.
type Host struct {
	Owner     run.Owner
	Guard     *guard.Guard
	Pool      *osproc.Pool
	Logins    *keys.AppLogins // nil with an external NATS: apps get no login
	Logs      *applog.Logs
	Handovers run.Handovers
	Stamps    *storage.Stamper
	Copies    *storage.Copies
	Deadline  func() time.Duration // when the lease ends
	Abort     func(app policy.App, reason error)
	Remark    func(trouble.Trouble)
	Log       *slog.Logger

	// WatchState looks for the state of an instance until end() is called, which takes a last look. Both may be nil.
	WatchState func(Definition, *run.Instance) (end func())
	// WatchEscapes does the same for work that the instance hands to a daemon.
	WatchEscapes func(Definition, *run.Instance) (end func())

	Files, OtherFiles string // directories for the logins of commands; the second is for those of other users

	cleanup run.Cleanup // Build sets it for one app; may be nil
}

// excerptsOf opens the log also for an app without a command, because its checks and its cleanup may print.
func (h Host) excerptsOf(d Definition) osproc.Excerpts {
	return h.Logs.Open(d.Name, d.Logs).KeepExcerpt
}

// Built is what the agent needs to run an app.
type Built struct {
	Runner       run.Runner
	Idle         run.Runner  // see idleRunner
	Cleanup      run.Cleanup // may be nil
	CleanupError error       // of a cleanup that failed before this node process started
}

// Build makes the runner of a defined app. After a reload, earlier is the Cleanup that the app had before.
func (w Workload) Build(h Host, earlier run.Cleanup) Built {
	h.Log = h.Log.With("app", string(w.def.Name))
	s := &site{Host: h, def: w.def, resources: w.resources}
	b := Built{Runner: w.body.runner(s), Idle: w.idleRunner(h)}
	b.Cleanup, b.CleanupError = s.buildCleanup(earlier)
	s.cleanup = b.Cleanup
	return b
}

// site is one app on one Host. It implements run.Cleanup, because that is the hook which every runner calls
// just before the start and after the end.
type site struct {
	Host

	def           Definition
	resources     []Resource
	cleanupOutput func(line string) // goes where the output of the body goes
}

// Arrange takes the resources in their order, until one fails. The result releases them in reverse.
func (s *site) Arrange(i *run.Instance, start run.Start) (func() error, error) {
	switch bodyOf(s.def).(type) {
	case none:
		i.AllowFreeze(nil)
		pause.Of(i.Ending()).Attach(s.def.withoutProcesses())
	case inGo:
		pause.Of(i.Ending()).Attach(pause.Refusal{Why: errors.New("it is written in Go")})
	}
	return s.takeResources(i, start)
}

func (s *site) takeResources(i *run.Instance, start run.Start) (_ func() error, err error) {
	if s.cleanup == nil {
		i.AllowCleanup() // all releases wait for this, and the node allows no cleanup that it does not know
	}
	var releases []func() error
	for _, r := range s.resources {
		var release func() error
		if release, err = r.Take(s.Host, i, start); release != nil {
			releases = append(releases, release)
		}
		if err != nil {
			break
		}
	}
	if len(releases) == 0 {
		return nil, err
	}
	return func() error {
		var errs []error
		for _, release := range slices.Backward(releases) {
			errs = append(errs, release())
		}
		return cmp.Or(errs...)
	}, err
}

// withoutProcesses lets an app that only holds resources take part in the pauses of its group, if it has a check to shield.
func (d Definition) withoutProcesses() pause.Target {
	if d.Checks.Ready.IsSet() || d.Checks.Health.IsSet() {
		return pause.NoProcesses{}
	}
	return pause.Refusal{Why: errors.New("it has no process")}
}

// Retry runs a failed cleanup command again.
func (s *site) Retry() error {
	if s.cleanup == nil {
		return nil
	}
	return s.cleanup.Retry()
}

// poolSize is the number of idle processes of a node that has commands. One is ready to run the next command.
// The other one must keep waiting: it kills the apps if both the node and its warden die.
const poolSize = 2

func (s *site) processRunner(c osproc.Command) *osproc.Runner {
	s.Pool.Grow(poolSize)
	r := &osproc.Runner{Command: c, NodeRun: s.Guard.ID, Groups: s.Guard.Recorder(), Pool: s.Pool, Files: s.Files, Cleanup: s}
	r.ArrangeFirst = len(s.def.Mounts) > 0
	if s.def.user() != (osproc.User{}) {
		r.Files = s.OtherFiles
	}
	output := s.Logs.Open(s.def.Name, s.def.Logs)
	r.Excerpts = output.KeepExcerpt
	r.Output, r.OnStart = output.Add, func(start run.Start) { output.SetEpoch(start.Epoch) }
	s.cleanupOutput = func(line string) { output.Add(line, false) }
	return r
}

func (s *site) withLogin(r *osproc.Runner) *osproc.Runner {
	if s.Logins != nil && !s.def.NoLogin {
		r.NATS = func(ctx context.Context, start run.Start, dir string) (osproc.NATS, error) {
			if s.def.Compose != "" {
				return s.Logins.ForContainers(ctx, start, dir, s.def.user())
			}
			return s.Logins.ForCommand(ctx, start, dir, s.def.user())
		}
	}
	return r
}

func (s *site) goRunner(newApp func() run.Application) run.Go {
	d := s.def
	if d.hasCleanup() {
		s.Pool.Grow(1) // an idle process also cleans up after apps in Go
	}
	s.cleanupOutput = func(line string) { s.Log.Info("output of the cleanup", "line", line) }
	return run.Go{
		New: newApp, Owner: s.Owner, Checks: d.Checks, Cleanup: s, Log: s.Log,
		StopTimeout: d.Stop.Timeout, Grace: d.Config.KillGrace(d.Name, s.Guard.Lease), Abort: func(reason error) { s.Abort(d.Name, reason) },
	}
}
