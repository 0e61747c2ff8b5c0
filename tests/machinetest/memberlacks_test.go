package machinetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

func estateWhoseStandbysLack(t *testing.T, lacking ...policy.App) *groupCluster {
	g := bootEstate(t)
	broken := map[policy.App]string{}
	for _, app := range lacking {
		broken[app] = "its program is missing"
	}
	for _, n := range g.nodes[1:] {
		n.failing, n.unfit = lacking, true
		n.step(machine.ProgramsChecked{Broken: broken})
	}
	g.run(20 * time.Second)
	return g
}

func TestTheCheckDeniesAFailoverOnlyToMembersThatCannot(t *testing.T) {
	for _, lacking := range [][]policy.App{{"proxy"}, {"git"}, {"db"}, {"db", "proxy"}, {"git", "proxy"}} {
		t.Run(fmt.Sprint(lacking), func(t *testing.T) {
			g := estateWhoseStandbysLack(t, lacking...)
			before := g.node("n2").document()
			denied := explain.Troubles(before).Of(trouble.NoFailover)

			g.node("n1").kill()
			g.run(time.Minute)
			for _, a := range g.node("n2").document().Apps {
				wasDenied := slices.ContainsFunc(denied, func(t trouble.Trouble) bool { return t.App == a.Name })
				if runs := a.State == status.AppRunning; runs == wasDenied {
					t.Errorf("%s is %s after the check has said %q", a.Name, a.State, denied.Sentences())
				}
				f := explain.ForecastFor(before, before.FindApp(a.Name), "n1@h")
				isSure := f.Fate == explain.FateMoves && f.Reason == ""
				if isSure != (a.State == status.AppRunning) || isSure && f.Then != a.Node {
					t.Errorf("%s is %s on %s after the forecast: %s", a.Name, a.State, a.Node, f.Sentence())
				}
			}
		})
	}
}

func TestTheTextsNameTheMemberAndTheNodeThatLackSomething(t *testing.T) {
	const lack = "a start would fail: proxy: its program is missing"
	g := estateWhoseStandbysLack(t, "proxy")
	d := g.node("n2").document()
	wantUnable := func(d *status.Document, app policy.App) {
		t.Helper()
		unable := explain.Troubles(d).Of(trouble.StandbyUnable)
		if len(unable) != 2 || unable[0].App != app || unable[1].App != app {
			t.Errorf("the check should fail under the name %s: %q", app, unable.Sentences())
		}
	}
	wantUnable(d, "proxy")
	for i := range d.Apps {
		a := &d.Apps[i]
		if a.Error != "" && !strings.HasPrefix(a.Error, "n2@h: ") {
			t.Errorf("the error of %s names no node: %s", a.Name, a.Error)
		}
		why := explain.WhyOf(d, a)
		if text := why.Text(); strings.Contains(text, "regent logs") {
			t.Errorf("nothing has run on the standbys, so there are no logs:\n%s", text)
		}
		why = explain.WhyWithout(d, a, []node.Name{"n1@h"})
		if text := why.Text(); strings.Contains(text, explain.DowntimeHelp) != strings.Contains(text, why.Forecast.Downtime()) {
			t.Errorf("the times and their help belong together:\n%s", text)
		}
	}

	// The stopped member still keeps the group from moving, so the check must go on failing.
	g.order("n2", stopMember("proxy"), "ok")
	g.run(5 * time.Second)
	d = g.node("n2").document()
	wantUnable(d, "db")
	g.order("n2", drain("n1"), "n2@h is not ready: "+lack+". n3@h is not ready: "+lack+". A standby needs all members of the group, even stopped ones")
	if steps := explain.PreviewOf(d, explain.Action{Verb: "drain", Node: "n1@h"}).Steps; !strings.Contains(fmt.Sprint(steps), "n2@h: "+lack) {
		t.Errorf("the preview of the drain says %q", steps)
	}
}

func TestTheStatusNamesTheWayForAStepThatRunsOnce(t *testing.T) {
	for app, isNeeded := range map[policy.App]bool{"db": true, "proxy": false} {
		g := bootEstate(t)
		n1 := g.node("n1")
		run := n1.runOf(app)
		n1.runs[run].gone = true
		n1.step(machine.Exited{Run: run, Normal: true, Reason: "exit status 0", Cause: status.ExitCause{Kind: status.ExitStatus}})
		g.run(20 * time.Second)
		said := strings.Join(explain.Troubles(g.node("n2").document()).Sentences(), "\n")
		if strings.Contains(said, "ExecStartPre=") != isNeeded || said == "" {
			t.Errorf("after the end of %s, the status says: %s", app, said)
		}
	}
}
