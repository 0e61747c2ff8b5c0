package machinetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/kit/scope"
)

// downFor runs the cluster for d. It returns for how long the app ran nowhere.
func (c *cluster) downFor(d time.Duration, runs func() bool) (down time.Duration) {
	const tick = 100 * time.Millisecond
	for ; d > 0; d -= tick {
		if c.run(tick); !runs() {
			down += tick
		}
	}
	return down
}

// A start that never returns counts as failed after a while. Then another node tries.
func TestHangingStartCountsAsFailed(t *testing.T) {
	for _, again := range []bool{false, true} {
		c := threeNodes(t, often)
		if again { // a restart on the same node, after a crash
			c.starts("n1", "n2", "n3")
		}
		c.node("n1").slowStart = 1000 * time.Hour
		if again {
			c.node("n1").crash("", false)
		} else {
			c.starts("n1", "n2", "n3")
		}
		c.run(6 * time.Minute)
		c.runsOn(t, "n2")
	}
}

// A node that writes its state file too slowly releases the app. It must not take the app again and
// again.
func TestNodeWithASlowDiskDoesNotKeepTakingTheApp(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2", "n3")
	n1 := c.node("n1")
	n1.kill()
	c.run(10 * time.Second)
	n1.diskSlow = 10 * time.Second
	n1.boot()
	c.run(15 * time.Second)
	c.starts("n1")
	if down := c.downFor(10*time.Minute, func() bool { return len(c.alive()) > 0 }); down > 10*time.Second {
		t.Errorf("the app ran nowhere for %v", down)
	}
	n1.diskSlow = 0
	c.run(30 * time.Second)
	c.runsOn(t, "n1")
}

// The owner rewrote a damaged record, but could not write the new epoch to its disk. So the owner can't
// restart the app when the app crashes.
func TestCrashedAppMovesIfItsEpochIsNotOnDisk(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2", "n3")
	c.node("n1").diskFull = true
	c.run(5 * time.Second)
	c.damage(appKey)
	c.run(5 * time.Second)
	c.runsOn(t, "n1")
	c.node("n1").crash("", false)
	c.run(20 * time.Second)
	c.runsOn(t, "n2")
}

// A node shuts down, and one of its apps needs minutes to stop. The other apps must not wait for
// that one.
func TestSlowStopDelaysNoOtherApp(t *testing.T) {
	c := manyApps(t, "quick", "slow")
	c.node("n1").slowStops = map[policy.App]time.Duration{"slow": 5 * time.Minute}
	c.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
	down := c.downFor(time.Minute, func() bool { return len(c.hosts("quick")) > 0 })
	if timeout := time.Duration(c.spec.Timeout); down < timeout-time.Second || down > timeout+time.Second {
		t.Errorf("it ran nowhere for %v, the Timeout is %v", down, timeout)
	}
}

// After a power failure all nodes start the app at boot. The first start fails on each, because
// something that the app needs comes a few seconds later.
func TestStartAtBootIsTriedAgain(t *testing.T) {
	c := threeNodes(t, policy.Restart{}, "n1", "n2", "n3")
	for _, n := range c.nodes {
		n.kill()
	}
	c.run(10 * time.Second)
	for _, n := range c.nodes {
		n.failStart = 1
		n.boot()
		n.call(machine.Command{Verb: machine.VerbStart, App: "myapp", AtBoot: true})
	}
	c.run(30 * time.Second)
	if on := c.alive(); len(on) != 1 {
		t.Errorf("it runs on %v", on)
	}
}

