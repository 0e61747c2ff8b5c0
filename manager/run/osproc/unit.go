package osproc

import (
	"context"
	"log/slog"
	"time"

	"github.com/regent/regent/manager/internal/compose"
	"github.com/regent/regent/manager/internal/systemd"
	"github.com/regent/regent/manager/internal/unit"
	"github.com/regent/regent/policy/status"
)

// KeepUnit keeps a systemd unit stopped unless it runs as an app, until ctx ends. It returns when it has tried that once.
func KeepUnit(ctx context.Context, name string, stopTimeout time.Duration, log *slog.Logger) {
	UnitKeeper{Name: name, StopTimeout: stopTimeout, Log: log, Remark: func(status.RemarkKind, string) {}}.Keep(ctx)
}

// UnitKeeper has the settings of Command.Keep. A unit needs Name, Log and Remark.
type UnitKeeper = unit.Keeper

// Keep keeps the unit or the Compose project stopped unless it runs as an app, until ctx ends. It returns when it has tried that once.
func (c Command) Keep(ctx context.Context, k UnitKeeper) { c.body().keep(ctx, k) }

// MayRun reports whether the unit runs, or the Compose project runs without regent. It is also true if systemd or Docker does not tell.
func (c Command) MayRun() bool { return c.body().mayRun() }

// UnitRestart returns the setting Restart in the files of the unit, or "".
func (c Command) UnitRestart() string { return unit.OwnRestart(c.Unit) }

// IdleEnv returns the environment of a Compose project outside of an instance. Only a node needs it.
func (c Command) IdleEnv() []string { return projectBody{viaStandIn{c}}.idleEnv() }

// UnitMayRun reports whether a systemd unit runs, or systemd does not tell.
//
// Deprecated: use Command.MayRun.
func UnitMayRun(name string) bool { return unit.MayRun(name) }

// UnitMayBeInUse reports whether a node of this machine has the unit, or this user can't tell.
//
// Deprecated: only a node needs this answer.
func UnitMayBeInUse(name string) bool { return systemd.MayBeInUse(name) }

// UnitMountWarning names the disks that the start of a unit mounts. It is empty if there are none, or if systemd does not tell.
func UnitMountWarning(name string) string {
	warning, _ := unit.MountWarning(context.Background(), name, systemd.AnswerMax)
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
//
// Deprecated: only a node needs this answer.
func UnitIsOneshot(name string, hurry bool) bool {
	return unit.IsOneshot(name, systemd.Patience(hurry))
}

// KeptUnits returns the units and Compose projects of this machine that regent has taken from systemd.
func KeptUnits() []string { return append(unit.Kept(), compose.Kept()...) }

// ReleaseUnit gives such a unit or project back to systemd.
func ReleaseUnit(ctx context.Context, name string) error {
	if compose.IsName(name) {
		return compose.Release(ctx, name)
	}
	return unit.Release(ctx, name)
}

// BootWarning returns lines that warn if a released unit can start by itself, or "".
func BootWarning(ctx context.Context, name string) string { return unit.BootWarning(ctx, name) }
