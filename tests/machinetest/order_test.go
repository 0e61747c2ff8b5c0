package machinetest

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

var (
	startInCluster = machine.Command{Verb: machine.VerbStart, App: "myapp", Cluster: true, By: "alice"}
	stopInCluster  = machine.Command{Verb: machine.VerbStop, App: "myapp", Cluster: true, By: "bob", Reason: "restore"}
)

// order gives a command to a node, and fails the test unless the answer contains the wanted text within
// ten seconds.
func (c *cluster) order(at string, cmd machine.Command, want string) {
	c.t.Helper()
	answer, see, n := "no answer", c.see, c.node(at)
	id := machine.CallID(n.calls + 1)
	c.see = func(s Seen) {
		if s.What == SeenReply && s.Node == n.name && s.Call == id {
			answer = errText(s.Err)
		} else if see != nil {
			see(s)
		}
	}
	n.call(cmd)
	for end := c.now.Add(10 * time.Second); answer == "no answer" && c.now < end; {
		c.run(tickEvery)
	}
	if c.see = see; !strings.Contains(answer, want) {
		c.failWithTrace("the answer to " + string(cmd.Verb) + " is: " + answer + "; want: " + want)
	}
}

func (c *cluster) wantOn(nodes string) {
	c.t.Helper()
	if got := strings.Join(c.hosts("myapp"), " "); got != nodes {
		c.failWithTrace("myapp runs on [" + got + "], want [" + nodes + "]")
	}
}

func (c *cluster) document(at string) status.Document {
	s := c.node(at).m.Status()
	return s.Document("c", status.Quorum{OK: true}, nil)
}

func (c *cluster) wantWhy(at, text string) {
	c.t.Helper()
	d := c.document(at)
	for i := range d.Apps {
		if why := explain.WhyOf(&d, &d.Apps[i]); why.App == "myapp" && !strings.Contains(why.Text(), text) {
			c.failWithTrace("why lacks " + text + ":\n" + why.Text())
		}
	}
}

func forBothKinds(t *testing.T, test func(t *testing.T, app machine.AppConfig, on string)) {
	t.Run("distributed", func(t *testing.T) { test(t, distributedApp(myappSpec), "n1") })
	t.Run("local", func(t *testing.T) { test(t, localApp, "n1 n2 n3") })
}

func TestStartLastsThroughAPowerFailure(t *testing.T) {
	forBothKinds(t, func(t *testing.T, app machine.AppConfig, on string) {
		c := clusterWith(t, app)
		c.bootAll()
		c.order("n3", startInCluster, "ok")
		c.wantOn(on)
		c.order("n2", startInCluster, "ok")
		c.powerOff()
		c.bootAll()
		c.wantOn(on)
	})
}

func TestStopLastsThroughAPowerFailure(t *testing.T) {
	forBothKinds(t, func(t *testing.T, app machine.AppConfig, on string) {
		c := clusterWith(t, startedAtBoot(app))
		c.bootAll()
		c.node("n1").slowStop = 3 * time.Second
		c.order("n3", stopInCluster, "ok")
		c.wantOn("")
		c.powerOff()
		c.trace.Reset()
		c.bootAll()
		c.order("n2", machine.Command{Verb: machine.VerbStart, App: "myapp", AtBoot: true}, "by bob: restore. To start it, run: regent start myapp")
		c.wantTraced("--start and -eval don't end a stop")
		c.wantWhy("n1", "by bob: restore")
		if strings.Contains(c.trace.String(), "START") || c.document("n1").Apps[0].Wanted {
			c.failWithTrace("the stopped app was started, or is wanted")
		}
		c.order("n2", startInCluster, "ok")
		c.wantOn(on)
	})
}

func TestStartOnOneNodeEndsAStop(t *testing.T) {
	c := clusterWith(t, distributedApp(myappSpec))
	c.bootAll()
	c.order("n2", stopInCluster, "ok")
	c.order("n1", machine.Command{Verb: machine.VerbStart, App: "myapp", By: "alice"}, "ok")
	c.wantOn("n1")
	c.node("n1").kill()
	c.run(time.Minute)
	c.wantOn("")
}

