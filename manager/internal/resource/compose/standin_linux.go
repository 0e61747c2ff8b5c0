package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/resource/project"
	"github.com/regent/regent/policy/trouble"
)

// instance is one instance of a project.
type instance struct {
	App
	daemon     Daemon
	input      Input
	containers []Container
	locks      []*os.File // held until the process ends
}

// Run makes this process the stand-in of the project, and never returns. It makes new containers behind the gate, starts
// them with Input.Start, and calls started() with the reason why that has failed, if it has. It calls ended() after a later failure.
// SIGTERM stops the containers.
func (in StandIn) Run(env []string, started func(pid int, failure string), _ func(policy.Presence), ended func(why string)) {
	ctx := systemd.BecomeStandIn()
	r := &instance{App: NewApp(in.Unit, in.Compose, in.VolumeDir, env)}
	if err := r.create(ctx, Keeper{App: in.App, Log: slog.Default(), Remark: func(trouble.Trouble) {}}); err != nil {
		started(0, err.Error())
		os.Exit(1)
	}
	go systemd.LayTripwires(r.processes)
	endLogs := r.followLogs()
	w := r.watch(ctx, in)
	err := w.start(ctx)
	hasStarted := err == nil
	if hasStarted {
		started(0, "")
		<-w.over.Done()
		err = context.Cause(w.over)
	}
	r.containers = w.end()
	end, limit := project.Outcome{Failed: ctx.Err() == nil, Looped: errors.Is(err, errLoop), Ill: errors.Is(err, errIll)}, systemd.Forever // after a stop timeout, the node kills this process
	if end.Failed {
		_ = os.Remove(systemd.Condition.Of(in.Unit))
		if !in.HasOwnStopTime() {
			limit = in.Stop.Timeout
		}
	}
	end.Killed = !r.stop(limit)
	end.Signalled = ctx.Err() != nil
	code := end.ExitCode()
	if endLogs(); !hasStarted {
		started(0, err.Error())
	} else if end.Failed && code != project.ExitGrace {
		ended(err.Error())
	}
	runtime.KeepAlive(r)
	os.Exit(code)
}

func reportOf(name string) string { return systemd.File(".report").Of(name) }

// Interruption says for people that a service of a started project is down, while it restarts or the other containers stop.
func Interruption(name string) string {
	if disk.Missing(systemd.Condition.Of(name)) {
		return "down: a service has ended, and the node stops the others"
	} else if down := ReadReport(name).Down; down != "" {
		return "down: " + down
	}
	return ""
}

func (r *instance) lock(ctx context.Context, f systemd.File, limit time.Duration) error {
	for begin := time.Now(); ; {
		lock, err := f.Lock(r.name, unix.LOCK_EX)
		if err == nil {
			r.locks = append(r.locks, lock)
			return nil
		} else if !errors.Is(err, unix.EWOULDBLOCK) || time.Since(begin) > limit || !async.Sleep(ctx, systemd.Tick/10) {
			return fmt.Errorf("does another node of this machine run %s? %w", r.name, err)
		}
	}
}

// create makes new containers, and opens the gate if all of them are behind it.
func (r *instance) create(ctx context.Context, k Keeper) error {
	if err := r.lock(ctx, systemd.Gate, systemd.AnswerMax); err != nil {
		return err
	}
	lockErr := r.lock(ctx, systemd.Variables, createMax)
	closeErr := closeGate(ctx, r.name) // also without that lock: nothing may be left in the slice
	if err := cmp.Or(lockErr, closeErr); err != nil {
		return err
	}
	s, err := r.look(ctx, sight{})
	if err = cmp.Or(err, s.problem); err == nil {
		err = r.take(ctx, k, s)
	}
	if err == nil {
		r.input, err = s.model.Create(ctx, s.daemon, inputDir.Of(r.name), k.Log)
	}
	if err == nil {
		err = r.input.writeRunScript()
	}
	if err == nil {
		s.all, err = s.daemon.Containers(ctx, s.model)
	}
	if err != nil {
		return err
	}
	r.daemon, r.containers = s.daemon, s.where(s.model.Makes)
	for _, c := range r.containers {
		if c.HostConfig.CgroupParent != r.spec.Slice {
			return errOutside(c)
		}
	}
	return r.openGate(ctx)
}

