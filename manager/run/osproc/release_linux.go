package osproc

import (
	"context"

	"github.com/regent/regent/manager/run/internal/unit"
)

// BootWarning returns lines that warn if a released unit can start by itself, or "".
func BootWarning(ctx context.Context, name string) string { return unit.BootWarning(ctx, name) }
