package appdata

import "testing"

// The app has failed on b, moved to c with a copy, and failed there too. Then c has undone its start, and b its own.
func TestACopyOutlastsTwoUndoneStarts(t *testing.T) {
	onA := Stamp{ID: "id", Node: "a@h", Since: 1, Start: 1, Age: 1, Final: 1}
	onB := Stamp{ID: "id", Node: "b@h", Since: 2, Start: 2, Age: 2, Final: 2}
	onC := Stamp{ID: "id", Node: "c@h", Since: 3, Start: 3, Age: 3, Final: 3}
	r := Record{Dirs: map[string]Entry{"/d": {Stamp: onC}}}
	for _, earlier := range []Stamp{onB, onA} {
		r = Undo(r, map[string]Before{"/d": {Entry{Stamp: earlier}, earlier}})
	}
	got := Judge(r, "c@h", []Found{{Name: "/d", Kept: true, Stamp: onC}})
	if got.State != Fit || got.Holder != "a@h" || got.Incomplete {
		t.Errorf("got %+v, want a complete copy of a@h", got)
	}
}

// The second start on a has changed nothing, so b begins on a copy from before it.
func TestAnUndoneStartLeavesNothingToSetAside(t *testing.T) {
	first := Stamp{ID: "id", Node: "a@h", Since: 1, Start: 1, Age: 1, Final: 1}
	second := Stamp{ID: "id", Node: "a@h", Since: 1, Start: 2, Age: 2, Final: 2}
	onB := []Entry{{Stamp: Stamp{ID: "id", Node: "b@h", Since: 3, Start: 3, Age: 3}}}
	r := Undo(Record{Dirs: map[string]Entry{"/d": {Stamp: second}}}, map[string]Before{"/d": {Entry{Stamp: first}, first}})
	r.Bases = BasesAfter(r, []Found{{Name: "/d", Kept: true, Stamp: first}}, onB)
	r.Dirs["/d"] = onB[0]
	got, err := Replace(r, "a@h", []Found{{Name: "/d", Kept: true, Stamp: second}}, onB)
	if err != nil || got[0].Unique {
		t.Errorf("got %+v and %v", got, err)
	}
}

// A user may have put files there since the stamp that has reached the next owner.
func TestALaterStampCoversNoFurtherFiles(t *testing.T) {
	copied := Stamp{ID: "id", Node: "a@h", Since: 1, Start: 1, Age: 1, Time: 1000, Final: 1}
	again, onC := copied.Later(5000), copied.Later(5000)
	again.Start, again.Final = 2, 2
	onC.Node, onC.Since, onC.Start, onC.Final = "c@h", 2, 2, 2
	for name, c := range map[string]struct {
		has    Stamp
		undone bool
		want   Replacement
	}{
		"a planned move":               {copied, false, Replacement{OwnStamp: true}},
		"an idle job":                  {copied.Later(5000), false, Replacement{OwnStamp: true, Until: 1001}},
		"an undone start":              {again, true, Replacement{OwnStamp: true, Until: 1001}},
		"an undone start on a standby": {onC, true, Replacement{}},
	} {
		r := recordWith(c.has)
		if c.undone {
			r = Undo(r, map[string]Before{"/d": {Entry{Stamp: copied}, copied}})
		}
		next := startedOn(t, r, "b@h", copied)
		next.Undone = r.Undone
		got, err := Replace(next, c.has.Node, keptDir(c.has), []Entry{next.Dirs["/d"]})
		if err != nil || got[0] != c.want {
			t.Errorf("%s: got %+v and %v", name, got, err)
		}
	}
}
