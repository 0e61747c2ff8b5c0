package sim

import (
	"testing"

	"github.com/regent/regent/tests/kit/scope"
)

func withStrandedState(seed uint64) *Knobs {
	k := NewKnobs(seed)
	k.Stranded = true
	return k
}

// For a longer run, give TestSim the flag -stranded.
func TestStrandedState(t *testing.T) {
	scope.Slow(t)
	const hours = 0.5
	for seed := range uint64(6) {
		if New(seed+1, withStrandedState(seed+1)).Simulate(hours) != nil {
			t.Fatal(failure(seed+1, hours, withStrandedState))
		}
	}
}
