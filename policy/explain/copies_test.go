package explain

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// copiedCluster runs web on a@h. The copy on b@h is 40 s old, and that on c@h 10 s.
func copiedCluster() (_ *status.Document, web *status.App, b *status.Candidate) {
	const now, every = policy.Time(1e12), policy.Duration(time.Minute)
	all := []node.Name{"a@h", "b@h", "c@h"}
	d := &status.Document{Node: "a@h", Quorum: status.Quorum{OK: true, Mode: status.External}}
	for _, n := range all {
		d.Nodes = append(d.Nodes, status.Node{Name: n, State: status.NodeUp})
	}
	standby := func(n node.Name, age time.Duration) status.Candidate {
		return status.Candidate{Node: n, Standing: status.StandingPriority, LagMS: new(int64), Copy: appdata.CopyReport{Every: every, Made: now.Add(-age)}}
	}
	d.Apps = []status.App{{
		Name: "web", State: status.AppRunning, Node: "a@h", DataOn: "a@h", Cause: status.CauseBest, TimeoutMS: new(int64), Nodes: [][]node.Name{all[:1], all[1:2], all[2:]},
		Candidates: []status.Candidate{{Node: "a@h", Standing: status.StandingRuns, Copy: appdata.CopyReport{Every: every}}, standby("b@h", 40*time.Second), standby("c@h", 10*time.Second)},
	}}
	d.AddCopyAges(now)
	return d, &d.Apps[0], &d.Apps[0].Candidates[1]
}

func TestWhatTheStatusSaysAboutCopies(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(web *status.App, b *status.Candidate)
		kind   trouble.Kind
		text   string
	}{
		{"all is well", func(*status.App, *status.Candidate) {}, "", "the copy on b@h is 40s old, the copy on c@h is 10s old"},
		{"a long copy", func(_ *status.App, b *status.Candidate) { b.Copy.Running, b.Copy.Percent, b.Copy.Bytes = true, 42, 5e6 }, "", "to b@h is under way: 42 %, 5.0 MB"},
		{"a late copy", func(_ *status.App, b *status.Candidate) { *b.LagMS = 180e3 }, "", "40s old"},
		{"an overdue copy", func(_ *status.App, b *status.Candidate) { *b.LagMS = 181e3 }, trouble.CopyOverdue, "3m1s behind"},
		{"a slow move", func(web *status.App, b *status.Candidate) { web.CopyRound.ID, *b.LagMS = 1, 600e3 }, "", "a move waits for a copy"},
		{"a pause", func(web *status.App, b *status.Candidate) {
			b.Copy.Pause, web.Candidates[2].Copy.Pause = 20e6, 85_400e3
		}, "", "its last pause for a copy took 85ms"},
		{"a new standby", func(_ *status.App, b *status.Candidate) { b.Standing, b.Copy.Made = status.StandingNoData, 0 }, trouble.FirstCopy, "next copy"},
		{"a standby without an instant", func(_ *status.App, b *status.Candidate) { b.Copy.Untried = true }, trouble.FirstCopy, "40s old"},
		{"an owner that has yet to stamp its database", func(web *status.App, _ *status.Candidate) { web.Candidates[0].Copy.Untried = true }, "", "40s old"},
		{"a full new standby", func(_ *status.App, b *status.Candidate) {
			b.Standing, b.Copy.Failure = status.StandingNoData, appdata.Full
		}, trouble.StandbyFull, "Free some space"},
		{"a newer node's failure", func(_ *status.App, b *status.Candidate) { b.Copy.Failure = "other" }, trouble.CopyFails, "the copies to b@h fail"},
		{"a short wait for dpkg", func(_ *status.App, b *status.Candidate) { b.Copy.Packages = true }, trouble.CopyWaits, "to b@h wait, because dpkg"},
		{"a longer one", func(_ *status.App, b *status.Candidate) { b.Copy.Failure = appdata.Packaged }, trouble.CopyWaits, "to b@h wait, because dpkg"},
		{"too long a one", func(_ *status.App, b *status.Candidate) { b.Copy.Failure, *b.LagMS = appdata.Packaged, 181e3 }, trouble.CopyOverdue, "because dpkg"},
		{"another file", func(_ *status.App, b *status.Candidate) { b.Copy = appdata.CopyReport{} }, trouble.CopyKeyMissing, "b@h lacks the key"},
		{"a boot", func(_ *status.App, b *status.Candidate) {
			*b = status.Candidate{Node: b.Node, Standing: status.StandingSyncing}
		}, "", "c@h is 10s old"},
		{"two directories aside", func(_ *status.App, b *status.Candidate) {
			b.Copy = b.Copy.WithAsides([]appdata.Aside{{Path: "/etc/x", Bytes: 1e6}, {Path: "/var/x", Bytes: 2e6}})
		}, trouble.SetAside, "lacks (3.0 MB)"},
		{"no room beside them", func(_ *status.App, b *status.Candidate) {
			b.Copy = b.Copy.WithAsides([]appdata.Aside{{Path: "/var/x", Bytes: 2e9, RoomIsShort: true}, {Path: "/etc/x"}})
		}, trouble.AsideCrowds, "(2.0 GB), and the room on their disk is short"},
		{"files aside, and no key", func(web *status.App, b *status.Candidate) {
			web.Candidates[0].Copy.Every, web.Candidates[2].Copy.Every = 0, 0
			b.Copy = appdata.CopyReport{Aside: "/srv/aside", AsideCount: 2}
		}, trouble.SetAside, "run: regent aside"},
	} {
		d, web, b := copiedCluster()
		test.change(web, b)
		var kinds []trouble.Kind
		for _, found := range Troubles(d) {
			kinds = append(kinds, found.Kind)
		}
		why := WhyOf(d, web)
		if status.Join(kinds, " ") != string(test.kind) || !strings.Contains(why.Text(), test.text) || strings.Contains(why.Text(), "regent accept") {
			t.Errorf("%s: got %v, and\n%s", test.name, kinds, why.Text())
		}
	}
}