// The failover timeout is infinite, so the app waits for its dead owner. Then the bucket is lost.
// Commands must still move the app.
func TestCommandsEndAnInfiniteWaitAfterALostBucket(t *testing.T) {
	lose := func(t *testing.T) *cluster {
		c := threeNodesWith(t, func(s *policy.Spec) { s.Timeout = policy.Infinite }, often, "n1", "n2", "n3")
		c.node("n1").kill()
		c.run(time.Minute)
		c.records, c.rev, c.identity = map[policy.Key]policy.Record{}, 0, "bucket-2"
		for _, n := range c.nodes {
			if n.m != nil {
				n.snapshot()
			}
		}
		c.run(time.Minute)
		if on := c.alive(); len(on) != 0 {
			t.Fatalf("it runs on %v", on)
		}
		return c
	}
	t.Run("takeover", func(t *testing.T) {
		c := lose(t)
		c.node("n3").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
		c.run(10 * time.Second)
		c.runsOn(t, "n3")
	})
	t.Run("stop and start", func(t *testing.T) {
		c := lose(t)
		for _, n := range []string{"n2", "n3"} {
			c.node(n).call(machine.Command{Verb: machine.VerbStop, App: "myapp", All: true})
		}
		c.run(5 * time.Second)
		c.starts("n2", "n3")
		c.run(10 * time.Second)
		c.runsOn(t, "n2")
	})
}

// The session record of the owner is damaged, and no other node has ever read it.
func TestFailoverDespiteADamagedUnreadSession(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2", "n3")
	n1, others := c.node("n1"), []*testNode{c.node("n2"), c.node("n3")}
	n1.kill()
	c.run(10 * time.Second)
	for _, n := range others {
		n.call(machine.Command{Verb: machine.VerbPermit, App: "myapp"})
	}
	c.run(time.Second)
	for _, n := range others {
		n.deaf = true
	}
	n1.boot()
	c.starts("n1")
	c.run(4 * time.Second) // n1 waits one lease for the details of the others
	c.runsOn(t, "n1")
	n1.kill()
	c.damage(policy.NodeKey("n1@h"))
	for _, n := range others {
		n.deaf = false
		n.snapshot()
		n.call(machine.Command{Verb: machine.VerbPermit, App: "myapp", Permitted: true})
	}
	c.run(time.Minute)
	c.runsOn(t, "n2")
}

// A specification was applied while n3 was cut off. Then the records are lost, and n3 is the first
// to write them again. The applied specification must still be in use, and no node may exit.
func TestAppliedSpecSurvivesALostBucket(t *testing.T) {
	c := newCluster(t, "n1@h", "n2@h", "n3@h")
	for _, n := range c.nodes {
		n.boot()
	}
	c.run(8 * time.Second)
	c.starts("n1", "n2", "n3")
	n3 := c.node("n3")
	n3.cut = true
	c.run(10 * time.Second)
	s := c.spec
	s.Timeout = policy.Timeout(6 * time.Second)
	c.applySpec(s)
	n3.cut = false
	c.records, c.rev, c.identity = map[policy.Key]policy.Record{}, 0, "bucket-2"
	n3.snapshot()
	c.run(time.Second)
	c.node("n1").snapshot()
	c.node("n2").snapshot()
	c.run(time.Minute)
	for _, n := range c.nodes {
		if n.exit != nil {
			t.Errorf("%s ended with %d: %s", n.name, n.exit.Code, n.exit.Reason)
		} else if got := *n.m.Status().Apps[0].TimeoutMS; got != 6000 {
			t.Errorf("%s goes by the Timeout %v", n.name, got)
		}
	}
	c.runsOn(t, "n1")
}

// A node claims an app at the moment when it is told to shut down. Another of its apps needs long
// to stop.
func TestAppClaimedDuringShutdownMovesSoon(t *testing.T) {
	c := manyApps(t, "quick", "slow")
	n1 := c.node("n1")
	c.node("n3").call(machine.Command{Verb: machine.VerbStop, App: "quick", All: true})
	c.run(5 * time.Second)
	n1.slowStops = map[policy.App]time.Duration{"slow": 5 * time.Minute}
	n1.diskSlow = 200 * time.Millisecond // so the epoch is not on disk yet
	for _, n := range []string{"n1", "n2"} {
		c.node(n).call(machine.Command{Verb: machine.VerbStart, App: "quick"})
	}
	n1.call(machine.Command{Verb: machine.VerbShutdown})
	if down := c.downFor(time.Minute, func() bool { return len(c.hosts("quick")) > 0 }); down > 20*time.Second {
		t.Errorf("it ran nowhere for %v", down)
	}
}

