package machinetest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
)

// What the nodes find while n1 has the data.
var (
	ownData        = appdata.Report{State: appdata.Fit, IsCopy: true, Since: 1, Start: 1, Holder: "n1@h", Holds: true}
	ownDataIn040   = appdata.Report{State: appdata.Fit, IsCopy: true, Since: 1, Start: 1}
	incompleteCopy = appdata.Report{State: appdata.Fit, IsCopy: true, Since: 1, Start: 1, Holder: "n1@h", Incomplete: true}
)

func (n *testNode) findsData(r appdata.Report) { n.step(machine.DataChecked{App: "myapp", Report: r}) }

// heldByN1 runs myapp on the first of three voters. The others have incomplete copies.
func heldByN1(t *testing.T, changes ...func(*cluster)) *cluster {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.voters, c.apps[0].HasData = 3, true
	for _, change := range changes {
		change(c)
	}
	for i, found := range []appdata.Report{ownData, incompleteCopy, incompleteCopy} {
		c.nodes[i].boot()
		c.nodes[i].findsData(found)
	}
	c.run(10 * time.Second)
	c.wantOn("n1")
	return c
}

// wantN1GivenUpAfter allows two seconds more or less.
func (c *cluster) wantN1GivenUpAfter(d time.Duration) {
	c.t.Helper()
	c.run(d - 2*time.Second)
	c.wantOn("")
	c.run(4 * time.Second)
	n2 := c.node("n2")
	if start := n2.runs[n2.runOf("myapp")].start; start.GivenUp.Holder != "n1@h" {
		c.t.Errorf("the start has given up %q", start.GivenUp.Holder)
	}
}

func TestALostHolderIsReplacedAsFastAsWithoutData(t *testing.T) {
	for _, timeout := range []time.Duration{0, time.Second, 10 * time.Second} {
		downtime := func(hasData bool) time.Duration {
			c := heldByN1(t, func(c *cluster) { c.apps[0].HasData, c.apps[0].Spec.Timeout = hasData, policy.Timeout(timeout) })
			c.node("n1").kill()
			lost := c.now
			for len(c.alive()) == 0 && c.now.Sub(lost) < time.Minute {
				c.run(tickEvery)
			}
			c.wantOn("n2")
			return c.now.Sub(lost)
		}
		if with, without := downtime(true), downtime(false); with != without {
			t.Errorf("timeout %v: the failover takes %v with data, and %v without", timeout, with, without)
		}
	}
}

// Node n2 stays up, so only the missing majority tells it that the cluster was down.
func TestAnAppWaitsForItsHolderAfterAnOutageOfTheMajority(t *testing.T) {
	withAndWithout(t, "its return", func(t *testing.T, returns bool) {
		c := heldByN1(t)
		c.node("n1").kill()
		c.node("n3").kill()
		c.run(time.Minute)
		c.node("n3").boot()
		c.node("n3").findsData(incompleteCopy)
		if !returns {
			c.wantN1GivenUpAfter(5 * time.Minute)
			return
		}
		c.run(time.Minute)
		c.wantOn("")
		c.node("n1").boot()
		c.node("n1").findsData(ownData)
		c.run(10 * time.Second)
		c.wantOn("n1")
	})
}

func TestAStalledStoreIsNoOutage(t *testing.T) {
	c := heldByN1(t)
	c.node("n1").kill()
	c.stall(2 * time.Minute)
	c.thaw(15 * time.Second)
	c.wantOn("n2")
}

func TestAnAppWaitsForItsHolderAfterAProofOfDeath(t *testing.T) {
	withAndWithout(t, "its return", func(t *testing.T, returns bool) {
		c := heldByN1(t, func(c *cluster) { c.node("n3").host = c.node("n1").host })
		c.node("n1").kill()
		if !returns {
			c.wantN1GivenUpAfter(20 * time.Second)
			return
		}
		c.run(15 * time.Second)
		c.node("n1").boot()
		c.run(time.Minute) // it has not looked at its data yet
		c.wantOn("")
		c.node("n1").findsData(ownData)
		c.run(time.Second)
		c.wantOn("n1")
	})
}

