package apps

import (
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/bubble"
)

func TestAnApplyHasTimeToStartAUnit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var r Reloader
		after := func(pause time.Duration, want bool) {
			t.Helper()
			time.Sleep(pause)
			if got := r.applies.Load() > 0; got != want {
				t.Errorf("after another %v, the node expects a start: %v", pause, got)
			}
		}
		reloaded := r.expectStart()
		after(time.Hour, true) // the unit's stop may take long
		reloaded()
		after(startFollowsMax-time.Second, true)
		after(2*time.Second, false)
	})
}
