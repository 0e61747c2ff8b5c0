package unit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy/status"
)

// tick is how often the stand-in looks at the unit's processes.
const tick = 100 * time.Millisecond

// StandIn makes this process the stand-in of a unit, and never returns. It calls started() with the unit's main process, or
// with the reason why the start has failed. SIGTERM stops the unit.
func StandIn(name string, kind Kind, env []string, stopTimeout time.Duration, ownTime bool, started func(pid int, failure string)) {
	ctx, _ := signal.NotifyContext(context.Background(), unix.SIGTERM)
	if priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0); err == nil { // the other threads still have the node's priority
		_ = unix.Setpriority(unix.PRIO_PGRP, 0, 20-priority)
	}
	endJournal := followJournal(name, kind)
	if kind != Oneshot {
		kind = cmp.Or(kind, Daemon)
		go tether(samehost.Unit(name).Processes)
	}
	lock, err := openGate(ctx, Keeper{Name: name, StopTimeout: stopTimeout, OwnTime: ownTime, Scheduled: kind == Job, Log: slog.Default(), Remark: func(status.RemarkKind, string) {}}, env)
	if err != nil {
		endJournal()
		started(0, err.Error())
		os.Exit(1)
	}
	noteHalfStarted(name, kind == Oneshot)
	st, err := start(ctx, name, kind)
	hasStarted := err == nil
	if hasStarted {
		noteHalfStarted(name, false)
		seen := witnessOf(name) // whoever learns of the start may restart the unit at once
		started(st.mainPID, "")
		err = watch(ctx, name, kind, &st, seen)
	}
	_ = os.Remove(condition.of(name))
	_ = unix.Flock(int(lock.Fd()), unix.LOCK_SH)
	code := cmp.Or(st.status, 1)
	if ctx.Err() == nil {
		if err == nil { // a job has succeeded
			code = 0
		}
		_ = withService(context.Background(), name, stopTimeout, service.stop) // the seal ends the rest, but not what has left the slice
	} else if err = stopInOwnTime(context.Background(), name, st); err == nil { // after a stop timeout, the node kills this process
		if kind != Job { // anybody may have sent the signal
			code = 0
		}
	} else if code = exitNotStopped; errors.Is(err, ErrKilled) {
		code = exitKilled
	} else if errors.Is(err, errWorkers) {
		code = exitWorkers
	}
	endJournal()
	if _ = lock.Close(); !hasStarted {
		started(0, cmp.Or(err, ctx.Err()).Error())
	} else if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

// openGate prepares the unit for its start, and returns the lock of the open gate.
func openGate(ctx context.Context, k Keeper, env []string) (*os.File, error) {
	lock, err := gate.lock(k.Name, unix.LOCK_SH)
	if err != nil {
		return nil, fmt.Errorf("does another node of this machine run %s? %w", k.Name, err)
	}
	if err := k.adopt(ctx); err != nil {
		return nil, err
	}
	var text strings.Builder
	for _, v := range env {
		key, value, _ := strings.Cut(v, "=")
		fmt.Fprintf(&text, "%s=\"%s\"\n", url.QueryEscape(key), strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value)) // systemd ignores odd names
	}
	if err := os.WriteFile(variables.of(k.Name), []byte(text.String()), 0o600); err != nil {
		return nil, err
	}
	untilExit, err := unix.Open(variables.of(k.Name), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(unix.Flock(untilExit, unix.LOCK_EX), unix.Flock(int(lock.Fd()), unix.LOCK_EX)); err != nil || k.Scheduled { // see startJob
		return lock, err
	}
	return lock, meetCondition(k.Name)
}

func start(ctx context.Context, name string, kind Kind) (st state, err error) {
	if kind == Job {
		return startJob(ctx, name)
	}
	err = withService(ctx, name, forever, func(s service) (err error) { st, err = s.start(kind); return err })
	if err == nil && !st.runsIn(samehost.Unit(name).Processes()) {
		err = st.ending(name)
	}
	return st, err
}

// runsIn reports whether the unit's work is among these processes. systemd does not know the main process of every unit.
func (st state) runsIn(pids []int) bool {
	if st.isOneshot() {
		return st.active == "active" || st.active == "reloading"
	}
	return slices.Contains(pids, st.mainPID) || st.mainPID == 0 && st.active == "active" && len(pids) > 0
}

// ending says why a unit has no work in its slice.
func (st state) ending(name string) error {
	switch {
	case st.active == "active":
		return fmt.Errorf("%s is active, but its main process is not in its cgroup, so regent could not kill it. Remove PAMName, su or RemainAfterExit from the unit", name)
	case st.result != "success":
		return fmt.Errorf("%s has failed (%s)", name, st.result)
	}
	return errors.New(name + " has stopped, or systemd has skipped its start")
}

// tether makes the kernel kill the unit's process groups when this process ends. Each group gets a pipe. When one end closes,
// the kernel sends a signal to the owner of the other end.
func tether(processes func() []int) {
	for pipes := map[int][2]int{}; ; time.Sleep(tick) {
		for _, pid := range processes() {
			var ends [2]int
			// For a moment, a new process is in the group of systemd.
			if group, _ := unix.Getpgid(pid); group > 1 && pipes[group] == ends && unix.Pipe2(ends[:], unix.O_CLOEXEC) == nil {
				pipes[group] = ends
				for _, end := range ends {
					_, _ = unix.FcntlInt(uintptr(end), unix.F_SETOWN, -group)
					_, _ = unix.FcntlInt(uintptr(end), unix.F_SETSIG, int(unix.SIGKILL))
					_, _ = unix.FcntlInt(uintptr(end), unix.F_SETFL, unix.O_ASYNC)
				}
			}
		}
		for group, ends := range pipes {
			if unix.Kill(-group, 0) == unix.ESRCH {
				_, _ = unix.Close(ends[0]), unix.Close(ends[1])
				delete(pipes, group)
			}
		}
	}
}