func TestAFailoverGoesToTheNewestCopyButAMoveFollowsTheList(t *testing.T) {
	d, web, _ := copiedCluster()
	if f := ForecastOf(d, "a@h")[0]; f.Then != "c@h" || f.LagMS != 10e3 || f.TriesFirst != "" {
		t.Errorf("without the owner: %+v", f)
	}
	if f := ForecastOf(d, "a@h", "c@h")[0]; f.Then != "b@h" || f.LagMS != 40e3 {
		t.Errorf("without the newest copy too: %+v", f)
	}
	if next := Successor(d, web); next != "b@h" {
		t.Errorf("a takeover goes to %s", next)
	}
}

func TestADatabaseHoldsTheFailoverOfItsGroupButNoMove(t *testing.T) {
	d, web, _ := copiedCluster()
	web.Together = []policy.App{"front", "web"}
	front := *web
	front.Name, front.Candidates = "front", slices.Clone(web.Candidates)
	for i := range web.Candidates {
		front.Candidates[i].Copy = appdata.CopyReport{}
		web.Candidates[i].Copy.Waits, web.Candidates[i].Copy.Database.Kind = true, "SQLite"
	}
	d.Apps = []status.App{front, *web}
	for _, f := range ForecastOf(d, "a@h") {
		if f.Fate != FateHomeless || !strings.Contains(f.Reason, "regent accept front --on c@h") {
			t.Errorf("got %+v", f)
		}
	}
	p := PreviewOf(d, Action{Verb: "takeover", App: "front", Node: "b@h"})
	if p.LosesData || !strings.Contains(p.Facts(), "the data is copied to b@h") {
		t.Errorf("got %+v", p)
	}
}

func TestAJobBetweenItsRunsFailsOverWithoutALoss(t *testing.T) {
	d, job, b := copiedCluster()
	job.Job, job.DataOn = &status.Job{}, ""
	b.Copy.Waits, b.Copy.Database.Kind = true, "SQLite"
	b.CopyAgeMS, job.Candidates[2].CopyAgeMS = 0, 0
	d.AddCopyAges(b.Copy.Made.Add(time.Hour))
	if f := ForecastOf(d, "a@h")[0]; f.Then != "b@h" || f.LagMS != 0 {
		t.Errorf("got %+v", f)
	}
	if got := status.Join(AsidesOfApp(job), "; "); got != "the copy of its data is complete on b@h, c@h" {
		t.Errorf("got %q", got)
	}
}

