package appdata

import "testing"

func TestAStandbyWithTheSameInstantSetsNothingAside(t *testing.T) {
	instant := Stamp{ID: "x", Node: "a@h", Since: 1, Start: 1, Age: 9e9, Time: 9000, Instant: true}
	next := Stamp{ID: "x", Node: "b@h", Since: 2, Start: 2, Age: 10e9, Time: 10000}
	r := Record{Dirs: map[string]Entry{"/d": {Stamp: next}}, Bases: []Stamp{instant}}
	later, blurred := instant.Later(9001), instant
	blurred.Instant = false
	for stamp, want := range map[Stamp]bool{instant: true, later: false, blurred: false} {
		if got := r.isIn("c@h", Found{Name: "/d", Stamp: stamp}, next); got != want {
			t.Errorf("%+v: got %v", stamp, got)
		}
	}
}
