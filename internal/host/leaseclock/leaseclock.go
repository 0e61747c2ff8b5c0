// Package leaseclock has the clock that measures leases. No time service changes its speed.
//
// Linux has no timers on such a clock. So each timer is set early enough for the slowest clock (see package slew),
// and is set again as its deadline nears.
package leaseclock

import (
	"sync"
	"time"

	"github.com/regent/regent/internal/slew"
	"github.com/regent/regent/internal/virtualtime"
)

// Now returns the time since boot. It never goes back.
func Now() time.Duration {
	if virtualtime.Boottime != nil {
		return virtualtime.Boottime()
	}
	return sinceBoot()
}

// At calls f in a goroutine of its own when Now has reached the deadline. After stop, no new call is scheduled.
// Like all timers of Go, this one stands still while the machine is suspended.
func At(deadline time.Duration, f func()) (stop func()) { return at(Now, deadline, f) }

func at(now func() time.Duration, deadline time.Duration, f func()) (stop func()) {
	var mu sync.Mutex
	var timer *time.Timer
	stopped := false
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(slew.Timeout(deadline-now()), func() {
		mu.Lock()
		defer mu.Unlock()
		switch left := deadline - now(); {
		case stopped:
		case left > 0:
			timer.Reset(slew.Timeout(left))
		default:
			go f()
		}
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		stopped = true
		timer.Stop()
	}
}
