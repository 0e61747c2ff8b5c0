package sim

import (
	"testing"

	"github.com/regent/regent/tests/kit/scope"
)

// withSettings lets regent keep the copies in every third seed. Those apps have the check "eligible".
func withSettings(seed uint64) *Knobs {
	k := NewKnobs(seed)
	if seed%3 == 0 {
		k = withKeptCopies(seed)
		k.Eligible = true
	}
	k.Settings = true
	return k
}

// For a longer run, give TestSim the flag -settings.
func TestSettingsThatDiffer(t *testing.T) {
	scope.Slow(t)
	const hours = 0.5
	for seed := range uint64(6) {
		if New(seed+1, withSettings(seed+1)).Simulate(hours) != nil {
			t.Fatal(failure(seed+1, hours, withSettings))
		}
	}
}
