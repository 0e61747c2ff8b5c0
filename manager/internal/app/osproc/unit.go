package osproc

import (
	"context"
	"log/slog"
	"time"

	"github.com/regent/regent/manager/internal/resource/unit"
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

// IdleEnv returns the environment of a Compose project outside of an instance. Only a node needs it.
func (c Command) IdleEnv() []string { return projectBody{viaStandIn{c}}.idleEnv() }

// UnitKind says how the work of a unit ends. Check accepts both kinds if it is empty.
type UnitKind = unit.Kind

// The kinds of units.
const (
	DaemonUnit  = unit.Daemon
	OneshotUnit = unit.Oneshot
	JobUnit     = unit.Job
)