func TestAWaitingDatabaseIsOfferedTheNewestCopy(t *testing.T) {
	d, web, b := copiedCluster()
	web.State, web.Cause, web.Node = status.AppWaiting, status.CauseAwaitsData, ""
	web.Candidates[0].Standing, b.Standing, web.Candidates[2].Standing = status.StandingAbsent, status.StandingIncomplete, status.StandingIncomplete
	for isInstant, want := range map[bool]string{false: "may not open", true: "database_copies: wait"} {
		for _, c := range []*status.Candidate{b, &web.Candidates[2]} {
			c.Copy.Waits, c.Copy.Database.Kind, c.Copy.Instant = true, "SQLite", isInstant
		}
		if rule := WhyOf(d, web).Rule; !strings.HasSuffix(rule, want+". To accept the loss, run: regent accept web --on c@h") {
			t.Error(rule)
		}
	}
}

func TestAFailoverGoesToAnInstantBesideANewerBlurredCopy(t *testing.T) {
	d, web, b := copiedCluster()
	newer := &web.Candidates[2].Copy
	b.Copy.Instant, newer.Waits, newer.Database.Kind = true, true, "SQLite"
	if f := ForecastOf(d, "a@h")[0]; f.Then != "b@h" {
		t.Errorf("got %+v", f)
	}
}

func TestWhatTheCheckSaysAboutInstants(t *testing.T) {
	const blur = "/srv/a. b keeps changing. Raise copy_pause"
	other := appdata.Caution{Searched: true}
	db := appdata.Caution{Searched: true, Database: appdata.Database{Kind: "SQLite", Path: "/srv/db"}}
	waits, uses := db, db
	waits.Waits, uses.Uses = true, true
	for _, test := range []struct {
		name    string
		caution appdata.Caution
		instant bool
		blur    string
		kind    trouble.Kind
		text    string
	}{
		{"an instant of a database", db, true, "", "", ""},
		{"a blurred database", db, false, blur, trouble.DatabaseCopies, "(/srv/db) is no instant: /srv/a. b keeps changing|Raise copy_pause"},
		{"an old instant", db, true, blur, trouble.DatabaseCopies, "gets no new one: /srv/a. b keeps changing|Raise copy_pause"},
		{"an old instant with wait", waits, true, blur, trouble.DatabaseCopies, "keeps an old instant"},
		{"between two tries of a first copy", db, false, "", trouble.FirstCopy, "until it has an instant"},
		{"a database without pauses", db, false, appdata.NoInstants, trouble.DatabaseCopies, "|Remove copy_pause: 0s"},
		{"the same with wait", waits, false, appdata.NoInstants, "", ""},
		{"the same with use", uses, false, appdata.NoInstants, "", ""},
		{"a blurred database with use", uses, false, blur, trouble.CopyBlurred, "keeps changing"},
		{"other blurred data", other, false, blur, trouble.CopyBlurred, "different moments: /srv/a. b keeps changing|Raise copy_pause"},
		{"other data without pauses", other, false, appdata.NoInstants, "", ""},
		{"other data between two tries", other, false, "", "", ""},
	} {
		d, _, b := copiedCluster()
		own := appdata.Report{Copy: appdata.CopyReport{Made: b.Copy.Made, Instant: test.instant}}
		b.Copy = appdata.WithCopy(own, appdata.CopyReport{Every: b.Copy.Every, Blur: test.blur}, test.caution).Copy
		var kinds []trouble.Kind
		var text string
		for _, found := range Troubles(d) {
			kinds, text = append(kinds, found.Kind), found.Text+"|"+found.Advice
			if isNotice := found.Level == trouble.Notice; isNotice != (found.Kind == trouble.CopyBlurred) {
				t.Errorf("%s: the level is %s", test.name, found.Level)
			}
		}
		if status.Join(kinds, " ") != string(test.kind) || !strings.Contains(text, test.text) || strings.Contains(text, "copy_except") {
			t.Errorf("%s: got %v: %s", test.name, kinds, text)
		}
	}
}