// That version names no holder, and leaves no final stamp.
func TestOnlyStopCopyDrainStartLeavesAHolderOf040(t *testing.T) {
	withAndWithout(t, "a last copy", func(t *testing.T, copied bool) {
		c := heldByN1(t)
		c.node("n1").findsData(ownDataIn040)
		c.order("n2", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "lose")
		c.order("n2", stopInCluster, "ok")
		earlier, later := incompleteCopy, incompleteCopy // both have the last stamp
		earlier.Copied, later.Copied = 1, 1<<60
		c.node("n2").findsData(earlier)
		want := "n1"
		if copied {
			c.node("n3").findsData(later)
			want = "n3"
		}
		c.order("n2", drain("n1"), "ok")
		c.node("n2").call(startInCluster)
		c.run(10 * time.Second)
		c.order("n2", undrain("n1"), "ok")
		c.run(time.Second)
		c.wantInTrace(want + " START myapp normal from= epoch=2")
	})
}

// The others ignore the new process until they suspect the old one. The lease may end before its next heartbeat.
func TestAHolderThatHasRestartedIsNotLost(t *testing.T) {
	c := heldByN1(t, func(c *cluster) { c.lease.Heartbeat = time.Second })
	n1 := c.node("n1")
	n1.kill()
	c.run(1500 * time.Millisecond)
	n1.host, n1.deaf = policy.Host{}, true // no proof of death, and no early heartbeat
	n1.boot()
	n1.findsData(ownData)
	c.run(3 * time.Second)
	n1.deaf = false
	n1.snapshot()
	c.run(10 * time.Second)
	c.wantTracedTimes(0, "n2 START")
	c.wantOn("n1")
}

// The holder has restarted the app while the store did not answer, so the record still has the final stamp.
func TestAnOutdatedFinalStampStaysOutdatedWhenTheHolderLeaves(t *testing.T) {
	c := heldByN1(t)
	final, restarted := incompleteCopy, ownData
	final.Incomplete, final.Final = false, true
	restarted.Start++
	c.node("n2").findsData(final)
	c.node("n1").findsData(restarted)
	c.run(time.Second)
	c.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
	c.wantN1GivenUpAfter(5 * time.Minute)
}

func TestAStartCommandNeverGivesUpTheHolder(t *testing.T) {
	c := heldByN1(t)
	c.order("n2", stopInCluster, "ok")
	c.node("n1").kill()
	c.run(10 * time.Second)
	c.order("n2", startInCluster, "waits for its data")
	c.run(6 * time.Minute)
	c.wantOn("")
}

// A service stays on such a node for as long as the others have only incomplete copies.
func TestAJobStartsBesideAServiceWhoseNodeHasLeftTheList(t *testing.T) {
	g, _, _ := bootJob(t)
	g.order("n2", everywhere(machine.VerbStop, "myapp"), "ok")
	var specs []policy.Spec
	for _, a := range g.apps {
		spec := *a.Spec
		spec.Groups = groupsOf([]string{"n2", "n3"})
		specs = policy.PutSpec(specs, spec)
	}
	g.applyAt("n2", specs...)
	g.order("n2", everywhere(machine.VerbStart, "myapp"), "ok")
	g.wantOn("n1")
}

// Redis writes its file when it stops, which is just before its first start as an app.
func TestAFirstStartWaitsForASecondLookOfABetterNode(t *testing.T) {
	withAndWithout(t, "files that come late", func(t *testing.T, filesCome bool) {
		c := clusterWith(t, distributedApp(myappSpec))
		c.apps[0].HasData = true
		for i, blank := range []int{1, 0, 0} {
			c.nodes[i].boot()
			c.nodes[i].findsData(appdata.Report{State: appdata.Fit, Blank: blank})
		}
		c.run(10 * time.Second)
		c.node("n2").call(startInCluster)
		c.run(2 * time.Second)
		want := "n2"
		if filesCome {
			c.node("n1").findsData(appdata.Report{State: appdata.Fit})
			want = "n1"
		}
		c.run(2 * time.Second)
		c.wantInTrace(want + " START myapp normal from= epoch=1")
	})
}

