package warden

import (
	"testing"

	"github.com/regent/regent/internal/slew"
	"github.com/regent/regent/policy"
)

func TestSoftdogResetsInTimeOnTheSlowestClock(t *testing.T) {
	if reset := (policy.Lease{}).WithWatchdog().Reset; 2*deviceTimeout > slew.Timeout(reset) {
		t.Errorf("two timeouts of %v can take longer than %v", deviceTimeout, reset)
	}
}
