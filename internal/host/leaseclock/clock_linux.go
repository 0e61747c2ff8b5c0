package leaseclock

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/internal/slew"
)

// sinceBoot includes suspend.
func sinceBoot() time.Duration { return host.now() + setBack() }

// Slewed returns CLOCK_BOOTTIME, which runs as fast as the time of day.
func Slewed() time.Duration { return host.read(unix.CLOCK_BOOTTIME) }

// KernelTimer returns the absolute setting for a timer on CLOCK_BOOTTIME that must fire by the deadline.
// The deadline 0 disarms the timer.
func KernelTimer(deadline time.Duration) *unix.ItimerSpec {
	if deadline == 0 {
		return &unix.ItimerSpec{}
	}
	from := Slewed() // before Now, so that a pause between them makes the timer earlier
	return &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(from + slew.Timeout(max(deadline-Now(), 0))))}
}

var host = clock{read: func(id int32) time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(id, &ts); err != nil {
		panic("read the clock: " + err.Error()) // every Linux since 2.6.39 has these clocks
	}
	return time.Duration(ts.Nano())
}}

// clock is CLOCK_MONOTONIC_RAW plus the length of all suspends, which is CLOCK_BOOTTIME − CLOCK_MONOTONIC.
// Nobody can read two clocks at one moment. So clock keeps a lower bound of that length until a reading contradicts it.
type clock struct {
	read      func(id int32) time.Duration
	suspended atomic.Int64
}

func (c *clock) now() time.Duration {
	for tolerance := 100 * time.Microsecond; ; tolerance += tolerance / 4 { // in a debugger, all readings are slow
		known := time.Duration(c.suspended.Load())
		before, boot := c.read(unix.CLOCK_MONOTONIC), c.read(unix.CLOCK_BOOTTIME)
		most := boot - before
		if known <= most && most <= known+tolerance {
			return c.read(unix.CLOCK_MONOTONIC_RAW) + known
		}
		// In a time namespace the difference may be negative, and then the first value, 0, is too high.
		if least := boot - c.read(unix.CLOCK_MONOTONIC); least > known || known > most {
			c.suspended.CompareAndSwap(int64(known), int64(least))
		}
	}
}

// setBack is how far a time namespace sets the time since boot back. Now undoes that, or it could be negative:
// the raw clock may be minutes behind CLOCK_BOOTTIME.
var setBack = sync.OnceValue(func() time.Duration {
	offset, _ := procinfo.BootOffset()
	return (max(-offset, 0) + time.Second - 1).Truncate(time.Second) // rounded up
})