// The chosen node can't start the service, so the holder of the service's data must not wait for it.
func TestAServiceStartsOnItsHolderAlthoughItsJobWasAcceptedElsewhere(t *testing.T) {
	t.Run("it waits for the holder", func(t *testing.T) { startBesideAcceptedJob(t, func(*cluster) {}) })
	t.Run("it has no permit", func(t *testing.T) {
		startBesideAcceptedJob(t, func(c *cluster) {
			c.order("n2", machine.Command{Verb: machine.VerbPermit, App: "myapp"}, "ok")
			c.node("n2").findsData(appdata.Report{State: appdata.Fit, IsCopy: true, Since: 1, Start: 1, Holder: "n1@h", Final: true})
		})
	})
}

func startBesideAcceptedJob(t *testing.T, bar func(*cluster)) {
	c := heldByN1(t, func(c *cluster) {
		job := startedAtBoot(distributedApp(specOf("dump", "n1", "n2", "n3")))
		job.Spec.Schedule = policy.Schedule{Cron: "@daily", Timeout: policy.Duration(time.Second)}
		job.HasData = true
		c.apps = append(c.apps, job)
		for _, a := range c.apps {
			a.Spec.Together = []policy.App{"myapp", "dump"}
		}
	})
	elsewhere := appdata.Report{State: appdata.Unfit, Problem: "the next start is on n2", Holder: "n2@h", Chosen: true}
	c.node("n2").step(machine.DataChecked{App: "dump", Report: appdata.Report{State: appdata.Fit, Holder: "n2@h", Chosen: true, Accepted: true}})
	c.node("n3").step(machine.DataChecked{App: "dump", Report: elsewhere})
	bar(c)
	c.node("n1").kill()
	c.node("n1").boot()
	c.node("n1").findsData(ownData)
	c.node("n1").step(machine.DataChecked{App: "dump", Report: elsewhere})
	c.run(time.Minute)
	c.wantOn("n1")
}

// The service needs no data, so it runs on. Its move would start the job on an incomplete copy.
func TestAServiceStaysWhereItsJobHasLostItsData(t *testing.T) {
	c := heldByN1(t, func(c *cluster) {
		c.apps[0].Spec.Schedule = policy.Schedule{Cron: "@daily", Timeout: policy.Duration(time.Second)}
		c.apps = append(c.apps, startedAtBoot(distributedApp(specOf("vip", "n1", "n2", "n3"))))
		for _, a := range c.apps {
			a.Spec.Together = []policy.App{"vip", "myapp"}
		}
	})
	wantServiceOn := func(want string) {
		t.Helper()
		if got := c.hosts("vip"); !slices.Equal(got, []string{want}) {
			c.failWithTrace(fmt.Sprintf("the service runs on %v, want %s", got, want))
		}
	}
	c.node("n1").kill()
	c.node("n1").boot()
	c.node("n1").findsData(appdata.Report{State: appdata.Unfit, Problem: "/data is empty or missing", Holder: "n1@h"})
	c.run(10 * time.Minute)
	wantServiceOn("n1")
	doc := c.document("n2")
	if v := explain.Check(&doc); v.Level != explain.AppDown {
		t.Errorf("the job has no data: %+v", v)
	}
	take := machine.Command{Verb: machine.VerbTakeover, App: "vip"}
	c.order("n2", take, "--lose-data")
	take.LoseData = true
	c.order("n2", take, "ok")
	c.run(10 * time.Second)
	wantServiceOn("n2")
	c.wantOn("n2")
}
