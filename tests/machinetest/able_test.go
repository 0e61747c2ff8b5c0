package machinetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/scope"
)

// without removes the app's command from the configuration of one node.
func (c *cluster) without(name node.Name) {
	c.conf = func(cfg *machine.Config) {
		for i := range cfg.Apps {
			cfg.Apps[i].Defined = cfg.Apps[i].Defined && cfg.Self != name
		}
	}
}

// Nobody waits for a node that can't run the app, and that node never claims the app.
func TestNodeWithoutTheCommandIsSkipped(t *testing.T) {
	start := func(without node.Name, nodes ...string) *cluster {
		c := newCluster(t, "n1@h", "n2@h", "n3@h")
		c.spec.Groups = [][]node.Name{{"n1@h"}, {"n2@h"}}
		c.without(without)
		for _, n := range c.nodes {
			n.boot()
		}
		c.run(8 * time.Second)
		c.starts(nodes...)
		return c
	}
	t.Run("first start", func(t *testing.T) {
		c := start("n1@h", "n2")
		c.runsOn(t, "n2")
	})
	t.Run("put first in the list while the app runs", func(t *testing.T) {
		c := start("n3@h", "n1", "n2", "n3")
		s := c.spec
		s.Groups = [][]node.Name{{"n3@h"}, {"n1@h"}, {"n2@h"}}
		c.node("n1").call(machine.Command{Verb: machine.VerbConfig, Apply: c.applied([]policy.Spec{s})})
		c.run(3 * time.Second)
		c.node("n1").kill()
		c.run(20 * time.Second)
		c.runsOn(t, "n2")
	})
}

// A node that can't write its state file can't start an app. The node releases an app that it fails to
// start, and takes over no app from other nodes.
func TestNodeWithAFullDiskStartsNoApp(t *testing.T) {
	t.Run("standby", func(t *testing.T) {
		c := threeNodes(t, often, "n1", "n2", "n3")
		c.node("n2").diskFull = true
		c.node("n1").kill()
		c.run(10 * time.Second)
		c.runsOn(t, "n3")
		c.node("n2").diskFull = false
		c.run(10 * time.Second)
		c.runsOn(t, "n2")
	})
	t.Run("better node that comes back", func(t *testing.T) {
		c := threeNodes(t, often, "n1", "n2", "n3")
		c.node("n1").kill()
		c.run(10 * time.Second)
		c.node("n1").diskFull = true
		c.node("n1").boot()
		c.run(8 * time.Second)
		before := c.records[policy.AppKey("myapp")].App.Owner
		c.node("n1").call(machine.Command{Verb: machine.VerbStart, App: "myapp"})
		c.run(time.Minute)
		c.runsOn(t, "n2")
		if now := c.records[policy.AppKey("myapp")].App.Owner; now != before {
			t.Errorf("its owner was %+v and is %+v", before, now)
		}
	})
	t.Run("the app that runs there is restarted there", func(t *testing.T) {
		c := threeNodes(t, often, "n1", "n2", "n3")
		c.node("n1").diskFull = true
		c.run(5 * time.Second)
		c.node("n1").crash("", false)
		c.run(5 * time.Second)
		c.runsOn(t, "n1")
	})
}

// Nobody waits for a better node that never leaves its barrier.
func TestNodeStuckInItsBarrierIsNotWaitedFor(t *testing.T) {
	c := newCluster(t, "n1@h", "n2@h", "n3@h")
	c.node("n1").sync = &policy.Sync{Mandatory: []node.Name{"gone@h"}, Timeout: policy.Infinite, Defined: true}
	for _, n := range c.nodes {
		n.boot()
	}
	c.run(8 * time.Second)
	c.starts("n2", "n3")
	c.run(10 * time.Second)
	c.runsOn(t, "n2")
}

// After a failed start a standby is left out for a while, not for ever.
func TestFailedStartExcludesANodeOnlyForAWhile(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2", "n3")
	c.node("n2").failStart = 1
	c.node("n1").kill()
	c.run(5 * time.Second)
	c.runsOn(t, "n3")
	c.run(time.Minute)
	c.runsOn(t, "n3") // a running app does not move to a node where its start has failed
	c.node("n3").kill()
	c.run(5 * time.Second)
	c.runsOn(t, "n2")
}

// If the app can start nowhere, the nodes keep trying, with growing pauses.
func TestPausesBetweenFailedStartsGrow(t *testing.T) {
	scope.Slow(t)
	c := threeNodes(t, policy.Restart{}, "n1", "n2")
	starts := 0
	c.see = func(s Seen) {
		if s.What == SeenStart && s.Node == "n2@h" {
			starts++
		}
	}
	c.node("n2").failStart = 1000
	c.node("n1").kill()
	c.run(time.Minute)
	if starts < 3 || starts > 5 {
		t.Errorf("%d starts in the first minute", starts)
	}
	starts = 0
	c.muted = true
	c.run(2 * time.Hour)
	if starts < 10 || starts > 16 {
		t.Errorf("%d starts in the next two hours", starts)
	}
	c.node("n2").failStart = 0
	c.run(11 * time.Minute)
	c.runsOn(t, "n2")
}

// The app could start nowhere for a long time, so all nodes have failed many times. When it runs again
// on one node, the others soon become standbys again.
func TestBackoffOfFailedNodesShrinksWhenTheAppRuns(t *testing.T) {
	scope.Slow(t)
	c := threeNodes(t, policy.Restart{}, "n1", "n2", "n3")
	for _, n := range c.nodes {
		n.failStart = 1000
	}
	c.node("n1").crash("", false)
	c.run(time.Hour)
	for _, n := range c.nodes {
		n.failStart = 0
	}
	c.starts("n1")
	c.run(11 * time.Second)
	c.runsOn(t, "n1")
	c.node("n1").kill()
	c.run(15 * time.Second)
	c.runsOn(t, "n2")
}

// The best node returns, and does not know yet that its disk is full.
func TestNoTakeoverWithAFullDisk(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	n1 := c.node("n1")
	n1.cut, n1.diskFull = true, true
	c.run(20 * time.Second)
	c.runsOn(t, "n2")
	before := c.records[appKey].App.Owner
	n1.cut = false
	n1.snapshot()
	c.run(20 * time.Second)
	if c.records[appKey].App.Owner != before {
		c.failWithTrace("the copy on n2 was stopped")
	}
}

// The app fails to start on all nodes for a while. An operator's start command must not end the retries.
func TestRetriesSurviveAStartByHand(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED: slow: make test SLOW=1")
	}
	for _, manual := range []bool{false, true} {
		t.Run(fmt.Sprint(manual), func(t *testing.T) {
			c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
			for _, n := range c.nodes {
				n.failStart = 1000
			}
			c.bootAll()
			c.run(5 * time.Second)
			if manual {
				c.starts("n1", "n2", "n3")
			}
			for _, n := range c.nodes {
				n.failStart = 0
			}
			c.run(30 * time.Minute)
			c.wantCopies(1)
		})
	}
}

// The app has failed to start on the best node. That node then misses the owner's heartbeats for a
// second.
func TestNoTakeoverAfterAFailedStart(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	n1 := c.node("n1")
	n1.failStart = 1000
	c.bootAll()
	c.run(time.Minute)
	c.runsOn(t, "n2")
	before := c.records[appKey].App.Owner
	n1.deafTo = c.node("n2")
	c.run(time.Second)
	n1.deafTo = nil
	c.run(20 * time.Second)
	if c.records[appKey].App.Owner != before {
		c.failWithTrace("the copy on n2 was stopped")
	}
}
