package machinetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/tests/kit/scope"
)

// exitWith ends the command of an app with an exit status.
func (n *testNode) exitWith(app policy.App, code int) {
	id := n.runOf(app)
	n.runs[id].gone = true
	n.sawApp(SeenGone, n.runs[id].start)
	n.step(machine.Exited{Run: id, Normal: code == 0, Status: code, Reason: "exited", Cause: status.ExitCause{Kind: status.ExitStatus}})
	n.c.settle()
}

func TestShutdownIsNotTheEndOfAnApp(t *testing.T) {
	scope.Slow(t)
	grouped := func(order ...policy.App) []machine.AppConfig {
		apps := []machine.AppConfig{erlangApp("myapp"), erlangApp("other")}
		apps[0].Spec.Together, apps[1].Spec.Together = order, order
		return apps
	}
	for name, apps := range map[string]func() []machine.AppConfig{
		"temporary": func() []machine.AppConfig { return []machine.AppConfig{erlangApp("myapp")} },
		"permanent": func() []machine.AppConfig {
			app := erlangApp("myapp")
			app.Type = policy.Permanent
			return []machine.AppConfig{app}
		},
		"head":     func() []machine.AppConfig { return grouped("myapp", "other") },
		"follower": func() []machine.AppConfig { return grouped("other", "myapp") },
	} {
		for _, code := range []int{0, 1, 143} {
			for _, gap := range []time.Duration{0, 20 * time.Millisecond, 1900 * time.Millisecond} {
				for _, killed := range []bool{false, true} {
					t.Run(fmt.Sprintf("%s, status %d, gap %v, killed %t", name, code, gap, killed), func(t *testing.T) {
						c := clusterWith(t, apps()...)
						c.bootAll()
						for _, move := range [][2]string{{"n1", "n2"}, {"n2", "n3"}} { // a second exit of a node would stop a permanent app
							n := c.node(move[0])
							n.exitWith("myapp", code)
							if c.run(gap); killed && n.m != nil {
								n.kill()
							} else if n.m != nil {
								n.call(machine.Command{Verb: machine.VerbShutdown})
							}
							c.run(15 * time.Second)
							c.wantOn(move[1])
						}
					})
				}
			}
		}
	}
}

// erlangApp is never restarted.
func erlangApp(name policy.App) machine.AppConfig {
	s := specOf(name, "n1", "n2", "n3")
	s.OnCrashLoop = policy.CrashStop
	return startedAtBoot(distributedApp(s))
}

func startedByOperator(t *testing.T) *cluster {
	c := clusterWith(t, distributedApp(specOf("myapp", "n1", "n2", "n3")))
	c.bootAll()
	c.order("n2", machine.Command{Verb: machine.VerbStart, App: "myapp", Cluster: true, By: "ann"}, "ok")
	return c
}

func TestFinishedAppIsNamedUntilSomebodyStopsIt(t *testing.T) {
	c := startedByOperator(t)
	c.node("n1").exitWith("myapp", 0)
	c.run(time.Second)
	if state := c.node("n2").document().Apps[0].State; state != status.AppStopping {
		t.Errorf("a second after its exit, the app is %s", state)
	}
	c.run(2 * time.Second)
	c.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
	c.run(time.Second)
	c.powerOff()
	c.bootAll()
	c.wantCopies(0)
	if lines := explain.Troubles(c.node("n3").document()).Of(trouble.Ended).Sentences(); len(lines) != 1 || !strings.HasPrefix(lines[0], "myapp has ended by itself") {
		t.Errorf("after a restart of all nodes, the status says %q", lines)
	}
	c.order("n2", machine.Command{Verb: machine.VerbStop, App: "myapp", Cluster: true, By: "ann"}, "ok")
	if c.node("n3").document().Apps[0].Ended {
		t.Error("a stop does not clear the field ended")
	}
}

func TestStartRightAfterAnExitIsNotLost(t *testing.T) {
	for _, at := range []string{"n1", "n2"} {
		c := startedByOperator(t)
		c.node("n1").exitWith("myapp", 0)
		c.run(time.Second)
		c.order(at, machine.Command{Verb: machine.VerbStart, App: "myapp", Cluster: true, By: "ann"}, "ok")
		c.run(10 * time.Second)
		c.wantOn("n1")
	}
}
