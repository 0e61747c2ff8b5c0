package machinetest

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// These tests check that nothing but a start ends a stop, and that one operator does not undo the command of another.

func groupedSpecs() (base, myapp policy.Spec) {
	base, myapp = baseSpec, myappSpec
	base.Together = []policy.App{"base", "myapp"}
	myapp.Together = base.Together
	return base, myapp
}

func (c *cluster) stopOnEachNode() {
	for _, n := range []string{"n3", "n2", "n1"} {
		c.order(n, machine.Command{Verb: machine.VerbStop, App: "myapp", By: "bob"}, "ok")
	}
	c.run(time.Second)
	c.wantOn("")
}

func TestUngroupStartsNoStoppedApp(t *testing.T) {
	b, m := groupedSpecs()
	c := clusterWith(t, distributedApp(b), distributedApp(m))
	c.bootAll()
	c.order("n1", startInCluster, "ok")
	c.stopOnEachNode()
	c.applyAt("n1", baseSpec, myappSpec)
	c.run(10 * time.Second)
	c.wantOn("")
}

func TestGroupStartsNoStoppedApp(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), distributedApp(myappSpec))
	c.bootAll()
	c.order("n1", startInCluster, "ok")
	c.stopOnEachNode()
	b, m := groupedSpecs()
	c.applyAt("n1", b, m)
	c.run(10 * time.Second)
	c.wantOn("")
}

func TestStopReachesACutNodeAfterAStartOnOneNode(t *testing.T) {
	c := clusterWith(t, localApp)
	c.bootAll()
	c.order("n1", startInCluster, "ok")
	c.node("n3").disconnect()
	c.order("n1", stopInCluster, "ok")
	c.order("n1", machine.Command{Verb: machine.VerbStart, App: "myapp", By: "bob"}, "ok")
	c.node("n3").reconnect()
	c.wantOn("n1")
}

func TestTimedDrainDoesNotEndTheDrainOfAnotherOperator(t *testing.T) {
	c := running(t, nil)
	d := drain("n1")
	d.By, d.Reason = "alice", "bad disk"
	c.order("n2", d, "ok")
	d.By, d.Reason, d.For = "cron", "patch", 20*time.Second
	c.order("n3", d, "another command lasts longer")
	c.run(30 * time.Second)
	c.wantOn("n2")
}

func TestStartOnADrainedNodeKeepsTheStop(t *testing.T) {
	c := running(t, nil)
	c.order("n2", drain("n3"), "ok")
	c.order("n2", stopInCluster, "ok")
	c.order("n3", machine.Command{Verb: machine.VerbStart, App: "myapp", By: "carol"}, "no node can run the app")
	c.run(20 * time.Second)
	c.wantOn("")
	c.node("n1").reboot()
	c.wantOn("")
}

func TestStopOnOwnerLastsThroughALostBucket(t *testing.T) {
	withAndWithout(t, "a start in the cluster", func(t *testing.T, with bool) {
		c := clusterWith(t, distributedApp(myappSpec))
		c.bootAll()
		if with {
			c.order("n1", startInCluster, "ok")
		} else {
			c.starts("n1", "n2", "n3")
		}
		c.order("n1", machine.Command{Verb: machine.VerbStop, App: "myapp", By: "bob"}, "ok")
		c.run(time.Second)
		c.loseTheBucket()
		c.run(40 * time.Second)
		c.wantOn("")
	})
}

func TestTwoOperatorsLeaveNoHalfStoppedGroup(t *testing.T) {
	b, m := groupedSpecs()
	c := clusterWith(t, distributedApp(b), distributedApp(m))
	c.bootAll()
	c.order("n1", startInCluster, "ok")
	n2 := c.node("n2")
	n2.deaf, n2.late = true, 200*time.Millisecond // the answer to the first member's write is slow
	n2.call(startInCluster)
	c.run(20 * time.Millisecond)
	c.node("n3").call(stopInCluster)
	c.run(300 * time.Millisecond)
	n2.deaf = false
	n2.snapshot()
	c.run(20 * time.Second)
	c.wantTraced("n3 reply 1: ok")
	c.wantTraced("n2 reply 1: overtaken")
	c.wantOn("")
	c.applyAt("n1", baseSpec, myappSpec)
	c.run(10 * time.Second)
	c.wantOn("")
}

