//go:build !linux

package systemd

func CheckMachine() error { return errNoSystemd }

func MayBeInUse(string) bool { return false }
