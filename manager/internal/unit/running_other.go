//go:build !linux

package unit

func MayRun(string) bool { return false }

func MayBeInUse(string) bool { return false }
