package explain

import (
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

// healthy returns a cluster of three voters, with one app that runs on n1.
func healthy() *status.Document {
	all := []node.Name{"n1@h", "n2@h", "n3@h"}
	return &status.Document{
		Node:   "n1@h",
		Quorum: status.Quorum{OK: true, Mode: status.Embedded, Voters: all, Up: all},
		Nodes:  []status.Node{{Name: "n1@h", State: status.NodeUp}, {Name: "n2@h", State: status.NodeUp}, {Name: "n3@h", State: status.NodeUp}},
		Apps: []status.App{{
			Name: "web", State: status.AppRunning, Node: "n1@h", Cause: status.CauseBest, TimeoutMS: new(int64(2000)), Nodes: [][]node.Name{{"n1@h"}, {"n2@h"}},
			Candidates: []status.Candidate{{Node: "n1@h", Standing: status.StandingRuns}, {Node: "n2@h", Standing: status.StandingPriority}},
		}},
	}
}

func TestCheck(t *testing.T) {
	ended := func(e status.Exit) func(*status.Document, *status.App) {
		return func(_ *status.Document, a *status.App) {
			a.State, a.Cause, a.Node, a.LastExit = status.AppStopped, status.CauseEnded, "", &e
		}
	}
	stoppedFor := func(r Restore) func(*status.Document, *status.App) {
		return func(_ *status.Document, a *status.App) {
			a.State, a.Cause, a.Node = status.AppStopped, status.CauseStopped, ""
			a.Order = &policy.Order{Verb: policy.OrderStop, Reason: r.Stop().Reason}
		}
	}
	for _, c := range []struct {
		name   string
		change func(*status.Document, *status.App)
		want   Level
		says   string
	}{
		{"healthy", func(*status.Document, *status.App) {}, AllWell, ""},
		{"a stranger has left", func(d *status.Document, _ *status.App) {
			d.Nodes = append(d.Nodes, status.Node{Name: "n9@h", State: status.NodeLeft})
		}, AllWell, ""},
		{"stopped by an operator", func(_ *status.Document, a *status.App) {
			a.State, a.Cause, a.Node = status.AppStopped, status.CauseStopped, ""
		}, AllWell, ""},
		{"stopped for a restore", stoppedFor(Restore{App: "web", Start: "web"}), AppDown, "web is stopped for a restore"},
		{"stopped before a restore", stoppedFor(Restore{App: "web"}), AllWell, ""},
		{"a job has finished", ended(status.Exit{Cause: status.ExitCause{Kind: status.ExitStatus}}), AllWell, ""},
		{"a standby is not permitted", func(_ *status.Document, a *status.App) { a.Candidates[1].Standing = status.StandingDenied }, AllWell, ""},
		{"a voter is down", func(d *status.Document, _ *status.App) { d.Quorum.Up, d.Nodes = d.Quorum.Up[:2], d.Nodes[:2] }, Degraded, "2 of 3 voters are up. Start n3@h. If one more"},
		{"a node is suspect", func(d *status.Document, _ *status.App) { d.Nodes[1].State = status.NodeSuspect }, Degraded, "n2@h does not answer"},
		{"a standby has a full disk", func(_ *status.Document, a *status.App) { a.Candidates[1].Standing = status.StandingDisk }, Degraded, "n2@h is not ready to take over"},
		{"a warden fails", func(d *status.Document, _ *status.App) { d.Nodes[2].WardenFails = true }, Degraded, "the warden of n3@h keeps failing"},
		{"a voter in no list has a full disk", func(d *status.Document, _ *status.App) { d.Nodes[2].BadDisk = true }, Degraded, "n3@h can't write to its data directory"},
		{"its unit is being upgraded", func(_ *status.Document, a *status.App) { a.Check, a.Interrupted = "down: stopped", true }, AppDown, "web is down: stopped"},
		{"a health check fails", func(_ *status.Document, a *status.App) { a.Check = "health check failed" }, Degraded, "web: health check failed"},
		{"paused", func(d *status.Document, _ *status.App) {
			d.Pauses = []status.Pause{{Order: &policy.Order{Verb: policy.OrderPause}}}
		}, Degraded, "regent resume"},
		{"drained", func(d *status.Document, _ *status.App) {
			d.Nodes[2].Drain = &policy.Order{Verb: policy.OrderDrain, Name: "n3@h"}
		}, Degraded, "regent undrain n3@h"},
		{"stopped by an operator after a crash", func(d *status.Document, a *status.App) {
			ended(status.Exit{Status: 3})(d, a)
			a.Order = &policy.Order{Verb: policy.OrderStop}
		}, AllWell, ""},
		{"all its nodes are gone", func(_ *status.Document, a *status.App) {
			a.State, a.Cause, a.Node, a.Wanted = status.AppStopped, status.CauseUnstarted, "", true
		}, AppDown, "web should run"},
		{"stopped by a crash loop", ended(status.Exit{Status: 3, Cause: status.ExitCause{Kind: status.ExitStatus, CrashLoop: true}}), AppDown, "web should run, but it has ended"},
		{"went to the background", ended(status.Exit{Cause: status.ExitCause{Kind: status.ExitBackground}}), AppDown, "regent why web"},
		{"the quorum is lost, and the lease still holds", func(d *status.Document, _ *status.App) { d.Quorum.OK, d.Quorum.Up = false, d.Quorum.Up[:1] }, AppDown, "web still runs, but it is killed"},
		{"the quorum is lost", func(d *status.Document, a *status.App) {
			d.Quorum.OK, d.Quorum.Up, a.State, a.Node = false, d.Quorum.Up[:1], status.AppFailingOver, ""
			d.Waiting = []string{status.WaitsForStore + ": STREAM.INFO"}
			d.WaitFault = fault.NoStore
		}, AppDown, "no quorum: 1 of 3 voters is up, 2 are needed. Start n2@h or n3@h"},
	} {
		d := healthy()
		c.change(d, &d.Apps[0])
		v := Check(new(d.Complete(d.Quorum.Down())))
		text := strings.Join(v.Reasons, "\n")
		if v.Level != c.want || !strings.Contains(text, c.says) || (text == "") != (c.want == AllWell) || strings.Contains(text, "STREAM") {
			t.Errorf("%s: level %d, want %d and %q:\n%s", c.name, v.Level, c.want, c.says, text)
		}
	}
}

func TestForecastInWords(t *testing.T) {
	for _, c := range []struct {
		without []node.Name
		want    string
	}{
		{[]node.Name{"n3@h"}, "web would keep running on n1@h"},
		{[]node.Name{"n1@h"}, "web would move to n2@h, and be down for 2s to 4s"},
		{[]node.Name{"n2@h", "n3@h"}, "web would run nowhere: the quorum would be lost: 1 of 3 voters would be up, 2 are needed"},
	} {
		d := healthy()
		if got := ForecastOf(d, c.without...)[0].Sentence(); got != c.want {
			t.Errorf("without %v: %s", c.without, got)
		}
	}
}

func TestForecastRespectsPauseAndDrain(t *testing.T) {
	for want, change := range map[string]func(*status.App){
		"regent resume": func(a *status.App) { a.Paused = true },
		"n2@h: drained": func(a *status.App) { a.Candidates[1].Standing = status.StandingDrained },
	} {
		d := healthy()
		change(&d.Apps[0])
		if f := ForecastOf(d, "n1@h")[0]; f.Fate != FateHomeless || !strings.Contains(f.Reason, want) {
			t.Errorf("%+v, want no home and %q", f, want)
		}
	}
}

func TestSuccessorsSpreadOverEqualNodes(t *testing.T) {
	d := healthy()
	a := &d.Apps[0]
	a.TimeoutMS, a.Nodes[1] = nil, []node.Name{"n2@h", "n3@h"}
	a.Candidates = append(a.Candidates, status.Candidate{Node: "n3@h", Standing: status.StandingPriority})
	d.Apps = append(d.Apps, *a)
	d.Apps[1].Name = "web2"
	next := Successors(d, "n1@h")
	if got := []node.Name{next["web"], next["web2"], Successor(d, &d.Apps[1])}; !slices.Equal(got, []node.Name{"n2@h", "n3@h", "n2@h"}) {
		t.Errorf("successors: %v", got)
	}
}

func TestWhyDoesNotCallASuspectNodeDown(t *testing.T) {
	d := healthy()
	d.Nodes[1].State, d.Apps[0].Candidates[1].Standing = status.NodeSuspect, status.StandingAbsent
	if text := WhyOf(d, &d.Apps[0]).Candidates[1].Text; text != "does not answer" {
		t.Error(text)
	}
}

func TestVoterWithAFullDiskDoesNotCountForTheQuorum(t *testing.T) {
	d := healthy()
	d.Nodes[2].BadDisk = true
	if loss := QuorumLoss(d, "n3@h"); loss != "" {
		t.Errorf("without the voter whose disk is full: %s", loss)
	}
	if loss := QuorumLoss(d, "n1@h"); !strings.Contains(loss, "not counted: n3@h") {
		t.Errorf("without another voter: %q", loss)
	}
}

func TestAGroupThatAwaitsItsRestoreHasOneTrouble(t *testing.T) {
	d := healthy()
	stopped := d.Apps[0]
	stopped.State, stopped.Cause, stopped.Node = status.AppStopped, status.CauseStopped, ""
	stopped.Order = &policy.Order{Verb: policy.OrderStop, Name: "a", Reason: Restore{Start: "c"}.Stop().Reason}
	stopped.Together = []policy.App{"a", "b", "c"}
	d.Apps = []status.App{stopped, stopped, stopped, stopped}
	for i, name := range []policy.App{"a", "b", "c", "job"} {
		d.Apps[i].Name = name
	}
	d.Apps[0].Halt = status.HaltOrdered
	d.Apps[3].Follows, d.Apps[3].Together = "a", nil
	troubles := Troubles(d)
	isRight := func(t trouble.Trouble) bool {
		return t.Members == "b, c" && strings.HasSuffix(t.Advice, "regent start b")
	}
	if len(troubles) != 2 || !isRight(troubles[0]) || !isRight(troubles[1]) {
		t.Errorf("got %+v", troubles)
	}
}
