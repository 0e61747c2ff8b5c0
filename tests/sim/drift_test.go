package sim

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

// TestLeaseIsSafeUpToTheDesignedDrift checks that the lease is safe up to the designed clock drift.
// With far more drift the lease must fail. Otherwise the margins in Lease.Fence would be larger than
// needed.
func TestLeaseIsSafeUpToTheDesignedDrift(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED: slow: make test SLOW=1")
	}
	const simulations, hours = 12, 1
	broken := 0
	for seed := range uint64(simulations) {
		w := New(seed+1, drifting(seed+1, DriftPPM))
		if v := w.Simulate(hours); v != nil {
			t.Errorf("seed %d: drift within its bound: %v at %v", seed+1, v, w.Now())
		}
		w = New(seed+1, drifting(seed+1, 100*DriftPPM))
		if v := w.Simulate(hours); v != nil {
			broken++
		}
	}
	if broken == 0 {
		t.Errorf("clocks that are 5%% off broke nothing in %d simulations", simulations)
	}
	t.Logf("%d of %d simulations broke with clocks that are 5%% off", broken, simulations)
}

// drifting returns settings with long leases, since drift affects long leases most. The only fault is
// a node that is cut off from the store.
func drifting(seed uint64, ppm int64) *Knobs {
	k := NewKnobs(seed)
	k.DriftPPM, k.BucketLoss, k.Proofs = ppm, false, false
	k.Only, k.Lively, k.Busy = []faultKind{faultCutOff}, false, 3
	for i := range k.Hosts {
		k.Hosts[i] = i
	}
	for i := range k.Apps {
		k.Apps[i].CrashMean = 0
	}
	for i := range k.Leases {
		k.Leases[i] = policy.NewLease(20*time.Second, 0)
		k.Leases[i].Heartbeat = 3 * time.Second
	}
	return k
}
