//go:build !linux

package systemd

import (
	"context"
	"os"
)

func Stir(*os.Process) {}

func StirOnChange(string, *os.Process, <-chan struct{}) {}

func CheckMachine() error { return errNoSystemd }

func MayBeInUse(string) bool { return false }

func LockUnused(string) (*os.File, error) { return nil, errNoSystemd }

func ReloadIfRunning(context.Context) error { return nil }
