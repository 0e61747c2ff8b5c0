package osproc

import (
	"context"
	"log/slog"
	"time"

	"github.com/regent/regent/internal/unitnote"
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

// ReleaseUnit removes the gate of such a unit or project, whatever may start it then. See DisableUnit.
func ReleaseUnit(ctx context.Context, name string) error {
	release := unit.Release
	if compose.IsName(name) {
		release = compose.Release
	}
	if err := release(ctx, name); err != nil {
		return err
	}
	unitnote.Remove(name)
	return nil
}

// DisableUnit makes sure that only a person can start such a unit or project after ReleaseUnit. If something else
// still could, it returns that.
func DisableUnit(ctx context.Context, name string) (starters []string, _ error) {
	if compose.IsName(name) { // its containers have no restart policy
		return nil, nil
	}
	return unit.Disable(ctx, name)
}

// KeepUnitBlocked leaves such a unit or project behind a gate that needs no regent. It returns the command that frees it.
// It fails if a node has the unit or project.
func KeepUnitBlocked(ctx context.Context, name string) (free string, _ error) {
	used, err := systemd.LockUnused(name)
	if err != nil {
		return "", err
	}
	defer func() { _ = used.Close() }()
	keep := unit.KeepBlocked
	if compose.IsName(name) {
		keep = compose.KeepBlocked
	}
	free, changed, err := keep(name)
	if err != nil || !changed {
		return free, err
	}
	return free, systemd.ReloadIfRunning(ctx)
}

// BootWarning returns "".
//
// Deprecated: DisableUnit returns what can start a unit.
func BootWarning(context.Context, string) string { return "" }
