package sim

import (
	"testing"

	"github.com/regent/regent/tests/kit/scope"
)

// withNeeds has a job in every second seed, and copies in every third.
func withNeeds(seed uint64) *Knobs {
	k := NewKnobs(seed)
	if k.Big { // its calms would take too long
		k = NewKnobs(seed + 1)
	}
	k.WithNeeds(seed)
	k.Round /= 3
	if seed%2 == 0 {
		k.WithJob()
	}
	if seed%3 == 0 {
		k.WithCopies()
		k.Kept = seed%9 != 0
	}
	return k
}

// For a longer run, give TestSim the flag -apart.
func TestMembersApart(t *testing.T) {
	scope.Slow(t)
	const hours = 0.5
	for seed := range uint64(4) {
		if New(seed+1, withNeeds(seed+1)).Simulate(hours) != nil {
			t.Fatal(failure(seed+1, hours, withNeeds))
		}
	}
}
