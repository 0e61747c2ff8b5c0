//go:build !linux

package embedded

// mayCreateIn does not know, so each check really writes.
func mayCreateIn(string) bool { return false }
