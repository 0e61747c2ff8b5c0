package sim

import (
	"time"

	"github.com/regent/regent/policy/machine"
)

// clock is the clock of one host. It starts at any value and always runs a little too fast or too
// slow.
type clock struct {
	offset time.Duration // the clock's value at the start of the simulation
	ppm    int64         // how much faster than real time, in parts per million
}

const million = 1_000_000

// read returns the clock's value at the real time t.
func (c clock) read(t Time) machine.Instant {
	return machine.Instant(c.offset + t + t*time.Duration(c.ppm)/million)
}

// when returns the first real time at which the clock shows i or later.
func (c clock) when(i machine.Instant) Time {
	d := int64(i) - int64(c.offset)
	if d <= 0 {
		return 0
	}
	rate := million + c.ppm
	t := Time(d/rate*million + d%rate*million/rate)
	for c.read(t) < i {
		t++
	}
	return t
}
