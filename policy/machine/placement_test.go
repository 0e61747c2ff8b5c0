package machine

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

func TestChoose(t *testing.T) {
	spec := &policy.Spec{Groups: [][]node.Name{{n1}, {n2, n3}, {"n4@h"}}}
	for _, tt := range []struct {
		name        string
		candidates  weights
		owner, want node.Name
	}{
		{"nobody", nil, "", ""},
		{"nobody of the list", weights{"x@h": 0}, "x@h", ""},
		{"the first of the list, whatever its weight", weights{"n4@h": 0, n1: 9, n2: 0}, "", n1},
		{"least weight among equals", weights{n2: 2, n3: 1}, "", n3},
		{"least name at equal weight", weights{n3: 1, n2: 1}, "", n2},
		{"stays among equals", weights{n2: 0, n3: 5}, n3, n3},
		{"does not stay below a better group", weights{n1: 5, n3: 0}, n3, n1},
		{"the last resort", weights{"n4@h": 7}, "", "n4@h"},
	} {
		if got := choose(spec, slices.Collect(maps.Keys(tt.candidates)), tt.candidates, tt.owner); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

// The chosen node depends neither on the order of equal-priority nodes in the list, nor on the order
// of the candidates.
func TestChooseIgnoresOrder(t *testing.T) {
	spec := &policy.Spec{Groups: [][]node.Name{{n1}, {n2, n3}, {"n4@h"}}}
	other := &policy.Spec{Groups: [][]node.Name{{n1}, {n3, n2}, {"n4@h"}}}
	if other.Canonical() != spec.Canonical() {
		t.Fatal("the order inside a tuple is no difference (A-6)")
	}
	rapid.Check(t, func(t *rapid.T) {
		load := rapid.MapOf(rapid.SampledFrom(spec.Nodes()), rapid.IntRange(0, 3)).Draw(t, "candidates")
		sorted := slices.Sorted(maps.Keys(load))
		shuffled := rapid.Permutation(sorted).Draw(t, "order")
		if got, want := choose(other, shuffled, load, ""), choose(spec, sorted, load, ""); got != want {
			t.Fatalf("%v: %q and %q", load, got, want)
		}
	})
}
