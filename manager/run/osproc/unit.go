package osproc

import (
	"context"
	"log/slog"
	"time"

	"github.com/regent/regent/manager/run/internal/unit"
)

// KeepUnit keeps a systemd unit stopped unless it runs as an app, until ctx ends. It returns when it has tried that once.
func KeepUnit(ctx context.Context, name string, stopTimeout time.Duration, log *slog.Logger) {
	unit.Keep(ctx, name, stopTimeout, log)
}

// KeptUnits returns the units of this machine that regent has taken from systemd.
func KeptUnits() []string { return unit.Kept() }

// ReleaseUnit gives such a unit back to systemd.
func ReleaseUnit(ctx context.Context, name string) error { return unit.Release(ctx, name) }