func TestGroupStopWhoseNodeDiesHoldsForAllMembers(t *testing.T) {
	b, m := groupedSpecs()
	c := clusterWith(t, distributedApp(b), distributedApp(m))
	c.bootAll()
	c.order("n1", startInCluster, "ok")
	c.node("n3").step(stopInCluster)
	c.node("n3").kill()
	c.run(20 * time.Second)
	c.wantOn("")
	c.wantWhy("n1", "stopped at")
	c.applyAt("n1", baseSpec, myappSpec)
	c.run(10 * time.Second)
	c.wantOn("")
}

func TestUngroupDoesNotRepeatAnAppThatHasEnded(t *testing.T) {
	b, m := groupedSpecs()
	b.OnCrashLoop, m.OnCrashLoop = policy.CrashStop, policy.CrashStop
	c := clusterWith(t, distributedApp(b), distributedApp(m))
	c.bootAll()
	c.order("n1", startInCluster, "ok")
	c.node("n1").crash("myapp", true)
	c.run(10 * time.Second)
	c.wantOn("")
	c.applyAt("n1", baseSpec, myappSpec)
	c.run(10 * time.Second)
	c.wantOn("")
}

func TestDamagedStopKeepsTheAppOffAfterAPowerFailure(t *testing.T) {
	forBothKinds(t, func(t *testing.T, app machine.AppConfig, _ string) {
		c := clusterWith(t, startedAtBoot(app))
		c.bootAll()
		c.order("n2", stopInCluster, "ok")
		c.powerOff()
		c.rev++
		c.put(policy.Record{Key: policy.Key{Kind: policy.KeyRun, Name: "myapp"}, Damaged: "not an order"})
		c.trace.Reset()
		c.bootAll()
		c.run(20 * time.Second)
		if strings.Contains(c.trace.String(), "START") {
			c.failWithTrace("the app has started")
		}
	})
}

// The file has a group that nobody has applied. A node that boots with it must not stop base together with myapp.
func TestUnappliedGroupSharesNoStop(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(baseSpec)), startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	c.applyAt("n1", baseSpec, myappSpec)
	c.order("n1", stopInCluster, "ok")
	b, m := groupedSpecs()
	c.node("n3").files = []policy.Spec{b, m}
	c.powerOff()
	c.node("n3").boot()
	c.run(time.Minute)
	if len(c.hosts("base")) != 1 {
		c.failWithTrace("base does not run")
	}
}

func TestStartOnAForbiddenNodeKeepsTheStop(t *testing.T) {
	c := running(t, nil)
	c.order("n3", machine.Command{Verb: machine.VerbPermit, App: "myapp"}, "ok")
	c.order("n2", stopInCluster, "ok")
	c.order("n3", machine.Command{Verb: machine.VerbStart, App: "myapp", By: "carol"}, "no node can run the app")
	c.node("n1").reboot()
	c.wantOn("")
}

func TestStartOfAnAppThatIsBeingRemovedGetsAnAnswer(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), distributedApp(myappSpec))
	c.bootAll()
	c.order("n1", startInCluster, "ok")
	c.order("n1", stopInCluster, "ok")
	c.node("n1").step(machine.Command{ID: 9, Verb: machine.VerbConfig, Apply: c.applied([]policy.Spec{baseSpec})})
	c.trace.Reset()
	c.node("n2").call(startInCluster)
	c.run(time.Minute)
	c.wantTraced("n2 reply 1")
}

func TestOldStartOfADistributedAppStartsNoLocalCopies(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), distributedApp(specOf("myapp", "n1")))
	c.bootAll()
	c.order("n1", startInCluster, "ok")
	c.order("n1", machine.Command{Verb: machine.VerbStop, App: "myapp", By: "bob"}, "ok")
	c.run(10 * time.Second)
	c.applyAt("n1", baseSpec)
	c.apps = []machine.AppConfig{distributedApp(baseSpec), localApp}
	for _, n := range c.nodes {
		n.reboot()
	}
	c.wantOn("")
	c.order("n1", startInCluster, "ok")
	c.wantOn("n1 n2 n3")
}

func TestStartDoesNotWaitForADependencyThatCanNotRun(t *testing.T) {
	forBothKinds(t, func(t *testing.T, app machine.AppConfig, _ string) {
		app.After = []policy.App{"db"}
		c := clusterWith(t, distributedApp(specOf("db", "n3")), app)
		c.bootAll()
		c.order("n1", startInCluster, "needed app not started")
		c.order("n1", machine.Command{Verb: machine.VerbStart, App: "db", Cluster: true, By: "bob"}, "ok")
		forced := drain("n3")
		forced.Force = true
		c.order("n1", forced, "ok")
		c.order("n1", startInCluster, "no node can run the app")
	})
}
