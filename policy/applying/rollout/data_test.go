package rollout

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
)

func TestTheOnlyNodeWithAllDataStaysInTheList(t *testing.T) {
	for _, hasComplete := range []bool{false, true} {
		s := newScene()
		for i := range s.files {
			s.files[i] = strings.Replace(onlyDB, "a@h, ", "", 1)
		}
		s.doc.Apps[0].DataOn = "a@h"
		s.doc.Apps[0].Candidates = []status.Candidate{
			{Node: "a@h", Standing: status.StandingRuns},
			{Node: "b@h", Standing: status.StandingPriority, LagMS: new(int64), Incomplete: true},
			{Node: "c@h", Standing: status.StandingPriority, LagMS: new(int64), Incomplete: !hasComplete},
		}
		plan, refusals := Decide(&s.doc, s.nodes(t))
		moves := len(plan.Move) == 1 && plan.Move[0].To == "c@h"
		refuses := len(refusals) == 1 && strings.Contains(refusals[0].Cause, "db would lose data")
		if moves != hasComplete || refuses == hasComplete {
			t.Errorf("with a complete copy %t: got %+v and %+v", hasComplete, plan, refusals)
		}
	}
}

func TestARenamedAppNeedsCompleteCopies(t *testing.T) {
	for _, incomplete := range []bool{false, true} {
		s := newScene()
		for i := range s.files {
			s.used[i] = strings.Replace(onlyDB, "[db]", "[db], data: /srv/rows", 1)
			s.files[i] = strings.ReplaceAll(s.used[i], "db", "shop")
		}
		s.doc.Apps[0].Candidates = []status.Candidate{{Node: "b@h", Standing: status.StandingPriority, Incomplete: incomplete}}
		if _, refusals := Decide(&s.doc, s.nodes(t)); (len(refusals) > 0) != incomplete {
			t.Errorf("with an incomplete copy %t: got %+v", incomplete, refusals)
		}
	}
}

func TestARemovalNamesTheNodeWithTheData(t *testing.T) {
	for name, change := range map[string]func(*status.App){
		"it runs there": func(a *status.App) { a.Node = "b@h" },
		"it waits":      func(a *status.App) { a.Node, a.DataOn = "", "b@h" },
		"it is stopped": func(a *status.App) {
			a.Node, a.Candidates = "", []status.Candidate{{Node: "a@h", LastRan: 1}, {Node: "b@h", LastRan: 2}, {Node: "c@h"}}
		},
	} {
		s := newScene()
		s.files = [3]string{"lease: 3s", "lease: 3s", "lease: 3s"}
		s.doc.Apps[0].What = &standby.What{Data: []string{"/srv/rows"}}
		change(&s.doc.Apps[0])
		plan, refusals := Decide(&s.doc, s.nodes(t))
		if !strings.Contains(strings.Join(plan.Notes, "\n"), "the current data of db stays on b@h") {
			t.Errorf("%s: got %q and %+v", name, plan.Notes, refusals)
		}
	}
}
