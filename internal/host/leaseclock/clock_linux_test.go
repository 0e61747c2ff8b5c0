package leaseclock

import (
	"math/rand/v2"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/slew"
)

// Between any two readings of this kernel, the process may be paused or the machine suspended.
func TestClockCountsSuspendsButNoSlew(t *testing.T) {
	for _, suspended := range []time.Duration{0, time.Hour, -time.Hour} { // a time namespace can make it negative
		for _, speed := range []time.Duration{100 - slew.MaxPercent, 100 + slew.MaxPercent} {
			random, raw := rand.New(rand.NewPCG(1, 2)), 2*time.Hour
			c := clock{read: func(id int32) time.Duration {
				switch raw += time.Duration(random.IntN(1000)); random.IntN(50) {
				case 0:
					suspended += time.Second
				case 1, 2, 3:
					raw += 50 * time.Millisecond
				}
				switch id {
				case unix.CLOCK_MONOTONIC:
					return raw * speed / 100
				case unix.CLOCK_BOOTTIME:
					return raw*speed/100 + suspended
				}
				return raw
			}}
			var now time.Duration
			for range 10_000 {
				least := max(now, raw+suspended-time.Millisecond)
				if now = c.now(); now < least || now > raw+suspended {
					t.Fatalf("speed %d %%: the clock shows %v, want %v to %v", speed, now, least, raw+suspended)
				}
			}
		}
	}
}

func TestKernelTimerIsEarlyEnoughForTheSlowestClock(t *testing.T) {
	left := time.Duration(KernelTimer(Now()+100*time.Hour).Value.Nano()) - Slewed()
	if want := (100 - slew.MaxPercent) * time.Hour; left > want || left < want-time.Hour {
		t.Errorf("the timer fires in %v, want %v", left, want)
	}
	if KernelTimer(0).Value.Nano() != 0 || KernelTimer(-time.Hour).Value.Nano() <= 0 {
		t.Error("the deadline 0 must disarm the timer, and no other")
	}
}
