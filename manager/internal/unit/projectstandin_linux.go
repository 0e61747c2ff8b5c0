package unit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/disk"
	"github.com/regent/regent/manager/internal/compose"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy/status"
)

// projectRun is one instance of a project.
type projectRun struct {
	Project
	daemon     compose.Daemon
	snapshot   compose.Snapshot
	containers []compose.Container
	locks      []*os.File // held until the process ends
}

// StandIn is like the function StandIn, for a project.
func (p Project) StandIn(stopTimeout time.Duration, ownTime bool, started func(pid int, failure string)) {
	ctx, _ := signal.NotifyContext(context.Background(), unix.SIGTERM)
	if priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0); err == nil { // the other threads still have the node's priority
		_ = unix.Setpriority(unix.PRIO_PGRP, 0, 20-priority)
	}
	r := &projectRun{Project: p}
	if err := r.create(ctx, Keeper{StopTimeout: stopTimeout, OwnTime: ownTime, Log: slog.Default(), Remark: func(status.RemarkKind, string) {}}); err != nil {
		started(0, err.Error())
		os.Exit(1)
	}
	go tether(r.processes)
	endLogs := r.followLogs()
	err := r.start(ctx)
	hasStarted := err == nil
	if hasStarted {
		started(0, "")
		err = r.watch(ctx)
	}
	code, limit := 0, forever // after a stop timeout, the node kills this process
	if ctx.Err() == nil {
		_ = os.Remove(condition.of(p.name))
		if code = 1; !ownTime {
			limit = stopTimeout
		}
	}
	if !r.stop(limit) && ctx.Err() != nil {
		code = exitGrace
	}
	if endLogs(); !hasStarted {
		started(0, err.Error())
	} else if code == 1 {
		fmt.Fprintln(os.Stderr, err)
	}
	runtime.KeepAlive(r)
	os.Exit(code)
}

// Interruption says for people that a started project has failed, while its other containers stop.
func (p Project) Interruption() string {
	if disk.Missing(condition.of(p.name)) {
		return "down: a service has ended, and the node stops the others"
	}
	return ""
}

func (r *projectRun) lock(ctx context.Context, f file, limit time.Duration) error {
	for begin := time.Now(); ; {
		lock, err := f.lock(r.name, unix.LOCK_EX)
		if err == nil {
			r.locks = append(r.locks, lock)
			return nil
		} else if !errors.Is(err, unix.EWOULDBLOCK) || time.Since(begin) > limit || !async.Sleep(ctx, tick/10) {
			return fmt.Errorf("does another node of this machine run %s? %w", r.name, err)
		}
	}
}

