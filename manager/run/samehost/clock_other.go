//go:build !linux

package samehost

import "time"

var processStart = time.Now()

// Boottime returns the time since this process started, by Go's monotonic clock, which may stop
// while the machine sleeps.
func Boottime() time.Duration { return time.Since(processStart) }

// ClockID returns "": each process has its own clock.
func ClockID() string { return "" }
