package floatingip

import (
	"testing"
	"time"

	"github.com/regent/regent/internal/slew"
	"github.com/regent/regent/policy"
)

func TestKeyEndsInTimeUnderAnySlew(t *testing.T) {
	late := policy.NewLease(policy.EmbeddedTTL, 0).Late
	for left := time.Millisecond; left < policy.TTLMax; left *= 2 {
		// hold writes the key again before half of the time has passed.
		if d := keyTimeout(left); d > left || d*100/(100-slew.MaxPercent) > left+late || slew.Elapsed(d) <= left/2 {
			t.Errorf("%v before the deadline, the key lasts %v", left, d)
		}
	}
}