// The late node learns the app's record by reading it, but its mirror lacks the stop.
func TestNodeWithAnOldMirrorDoesNotUndoAStop(t *testing.T) {
	c := clusterWith(t, distributedApp(myappSpec))
	c.bootAll()
	c.order("n2", startInCluster, "ok")
	c.order("n1", machine.Command{Verb: machine.VerbStop, App: "myapp"}, "ok")
	late := c.node("n1")
	late.deaf = true
	c.node("n2").call(stopInCluster)
	c.run(time.Second)
	stopped := c.records[policy.AppKey("myapp")].Rev
	late.call(machine.Command{Verb: machine.VerbStart, App: "myapp", AtBoot: true})
	c.run(2 * time.Second)
	if c.records[policy.AppKey("myapp")].Rev != stopped {
		c.failWithTrace("the stop was undone")
	}
}

func TestOrdersSurviveTheLossOfTheBucket(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	c.order("n2", stopInCluster, "ok")
	c.loseTheBucket()
	c.run(time.Minute)
	c.powerOff()
	c.bootAll()
	c.run(time.Minute)
	c.wantOn("")
}

func TestBootDoesNotRepeatAnAppThatHasEnded(t *testing.T) {
	c := clusterWith(t, distributedApp(myappSpec))
	c.bootAll()
	c.order("n2", startInCluster, "ok")
	c.node("n1").crash("myapp", true)
	c.run(time.Second)
	c.powerOff()
	c.bootAll()
	c.wantOn("")
	c.order("n2", startInCluster, "ok")
	c.wantOn("n1")
}

func TestClusterStartReportsAFailure(t *testing.T) {
	forBothKinds(t, func(t *testing.T, app machine.AppConfig, on string) {
		c := clusterWith(t, app)
		c.bootAll()
		c.node("n1").failStart = 1
		c.order("n3", startInCluster, "start failed: n1@h: boom")
		if !c.document("n2").Apps[0].Wanted {
			t.Error("the app that failed is not wanted")
		}
		c.order("n3", startInCluster, "ok")
		c.wantOn(on)
	})
}

func TestLaterOrderWins(t *testing.T) {
	c := clusterWith(t, distributedApp(myappSpec))
	c.bootAll()
	c.node("n1").slowStart = 5 * time.Second
	c.node("n2").call(startInCluster)
	c.run(time.Second)
	c.order("n3", stopInCluster, "ok")
	c.wantTraced("n2 reply 1: overtaken: this command no longer holds: myapp was stopped")
	c.wantOn("")
}

func TestOrderNeedsNeitherItsCallerNorItsNode(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	n := c.node("n3")
	n.step(stopInCluster)
	n.kill()
	c.run(5 * time.Second)
	c.wantOn("")
}

func TestOrderWithoutAQuorumIsGivenUp(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	c.node("n3").disconnect()
	c.node("n3").call(stopInCluster)
	c.run(30 * time.Second)
	c.wantTraced("n3 reply 1: given up")
	c.node("n3").reconnect()
	c.wantOn("n1")
}

func TestOrdersActOnTheGroup(t *testing.T) {
	g := bootGroup(t, nil)
	g.wantSteps(groupOnN1)
	g.order("n3", drain("n1"), "ok")
	g.wantSteps(groupToN2)
	g.order("n3", stopInCluster, "ok")
	g.wantOn("")
	g.wantSteps("-myapp@n2 -vip@n2")
	g.node("n2").reboot()
	g.wantSteps("")
	g.order("n1", machine.Command{Verb: machine.VerbStart, App: "vip", Cluster: true}, "ok")
	g.wantSteps("+vip@n2 +myapp@n2")
}

