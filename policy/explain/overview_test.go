package explain

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// shop has three voters. n3 is drained. "web" starts after "db".
func shop() *status.Document {
	voters := []node.Name{"n1@h", "n2@h", "n3@h"}
	app := func(name policy.App, standings ...status.Standing) status.App {
		a := status.App{Name: name, State: status.AppRunning, Cause: status.CauseBest, Wanted: true, TimeoutMS: new(int64(5000))}
		for i, s := range standings {
			a.Nodes, a.Candidates = append(a.Nodes, voters[i:i+1]), append(a.Candidates, status.Candidate{Node: voters[i], Standing: s})
			if s == status.StandingRuns {
				a.Node = voters[i]
			}
		}
		return a
	}
	d := &status.Document{Node: "n1@h", Quorum: status.Quorum{OK: true, Voters: voters, Up: voters}, Apps: []status.App{
		app("db", status.StandingRuns, status.StandingPriority, status.StandingDrained),
		app("mail-in", status.StandingDenied, status.StandingRuns, status.StandingDrained),
		app("mail-out", status.StandingFailed, status.StandingFailed),
		app("web", status.StandingRuns, status.StandingPriority),
	}}
	d.Apps[2].State, d.Apps[2].Cause, d.Apps[3].After = status.AppFailed, status.CauseFailed, []policy.App{"db"}
	d.Apps[1].BlocksDrain = map[node.Name]policy.App{"n2@h": "mail-in"}
	for _, n := range voters {
		d.Nodes = append(d.Nodes, status.Node{Name: n, State: status.NodeUp})
	}
	d.Nodes[2].Drained, d.Nodes[2].Drain = true, &policy.Order{Verb: policy.OrderDrain, Name: "n3@h"}
	return d
}

func TestProblemsComeFirst(t *testing.T) {
	d := shop()
	d.Files = []status.FileProblem{{Nodes: []node.Name{"n2@h"}, Text: "old", Hint: "reload"}}
	h := HeadlineOf(d)
	if got := fmt.Sprint(h.Title, h.Facts); got != "mail-out should run, but does not[quorum ok: 3 of 3 voters are up 3 of 4 apps running drained: n3@h old or different files: n2@h]" {
		t.Errorf("the headline is %s", got)
	}
	for by, want := range map[string]string{
		ByState: "Need attention: mail-out (), mail-in (no failover: no other node can run it), Running: db (next: n2@h within 6 s), web (next: n2@h within 6 s), ",
		ByName:  "mail: mail-out (), mail-in",
		ByNode:  "On no node: mail-out (), n2@h: mail-in",
	} {
		var got strings.Builder
		for _, g := range GroupRows(Rows(d, time.Time{}), by) {
			got.WriteString(g.Title + ": ")
			for _, r := range g.Rows {
				fmt.Fprintf(&got, "%s (%s), ", r.Name, r.Failover)
			}
		}
		if !strings.HasPrefix(got.String(), want) {
			t.Errorf("by %s: %s", by, got.String())
		}
	}
}

// The cause is CauseStore as soon as the node notices that it can't read the records.
func TestRowWarnsThatARunningAppWillBeKilled(t *testing.T) {
	for _, cause := range []status.Cause{status.CauseBest, status.CauseStore} {
		d := shop()
		d.Quorum.OK, d.Quorum.Up, d.Apps, d.Apps[0].Cause = false, d.Quorum.Voters[:1], d.Apps[:1], cause
		if notes := fmt.Sprint(Rows(d, time.Time{})[0].Notes); !strings.Contains(notes, "it is killed when its lease ends") {
			t.Errorf("%s: %s", cause, notes)
		}
	}
}

func TestAllIsWellOnlyIfNoRowNeedsAttention(t *testing.T) {
	for name, change := range map[string]func(*status.App){
		"well":         func(*status.App) {},
		"a crash loop": func(a *status.App) { a.Restarts = 6 },
		"no standby":   func(a *status.App) { a.Candidates[1].Standing = status.StandingDenied },
		"a killed singleton": func(a *status.App) {
			a.Singleton, a.State, a.Node, a.Error = true, status.AppStopped, "", "the command was killed"
		},
	} {
		d := shop()
		d.Apps, d.Nodes[2].Drain = d.Apps[3:], nil
		change(&d.Apps[0])
		if h, row := HeadlineOf(d), Rows(d, time.Time{})[0]; (h.Tone == Normal) != (name == "well") || row.Tone != h.Tone {
			t.Errorf("%s: the row is %q below %+v", name, row.Tone, h)
		}
	}
}

