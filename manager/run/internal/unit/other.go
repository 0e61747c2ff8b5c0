//go:build !linux

package unit

import (
	"context"
	"log/slog"
	"time"
)

// Check always fails.
func Check(string, time.Duration) error { return errNoSystemd }

// CheckMachine always fails.
func CheckMachine() error { return errNoSystemd }

// Keep does nothing.
func Keep(context.Context, string, time.Duration, *slog.Logger) {}

// Kept returns no unit.
func Kept() []string { return nil }

// Release always fails.
func Release(context.Context, string) error { return errNoSystemd }