func TestForget(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	forget := machine.Command{Verb: machine.VerbForget, Node: "n3@h"}
	c.order("n1", forget, "n3@h is up")
	c.order("n1", machine.Command{Verb: machine.VerbForget, Node: "n9@h"}, "unknown node")
	c.node("n3").kill()
	c.run(10 * time.Second)
	c.order("n1", forget, "ok")
	c.order("n1", machine.Command{Verb: machine.VerbForget, Node: "n3@h", Voters: []node.Name{"n3@h"}}, "n3@h is a voter")
	if nodes := c.document("n2").Nodes; len(nodes) != 2 {
		t.Errorf("the status lists %v", nodes)
	}
	c.node("n3").boot()
	c.run(10 * time.Second)
	c.node("n3").kill()
	c.run(10 * time.Second)
	if nodes := c.document("n2").Nodes; len(nodes) != 3 {
		t.Errorf("after the node's return the status lists %v", nodes)
	}
}

func TestImpossibleSerialBlocksNoOrder(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	forged := &policy.Order{Verb: policy.OrderStop, Name: "myapp", Serial: math.MaxInt64}
	rec := *c.records[policy.AppKey("myapp")].App
	rec.Order = math.MaxInt64
	for _, record := range []policy.Record{{Key: forged.Key(), Order: forged}, {Key: policy.AppKey("myapp"), App: &rec}} {
		c.rev++
		c.put(record)
	}
	c.run(time.Second)
	c.wantOn("n1")
	c.order("n2", stopInCluster, "ok")
	c.wantOn("")
	c.order("n3", startInCluster, "ok")
	c.wantOn("n1")
}

func TestWhyNamesWhoHasStoppedAnAppOnOneNode(t *testing.T) {
	c := running(t, nil)
	c.order("n1", machine.Command{Verb: machine.VerbStop, App: "myapp", By: "bob"}, "ok")
	c.wantWhy("n2", "on n1@h by bob. To start it")
}

func TestDrainWithoutAQuorumGivesNoFalseReason(t *testing.T) {
	c := running(t, nil)
	c.node("n1").disconnect()
	c.order("n1", drain("n1"), "no answer")
	c.run(20 * time.Second)
	c.wantTraced("n1 reply 1: given up")
}

func TestNodeThatBootsWithoutAQuorumCallsNoAppStopped(t *testing.T) {
	forBothKinds(t, func(t *testing.T, app machine.AppConfig, _ string) {
		c := clusterWith(t, app)
		c.voters = 3
		c.bootAll()
		c.order("n1", startInCluster, "ok")
		c.powerOff()
		c.node("n1").boot()
		c.run(10 * time.Second)
		if a := c.document("n1").Apps[0]; a.State != status.AppWaiting || a.Cause != status.CauseStore {
			t.Errorf("the app is %s, because: %s", a.State, a.Cause)
		}
	})
}

func TestDamagedOrderKeepsTheAppOff(t *testing.T) {
	for _, command := range []machine.Command{stopInCluster, drain("n1")} {
		c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
		c.bootAll()
		c.order("n2", command, "ok")
		c.powerOff()
		for key, r := range c.records {
			if r.Order != nil {
				c.rev++
				c.put(policy.Record{Key: key, Damaged: "not an order"})
			}
		}
		c.trace.Reset()
		c.bootAll()
		c.run(time.Minute)
		if strings.Contains(c.trace.String(), "n1 START") {
			c.failWithTrace("the app runs on n1")
		}
		c.order("n2", machine.Command{Verb: machine.VerbUndrain, Node: c.node("n1").name}, "ok")
		c.order("n2", startInCluster, "ok")
		c.run(time.Minute)
		c.wantOn("n1")
	}
}

func TestNewGroupEndsNoStop(t *testing.T) {
	c := clusterWith(t, distributedApp(specOf("base", "n3")), distributedApp(myappSpec))
	c.bootAll()
	c.order("n1", stopInCluster, "ok")
	c.run(time.Second)
	c.order("n1", machine.Command{Verb: machine.VerbStart, App: "base", Cluster: true, By: "alice"}, "ok")
	c.node("n3").kill()
	c.run(time.Minute)
	base, myapp := baseSpec, myappSpec
	base.Together = []policy.App{"base", "myapp"}
	myapp.Together = base.Together
	c.applyAt("n1", base, myapp)
	c.run(10 * time.Second)
	c.wantOn("")
	c.order("n1", startInCluster, "ok")
	c.wantOn("n1")
}
