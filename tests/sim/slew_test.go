package sim

import "testing"

// Time services change the speed of dates and timers, while nodes are paused or cut off.
func TestLeaseIsSafeUnderAnySlew(t *testing.T) {
	var pauses, failovers int
	for seed := range uint64(6) {
		k := drifting(seed+1, DriftPPM)
		k.Slews, k.Pauses, k.Only = true, true, []faultKind{faultCutOff, faultPause, faultWall}
		k.Warden = []wardenMode{wardenOff, wardenAuto}[seed%2]
		w := New(seed+1, k)
		if v := w.Simulate(1); v != nil {
			t.Fatalf("seed %d: %v at %v", seed+1, v, w.Now())
		}
		pauses, failovers = pauses+w.Stats.Pauses, failovers+w.Stats.Failovers
	}
	if pauses == 0 || failovers == 0 {
		t.Errorf("only %d pauses and %d failovers", pauses, failovers)
	}
}
