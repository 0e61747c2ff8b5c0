//go:build !linux

package samehost

// ClockSlew returns nil: only Linux says how the time service changes the speed of the clock.
func ClockSlew() *float64 { return nil }

func diskSpace(string) (free, total uint64) { return 0, 0 }

func kernelRelease() string { return "" }
