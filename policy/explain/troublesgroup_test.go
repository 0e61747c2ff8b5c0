package explain_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/tests/kit/troubled"
)

var members = []policy.App{"db", "git", "proxy"}

// asGroup replaces the only app of a cluster with a group. Each member is like that app, and has its remarks.
func asGroup(d *status.Document) *status.Document {
	web := d.Apps[0]
	d.Apps = nil
	for _, name := range members {
		member := web
		member.Name = name
		member.Together = members
		member.Candidates = slices.Clone(web.Candidates)
		d.Apps = append(d.Apps, member)
	}
	for i, n := range d.Nodes {
		for _, r := range n.Remarks {
			for _, name := range members {
				r.App = name
				d.Nodes[i].Remarks = append(d.Nodes[i].Remarks, r)
			}
		}
	}
	return d
}

func groupOfThree() *status.Document { return asGroup(troubled.Well()) }

func TestEachKindOfTroubleStandsOnceForAGroup(t *testing.T) {
	// Each member has its own way out of these, such as its own log.
	ofOneMember := []trouble.Kind{
		trouble.Crashing, trouble.CrashesRecur, trouble.Restarted, trouble.Unhealthy, trouble.OwnerIneligible, trouble.Unreachable,
		trouble.Ended, trouble.JobFailed, trouble.SettingsDiffer,
	}
	troubled.Walk(t, func(t *testing.T, d *status.Document, example trouble.Trouble) {
		isOfGroup := example.App == "web" && !d.Apps[0].Singleton && !d.Apps[0].Local() && example.Kind != trouble.Paused
		if !isOfGroup || slices.Contains(ofOneMember, example.Kind) {
			return
		}
		found := explain.Troubles(asGroup(d)).Of(example.Kind).Where(func(t trouble.Trouble) bool { return t.App != "web" })
		if len(found.Sentences()) != 1 {
			t.Errorf("the sentences are %q", found.Sentences())
		}
		for _, name := range members {
			if example.Level != trouble.Notice && explain.CheckOnly(d, []policy.App{name}).Level == explain.AllWell {
				t.Errorf("the check of %s passes", name)
			}
			isNamed := slices.ContainsFunc(found, func(t trouble.Trouble) bool { return t.App == name })
			if !isNamed && example.Kind != trouble.RehearsalFailed { // the head has the result for all
				t.Errorf("no trouble has the app %s", name)
			}
		}
	})
}

func TestCopiesOfAGroupNameTheMemberWithTheCause(t *testing.T) {
	every := policy.Duration(time.Minute)
	outOfStep := appdata.CopyReport{Every: every, Made: 1, Failure: appdata.Failed, OutOfStep: true}
	locked := appdata.CopyReport{Every: every, Made: 1, Failure: appdata.Failed, Error: "/srv/git/a: it is locked. Unlock it"}
	for _, c := range []struct {
		git  appdata.CopyReport
		lag  time.Duration
		kind trouble.Kind
		want string
	}{
		{locked, 0, trouble.CopyFails, "db, git, proxy: the copies to n2@h fail: /srv/git/a: it is locked. Unlock it. The node tries again"},
		{outOfStep, 0, trouble.CopyWaits, "db, git, proxy: the copies to n2@h wait"},
		{outOfStep, time.Hour, trouble.CopyOverdue, "raise copy_bandwidth or copy_every"},
	} {
		d := groupOfThree()
		for i := range d.Apps {
			d.Apps[i].Candidates[0].Copy.Every = every
			d.Apps[i].Candidates[1].Copy = outOfStep
			d.Apps[i].Candidates[1].LagMS = new(c.lag.Milliseconds())
		}
		d.Apps[1].Candidates[1].Copy = c.git
		found := explain.Troubles(d).Distinct()
		if len(found) != 1 || found[0].Kind != c.kind || !strings.Contains(found[0].Sentence(), c.want) {
			t.Errorf("want %s with %q, got %+v", c.kind, c.want, found)
		}
		notes := 0
		for _, row := range explain.Rows(d, time.Time{}) {
			notes += strings.Count(strings.Join(row.Notes, "\n"), "the copies to n2@h")
		}
		if notes != 1 {
			t.Errorf("%s: the rows have %d notes", c.kind, notes)
		}
	}
}

func TestTheCheckSaysWhetherAGroupKeepsOneInstant(t *testing.T) {
	every := policy.Duration(time.Minute)
	instant := func(at policy.Time) appdata.CopyReport {
		return appdata.CopyReport{Every: every, Made: at, Instant: true, Origin: appdata.Origin{Node: "n1@h", At: at}}
	}
	for _, c := range []struct {
		gitAt policy.Time
		fails bool
		want  string
	}{
		{2, true, "n2@h keeps the last common instant of the group"},
		{1, true, "The group can't fail over to n2@h, whose copies are from different moments"},
		{1, false, ""}, // between two commits
	} {
		d := groupOfThree()
		for i := range d.Apps {
			d.Apps[i].Candidates[0].Copy.Every = every
			d.Apps[i].Candidates[1].Copy = instant(2)
		}
		git := instant(c.gitAt)
		if c.fails {
			git.Failure, git.Error = appdata.Full, "it lacks room"
		}
		d.Apps[1].Candidates[1].Copy = git
		got := strings.Join(explain.Troubles(d).Sentences(), "\n")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("want %q, got %q", c.want, got)
		}
	}
}
