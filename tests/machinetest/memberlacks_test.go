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
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

func TestTheCheckDeniesAFailoverOnlyToMembersThatCannot(t *testing.T) {
	for _, lacking := range [][]policy.App{{"proxy"}, {"git"}, {"db"}, {"db", "proxy"}, {"git", "proxy"}} {
		t.Run(fmt.Sprint(lacking), func(t *testing.T) {
			g := bootEstate(t)
			broken := map[policy.App]string{}
			for _, app := range lacking {
				broken[app] = "its program is missing"
			}
			for _, n := range g.nodes[1:] {
				n.failing, n.unfit = lacking, true
				n.step(machine.ProgramsChecked{Broken: broken})
			}
			g.run(10 * time.Second)
			denied := explain.Troubles(g.node("n2").document()).Of(trouble.NoFailover)

			g.node("n1").kill()
			g.run(time.Minute)
			for _, a := range g.node("n2").document().Apps {
				wasDenied := slices.ContainsFunc(denied, func(t trouble.Trouble) bool { return t.App == a.Name })
				if runs := a.State == status.AppRunning; runs == wasDenied {
					t.Errorf("%s is %s after the check has said %q", a.Name, a.State, denied.Sentences())
				}
			}
		})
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
