package sim

import (
	"testing"

	"github.com/regent/regent/tests/kit/scope"
)

// withRehearsals also makes a job of the last member of every second group.
func withRehearsals(seed uint64) *Knobs {
	k := NewKnobs(seed)
	if k.Rehearsals = true; seed%2 == 0 {
		k.WithJob()
	}
	return k
}

// For a longer run, give TestSim the flag -rehearse.
func TestRehearsals(t *testing.T) {
	scope.Slow(t)
	const hours = 0.5
	var sum Stats
	for seed := range uint64(6) {
		w := New(seed+1, withRehearsals(seed+1))
		if w.Simulate(hours) != nil {
			t.Fatal(failure(seed+1, hours, withRehearsals))
		}
		sum.Add(w.Stats)
	}
	if sum.Trials == 0 || sum.Returns == 0 {
		t.Errorf("%d rehearsals had %d starts on a standby, and %d returns", sum.Rehearsals, sum.Trials, sum.Returns)
	}
}