// The cluster was built anew with other files while n3 was cut off. n3 must not overrule the
// others.
func TestOldNodeDoesNotOverruleANewCluster(t *testing.T) {
	c := newCluster(t, "n1@h", "n2@h", "n3@h")
	s := c.spec
	c.apps = []machine.AppConfig{{App: "myapp", Spec: &s, Defined: true, Type: policy.Temporary, Start: true}}
	for _, n := range c.nodes {
		n.boot()
	}
	c.run(8 * time.Second)
	applied := s
	applied.Timeout = policy.Timeout(6 * time.Second)
	c.applySpec(applied)
	n1, n2, n3 := c.node("n1"), c.node("n2"), c.node("n3")
	n1.kill()
	n2.kill()
	c.lost = true
	n3.step(machine.Viewed{View: policy.View{Lost: "no majority"}})
	c.run(time.Minute)

	other := s
	other.App = "new"
	c.apps = append(c.apps, machine.AppConfig{App: "new", Spec: &other, Defined: true, Type: policy.Temporary, Start: true})
	c.records, c.rev, c.identity, c.lost = map[policy.Key]policy.Record{}, 0, "bucket-2", false
	n1.memory, n2.memory = machine.Memory{}, machine.Memory{}
	n3.cut = true
	n1.boot()
	n2.boot()
	c.run(time.Minute)
	n3.cut = false
	n3.snapshot()
	c.run(time.Minute)
	if on := c.hosts("new"); len(on) != 1 {
		t.Errorf("the new app runs on %v", on)
	}
}

// The older node n2 can't read the record of the app "a", and does not count it among n1's apps. So n1
// and n2 choose each other for myapp.
func TestAppRunsEvenIfEqualNodesChooseEachOther(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(specOf("a", "n1"))), startedAtBoot(distributedApp(specOf("myapp", "n3", "n1+n2"))))
	c.bootAll()
	c.wantCopies(1)
	key := policy.AppKey("a")
	record := c.records[key]
	c.rev++
	record.Rev = c.rev
	c.records[key] = record
	for _, n := range c.nodes {
		seen := record
		if n.name == "n2@h" {
			seen = policy.Record{Key: key, Rev: c.rev, Newer: true}
		}
		n.later(machine.Viewed{View: policy.View{Identity: c.identity, Seq: c.rev, Records: []policy.Record{seen}}})
	}
	c.run(time.Second)
	c.node("n3").kill()
	c.run(10 * time.Minute)
	c.wantCopies(1)
}

// Somebody has purged the session record of a dead owner.
func TestFailoverDespiteAPurgedSessionRecord(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	c.powerOff()
	delete(c.records, policy.NodeKey("n1@h"))
	c.node("n2").boot()
	c.node("n3").boot()
	c.run(10 * time.Minute)
	c.wantCopies(1)
}

// The start hangs on all nodes but the last. The last node must get to try before any other node tries
// again.
func TestHangingStartsDoNotStarveAStandby(t *testing.T) {
	scope.Slow(t)
	for _, bad := range []int{2, 3} {
		t.Run(fmt.Sprint(bad), func(t *testing.T) {
			c := newCluster(t, "n1@h", "n2@h", "n3@h", "n4@h")
			c.apps = []machine.AppConfig{startedAtBoot(distributedApp(specOf("myapp", "n1", "n2", "n3", "n4")))}
			for _, n := range c.nodes[:bad] {
				n.slowStart = 6 * time.Minute
			}
			c.bootAll()
			good, minutes := c.nodes[bad], 0
			for ; minutes < 180 && len(good.runs) == 0; minutes++ {
				c.run(time.Minute)
			}
			if minutes > 5*bad+1 {
				t.Errorf("%d starts on %s after %d minutes", len(good.runs), good.name, minutes)
			}
		})
	}
}

// The --start of a local app has failed. The operator permits the app.
func TestPermitOfAFailedLocalAppIsAnswered(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), startedAtBoot(localApp))
	n1 := c.node("n1")
	n1.failStart = 1
	c.bootAll()
	answered := false
	c.see = func(s Seen) { answered = answered || s.What == SeenReply }
	n1.call(machine.Command{Verb: machine.VerbPermit, App: "myapp", Permitted: true})
	c.run(11 * time.Minute)
	if !answered {
		c.failWithTrace("permit has no answer")
	}
}

