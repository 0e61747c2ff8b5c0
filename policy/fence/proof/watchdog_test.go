package proof

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

func TestResetComesBeforeTheLeaseEnds(t *testing.T) {
	for _, ttl := range []time.Duration{policy.EmbeddedTTL, policy.ExternalTTL, 9 * time.Minute} {
		plain := policy.NewLease(ttl, time.Second)
		l := plain.WithWatchdog()
		if l.Fence() != plain.Fence() {
			t.Errorf("a watchdog changes the fence from %v to %v", plain.Fence(), l.Fence())
		}
		for now := time.Duration(0); now < 2*l.TTL; now += 10 * time.Millisecond {
			fed := MayFeed(now, l.Fence()+l.Late+l.Kill)
			if fed && now+2*policy.WatchdogTimeout >= l.TTL*999/1001 || !fed && now <= l.Fence() || !MayFeed(now, 0) {
				t.Fatalf("lease %v, %v after the last renewal: fed is %t", l.TTL, now, fed)
			}
		}
	}
}
