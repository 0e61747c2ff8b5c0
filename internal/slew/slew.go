// Package slew says how wrong a clock can be while a time service changes its speed. On Linux, such a slew
// affects the time of day and all timers. It can begin at any moment, so no measurement can rule it out.
//
// The package is pure, like those of policy.
package slew

import "time"

// MaxPercent is the largest slew, in either direction. It is the sum of what adjtimex(2) allows, rounded up:
//
//	the length of a tick (chrony)        10 %
//	the offset of the PLL (timesyncd)    12.5 %: a quarter of 0.5 s in one second
//	the frequency                        0.05 %
//	adjtime(3)                           0.05 %
const MaxPercent = 23

// Timeout returns how long to set a timer that must fire within d. Without a slew, that timer is early.
func Timeout(d time.Duration) time.Duration { return d - d/100*MaxPercent }

// Elapsed returns how much time has certainly passed while a clock has counted d.
func Elapsed(d time.Duration) time.Duration { return d / (100 + MaxPercent) * 100 }
