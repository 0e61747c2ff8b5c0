//go:build !linux

package systemd

import "os"

func Stir(*os.Process) {}

func StirOnChange(string, *os.Process, <-chan struct{}) {}

func CheckMachine() error { return errNoSystemd }

func MayBeInUse(string) bool { return false }
