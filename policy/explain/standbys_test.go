package explain

import (
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

// onThreeVoters has apps that run on a@h, with the given standby and a fit one after it.
func onThreeVoters(b status.Candidate, apps ...policy.App) *status.Document {
	all := []node.Name{"a@h", "b@h", "c@h"}
	d := &status.Document{Node: "a@h", Quorum: status.Quorum{OK: true, Voters: all, Up: all}}
	for _, n := range all {
		d.Nodes = append(d.Nodes, status.Node{Name: n, State: status.NodeUp})
	}
	b.Node = "b@h"
	for _, name := range apps {
		d.Apps = append(d.Apps, status.App{
			Name: name, State: status.AppRunning, Cause: status.CauseBest, Node: "a@h", Epoch: 3, TimeoutMS: new(int64), Nodes: [][]node.Name{{"a@h"}, {"b@h"}, {"c@h"}},
			Candidates: []status.Candidate{{Node: "a@h", Standing: status.StandingRuns}, b, {Node: "c@h", Standing: status.StandingPriority}},
		})
	}
	return d
}

func TestForecastNamesTheNodeWhereTheAppEndsUp(t *testing.T) {
	for name, c := range map[string]struct {
		b    status.Candidate
		then node.Name
		says string
	}{
		"a missing user": {status.Candidate{Standing: status.StandingFailed, Retry: true, Error: "unknown user"}, "c@h", "b@h tries first"},
		"a crash loop":   {status.Candidate{Standing: status.StandingFailed, Retry: true, Error: trouble.CrashLoop + "exit 1", Fault: fault.CrashLoop}, "b@h", "may stay down"},
		"a failed start": {status.Candidate{Standing: status.StandingPriority, Rehearsal: &standby.Result{Failure: "exit 1"}}, "c@h", "b@h tries first"},
		"a firewall":     {status.Candidate{Standing: status.StandingPriority, Rehearsal: &standby.Result{Failure: "no answer", Closed: true}}, "b@h", "has failed its rehearsal"},
	} {
		d := onThreeVoters(c.b, "web")
		if f := ForecastOf(d, "a@h")[0]; f.Then != c.then || Successors(d, "a@h")["web"] != c.then || !strings.Contains(f.Sentence(), c.says) {
			t.Errorf("%s: %s", name, f.Sentence())
		}
		if next := Successor(d, &d.Apps[0]); next != "c@h" || PreviewOf(d, Action{Verb: "takeover", App: "web", Node: "b@h"}).Refusal == "" {
			t.Errorf("%s: a takeover goes to %s, or the page offers b@h", name, next)
		}
	}
}

func TestAPortThatIsLostFailsTheCheck(t *testing.T) {
	d := onThreeVoters(status.Candidate{Standing: status.StandingPriority}, "web")
	d.Apps[0].Outside = standby.Sight{"b@h": {{Address: "10.0.0.9:80", Error: "no answer"}}}
	var record standby.Record
	if d.AddStandbys(func(policy.App) standby.Record { return record }); Check(d).Level != AllWell {
		t.Errorf("a port that was never reached is trouble: %q", Check(d).Reasons)
	}
	record = record.WithReached("b@h", []standby.Port{{Address: "10.0.0.9:80"}})
	d.AddStandbys(func(policy.App) standby.Record { return record })
	if v := Check(d); v.Level != AppDown || len(v.Reasons) != 1 || !strings.Contains(v.Reasons[0], "no other node can connect to 10.0.0.9:80") || HeadlineOf(d).Tone != Alarm {
		t.Errorf("the check says %+v", v)
	}
}

func TestBannerNamesEachTroubleOnce(t *testing.T) {
	d := onThreeVoters(status.Candidate{Standing: status.StandingAbsent}, "web")
	d.Nodes[1].State, d.Quorum.Up = status.NodeDown, []node.Name{"a@h", "c@h"}
	if h := HeadlineOf(d); strings.Count(strings.Join(slices.Concat(h.Facts, h.Problems), "\n"), "b@h") != 1 {
		t.Errorf("a dead machine: %q", h)
	}
	d = onThreeVoters(status.Candidate{Standing: status.StandingFailed, Error: "exit status 1"}, "db", "web")
	want := "db, web: b@h is not ready to take over: the app failed there: exit status 1. See: regent why db"
	if h := HeadlineOf(d); !slices.Equal(h.Problems, []string{want}) {
		t.Errorf("a failed standby of two apps: %q", h.Problems)
	}
}

func TestTimelineSaysHowEachEpochHasGone(t *testing.T) {
	event := func(what audit.EventType, epoch policy.Epoch) audit.Event {
		return audit.Event{Type: what, App: "web", Node: "b@h", Epoch: epoch}
	}
	events := []audit.Event{event(audit.Claimed, 1), event(audit.AppStartFailed, 1), event(audit.Claimed, 2), event(audit.AppStarted, 2), event(audit.AppExited, 2)}
	events = append(events, event(audit.Claimed, 3), event(audit.AppStarted, 3), event(audit.AppExited, 3), event(audit.AppStarted, 3))
	events = append(events, event(audit.Claimed, 4), event(audit.Claimed, 5), event(audit.AppStarted, 5), audit.Event{Type: audit.NodeDown, Node: "b@h"})
	events = append(events, audit.Event{Type: audit.Claimed, App: "web", Node: "c@h", From: "b@h", Epoch: 6})
	var endings []Ending
	for _, m := range Moves(events, "web") {
		endings = append(endings, m.Ending(&status.App{Epoch: 6}))
		if slices.ContainsFunc(m.Steps, func(s Step) bool { return isFailure(s.Event) }) || m.LastExit != nil && m.LastExit.Epoch != m.Claim.Epoch {
			t.Errorf("a failure stands under another epoch: %+v", m)
		}
	}
	if want := []Ending{EndsFailed, EndsFailed, EndsRestarted, EndsUnknown, EndsLost, EndsWell}; !slices.Equal(endings, want) {
		t.Errorf("the epochs end %q, want %q", endings, want)
	}
}
