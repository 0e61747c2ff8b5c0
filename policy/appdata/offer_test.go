package appdata

import (
	"errors"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

const second = policy.Duration(time.Second)

// ofN1 is a stamp of the first owner.
func ofN1(age, took policy.Duration, final policy.Epoch) Stamp {
	return Stamp{ID: "id", Node: "n1@h", Since: 1, Start: 1, Age: age * second, Took: took * second, Final: final}
}

func keptDir(s Stamp) []Found { return []Found{{Name: "/d", MaxLag: time.Hour, Kept: true, Stamp: s}} }

func recordWith(s Stamp) Record { return Record{Dirs: map[string]Entry{"/d": {Stamp: s}}} }

func startedOn(t *testing.T, r Record, n node.Name, has Stamp) Record {
	t.Helper()
	entries, err := Begin(r, Start{Node: n, NewID: func() string { return "new" }, GivenUp: Parting{Holder: r.Dirs["/d"].Node}}, keptDir(has))
	if err != nil {
		t.Fatal(err)
	}
	next := recordWith(entries[0].Stamp)
	next.Bases = BasesAfter(r, keptDir(has), entries)
	return next
}

func TestWhatAHolderOffers(t *testing.T) {
	running, ended := ofN1(10, 0, 0), ofN1(10, 0, 1)
	later := running.Later(2000)
	for name, c := range map[string]struct {
		on             node.Name
		recorded, has  Stamp
		inUse, emptied bool
		want           Stamp // zero: it refuses
	}{
		"the app runs":              {on: "n1@h", recorded: running, has: running, inUse: true, want: later},
		"the app has ended":         {on: "n1@h", recorded: ended, has: ended, want: ended},
		"another member still runs": {on: "n1@h", recorded: ended, has: ended, inUse: true, want: later},
		"the record lacks the end":  {on: "n1@h", recorded: running, has: ended, want: later},
		"a standby":                 {on: "n2@h", recorded: ended, has: ended},
		"a restored backup":         {on: "n1@h", recorded: ended, has: ofN1(5, 0, 0)},
		"only the stamp is left":    {on: "n1@h", recorded: ended, has: ended, emptied: true},
		"a new disk":                {on: "n1@h", recorded: ended, emptied: true},
	} {
		found := keptDir(c.has)
		found[0].Empty = c.emptied
		offered, err := Offer(recordWith(c.recorded), Moment{Node: c.on, Now: 2000, Unstamped: time.Minute, InUse: c.inUse}, found)
		if (err != nil) != (c.want == Stamp{}) || err == nil && offered[0].Stamp != c.want {
			t.Errorf("%s: %+v, %v", name, offered, err)
		}
	}
}

func TestWhichStampAWholeCopyGets(t *testing.T) {
	for name, c := range map[string]struct{ begin, end, want Stamp }{
		"at rest":                 {ofN1(10, 0, 1), ofN1(10, 0, 1), ofN1(10, 0, 1)},
		"the app ends meanwhile":  {ofN1(10, 0, 0), ofN1(12, 0, 1), ofN1(10, 2, 0)},
		"it starts meanwhile":     {ofN1(10, 0, 1), ofN1(12, 0, 0), ofN1(10, 2, 0)},
		"it starts and ends":      {ofN1(10, 0, 1), ofN1(12, 0, 2), ofN1(10, 2, 0)},
		"other data was accepted": {begin: ofN1(10, 0, 1), end: Stamp{ID: "id", Node: "n1@h", Since: 2}},
	} {
		got, err := Confirm([]Entry{{Stamp: c.begin}}, []Entry{{Stamp: c.end}})
		if (err != nil) != (c.want == Stamp{}) || err == nil && got[0].Stamp != c.want {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestWhatIsUniqueAfterAMoveToN2(t *testing.T) {
	planned, failover := ofN1(10, 0, 1), ofN1(10, 1, 0)
	for name, c := range map[string]struct {
		on        node.Name
		base, has Stamp
		unique    bool
	}{
		"planned, the former owner":     {"n1@h", planned, planned, false},
		"planned, a long copy":          {"n3@h", planned, ofN1(5, 20, 0), false},
		"before the first copy":         {"n3@h", planned, Stamp{}, true},
		"failover, the former owner":    {"n1@h", failover, ofN1(5, 0, 0), true},
		"failover, an older copy":       {"n3@h", failover, ofN1(5, 1, 0), false},
		"failover, an overlapping copy": {"n3@h", failover, ofN1(5, 6, 0), true},
		"failover, a newer copy":        {"n3@h", failover, ofN1(20, 1, 0), true},
	} {
		r := startedOn(t, recordWith(c.base), "n2@h", c.base)
		got, err := Replace(r, c.on, keptDir(c.has), []Entry{r.Dirs["/d"]})
		if err != nil || got[0].Unique != c.unique {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestWhatAStandbyDoesNotTake(t *testing.T) {
	old := ofN1(10, 0, 1)
	r := startedOn(t, recordWith(old), "n2@h", old)
	present := r.Dirs["/d"]
	foreign, accepted := present, r
	foreign.ID, accepted.Accepted = "other", "n3@h"
	for name, c := range map[string]struct {
		record  Record
		has     Stamp
		offered []Entry
	}{
		"data of a former owner":    {r, old, []Entry{{Stamp: old}}},
		"the same by an old record": {recordWith(old), present.Stamp, []Entry{{Stamp: old}}},
		"other data":                {r, old, []Entry{foreign}},
		"more directories":          {r, old, []Entry{present, present}},
		"its own data is accepted":  {accepted, old, []Entry{present}},
	} {
		if got, err := Replace(c.record, "n3@h", keptDir(c.has), c.offered); err == nil {
			t.Errorf("%s: %+v", name, got)
		}
	}
	shared := keptDir(present.Stamp)
	shared[0].Original = true
	if _, err := Replace(r, "n3@h", shared, []Entry{present}); !errors.Is(err, ErrShared) {
		t.Errorf("a shared directory: %v", err)
	}
}

func TestACopyServesForEightMoves(t *testing.T) {
	old := ofN1(10, 0, 1)
	r := recordWith(old)
	for moves := 1; moves <= 9; moves++ {
		r = startedOn(t, r, []node.Name{"n1@h", "n2@h"}[moves%2], r.Dirs["/d"].Stamp)
		got, newest := Judge(r, "n3@h", keptDir(old)), Judge(r, "n3@h", keptDir(r.Dirs["/d"].Stamp))
		if serves := moves <= 8; (got.State == Fit) != serves || got.Incomplete != serves || !IsNewer(newest.Version, got.Version) {
			t.Errorf("after %d moves: %+v", moves, got)
		}
	}
}

func TestAStartOnAnAncestorMakesLaterDataUnique(t *testing.T) {
	old := ofN1(10, 0, 1)
	moved := startedOn(t, recordWith(old), "n2@h", old)
	back := startedOn(t, moved, "n1@h", old)
	later := keptDir(moved.Dirs["/d"].Stamp)
	got, err := Replace(back, "n3@h", later, []Entry{back.Dirs["/d"]})
	if state := Judge(back, "n3@h", later).State; err != nil || !got[0].Unique || state != Unfit {
		t.Errorf("%s, %+v, %v", state, got, err)
	}
}

func TestOnlyABlankDirectoryThatExistsNeedsNoBlankCopy(t *testing.T) {
	for name, c := range map[string]struct{ offersBlank, empty, missing, want bool }{
		"both are blank":          {true, true, false, true},
		"the standby has none":    {true, true, true, false},
		"the standby has files":   {true, false, false, false},
		"the holder has its data": {false, true, false, false},
	} {
		e := Entry{Stamp: ofN1(10, 0, 0), Empty: c.offersBlank}
		found := []Found{{Name: "/d", Kept: true, Empty: c.empty, Missing: c.missing}}
		got, err := Replace(Record{Dirs: map[string]Entry{"/d": e}}, "n2@h", found, []Entry{e})
		if err != nil || got[0].Needless != c.want {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestACloneOfTheHoldersDiskIsNotShared(t *testing.T) {
	for name, c := range map[string]struct {
		age          policy.Duration
		remote, want bool
	}{
		"a clone":            {5, false, false},
		"the same directory": {10, false, true},
		"a cache of NFS":     {5, true, true},
	} {
		f := Found{Name: "/d", Stamp: ofN1(c.age, 0, 0), Original: true, Remote: c.remote}
		if got := IsShared("n2@h", ForCopy(recordWith(ofN1(10, 0, 0)), f)); got != c.want {
			t.Errorf("%s: shared is %t", name, got)
		}
	}
}

func TestWhatOvertakesACopy(t *testing.T) {
	s := Standby{Steering: Steering{Reachable: []node.Name{"n1@h", "n2@h"}}, Record: recordWith(ofN1(10, 0, 0)), Own: Report{Holder: "n1@h"}}
	began, moved, silent, started := s.Source(), s, s, s
	moved.Own.Holder, silent.Reachable, started.InUse = "n2@h", nil, true
	if s.IsOvertaken(began) {
		t.Error("nothing has changed, but the copy is overtaken")
	}
	for name, now := range map[string]Standby{"a move": moved, "a silent holder": silent, "a start here": started} {
		if !now.IsOvertaken(began) {
			t.Errorf("%s does not overtake the copy", name)
		}
	}
}

// The record is as old as the stamp that the holder finds, so its start notices nothing.
func TestAStandbyNoticesASnapshotThatHasSetTheStoreBack(t *testing.T) {
	found := ofN1(10, 0, 0)
	entries, err := Begin(recordWith(found), Start{Node: "n1@h", NewID: func() string { return "new" }}, keptDir(found))
	if err != nil {
		t.Fatal(err)
	}
	record := recordWith(entries[0].Stamp)
	record.Cuts = CutsAfter(recordWith(found), keptDir(found), entries)
	for name, c := range map[string]struct {
		held   policy.Duration
		isLost bool
	}{
		"a copy with later changes":  {40 * second, true},
		"an ordinary crash":          {10 * second, false},
		"a copy from an old version": {0, false},
	} {
		copied := ofN1(39, 0, 0)
		copied.Held = c.held
		replaced, err := Replace(record, "n2@h", keptDir(copied), entries)
		early := WithHeld([]Entry{{Stamp: found}}, keptDir(found))
		if _, err := Replace(recordWith(found), "n2@h", keptDir(copied), early); (err != nil) != c.isLost {
			t.Errorf("%s: before the holder's start, a copy gets %v", name, err)
		}
		if _, err := Replace(recordWith(found), "n2@h", keptDir(copied), entries); err == nil && c.isLost {
			t.Errorf("%s: the standby copies before it has seen the cut", name)
		}
		losses := UntoldLosses(record, keptDir(copied))
		if err != nil || replaced[0].Unique != c.isLost || (len(losses) == 1) != c.isLost {
			t.Errorf("%s: got %+v, %+v and %v", name, replaced, losses, err)
		}
	}
}
