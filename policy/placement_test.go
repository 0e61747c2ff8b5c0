package policy

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/regent/regent/policy/node"
)

type weights = map[node.Name]int

func TestChoose(t *testing.T) {
	spec := &Spec{Groups: [][]node.Name{{"n1@h"}, {"n2@h", "n3@h"}, {"n4@h"}}}
	for _, tt := range []struct {
		name        string
		candidates  weights
		owner, want node.Name
	}{
		{"nobody", nil, "", ""},
		{"nobody of the list", weights{"x@h": 0}, "x@h", ""},
		{"the first of the list, whatever its weight", weights{"n4@h": 0, "n1@h": 9, "n2@h": 0}, "", "n1@h"},
		{"least weight among equals", weights{"n2@h": 2, "n3@h": 1}, "", "n3@h"},
		{"least name at equal weight", weights{"n3@h": 1, "n2@h": 1}, "", "n2@h"},
		{"stays among equals", weights{"n2@h": 0, "n3@h": 5}, "n3@h", "n3@h"},
		{"does not stay below a better group", weights{"n1@h": 5, "n3@h": 0}, "n3@h", "n1@h"},
		{"the last resort", weights{"n4@h": 7}, "", "n4@h"},
	} {
		if got := spec.Choose(slices.Collect(maps.Keys(tt.candidates)), tt.candidates, tt.owner); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

// The chosen node depends neither on the order of equal-priority nodes in the list, nor on the order
// of the candidates.
func TestChooseIgnoresOrder(t *testing.T) {
	spec := &Spec{Groups: [][]node.Name{{"n1@h"}, {"n2@h", "n3@h"}, {"n4@h"}}}
	other := &Spec{Groups: [][]node.Name{{"n1@h"}, {"n3@h", "n2@h"}, {"n4@h"}}}
	if other.Canonical() != spec.Canonical() {
		t.Fatal("the order inside a tuple is no difference (A-6)")
	}
	rapid.Check(t, func(t *rapid.T) {
		load := rapid.MapOf(rapid.SampledFrom(spec.Nodes()), rapid.IntRange(0, 3)).Draw(t, "candidates")
		sorted := slices.Sorted(maps.Keys(load))
		shuffled := rapid.Permutation(sorted).Draw(t, "order")
		if got, want := other.Choose(shuffled, load, ""), spec.Choose(sorted, load, ""); got != want {
			t.Fatalf("%v: %q and %q", load, got, want)
		}
	})
}
