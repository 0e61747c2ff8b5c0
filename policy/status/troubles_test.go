package status

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/trouble"
)

func TestCheckOfANamedApp(t *testing.T) {
	web := []policy.App{"web"}
	for name, c := range map[string]struct {
		change func(*Document, *App)
		only   Level
		first  trouble.Kind
	}{
		"only others have troubles": {func(*Document, *App) {}, AllWell, trouble.AppDown},
		"it is unhealthy":           {func(_ *Document, a *App) { a.Check = "failed" }, Degraded, trouble.Unhealthy},
		"it is stopped":             {func(_ *Document, a *App) { a.State, a.Wanted = AppStopped, false }, AppDown, trouble.Required},
		"it is unknown":             {func(_ *Document, a *App) { a.Name = "www" }, AppDown, trouble.Required},
		"its standby is down":       {func(d *Document, _ *App) { d.Nodes[1].State = NodeDown }, Degraded, trouble.NodeDown},
		"its partner is down":       {func(_ *Document, a *App) { a.Together = []policy.App{"web", "mail-out"} }, AppDown, trouble.AppDown},
		"the store has no leader":   {func(d *Document, _ *App) { d.Quorum.OK = false }, Degraded, trouble.NoQuorum},
	} {
		d := shop()
		c.change(d, d.FindApp("web"))
		if v := d.CheckNames(web); v.Level != AppDown || v.Troubles[0].Kind != c.first {
			t.Errorf("%s: %+v", name, v)
		}
		if v := d.CheckOnly(web); v.Level != c.only {
			t.Errorf("%s, only web: %+v", name, v)
		}
	}
}

func TestAnAppThatDoesNotWorkIsNotShownAsRunning(t *testing.T) {
	for word, change := range map[string]func(*App){
		"down":        func(a *App) { a.Interrupted, a.Check = true, "down: stopped" },
		"unreachable": func(a *App) { a.Unreachable = []standby.Port{{}} },
		"unhealthy":   func(a *App) { a.Check = "failed" },
		"crashing":    func(a *App) { a.Restarts = 2 },
	} {
		d := healthy()
		change(&d.Apps[0])
		row, facts := d.Rows(time.Time{})[0], d.Headline().Facts
		if row.Progress != word || row.groupTitle(ByState) != "Need attention" || !slices.Contains(facts, "0 of 1 app running") {
			t.Errorf("%s: the row says %q below %q", word, row.Progress, facts)
		}
	}
}

func TestTheAppsOfAGroupStandTogether(t *testing.T) {
	d := shop()
	d.FindApp("web").Together = []policy.App{"web", "mail-out"}
	d.FindApp("mail-out").Together = d.FindApp("web").Together
	var got []string
	for _, g := range GroupRows(d.Rows(time.Time{}), ByState) {
		got = append(got, g.Title+":")
		for _, r := range g.Rows {
			got = append(got, string(r.Name))
		}
	}
	if fmt.Sprint(got) != "[Need attention: web mail-out mail-in Running: db]" {
		t.Error(got)
	}
}

func TestAJobHasTheTroublesOfTheAppThatItFollows(t *testing.T) {
	d := shop()
	d.FindApp("web").Follows = "db"
	d.FindApp("db").Candidates[1].Rehearsal = &standby.Result{Failure: "it has crashed"}
	if v := d.CheckOnly([]policy.App{"web"}); v.Level != Degraded {
		t.Errorf("the check: %+v", v)
	}
	if why := d.Explain(d.FindApp("web")); len(why.Troubles.Of(trouble.RehearsalFailed)) != 1 {
		t.Errorf("why: %s", why.Text())
	}
}
