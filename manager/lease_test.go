package manager

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// A longer lease slows elections down. But a watchdog or a cleanup gives apps no more time to survive one.
func TestReservedTimeDoesNotSlowElections(t *testing.T) {
	t.Parallel()
	p := plan{lease: policy.NewLease(5*time.Second, time.Second).WithCleanup(2 * time.Second).WithWatchdog()}
	p.planServer(&Options{Config: &config.Config{}}, config.Address{Node: "n@h", Client: "h:1", Cluster: "h:2"})
	if p.server.Lease != 3*time.Second {
		t.Errorf("elections are timed for a lease of %v, but apps are killed after %v", p.server.Lease, p.lease.Fence())
	}
}
