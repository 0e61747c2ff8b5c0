package leaseclock

import (
	"testing"
	"time"

	"github.com/regent/regent/internal/slew"
	"github.com/regent/regent/tests/kit/bubble"
)

func TestAtIsPunctualUnderAnySlew(t *testing.T) {
	for _, speed := range []time.Duration{100 - slew.MaxPercent, 100, 100 + slew.MaxPercent} {
		bubble.Test(t, func(t *testing.T) {
			began, fired := time.Now(), make(chan time.Duration, 1)
			now := func() time.Duration { return time.Since(began) * 100 / speed }
			at(now, time.Minute, func() { fired <- now() })
			at(now, 49*time.Second, at(now, 50*time.Second, func() { t.Error("a stopped timer has fired") }))
			if late := <-fired - time.Minute; late < 0 || late > time.Microsecond {
				t.Errorf("with timers at %d %% of their speed, the call is %v late", speed, late)
			}
		})
	}
}
