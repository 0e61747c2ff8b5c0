package explain

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

func TestCheckOfANamedApp(t *testing.T) {
	web := []policy.App{"web"}
	for name, c := range map[string]struct {
		change func(*status.Document, *status.App)
		only   Level
		first  trouble.Kind
	}{
		"only others have troubles": {func(*status.Document, *status.App) {}, AllWell, trouble.AppDown},
		"it is unhealthy":           {func(_ *status.Document, a *status.App) { a.Check = "failed" }, Degraded, trouble.Unhealthy},
		"it is stopped":             {func(_ *status.Document, a *status.App) { a.State, a.Wanted = status.AppStopped, false }, AppDown, trouble.Required},
		"it is unknown":             {func(_ *status.Document, a *status.App) { a.Name = "www" }, AppDown, trouble.Required},
		"its standby is down":       {func(d *status.Document, _ *status.App) { d.Nodes[1].State = status.NodeDown }, Degraded, trouble.NodeDown},
		"its partner is down":       {func(_ *status.Document, a *status.App) { a.Together = []policy.App{"web", "mail-out"} }, AppDown, trouble.AppDown},
		"the store has no leader":   {func(d *status.Document, _ *status.App) { d.Quorum.OK = false }, Degraded, trouble.NoQuorum},
	} {
		d := shop()
		c.change(d, d.FindApp("web"))
		if v := CheckNames(d, web); v.Level != AppDown || v.Troubles[0].Kind != c.first {
			t.Errorf("%s: %+v", name, v)
		}
		if v := CheckOnly(d, web); v.Level != c.only {
			t.Errorf("%s, only web: %+v", name, v)
		}
	}
}

func TestAnAppThatDoesNotWorkIsNotShownAsRunning(t *testing.T) {
	for word, change := range map[string]func(*status.App){
		"down":        func(a *status.App) { a.Interrupted, a.Check = true, "down: stopped" },
		"unreachable": func(a *status.App) { a.Unreachable = []standby.Port{{}} },
		"unhealthy":   func(a *status.App) { a.Check = "failed" },
		"crashing":    func(a *status.App) { a.Restarts = 2 },
	} {
		d := healthy()
		change(&d.Apps[0])
		row, facts := Rows(d, time.Time{})[0], HeadlineOf(d).Facts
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
	for _, g := range GroupRows(Rows(d, time.Time{}), ByState) {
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
	if v := CheckOnly(d, []policy.App{"web"}); v.Level != Degraded {
		t.Errorf("the check: %+v", v)
	}
	if why := WhyOf(d, d.FindApp("web")); len(why.Troubles.Of(trouble.RehearsalFailed)) != 1 {
		t.Errorf("why: %s", why.Text())
	}
}

// The waiting messages belong to the notifier's name. Only a notifier without --name gets a new name with a new URL.
func TestTheAdviceForABrokenReceiverFitsThePackagedService(t *testing.T) {
	unit, err := os.ReadFile("../../packaging/regent-notify.service")
	if err != nil || !strings.Contains(string(unit), "regent notify --name ") {
		t.Fatalf("the advice relies on a service with --name: %v", err)
	}
	d := onThreeVoters(status.Candidate{Standing: status.StandingPriority}, "web")
	d.Nodes[0].Monitoring.Refusal = status.Refusal{Host: "h", Error: "403 Forbidden"}
	advice := Troubles(d).Of(trouble.ReceiverFails)[0].Advice
	for _, want := range []string{"That service then sends the waiting messages", "without --name"} {
		if !strings.Contains(advice, want) {
			t.Errorf("the advice lacks %q: %s", want, advice)
		}
	}
}
