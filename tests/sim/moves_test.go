package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/scope"
)

// withKeptCopies has short storms, because each calm tries only one move.
func withKeptCopies(seed uint64) *Knobs {
	k := withCopies(seed)
	if k.Big { // its calms would take too long
		k = withCopies(seed + 1)
	}
	k.Kept, k.Rehearsals = true, seed%7 < 2
	k.Round = 2 * time.Minute
	return k
}

// TestPlannedMovesTakeTheDataAlong is the short form of TestSim with -kept.
func TestPlannedMovesTakeTheDataAlong(t *testing.T) {
	scope.Slow(t)
	const hours = 0.5
	seeds := uint64(7)
	if raceDetector {
		seeds = 1
	}
	var stats Stats
	for seed := range seeds {
		w := New(seed+1, withKeptCopies(seed+1))
		if w.Simulate(hours) != nil {
			t.Fatal(failure(seed+1, hours, withKeptCopies))
		}
		stats.Add(w.Stats)
	}
	counts := []int{stats.CompleteMoves, stats.PlannedMoves, stats.SetAside, stats.Losses[holderLost]}
	if !raceDetector && slices.Contains(counts, 0) {
		t.Errorf("some kind of move never happened: %+v", stats)
	}
}