func TestPreviews(t *testing.T) {
	for _, c := range []struct {
		Action
		refused bool
		want    string
	}{
		{Action{Verb: "takeover", App: "db", Node: "n2@h"}, false, "db stops on n1@h\ndb starts on n2@h"},
		{Action{Verb: "takeover", App: "db", Node: "n3@h"}, true, "n3@h can't take over: drained"},
		{Action{Verb: "takeover", App: "web", Node: "n3@h"}, true, "not in the list"},
		{Action{Verb: "stop", App: "db"}, false, "can't start or fail over: web"},
		{Action{Verb: "stop"}, true, "there is no app"},
		{Action{Verb: "start", App: "db"}, true, "db runs on n1@h"},
		{Action{Verb: "start", App: "mail-out"}, false, "mail-out starts on n1@h"},
		{Action{Verb: "restart", App: "mail-out"}, true, "does not run"},
		{Action{Verb: "drain", Node: "n1@h"}, false, "db would move to n2@h\nweb would move to n2@h"},
		{Action{Verb: "drain", Node: "n2@h"}, true, "mail-in can't move: no other node can run it"},
		{Action{Verb: "undrain", Node: "n1@h"}, true, "is not drained"},
		{Action{Verb: "pause"}, false, "stays down"},
		{Action{Verb: "resume"}, true, "no such pause"},
		{Action{Verb: "forget", Node: "gone@h"}, false, "only if the machine is gone for good"},
		{Action{Verb: "reload", App: "db"}, true, "there is no action"},
		{Action{}, true, "there is no app"},
	} {
		if p := PreviewOf(shop(), c.Action); !strings.Contains(p.Facts(), c.want) || (p.Refusal != "") != c.refused {
			t.Errorf("%+v: %+v", c.Action, p)
		}
	}
}

func TestPreviewsKnowGroupsAndEqualNodes(t *testing.T) {
	d := shop()
	d.Nodes[2].Drained, d.Nodes[2].Drain = false, nil
	db, web := &d.Apps[0], &d.Apps[3]
	db.Nodes, db.Candidates[2].Standing = [][]node.Name{{"n1@h"}, {"n2@h", "n3@h"}}, status.StandingPriority
	if p := PreviewOf(d, Action{Verb: "drain", Node: "n1@h"}); p.Steps[0] != "db would move to n2@h or n3@h" {
		t.Errorf("drain: %q", p.Steps)
	}
	db.State, db.Node, db.Order = status.AppStopped, "", &policy.Order{Verb: policy.OrderStop}
	if h := HeadlineOf(d); !strings.Contains(fmt.Sprint(h.Problems), "web can't fail over, because db does not run") {
		t.Errorf("problems: %q", h.Problems)
	}
	web.Together = []policy.App{"mail-in", "web"}
	for _, verb := range []string{"restart", "pause", "stop"} {
		if p := PreviewOf(d, Action{Verb: verb, App: "web"}); !strings.Contains(p.Facts(), "mail-in") {
			t.Errorf("%s leaves a member of the group out: %q", verb, p.Steps)
		}
	}
}

func TestMovesHaveReasonsAndSteps(t *testing.T) {
	var events []audit.Event
	add := func(ms int64, kind audit.EventType, n, from node.Name, epoch policy.Epoch, detail string) {
		e := audit.Event{Time: time.UnixMilli(ms), Type: kind, Node: n, From: from, Epoch: epoch, Detail: detail}
		if epoch > 0 {
			e.App = "web"
		}
		events = append(events, e)
	}
	add(0, audit.Claimed, "n1@h", "", 1, "")
	add(5, audit.AppStarted, "n1@h", "", 1, "")
	add(1000, audit.NodeSuspect, "n1@h", "", 0, "")
	add(1010, audit.NodeDown, "n1@h", "", 0, "proved by its warden")
	add(1030, audit.Claimed, "n2@h", "n1@h", 2, "")
	add(1032, audit.AppStarting, "n2@h", "", 2, "")
	add(1100, audit.AppStarted, "n2@h", "", 2, "")
	add(9000, audit.AppStopping, "n2@h", "", 2, "the node is drained")
	add(9020, audit.Claimed, "n1@h", "", 3, "")
	var got strings.Builder
	for _, m := range Moves(events, "web") {
		fmt.Fprint(&got, "\n", m.Reason, ":")
		for _, s := range m.Steps {
			fmt.Fprint(&got, " ", s.After, " ", s.Name)
		}
	}
	const want = `
the app was started: 0s claimed 5ms ready
n1@h is down (proved by its warden): 0s suspected 10ms proved dead 20ms claimed 2ms started 68ms ready
n2@h gave the app up: the node is drained: 0s stopping 20ms claimed`
	if got.String() != want {
		t.Error(got.String())
	}
}
