package unit

// The work of a oneshot unit is in the kernel, and only the unit's own ExecStop ends it. A seal or a tripwire would kill that
// command. So such a unit has neither, and its stop is a step of the app's cleanup.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/resource/service"
	"github.com/regent/regent/policy/trouble"
)

const (
	// The gate comes after the unit's own ExecCondition, in which drbd-promote@ does its work. A condition comes before it.
	conditionFormat = "[Unit]\nConditionPathExists=%s\n"

	// With this drop-in, a start does nothing but make the unit active.
	emptyStart = "[Unit]\nConditionPathExists=\nAssertPathExists=\nStartLimitIntervalSec=0\n" +
		"[Service]\nExecCondition=\nExecStartPre=\nExecStartPost=\nExecStart=\nExecStart=+/bin/true\n"
)

func emptyStartOf(name string) string {
	return filepath.Join("/run/systemd/system", name+".d", "zzzz-regent-stop.conf")
}

// IsOneshot reports whether the unit can be an app of the kind Oneshot. systemd gets this much time.
func IsOneshot(name string, limit time.Duration) (is bool) {
	if systemd.CheckMachine() == nil {
		_ = withService(context.Background(), name, limit, func(s conn) error {
			all, err := s.settings()
			st := s.stateFrom(all)
			is = st.IsOneshot() && refusalOf(st, name, false) == nil
			return err
		})
	}
	return is
}

// noteHalfStarted keeps for the cleanup whether the first start of an instance may have done only a part of its work.
func noteHalfStarted(name string, is bool) {
	if is {
		_ = os.WriteFile(halfStarted.Of(name), nil, 0o600)
	} else {
		_ = os.Remove(halfStarted.Of(name))
	}
}

// CleanUp makes sure that the stop commands of a oneshot unit have succeeded. If ctx ends first, they go on.
// With lenient, they may fail after a failed start, because they may have found nothing to undo.
func CleanUp(ctx context.Context, name string, lenient bool) error {
	lock, err := systemd.Variables.Lock(name, unix.LOCK_EX) // keeps the Keeper away
	for errors.Is(err, unix.EWOULDBLOCK) && async.Sleep(ctx, time.Millisecond) {
		lock, err = systemd.Variables.Lock(name, unix.LOCK_EX)
	}
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	unit := samehost.Unit(name)
	unit.Unseal()
	err = withService(ctx, name, systemd.Forever, func(s conn) error { return s.undo(lenient) })
	for len(unit.Processes()) > 0 && async.Sleep(ctx, time.Millisecond) { // KillMode may leave some
		unit.Seal()
	}
	if unit.Unseal(); ctx.Err() != nil {
		return fmt.Errorf("the stop of %s has %w", name, context.Cause(ctx))
	}
	return err
}

func (s conn) undo(lenient bool) error {
	before, err := s.state()
	if err != nil {
		return err
	}
	half := before.IsOneshot() && before.Active != "active" && !disk.Missing(halfStarted.Of(s.Name))
	noteHalfStarted(s.Name, half)
	st, err := s.stopAtOnce(before)
	if err == nil && (half || before.Active == "failed") {
		st, err = s.repeatStop()
	}
	if err != nil {
		return err // the next attempt needs the note
	}
	if half && lenient && st.Result != "timeout" {
		_ = s.ResetFailed()
		if _, err := s.IsLoaded(); err != nil { // the connection has broken
			return err
		}
		noteHalfStarted(s.Name, false)
		return nil
	}
	noteHalfStarted(s.Name, false)
	if st.Active == "failed" { // after half a start too: nobody knows how far that has come
		return st.FailedStop(s.Name)
	}
	return nil
}

// checkEarlierWork holds the app back on all nodes if the Keeper has found the unit active, and its stop has failed.
// No cleanup covers that work.
func (k Keeper) checkEarlierWork(ctx context.Context) error {
	if disk.Missing(earlierWork.Of(k.Unit)) {
		return nil
	}
	st, err := stateOf(ctx, k.Unit)
	if err == nil && st.Active == "inactive" {
		return os.RemoveAll(earlierWork.Of(k.Unit))
	}
	err = cmp.Or(err, st.FailedStop(k.Unit))
	k.Remark(trouble.Trouble{Kind: trouble.Stray, Text: "its unit was already running, and " + err.Error()})
	k.Remark(trouble.Trouble{Kind: trouble.Adopting}) // it would keep the node from exiting
	return err
}

// stopAtOnce also stops the units that depend on this one, but does not wait for them.
func (s conn) stopAtOnce(st service.State) (service.State, error) {
	if st.AtRest() {
		return st, nil
	}
	_ = s.Stop(systemd.Replace)
	if err := s.Stop(systemd.Alone); err != nil {
		return st, err
	}
	return s.await(service.State.AtRest)
}

// repeatStop runs the stop commands of a stopped unit. systemd runs them only after a complete start, and only once.
func (s conn) repeatStop() (st service.State, err error) {
	path := emptyStartOf(s.Name)
	defer func() { _ = os.Remove(path) }() // installGate then makes systemd forget it
	err = os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = os.WriteFile(path, []byte(emptyStart), 0o644)
	}
	if err == nil {
		err = s.Reload()
	}
	if err == nil {
		err = s.Start(systemd.Alone)
	}
	if err == nil {
		st, err = s.await(func(st service.State) bool { return !st.Busy })
	}
	if err != nil {
		return st, err
	}
	return s.stopAtOnce(st)
}
