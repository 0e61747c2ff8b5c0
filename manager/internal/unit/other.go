//go:build !linux

package unit

import (
	"context"
	"time"
)

func Check(string, time.Duration) error { return errNoSystemd }

func CheckMachine() error { return errNoSystemd }

func (Keeper) Keep(context.Context) {}

func MountWarning(context.Context, string, time.Duration) (string, error) { return "", errNoSystemd }

func Stopping(context.Context, string) string { return "" }

func Kept() []string { return nil }

func Release(context.Context, string) error { return errNoSystemd }

func BootWarning(context.Context, string) string { return "" }

func Interruption(string) string { return "" }

func IsOneshot(string, time.Duration) bool { return false }

func CheckAs(string, Kind, time.Duration) error { return errNoSystemd }
