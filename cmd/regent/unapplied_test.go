package main

import (
	"fmt"
	"slices"
	"testing"
)

func TestManySimilarKeysDoNotHideOtherOnes(t *testing.T) {
	var lines []string
	for i := range 60 {
		lines = append(lines, fmt.Sprintf("apps.w%d.env differs on n1@h. Run: regent reload --all", i))
	}
	lines = append(lines, "lease differs on n1@h. Restart the node")
	want := append(lines[:3:3], "the same for 57 more keys. To list them, run: regent reload --all --dry-run", lines[60])
	if got := joinSimilar(lines); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	if got := joinSimilar(lines[56:]); !slices.Equal(got, lines[56:]) {
		t.Errorf("four similar lines became %q", got)
	}
}
