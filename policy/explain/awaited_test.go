package explain_test

import (
	"slices"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

func TestACommandNamesEachStepOfACopyOnce(t *testing.T) {
	for _, apps := range [][]policy.App{{"git"}, nil} {
		d, told := groupOfThree(), explain.Told{}
		var lines []string
		for percent := range 60 {
			for i := range d.Apps {
				d.Apps[i].CopyRound.ID = int64(min(percent, 1)) // the first look finds no move
				d.Apps[i].Candidates[1].Copy = appdata.CopyReport{Every: 1, Running: true, Percent: percent + 10*i}
			}
			lines = append(lines, told.News(explain.AwaitedOf(d, apps))...)
		}
		want := []string{
			"a copy of the data of db, git, proxy to n2@h (0 %), while the app runs on",
			"a copy of the data of db, git, proxy to n2@h (25 %), while the app runs on",
			"a copy of the data of db, git, proxy to n2@h (50 %), while the app runs on",
		}
		if !slices.Equal(lines, want) {
			t.Errorf("a command for %v says %q", apps, lines)
		}
	}
}

func TestAnAppThatCannotStartHoldsUpOnlyItsOwnCommands(t *testing.T) {
	d, told := groupOfThree(), explain.Told{}
	for i := range d.Apps {
		a := &d.Apps[i]
		a.State = status.AppBackoff
		a.Node = ""
		a.Error = "n1@h: ended after 2s with exit status 1"
	}
	if all := explain.AwaitedOf(d, nil); len(all) > 0 {
		t.Errorf("a drain waits for %v", all)
	}
	want := []string{"the next start of db: n1@h: ended after 2s with exit status 1"}
	if lines := told.News(explain.AwaitedOf(d, []policy.App{"git"})); !slices.Equal(lines, want) {
		t.Errorf("a start waits for %q", lines)
	}
	d.Apps[0].Error = "n1@h: ended after 1.5s with exit status 1"
	if lines := told.News(explain.AwaitedOf(d, []policy.App{"git"})); len(lines) > 0 {
		t.Errorf("another time is news: %q", lines)
	}
}
