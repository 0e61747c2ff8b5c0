package osproc

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"syscall"
	"time"

	"github.com/regent/regent/manager/internal/unit"
	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy/status"
)

// KeepUnit keeps a systemd unit stopped unless it runs as an app, until ctx ends. It returns when it has tried that once.
func KeepUnit(ctx context.Context, name string, stopTimeout time.Duration, log *slog.Logger) {
	UnitKeeper{Name: name, StopTimeout: stopTimeout, Log: log, Remark: func(status.RemarkKind, string) {}}.Keep(ctx)
}

// UnitKeeper does what KeepUnit does, and has more settings.
type UnitKeeper = unit.Keeper

// UnitMountWarning names the disks that the start of a unit mounts. It is empty if there are none, or if systemd does not tell.
func UnitMountWarning(name string) string {
	warning, _ := unit.MountWarning(context.Background(), name, unit.AnswerMax)
	return warning
}

// UnitKind says how the work of a unit ends. Check accepts both kinds if it is empty.
type UnitKind = unit.Kind

// The kinds of units.
const (
	DaemonUnit  = unit.Daemon
	OneshotUnit = unit.Oneshot
	JobUnit     = unit.Job
)

// UnitIsOneshot reports whether a unit can be an app of the kind OneshotUnit. In a hurry, it waits only briefly for systemd.
func UnitIsOneshot(name string, hurry bool) bool {
	if hurry {
		return unit.IsOneshot(name, unit.AnswerMax)
	}
	return unit.IsOneshot(name, unit.WorkMax)
}

// sealed returns the unit that is killed with the stand-in, if any.
func (c Command) sealed() samehost.Unit {
	if c.Kind == OneshotUnit {
		return ""
	}
	return samehost.Unit(c.Unit)
}

// startUnit makes the child the stand-in of the unit. A unit runs before its start is complete, so a stop does not kill it.
func (r *Runner) startUnit(i *run.Instance, c *child, call execCall) error {
	if r.Command.OwnStopTime {
		i.AwaitPlannedStop(func() { i.ShowStatus(unit.Stopping(context.Background(), r.Command.Unit)) })
	}
	defer context.AfterFunc(i.Ending(), func() { c.signal(syscall.SIGTERM) })()
	err := c.execute(call)
	if err == nil {
		i.SetPID(cmp.Or(c.unitPID, c.group.PGID))
		i.AllowInterruptions(r.Command.interruption(), unit.InterruptionMax)
		err = i.MarkStarted()
	}
	if err != nil && i.Ending().Err() != nil {
		<-c.exited
	}
	return err
}

// stopError returns why the unit was killed in a stop, if its stand-in has told.
func (r *Runner) stopError(standIn *os.ProcessState) error {
	if r.Command.Unit == "" {
		return nil
	}
	return unit.StopError(standIn.ExitCode())
}

// KeptUnits returns the units of this machine that regent has taken from systemd.
func KeptUnits() []string { return unit.Kept() }

// ReleaseUnit gives such a unit back to systemd.
func ReleaseUnit(ctx context.Context, name string) error { return unit.Release(ctx, name) }

// BootWarning returns lines that warn if a released unit can start by itself, or "".
func BootWarning(ctx context.Context, name string) string { return unit.BootWarning(ctx, name) }
