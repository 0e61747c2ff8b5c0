package sim

import (
	"cmp"
	"slices"
	"testing"

	"github.com/regent/regent/tests/kit/scope"
)

func withCopies(seed uint64) *Knobs {
	k := NewKnobs(seed)
	k.WithCopies()
	if seed%2 == 0 {
		k.WithJob()
	}
	if seed%3 != 0 { // the default, with which the fate of the holder matters
		for _, s := range k.Specs {
			s.Timeout = 0
		}
	}
	return k
}

// TestOnlyALostHolderCostsWrites is the short form of TestSim with -copies.
func TestOnlyALostHolderCostsWrites(t *testing.T) {
	scope.Slow(t)
	hours, seeds := min(*flagHours, 1), 6
	if raceDetector {
		seeds = 2
	}
	var stats Stats
	for i := range uint64(cmp.Or(*flagSeeds, seeds)) {
		seed := *flagFrom + i
		w := New(seed, withCopies(seed))
		if w.Simulate(hours) != nil {
			t.Fatal(failure(seed, hours, withCopies))
		}
		stats.Add(w.Stats)
	}
	t.Logf("%+v", stats)
	counts := []int{stats.CompleteMoves, stats.Losses[holderLost], stats.Losses[holderStayedAway], stats.Losses[lossAccepted]}
	if !raceDetector && slices.Contains(counts, 0) {
		t.Error("some kind of move never happened")
	}
}