// create makes new containers, and opens the gate if all of them are behind it.
func (r *projectRun) create(ctx context.Context, k Keeper) error {
	if err := r.lock(ctx, gate, AnswerMax); err != nil {
		return err
	}
	if err := cmp.Or(r.lock(ctx, variables, createMax), closeGate(ctx, r.name)); err != nil {
		return err
	}
	s, err := r.look(ctx, sight{})
	if err = cmp.Or(err, s.problem); err == nil {
		err = r.take(ctx, k, s)
	}
	if err == nil {
		r.snapshot, err = s.model.Create(ctx, s.daemon, snapshot.of(r.name), k.Log)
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

func errOutside(c compose.Container) error {
	return fmt.Errorf("the container %s is outside the app's slice, so regent could not kill it. Use Docker's default runtime, and don't run compose up by hand", c.Name)
}

// runs reports whether a container has a process in the slice. It needs no daemon.
func (p Project) runs(c compose.Container) bool {
	return !p.cgroup("docker-" + c.ID + ".scope").Empty()
}

// processes returns those of the containers. The sentry must outlive the stand-in.
func (r *projectRun) processes() []int {
	all := samehost.Unit(r.name).Processes()
	spared, _ := os.ReadFile(string(r.cgroup(sentry.of(r.name))) + "/cgroup.procs")
	return slices.DeleteFunc(all, func(pid int) bool {
		session, _ := unix.Getsid(pid) // for a moment, a new container is in the group and the session of containerd's helper
		return slices.Contains(strings.Fields(string(spared)), strconv.Itoa(session)) || r.isForeign(session)
	})
}

// isForeign reports whether a process lives outside the slice.
func (r *projectRun) isForeign(pid int) bool {
	cgroups, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	return pid <= 0 || err == nil && !strings.Contains(string(cgroups), r.spec.Slice)
}

func (r *projectRun) start(ctx context.Context) error {
	if err := r.snapshot.Start(ctx); err != nil {
		return err
	}
	for i, c := range r.containers {
		now, err := r.daemon.Inspect(ctx, c.ID)
		if err != nil {
			return fmt.Errorf("the container %s: %w", c.Name, err)
		}
		if r.containers[i] = now; now.State.Running && r.isForeign(now.State.Pid) {
			_ = r.daemon.Stop(ctx, c, 0)
			return errOutside(c)
		}
	}
	return nil
}

// watch returns an error when a service fails. Docker gets a question only about a container without processes,
// so the project survives a hang of the daemon.
func (r *projectRun) watch(ctx context.Context) error {
	for finished := map[string]bool{}; async.Sleep(ctx, tick); {
		if r.cgroup(sentry.of(r.name)).Empty() {
			return errors.New("somebody has ended " + sentry.of(r.name))
		}
		for _, c := range r.containers {
			if !finished[c.ID] && !r.runs(c) {
				if err := r.ending(ctx, c); err != nil {
					return fmt.Errorf("the service %s %w", c.Labels.Service, err)
				}
				finished[c.ID] = true
			}
		}
		if len(finished) == len(r.containers) {
			return errors.New("all services have ended")
		}
	}
	return nil
}

// ending returns nil if a container without processes has done its work.
func (r *projectRun) ending(ctx context.Context, c compose.Container) error {
	mayFinish, limit := r.snapshot.MayFinish(c.Labels.Service), AnswerMax
	if mayFinish {
		limit = WorkMax / 2
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	now, err := r.daemon.Inspect(ctx, c.ID)
	for err == nil && now.State.Running && !r.runs(c) && async.Sleep(ctx, tick/5) {
		now, err = r.daemon.Inspect(ctx, c.ID)
	}
	switch {
	case err != nil:
		return fmt.Errorf("has ended, and %w", err)
	case now.State.OOMKilled:
		return errors.New("has run out of memory")
	case r.daemon.WasSignalled(ctx, c):
		return errors.New("was stopped through Docker")
	case now.State.Status != "exited":
		return errors.New("has no process")
	case now.State.ExitCode != 0 && r.snapshot.AddsInit(c.Labels.Service) && now.State.FinishedAt.Sub(now.State.StartedAt) < time.Second:
		return fmt.Errorf("has ended with the exit code %d. If its program must be process 1, give the service init: false", now.State.ExitCode)
	case now.State.ExitCode != 0 || !mayFinish:
		return fmt.Errorf("has ended with the exit code %d", now.State.ExitCode)
	}
	return nil
}

func (r *projectRun) running() []compose.Container {
	return slices.DeleteFunc(slices.Clone(r.containers), func(c compose.Container) bool { return !r.runs(c) })
}

// stop reports whether all containers have ended by themselves. The seal kills the rest.
func (r *projectRun) stop(limit time.Duration) (clean bool) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	running := r.running()
	killed := len(running) > 0 && r.stopThroughDocker(ctx, running)
	return compose.InStopOrder(r.running(), func(c compose.Container) error { return r.stopDirectly(ctx, c) }) == nil && !killed
}

func (r *projectRun) stopThroughDocker(ctx context.Context, running []compose.Container) (killed bool) {
	asking, cancel := context.WithTimeout(ctx, hurryMax)
	defer cancel()
	if _, err := r.daemon.Inspect(asking, running[0].ID); errors.Is(err, compose.ErrSilent) {
		return false
	}
	ctx, cancel = context.WithTimeout(ctx, stopTime(running))
	defer cancel()
	if err := r.snapshot.Stop(ctx); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	return slices.ContainsFunc(running, func(c compose.Container) bool { return r.daemon.WasKilled(ctx, c) })
}

// stopDirectly gives a container its signal and its grace period although Docker hangs.
func (r *projectRun) stopDirectly(ctx context.Context, c compose.Container) error {
	if !slices.Contains(r.processes(), c.State.Pid) && r.runs(c) { // its start was not complete
		return errGrace
	}
	if number, _ := strconv.Atoi(c.StopSignal); r.runs(c) && c.State.Pid > 1 {
		_ = unix.Kill(c.State.Pid, cmp.Or(unix.Signal(number), unix.SignalNum("SIG"+strings.TrimPrefix(strings.ToUpper(c.StopSignal), "SIG")), unix.SIGTERM))
	}
	for begin := time.Now(); r.runs(c); {
		if time.Since(begin) > c.Grace() || !async.Sleep(ctx, tick/10) {
			return errGrace
		}
	}
	return nil
}

// followLogs prints the output of the containers. end() waits at most a second for the last lines, because the next copy waits too.
func (r *projectRun) followLogs() (end func()) {
	following, cancel := context.WithCancel(context.Background())
	var copies sync.WaitGroup
	for _, c := range r.containers {
		copies.Go(func() {
			log := compose.Log{Container: c, Stdout: os.Stdout, Stderr: os.Stderr}
			for pause, more := tick, true; more; pause = min(pause+tick, 5*time.Second) {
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
