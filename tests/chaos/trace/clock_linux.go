package trace

import "golang.org/x/sys/unix"

// Now reads CLOCK_BOOTTIME.
func Now() Instant {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic(err) // every kernel that Go supports has this clock
	}
	return Instant(ts.Nano())
}
