package sim

import (
	"cmp"
	"testing"

	"github.com/regent/regent/tests/kit/scope"
)

// TestJobsFollow simulates the seeds that have a group, and makes its last member a job.
func TestJobsFollow(t *testing.T) {
	scope.Slow(t)
	withJob := func(seed uint64) *Knobs { k := NewKnobs(seed); k.WithJob(); return k }
	hours := min(*flagHours, 0.5)
	for seed, left := *flagFrom, cmp.Or(*flagSeeds, 6); left > 0; seed++ {
		k := withJob(seed)
		if !k.Job || k.Big {
			continue
		}
		left--
		if v := New(seed, k).Simulate(hours); v != nil && *flagKeep {
			t.Errorf("seed %d: %v", seed, v)
		} else if v != nil {
			t.Fatalf("%s\nor rather: go test ./tests/sim -run TestJobsFollow -from=%d -seeds=1", failure(seed, hours, withJob), seed)
		}
	}
}
