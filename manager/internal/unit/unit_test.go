package unit

import (
	"testing"
	"time"
)

func TestWaitIsOver(t *testing.T) {
	for _, c := range []struct {
		stoppedFor                  time.Duration
		byPackage, installing, want bool
	}{
		{29 * time.Second, false, false, false},
		{30 * time.Second, false, false, true},
		{time.Second, true, false, true},
		{9 * time.Minute, false, true, false},
		{9 * time.Minute, true, true, false},
		{10 * time.Minute, true, true, true},
	} {
		if waitIsOver(c.stoppedFor, c.byPackage, c.installing) != c.want {
			t.Errorf("wrong for %+v", c)
		}
	}
}
