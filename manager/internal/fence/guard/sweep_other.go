//go:build !linux

package guard

// SweepMain does nothing: this system has no systemd.
func SweepMain() {}
