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
)

// stop is the last step of a stand-in, behind the closed gate. err says why the unit has failed, if it has.
//
// After SIGTERM the stand-in sets no limit of its own. With HasOwnStopTime the node waits too, so only the unit's TimeoutStopSec counts.
// Otherwise the node kills this process after stop.timeout.
func (in StandIn) stop(signalled bool, last state, err error) outcome {
	if signalled {
		err = stopInOwnTime(context.Background(), in.Unit, last)
	} else {
		_ = withService(context.Background(), in.Unit, in.Stop.Timeout, service.stop) // the seal ends the rest, but not what has left the slice
	}
	return outcome{kind: in.Kind, signalled: signalled, status: last.status, bySignal: last.bySignal, err: err}
}

// stop stops the unit and its sockets, and makes systemd forget their failures. The gate must be closed.
func (s service) stop() error {
	_, err := s.stopAndSee()
	return err
}

// stopAndSee is like stop, and returns the state in which the unit has ended.
func (s service) stopAndSee() (state, error) { return s.stopFrom(s.state()) }

// stopAfterSkip is like stop, but first gives the gate some time to skip a start. A stop would cancel that start, so
// systemctl would fail, perhaps in the script of a package.
func (s service) stopAfterSkip(limit time.Duration) error {
	begin := time.Now()
	_, err := s.stopFrom(s.await(func(st state) bool { return st.mayBeStopped(time.Since(begin), limit) }))
	return err
}

// stopFrom takes the result of the latest read of the state.
func (s service) stopFrom(st state, err error) (state, error) {
	for _, socket := range st.sockets { // it would accept connections that nobody serves
		_ = s.Other(socket).Stop(systemd.Replace)
	}
	names := append(st.sockets, s.Name)
	if err == nil && !s.stopped(st) {
		if err = s.Stop(systemd.Replace); err == nil || st.active == "deactivating" {
			st, err = s.awaitStop()
		}
	}
	if st.isOneshot() { // the cleanup must see a failure
		return st, err
	}
	for _, name := range names {
		_ = s.Other(name).ResetFailed() // fails if systemd has unloaded the unit
	}
	return st, err
}

// awaitStop waits for a stop job. In a shutdown, the job may wait for the node or for an earlier member of the group, which
// wait for this unit. The group's order then wins.
func (s service) awaitStop() (state, error) {
	begin := time.Now()
	return s.await(func(st state) bool {
		if st.busy && st.active == "active" && time.Since(begin) > orderMax && s.ShutsDown() {
			_ = s.Stop(systemd.Alone)
		}
		return s.stopped(st)
	})
}

// stopped reports whether the unit has stopped, and helps if its stop is stuck. A seal can remove the cgroup before systemd has
// seen it empty. systemd then waits for the whole TimeoutStopSec, unless a reload finds an empty cgroup.
func (s service) stopped(st state) bool {
	if st.active == "deactivating" && !st.isOneshot() && disk.Missing(st.cgroup) {
		samehost.Unit(s.Name).Unseal()
		_ = os.MkdirAll(st.cgroup, 0o755) // after an error, the next look tries again
		_ = s.Reload()
	}
	return st.atRest()
}

// stopInOwnTime stops the unit, and lets systemd limit the time. Only systemd knows the limit: each step of a stop gets
// TimeoutStopSec, and the unit may ask for more. If systemd hangs, the unit gets the TimeoutStopSec of its last state.
func stopInOwnTime(ctx context.Context, name string, last state) error {
	for begin := time.Now(); ; {
		var end state
		err := withService(ctx, name, systemd.WorkMax, func(s service) (err error) { end, err = s.stopAndSee(); return err })
		switch {
		case err == nil && end.wasKilled():
			return ErrKilled
		case err == nil:
			return last.endWorkers(ctx)
		case !errors.Is(err, systemd.ErrSilent), ctx.Err() != nil:
			return err
		}
		if now, err := stateOf(ctx, name); err == nil {
			last = now
		} else if time.Since(begin) > last.stopTime || cgroup.Dir(last.cgroup).Empty() {
			return err
		}
	}
}

// endWorkers gives SIGTERM and some time to the processes that a stop leaves with KillMode=process or none.
func (st state) endWorkers(ctx context.Context) error {
	if !strings.HasSuffix(st.cgroup, ".service") {
		return nil
	}
	for _, pid := range cgroup.Dir(st.cgroup).Processes() {
		_ = unix.Kill(pid, unix.SIGTERM)
	}
	ctx, cancel := context.WithTimeout(ctx, min(st.stopTime, workersMax))
	defer cancel()
	for !cgroup.Dir(st.cgroup).Empty() {
		if !async.Sleep(ctx, systemd.Tick/10) {
			return errWorkers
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
	limit := "for up to " + st.stopTime.String()
	if st.stopTime == systemd.Forever {
		limit = "without a time limit"
	}
	return fmt.Sprintf("%s is stopping, %s (TimeoutStopSec)", name, limit)
}
