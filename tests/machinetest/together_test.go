package machinetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// groupCluster runs the apps vip and myapp as a group. Only myapp is started at boot.
type groupCluster struct {
	*cluster
	steps []string // +APP@NODE when a start is complete, -APP@NODE when the instance is gone
}

func bootGroup(t *testing.T, change func(c *cluster, follower *machine.AppConfig)) *groupCluster {
	g := &groupCluster{cluster: clusterWith(t, startedAtBoot(distributedApp(myappSpec)), distributedApp(specOf("vip", "n1", "n2", "n3")))}
	for _, a := range g.apps {
		a.Spec.Together = []policy.App{"vip", "myapp"}
	}
	for _, n := range g.nodes {
		n.slowStarts, n.slowStops = map[policy.App]time.Duration{"vip": time.Second}, map[policy.App]time.Duration{"myapp": time.Second}
	}
	g.see = func(s Seen) {
		switch s.What {
		case SeenStarted:
			g.steps = append(g.steps, fmt.Sprintf("+%s@%s", s.App, s.Node.Base()))
		case SeenGone:
			g.steps = append(g.steps, fmt.Sprintf("-%s@%s", s.App, s.Node.Base()))
		}
	}
	if change != nil {
		change(g.cluster, &g.apps[0])
	}
	g.bootAll()
	return g
}

func (g *groupCluster) wantSteps(want string) {
	g.t.Helper()
	g.run(8 * time.Second)
	if got := strings.Join(g.steps, " "); got != want {
		g.failWithTrace(fmt.Sprintf("got  %s\nwant %s", got, want))
	}
	g.steps = nil
}

func (c *cluster) wantTraced(text string) {
	c.t.Helper()
	if !strings.Contains(c.trace.String(), text) {
		c.failWithTrace("the trace lacks: " + text)
	}
}

const groupOnN1, groupToN2 = "+vip@n1 +myapp@n1", "-myapp@n1 -vip@n1 +vip@n2 +myapp@n2"

func TestCommandsActOnTheGroup(t *testing.T) {
	for _, app := range []policy.App{"vip", "myapp"} {
		g := bootGroup(t, nil)
		g.wantSteps(groupOnN1)
		g.node("n3").call(machine.Command{Verb: machine.VerbTakeover, App: app})
		g.wantSteps("-myapp@n1 -vip@n1 +vip@n3 +myapp@n3")
		g.wantTraced("START myapp takeover from=n1")
		g.node("n3").call(machine.Command{Verb: machine.VerbPermit, App: app})
		g.wantSteps("-myapp@n3 -vip@n3 " + groupOnN1)
		g.node("n1").call(machine.Command{Verb: machine.VerbStop, App: app})
		g.wantSteps("-myapp@n1 -vip@n1")
		g.node("n1").call(machine.Command{Verb: machine.VerbStart, App: app})
		g.wantSteps(groupOnN1)
		g.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
		g.wantSteps(groupToN2)
		g.applyAt("n2", myappSpec, specOf("vip", "n1", "n2", "n3"))
		g.wantTraced("can't change its group")
	}
}

func TestCrashLoopOfOneMemberAffectsTheWholeGroup(t *testing.T) {
	for setting, want := range map[policy.CrashLoop]string{policy.CrashNextNode: groupToN2, policy.CrashEndNode: groupToN2, policy.CrashStop: "-myapp@n1 -vip@n1"} {
		g := bootGroup(t, func(_ *cluster, a *machine.AppConfig) {
			a.Spec.OnCrashLoop, a.Restart = setting, machine.Restart{Max: 1, Within: time.Minute}
		})
		g.wantSteps(groupOnN1)
		g.node("n1").crash("myapp", false)
		g.wantSteps("-myapp@n1 +myapp@n1")
		g.node("n1").crash("myapp", false)
		g.wantSteps(want)
		g.run(time.Minute)
		g.wantSteps("")
		if exited := g.node("n1").exit != nil; exited != (setting == policy.CrashEndNode) {
			t.Errorf("%s: n1 has exited: %t", setting, exited)
		}
	}
}

func TestGroupNeedsANodeThatRunsAllMembers(t *testing.T) {
	bootGroup(t, func(c *cluster, _ *machine.AppConfig) {
		c.conf = func(cfg *machine.Config) { cfg.Apps[0].Defined = cfg.Self != "n1@h" }
	}).wantSteps("+vip@n2 +myapp@n2")
	bootGroup(t, func(c *cluster, _ *machine.AppConfig) {
		c.node("n1").failing = []policy.App{"myapp"}
	}).wantSteps("+vip@n1 -vip@n1 +vip@n2 +myapp@n2")
}

func TestAfterSettingAffectsOnlyTheStartOrder(t *testing.T) {
	for _, app := range []machine.AppConfig{distributedApp(myappSpec), localApp} {
		app.After = []policy.App{"base"}
		c := clusterWith(t, distributedApp(specOf("base", "n2", "n1")), app)
		c.bootAll()
		c.starts("n1")
		c.wantTraced("not started: base")
		c.node("n1").call(machine.Command{Verb: machine.VerbStart, App: "base"}) // waits for n2
		c.starts("n1")
		c.run(time.Minute)
		c.wantCopies(0)
		if s := c.node("n3").m.Status(); s.Apps[1].State != status.AppWaiting || s.Apps[1].Cause != status.CauseAfter || fmt.Sprint(s.StartOrder("myapp")) != "[base myapp]" {
			c.failWithTrace("myapp does not wait for base")
		}
		for _, verb := range []machine.Verb{machine.VerbStart, machine.VerbStop} {
			c.node("n2").call(machine.Command{Verb: verb, App: "base"})
			c.run(5 * time.Second)
			c.wantCopies(1)
		}
	}
}
