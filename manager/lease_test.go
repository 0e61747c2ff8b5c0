package manager

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

// A longer lease slows elections down. But a watchdog or a cleanup gives apps no more time to survive one.
func TestReservedTimeDoesNotSlowElections(t *testing.T) {
	t.Parallel()
	p := plan{lease: policy.NewLease(5*time.Second, time.Second).WithCleanup(2 * time.Second).WithWatchdog()}
	if p.electionLease() != 3*time.Second {
		t.Errorf("elections are timed for a lease of %v, but apps are killed after %v", p.electionLease(), p.lease.Fence())
	}
}
