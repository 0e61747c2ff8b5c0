package appdata

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

func TestWhatAStandbyDoesAboutABlurredCopy(t *testing.T) {
	db := Database{Kind: "SQLite", Path: "/srv/db"}
	type result struct{ waits, undecided, keeps bool }
	for name, test := range map[string]struct {
		caution              Caution
		onInstant, onBlurred result
	}{
		"other data":   {caution: Caution{Searched: true}},
		"needless key": {caution: Caution{Searched: true, Waits: true}},
		"not searched": {Caution{}, result{keeps: true}, result{waits: true}},
		"a database":   {Caution{Searched: true, Database: db}, result{keeps: true}, result{waits: true, undecided: true}},
		"wait":         {Caution{Searched: true, Database: db, Waits: true}, result{waits: true, keeps: true}, result{waits: true}},
		"use":          {caution: Caution{Searched: true, Database: db, Uses: true}},
	} {
		for isInstant, want := range map[bool]result{true: test.onInstant, false: test.onBlurred} {
			r := test.caution.Fill(CopyReport{Instant: isInstant})
			if got := (result{r.Waits, r.Undecided, test.caution.KeepsInstant(r, Round{})}); got != want || r.Database != test.caution.Database {
				t.Errorf("%s, instant %v: got %+v, want %+v", name, isInstant, got, want)
			}
			if test.caution.KeepsInstant(r, Round{ID: 1}) {
				t.Errorf("%s: the standby refuses the copy of a move", name)
			}
		}
	}
}

func TestDataIsFinalOnlyIfEachDirectoryIs(t *testing.T) {
	final, empty := Entry{Stamp: Stamp{Final: 1}}, Entry{Empty: true}
	if !AreFinal([]Entry{final, empty}) || AreFinal([]Entry{final, {}}) {
		t.Error("a blank directory must not count, and a written one must")
	}
}

func TestACopyIsDatedByItsList(t *testing.T) {
	const began, second = policy.Time(1e12), policy.Duration(time.Second)
	stamp := func(shift, took policy.Duration, isInstant bool) Stamp {
		return Stamp{Time: began.Add(time.Duration(shift)), Age: 60*second + shift, Took: took, Instant: isInstant}
	}
	for name, test := range map[string]struct {
		listed    time.Duration
		isInstant bool
		want      Stamp
	}{
		"an instant during the copy":    {4 * time.Second, true, stamp(4*second, 0, true)},
		"a shared instant":              {-3 * time.Second, true, stamp(-3*second, 0, true)},
		"a clock that has jumped ahead": {time.Hour, true, stamp(10*second, 3590*second, true)},
		"a clock that has jumped back":  {-time.Hour, true, Stamp{Time: began.Add(-time.Hour), Age: 1, Instant: true}},
		"a spoiled instant":             {4 * time.Second, false, stamp(0, 10*second, false)},
		"a spoiled shared instant":      {-3 * time.Second, false, stamp(-3*second, 13*second, false)},
	} {
		if got := Dated(stamp(0, 10*second, false), began.Add(test.listed), test.isInstant); got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
	if got := Dated(stamp(0, second, true), 0, false); got != stamp(0, second, false) {
		t.Errorf("without a list: got %+v", got)
	}
	final := stamp(0, 0, false)
	final.Final = 7
	if got := Dated(final, began.Add(-time.Second), true); got.Age != final.Age || !got.Instant {
		t.Errorf("a final stamp: got %+v", got)
	}
}

func TestAGroupCommitsOneInstant(t *testing.T) {
	const own = 5
	for name, test := range map[string]struct {
		mates []Mate
		want  Muster
	}{
		"alone":                        {nil, Commit},
		"all have it":                  {[]Mate{{Aim: own, Has: own}}, Commit},
		"one has it, and has gone on":  {[]Mate{{Aim: 6, Has: own, Fails: true}}, Commit},
		"one gets no instant":          {[]Mate{{Blurred: true}, {Has: own}}, Blur},
		"one needs no instant":         {[]Mate{{Without: true}}, Commit},
		"one still fetches it":         {[]Mate{{Aim: own, Has: 4}, {Has: own}}, AwaitMates},
		"one has not begun":            {[]Mate{{Aim: 4, Has: 4}}, AwaitMates},
		"one fetches a newer one":      {[]Mate{{Aim: 6}, {Aim: own}}, FetchAgain},
		"the copies of one have ended": {[]Mate{{Fails: true}, {Aim: 6}, {}}, GiveUp},
	} {
		if got := MusterFor(own, test.mates); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}

func TestAStandbyThatKeepsItsInstantChasesNoBlurredCopy(t *testing.T) {
	s := Standby{Steering: Steering{Worse: []Copy{{Node: "c@h", Made: 2}}}}
	s.Own = Report{Incomplete: true, Copy: CopyReport{Made: 1, Instant: true, Database: Database{Kind: "SQLite"}}}
	before := s.Source().Trails
	s.Own.Copy.Blur = "no pause"
	if after := s.Source().Trails; !before || after {
		t.Errorf("it trails: %v, and then %v", before, after)
	}
}
