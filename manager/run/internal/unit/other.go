//go:build !linux

package unit

import (
	"context"
	"log/slog"
	"time"
)

func Check(string, time.Duration) error { return errNoSystemd }

func CheckMachine() error { return errNoSystemd }

func Keep(context.Context, string, time.Duration, *slog.Logger) {}

func Kept() []string { return nil }

func Release(context.Context, string) error { return errNoSystemd }
