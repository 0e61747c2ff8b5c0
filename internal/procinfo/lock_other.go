//go:build !linux

package procinfo

func isLocked(string) bool { return false }
