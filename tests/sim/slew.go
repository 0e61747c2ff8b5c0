package sim

import (
	"time"

	"github.com/regent/regent/internal/slew"
	"github.com/regent/regent/policy/machine"
)

// slewMaxPPM is the largest slew that Linux allows.
const slewMaxPPM = 226_000

// timeService changes the speed of a host's time of day and of its timers, but not that of its clock.
type timeService struct {
	ppm    int64
	since  Time
	gained time.Duration // until since
}

// gain returns how far the service has moved the time of day by the real time t.
func (s timeService) gain(t Time) time.Duration {
	return s.gained + (t-s.since)/million*time.Duration(s.ppm)
}

// strikeSlew gives the time of day of a host a new speed, until the faults end.
func (w *World) strikeSlew(h *host) {
	set := func(ppm int64) { h.service = timeService{ppm, w.now, h.service.gain(w.now)} }
	set(w.drawSlew())
	w.healLater(func() { set(0) })
}

func (w *World) drawSlew() int64 {
	return pick[int64](w.clocks, -slewMaxPPM, -83_333, 0, 83_333, slewMaxPPM)
}

// kernelTimer returns when a timer fires that is set now for a deadline. A slew may begin just afterwards.
func (w *World) kernelTimer(h *host, deadline machine.Instant) Time {
	now := h.clock.read(w.now)
	if !w.Knobs.Slews || deadline <= now {
		return h.clock.when(deadline)
	}
	return h.clock.when(now.Add(1 + slew.Timeout(deadline.Sub(now))*million/time.Duration(million+w.drawSlew())))
}
