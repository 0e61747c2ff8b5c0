//go:build !linux

package leaseclock

import "time"

var processStart = time.Now()

// Now returns the time since this process started, by Go's monotonic clock.
func Now() time.Duration { return time.Since(processStart) }
