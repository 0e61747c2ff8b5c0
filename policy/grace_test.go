package policy

import (
	"strings"
	"testing"
	"time"
)

func TestAGraceFitsIntoTheLease(t *testing.T) {
	for _, grace := range []time.Duration{time.Millisecond, 2 * time.Second, time.Minute} {
		for rest := EmbeddedTTL; rest < 5*time.Minute; rest += rest / 7 {
			plain := NewLease(rest+grace, EmbeddedKVOutage)
			l, err := plain.WithGrace(grace, 0)
			switch {
			case err != nil:
				t.Errorf("lease %v, grace %v: %v", plain.TTL, grace, err)
			case l.KillGrace() < grace, l.Fence()+l.Late+l.KillGrace() >= l.TTL:
				t.Errorf("grace %v: %+v", grace, l)
			case l.LongestFence() != plain.Fence():
				t.Errorf("the longest fence is %v, but a node without a grace has %v", l.LongestFence(), plain.Fence())
			}
		}
	}
	if _, err := NewLease(4*time.Second, EmbeddedKVOutage).WithGrace(2*time.Second, 1); err == nil || !strings.Contains(err.Error(), "raise lease to 5s") {
		t.Errorf("a lease without room: %v", err)
	}
}