// The app does not run on the standby, so withdrawing the standby's permission has nothing to wait for.
func TestPermitFalseReturnsWhileNodesWaitForTheOwner(t *testing.T) {
	c := awaitingN1(t)
	answered := false
	c.see = func(s Seen) { answered = answered || s.What == SeenReply }
	c.node("n3").call(machine.Command{Verb: machine.VerbPermit, App: "myapp", Permitted: false})
	c.run(5 * time.Minute)
	if !answered {
		c.failWithTrace("permit false has no answer")
	}
}

// The app waits without limit for n1. That node returns with a full disk, and gets a start command.
func TestStartCommandIsAnsweredWhenOwnerReturnsWithAFullDisk(t *testing.T) {
	c := awaitingN1(t)
	n1 := c.node("n1")
	c.apps[0].Start, n1.diskFull = false, true
	n1.boot()
	n1.step(machine.DiskDoubted{})
	c.run(5 * time.Second)
	n1.step(machine.Command{ID: 91, Verb: machine.VerbStart, App: "myapp"})
	c.run(time.Minute)
	c.wantInTrace("n1 reply 91")
}

// The failover timeout of myapp is infinite. Its node can't finish its shutdown, because base is stuck.
func TestCommandsFreeAnAppFromANodeThatCannotStop(t *testing.T) {
	for name, command := range map[string]func(*cluster){
		"takeover":       func(c *cluster) { c.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"}) },
		"stop and start": func(c *cluster) { c.stopAll(); c.starts("n2", "n3") },
	} {
		t.Run(name, func(t *testing.T) {
			withAndWithout(t, "group", func(t *testing.T, with bool) {
				c := clusterWith(t, startedAtBoot(distributedApp(baseSpec)), startedAtBoot(distributedApp(myappSpec)), distributedApp(specOf("vip", "n1", "n2", "n3")))
				for _, a := range c.apps[1:] {
					if a.Spec.Timeout = policy.Infinite; with {
						a.Spec.Together = []policy.App{"vip", "myapp"}
					}
				}
				c.bootAll()
				n1 := c.node("n1")
				n1.slowStops = map[policy.App]time.Duration{"base": time.Hour}
				n1.step(machine.Stuck{Run: n1.runOf("base"), PID: 7})
				n1.call(machine.Command{Verb: machine.VerbShutdown})
				c.run(10 * time.Second)
				c.wantCopies(0)
				command(c)
				c.run(10 * time.Second)
				c.wantCopies(1)
			})
		})
	}
}

// n1 can't finish its shutdown, because base is stuck. Only the failover timeout of the head counts.
func TestNodeThatCannotStopPassesOnAGroupAfterTheHeadsTimeout(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(baseSpec)), startedAtBoot(distributedApp(myappSpec)), distributedApp(specOf("vip", "n1", "n2", "n3")))
	for _, a := range c.apps[1:] {
		a.Spec.Together = []policy.App{"vip", "myapp"}
	}
	c.apps[1].Spec.Timeout = policy.Infinite
	c.bootAll()
	n1 := c.node("n1")
	n1.slowStops = map[policy.App]time.Duration{"base": time.Hour}
	n1.step(machine.Stuck{Run: n1.runOf("base"), PID: 7})
	n1.call(machine.Command{Verb: machine.VerbShutdown})
	c.run(time.Minute)
	c.wantCopies(1)
}

func TestAppStaysOnItsNodeWhenTheQuorumReturns(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2", "n3")
	for _, n := range c.nodes {
		n.serverIsolated, n.readsNothing, n.cut = true, true, true
	}
	c.run(time.Minute)
	c.trace.Reset()
	for _, n := range c.nodes {
		n.cut = false
	}
	for _, name := range []string{"n3", "n2", "n1"} {
		c.node(name).serverIsolated = false
		c.node(name).snapshot()
		c.run(500 * time.Millisecond)
	}
	c.run(5 * time.Second)
	if c.runsOn(t, "n1"); strings.Count(c.trace.String(), "START") != 1 {
		t.Errorf("the app has moved:\n%s", c.trace.String())
	}
}
