package unit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/resource/service"
)

// stop is the last step of a stand-in, behind the closed gate. err says why the unit has failed, if it has.
//
// After SIGTERM the stand-in sets no limit of its own. With HasOwnStopTime the node waits too, so only the unit's TimeoutStopSec counts.
// Otherwise the node kills this process after stop.timeout.
func (in StandIn) stop(signalled bool, last service.State, err error) service.Outcome {
	switch {
	case signalled && in.yieldToRestart():
		err = endWorkers(context.Background(), last)
	case signalled:
		err = stopInOwnTime(context.Background(), in.Unit, last)
	default:
		_ = withService(context.Background(), in.Unit, in.Stop.Timeout, conn.stop) // the seal ends the rest, but not what has left the slice
	}
	return service.Outcome{Kind: in.Kind, Signalled: signalled, Status: last.Status, BySignal: last.BySignal, Err: err}
}

// yieldToRestart lets somebody else's restart stop the unit: see service.Yield. It reports whether that job still waits at the gate.
func (in StandIn) yieldToRestart() (waitsAtGate bool) {
	if in.Kind != service.Daemon || markerOf(in.Unit) != nil { // the usual stop must not depend on one more answer of systemd
		return false
	}
	for yield := (service.Yield{}); ; time.Sleep(systemd.Tick / 2) {
		st, err := stateWithJob(context.Background(), in.Unit)
		if err != nil {
			return false
		}
		if !yield.GoesOn(time.Now(), st) {
			return st.Job.Starts() && st.WaitsAtGate()
		}
	}
}

// stop stops the unit and its sockets, and makes systemd forget their failures. The gate must be closed.
func (s conn) stop() error {
	_, err := s.stopAndSee()
	return err
}

// stopAndSee is like stop, and returns the state in which the unit has ended.
func (s conn) stopAndSee() (service.State, error) { return s.stopFrom(s.state()) }

// stopAfterSkip is like stop, but first gives the gate some time to skip a start. A stop would cancel that start, so
// systemctl would fail, perhaps in the script of a package.
func (s conn) stopAfterSkip(limit time.Duration) error {
	begin := time.Now()
	st, err := s.await(func(st service.State) bool { return st.MayBeStopped(time.Since(begin), limit) })
	if err == nil && st.WaitsAtGate() {
		return nil
	}
	_, err = s.stopFrom(st, err)
	return err
}

// stopFrom takes the result of the latest read of the state.
func (s conn) stopFrom(st service.State, err error) (service.State, error) {
	for _, socket := range st.Sockets { // it would accept connections that nobody serves
		_ = s.Other(socket).Stop(systemd.Replace)
	}
	names := append(st.Sockets, s.Name)
	if err == nil && !s.stopped(st) {
		if err = s.Stop(systemd.Replace); err == nil || st.Active == "deactivating" {
			st, err = s.awaitStop()
		}
	}
	if st.IsOneshot() { // the cleanup must see a failure
		return st, err
	}
	for _, name := range names {
		_ = s.Other(name).ResetFailed() // fails if systemd has unloaded the unit
	}
	return st, err
}

// awaitStop waits for a stop job. In a shutdown, the job may wait for the node or for an earlier member of the group, which
// wait for this unit. The group's order then wins.
func (s conn) awaitStop() (service.State, error) {
	begin := time.Now()
	return s.await(func(st service.State) bool {
		if st.Busy && st.Active == "active" && time.Since(begin) > service.OrderMax && s.ShutsDown() {
			_ = s.Stop(systemd.Alone)
		}
		return s.stopped(st)
	})
}

// stopped reports whether the unit has stopped, and helps if its stop is stuck. A seal can remove the cgroup before systemd has
// seen it empty. systemd then waits for the whole TimeoutStopSec, unless a reload finds an empty cgroup.
func (s conn) stopped(st service.State) bool {
	if st.Active == "deactivating" && !st.IsOneshot() && disk.Missing(st.Cgroup) {
		samehost.Unit(s.Name).Unseal()
		_ = os.MkdirAll(st.Cgroup, 0o755) // after an error, the next look tries again
		_ = s.Reload()
	}
	return st.AtRest()
}

// stopInOwnTime stops the unit, and lets systemd limit the time. Only systemd knows the limit: each step of a stop gets
// TimeoutStopSec, and the unit may ask for more. If systemd hangs, the unit gets the TimeoutStopSec of its last state.
func stopInOwnTime(ctx context.Context, name string, last service.State) error {
	for begin := time.Now(); ; {
		var end service.State
		err := withService(ctx, name, systemd.WorkMax, func(s conn) (err error) { end, err = s.stopAndSee(); return err })
		switch {
		case err == nil && end.WasKilled():
			return service.ErrKilled
		case err == nil:
			return endWorkers(ctx, last)
		case !errors.Is(err, systemd.ErrSilent), ctx.Err() != nil:
			return err
		}
		if now, err := stateOf(ctx, name); err == nil {
			last = now
		} else if time.Since(begin) > last.StopTime || cgroup.Dir(last.Cgroup).Empty() {
			return err
		}
	}
}

// endWorkers gives SIGTERM and some time to the processes that a stop leaves with KillMode=process or none.
func endWorkers(ctx context.Context, st service.State) error {
	if !strings.HasSuffix(st.Cgroup, ".service") {
		return nil
	}
	for _, pid := range cgroup.Dir(st.Cgroup).Processes() {
		_ = unix.Kill(pid, unix.SIGTERM)
	}
	ctx, cancel := context.WithTimeout(ctx, min(st.StopTime, service.WorkersMax))
	defer cancel()
	for !cgroup.Dir(st.Cgroup).Empty() {
		if !async.Sleep(ctx, systemd.Tick/10) {
			return service.ErrWorkers
		}
	}
	return nil
}

// Stopping says for people what a stop in the unit's own time waits for.
func Stopping(ctx context.Context, name string) string {
	st, err := stateOf(ctx, name)
	if err != nil {
		return err.Error()
	}
	limit := "for up to " + st.StopTime.String()
	if st.StopTime == systemd.Forever {
		limit = "without a time limit"
	}
	return fmt.Sprintf("%s is stopping, %s (TimeoutStopSec)", name, limit)
}