var errEscape = errors.New("is outside the app's slice, so regent could not kill it. Use Docker's default runtime, and don't run compose up by hand")

func errOutside(c Container) error {
	return fmt.Errorf("the container %s %w", c.Name, errEscape)
}

// runs reports whether a container has a process in the slice. It needs no daemon.
func (p App) runs(c Container) bool {
	return !p.cgroup("docker-" + c.ID + ".scope").Empty()
}

// processes returns those of the containers. The sentry must outlive the stand-in.
func (r *instance) processes() []int {
	all := samehost.Unit(r.name).Processes()
	spared := r.cgroup(sentry.Of(r.name)).Members()
	return slices.DeleteFunc(all, func(pid int) bool {
		session, _ := unix.Getsid(pid) // for a moment, a new container is in the group and the session of containerd's helper
		return slices.Contains(spared, session) || r.isForeign(session)
	})
}

// isForeign reports whether a process lives outside the slice.
func (r *instance) isForeign(pid int) bool {
	cgroups, err := procinfo.Cgroups(pid)
	isInSlice := func(path string) bool { return strings.Contains(path, r.spec.Slice) }
	return pid <= 0 || err == nil && !slices.ContainsFunc(slices.Collect(maps.Values(cgroups)), isInSlice)
}

func (r *instance) running() []Container {
	return slices.DeleteFunc(slices.Clone(r.containers), func(c Container) bool { return !r.runs(c) })
}

// stop reports whether all containers have ended by themselves. The seal kills the rest.
func (r *instance) stop(limit time.Duration) (clean bool) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	running := r.running()
	killed := len(running) > 0 && r.stopThroughDocker(ctx, running)
	return InStopOrder(r.running(), func(c Container) error { return r.stopDirectly(ctx, c) }) == nil && !killed
}

func (r *instance) stopThroughDocker(ctx context.Context, running []Container) (killed bool) {
	asking, cancel := context.WithTimeout(ctx, hurryMax)
	defer cancel()
	if _, err := r.daemon.Inspect(asking, running[0].ID); errors.Is(err, ErrSilent) {
		return false
	}
	ctx, cancel = context.WithTimeout(ctx, stopTime(running))
	defer cancel()
	if err := r.input.StopWithHooks(ctx); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	if err := InStopOrder(r.running(), func(c Container) error { return r.daemon.Stop(ctx, c, c.Grace()) }); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	return slices.ContainsFunc(running, func(c Container) bool { return r.daemon.WasKilled(ctx, c) })
}

// stopDirectly gives a container its signal and its grace period although Docker hangs.
func (r *instance) stopDirectly(ctx context.Context, c Container) error {
	if !slices.Contains(r.processes(), c.State.Pid) && r.runs(c) { // its start was not complete
		return project.ErrGrace
	}
	if number, _ := strconv.Atoi(c.StopSignal); r.runs(c) && c.State.Pid > 1 {
		_ = unix.Kill(c.State.Pid, cmp.Or(unix.Signal(number), unix.SignalNum("SIG"+strings.TrimPrefix(strings.ToUpper(c.StopSignal), "SIG")), unix.SIGTERM))
	}
	for begin := time.Now(); r.runs(c); {
		if time.Since(begin) > c.Grace() || !async.Sleep(ctx, systemd.Tick/10) {
			return project.ErrGrace
		}
	}
	return nil
}

// followLogs prints the output of the containers. end() waits at most a second for the last lines, because the next copy waits too.
func (r *instance) followLogs() (end func()) {
	following, cancel := context.WithCancel(context.Background())
	var copies sync.WaitGroup
	for _, c := range r.containers {
		copies.Go(func() {
			log := Log{Container: c, Stdout: os.Stdout, Stderr: os.Stderr}
			for pause, more := systemd.Tick, true; more; pause = min(pause+systemd.Tick, 5*time.Second) {
				more = async.Sleep(following, pause)
				log.Copy(context.Background(), r.daemon)
			}
		})
	}
	return func() {
		cancel()
		async.ReceiveWithin(context.Background(), async.Go(copies.Wait), time.Second)
	}
}
