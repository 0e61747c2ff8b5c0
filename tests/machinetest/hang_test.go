package machinetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/scope"
)

// hang ends the node as an app in Go does that ignores the kill after its start_timeout.
func (n *testNode) hang(app policy.App) {
	n.slowStop = time.Hour
	n.c.run(11 * time.Minute) // longer than the ten minutes of the rule
	n.step(machine.Hangs{App: app})
	n.call(machine.Command{Verb: machine.VerbShutdown})
	n.c.run(200 * time.Millisecond)
	n.kill()
}

// hangWhereItRuns lets each start of the app hang, and boots the ended nodes again. It returns those nodes.
func (c *cluster) hangWhereItRuns(app policy.App, limit int) (ended []string) {
	for i := 0; i < 40 && len(ended) < limit; i++ {
		c.supervise(2 * time.Second)
		for _, n := range c.nodes {
			if n.m != nil && len(n.runIDs()) > 0 {
				n.hang(app)
				ended = append(ended, n.name.Base())
			}
		}
	}
	return ended
}

func TestHangingStartEndsEachNodeAtMostOnce(t *testing.T) {
	scope.Slow(t)
	c := clusterWith(t, startedAtBoot(distributedApp(specOf("web", "n1", "n2", "n3"))))
	c.muted, c.apps[0].StartLimit = true, time.Hour
	c.bootAll()
	for _, n := range c.nodes {
		n.slowStart = time.Hour
	}
	c.node("n1").call(machine.Command{Verb: machine.VerbRestart, App: "web"})
	ended := c.hangWhereItRuns("web", len(c.nodes)+1)
	if len(ended) < 2 || len(ended) > len(c.nodes) {
		t.Errorf("the app has ended the nodes %v", ended)
	}
	if rec := c.records[policy.AppKey("web")].App; rec.Want != policy.WantStopped || !strings.Contains(rec.Error, "the start of web hangs") {
		t.Errorf("the record is %+v", rec)
	}
	if s := c.node("n1").m.Status().Apps[0]; s.Cause != status.CauseEnded || !strings.Contains(s.Error, "ended two nodes") {
		t.Errorf("the status is %+v", s)
	}
}

func TestHangingStartOfAnAppThatCannotMoveEndsItsNodeOnlyTwice(t *testing.T) {
	scope.Slow(t)
	withAndWithout(t, "other nodes", func(t *testing.T, others bool) {
		spec := specOf("web", "n1")
		if others {
			spec = specOf("web", "n1", "n2")
			spec.Timeout = policy.Infinite
		}
		c := clusterWith(t, startedAtBoot(distributedApp(spec)))
		c.muted, c.apps[0].StartLimit = true, time.Hour
		c.bootAll()
		for _, n := range c.nodes {
			n.slowStart = time.Hour
		}
		c.node("n1").call(machine.Command{Verb: machine.VerbRestart, App: "web"})
		ended := c.hangWhereItRuns("web", 5)
		if len(ended) < 2 || len(ended) > 1+len(spec.Nodes()) {
			t.Errorf("the app has ended the nodes %v", ended)
		}
		if s := c.node("n3").m.Status().Apps[0]; s.Cause != status.CauseEnded || !strings.Contains(s.Error, "the start of web hangs") {
			t.Errorf("the status is %+v", s)
		}
	})
}

func TestSlowRestartShowsAsStarting(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(specOf("web", "n1", "n2"))))
	c.bootAll()
	c.node("n1").slowStart = 4 * time.Second
	c.node("n1").call(machine.Command{Verb: machine.VerbRestart, App: "web"})
	for _, want := range []status.AppState{status.AppStarting, status.AppRunning} {
		c.run(3 * time.Second)
		for _, n := range c.nodes {
			if got := n.m.Status().Apps[0].State; got != want {
				t.Errorf("%s shows the app as %s, want %s", n.name, got, want)
			}
		}
	}
}

func TestHangAfterACrashLeavesTheAppToTheNextNode(t *testing.T) {
	a := startedAtBoot(distributedApp(specOf("a100", "n1", "n2", "n3")))
	a.StartLimit = time.Hour
	a.Type, a.Spec.Timeout = policy.Permanent, policy.Timeout(5*time.Second)
	c := clusterWith(t, a)
	c.bootAll()
	n1 := c.node("n1")
	n1.crash("a100", false)
	c.run(time.Second)
	if n1.m != nil {
		t.Fatal("the crash has not ended n1")
	}
	n1.slowStart = time.Hour
	n1.boot()
	c.run(4 * time.Second)
	if fmt.Sprint(c.hosts("a100")) != "[n1]" {
		t.Fatalf("at first, the app runs on %v", c.hosts("a100"))
	}
	n1.hang("a100")
	c.run(2 * time.Second)
	if c.run(60 * time.Second); fmt.Sprint(c.hosts("a100")) != "[n2]" { // n1 stays down
		t.Errorf("the app runs on %v", c.hosts("a100"))
	}
}

func TestSecondHangOnOneNodeLeavesTheAppToTheNextNode(t *testing.T) {
	scope.Slow(t)
	c := clusterWith(t, numberedApps(1, "n1", "n2", "n3")...)
	c.apps[0].StartLimit = time.Hour
	n1 := c.node("n1")
	n1.slowStart = time.Hour
	c.bootAll()
	n1.hang("a100")
	c.run(2 * time.Second)
	n1.boot()
	if c.run(60 * time.Second); fmt.Sprint(c.hosts("a100")) != "[n2]" {
		t.Fatalf("at first, the app runs on %v", c.hosts("a100"))
	}
	n1.call(machine.Command{Verb: machine.VerbTakeover, App: "a100"})
	c.run(3 * time.Second)
	n1.hang("a100")
	c.run(2 * time.Second)
	if c.run(60 * time.Second); fmt.Sprint(c.hosts("a100")) != "[n2]" { // n1 stays down
		t.Errorf("the app runs on %v", c.hosts("a100"))
	}
}
