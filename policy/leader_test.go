package policy

import (
	"testing"
	"time"
)

// If the store's leader stops acknowledging writes, the node must notice before its lease runs out.
func TestStuckLeaderIsDetectedBeforeLeaseEnds(t *testing.T) {
	lease := NewLease(EmbeddedTTL, EmbeddedKVOutage)
	for tenthsLeft, want := range map[time.Duration]bool{9: false, 5: false, 2: true, -1: true} {
		if got := lease.LeaderStuck(lease.Fence()*tenthsLeft/10, time.Hour); got != want {
			t.Errorf("%d tenths of the time left: stuck is %t", tenthsLeft, got)
		}
	}
	for led, want := range map[time.Duration]bool{lease.Request: false, lease.TTL: true} {
		if got := lease.LeaderStuck(lease.Renew, led); got != want {
			t.Errorf("a leader since %v: stuck is %t", led, got)
		}
	}
}

func TestSilentLeaderIsBusyForTwelveChecks(t *testing.T) {
	const check = 5 * time.Second
	if !LeaderBusy(true, time.Minute, check) || LeaderBusy(true, time.Minute+1, check) {
		t.Error("the trust does not end after a minute")
	}
	if LeaderBusy(false, 0, check) {
		t.Error("a leader that sends no changes counts as busy")
	}
}
