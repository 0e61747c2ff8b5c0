package appdata

import (
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

var noon = policy.TimeOf(time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC))

func afterNoon(seconds time.Duration) policy.Time { return noon.Add(seconds * time.Second) }

// The copy is from noon, the holder's last stamp from 10 s later, and the start from 56 s later.
func TestALossEndsWhenItsHolderWasLastHeard(t *testing.T) {
	copied := Stamp{ID: "id", Node: "a@h", Start: 3, Since: 1, Time: noon}
	record := Record{App: "db", Dirs: map[string]Entry{"/srv/db": {Stamp: copied.Later(afterNoon(10))}}}
	const begins = "/srv/db may lack what was written on a@h between 2027-01-05 12:00:00 and "
	for _, tt := range []struct {
		parting Parting
		want    string
	}{
		{Parting{"a@h", afterNoon(17), true}, "12:00:17 UTC (17s)"},
		{Parting{"a@h", afterNoon(17), false}, "12:00:17 UTC (17s), and later writes if that node was only cut off"},
		{Parting{"a@h", afterNoon(-5), true}, "12:00:10 UTC (10s)"},
		{Parting{Holder: "a@h"}, "12:00:56 UTC (56s)"},
		{Parting{"c@h", afterNoon(17), true}, "12:00:56 UTC (56s)"},
	} {
		start := Start{Node: "b@h", Now: afterNoon(56), Unstamped: time.Minute, GivenUp: tt.parting}
		if got := GroupLoss(Losses(record, start, []Found{{Name: "/srv/db", Stamp: copied}})).String(); got != begins+tt.want {
			t.Errorf("%+v: %s", tt.parting, got)
		}
	}
}

func TestAGroupReportsEachFailoverOnce(t *testing.T) {
	loss := func(app policy.App, dir string, start policy.Epoch, from time.Duration) Loss {
		return Loss{App: app, Dir: dir, Holder: "a@h", Start: start, From: afterNoon(from), To: afterNoon(30)}
	}
	db, wal, git := loss("db", "/db", 1, 10), loss("db", "/wal", 1, 10), loss("git", "/git", 1, 5)
	reported := Reported{}
	for _, step := range []struct {
		name        string
		own, others []Loss
		want        string
	}{
		{"a member without a loss", nil, []Loss{db, wal, git}, "[]"},
		{"the first one with a loss", []Loss{db, wal}, []Loss{git}, "[the files of db, git may lack what was written on a@h between 2027-01-05 12:00:05 and 12:00:30 UTC (25s)]"},
		{"its next attempt", []Loss{db, wal}, []Loss{git}, "[]"},
		{"the next member", []Loss{git}, nil, "[]"},
		{"it has lost more than expected", []Loss{loss("git", "/git", 1, 0)}, nil, "[/git may lack what was written on a@h between 2027-01-05 12:00:00 and 12:00:30 UTC (30s)]"},
		{"the next failover", []Loss{loss("git", "/git", 2, 20)}, nil, "[/git may lack what was written on a@h between 2027-01-05 12:00:20 and 12:00:30 UTC (10s)]"},
	} {
		if got := fmt.Sprint(reported.News(step.own, step.others)); got != step.want {
			t.Errorf("%s: %s", step.name, got)
		}
	}
}
