package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/scope"
)

// listed makes a cluster of n1, n2 and n3, with one app that has this list.
func listed(t *testing.T, list ...string) *cluster {
	c := newCluster(t, "n1@h", "n2@h", "n3@h")
	c.spec.Groups = groupsOf(list)
	for _, n := range c.nodes {
		n.boot()
	}
	c.run(8 * time.Second)
	return c
}

// apply gives the app another list while the nodes run.
func (c *cluster) apply(list ...string) {
	s := c.spec
	s.Groups = groupsOf(list)
	c.applySpec(s)
}

func (c *cluster) applySpec(s policy.Spec) {
	c.node("n1").call(machine.Command{Verb: machine.VerbConfig, Apply: c.applied([]policy.Spec{s})})
	c.run(5 * time.Second)
}

func (c *cluster) restart(name string) {
	c.node(name).kill()
	c.run(10 * time.Second)
	c.node(name).boot()
	c.run(time.Second)
	c.starts(name)
}

// returns lists the ways in which a node can become available for an app again.
var returns = map[string]func(c *cluster, n *testNode){
	"restarted": func(c *cluster, n *testNode) { c.restart(n.name.Base()) },
	"cut off": func(c *cluster, n *testNode) {
		n.cut = true
		c.run(10 * time.Second)
		n.cut = false
		n.snapshot()
	},
	"stopped and started": func(c *cluster, n *testNode) {
		n.call(machine.Command{Verb: machine.VerbStop, App: "myapp"})
		c.starts(n.name.Base())
	},
	"permitted": func(_ *cluster, n *testNode) {
		n.call(machine.Command{Verb: machine.VerbPermit, App: "myapp", Permitted: true})
	},
}

// An applied specification moves no running app. When the best node of the new list returns, it
// takes the app over.
func TestApplyMovesNothing(t *testing.T) {
	scope.Slow(t)
	all := []string{"n1", "n2", "n3"}
	for _, tc := range []struct {
		name     string
		play     func(c *cluster)
		list     []string // the initial node list
		on, best string   // where the app runs after play(), and the best node of the final list
	}{
		{"the list is reordered", func(c *cluster) {
			c.starts(all...)
			c.apply("n3", "n2", "n1")
		}, all, "n1", "n3"},
		{"a node that has it started is added first", func(c *cluster) {
			c.starts(all...)
			c.apply("n3", "n1", "n2")
		}, []string{"n1", "n2"}, "n1", "n3"},
		{"so is one, while the app starts", func(c *cluster) {
			c.node("n1").slowStart = 3 * time.Second
			c.starts(all...)
			c.apply("n3", "n1", "n2")
		}, []string{"n1", "n2"}, "n1", "n3"},
		{"the owner is removed", func(c *cluster) {
			c.starts(all...)
			c.apply("n2", "n3")
		}, all, "n1", "n2"},
		{"equals are equals no more", func(c *cluster) {
			c.starts(all...)
			c.apply("n3", "n1+n2")
		}, []string{"n1+n2+n3"}, "n1", "n3"},
		{"the list is changed back", func(c *cluster) {
			c.node("n1").kill()
			c.run(10 * time.Second)
			c.starts("n2", "n3")
			c.node("n1").boot()
			c.apply("n2", "n3", "n1")
			c.starts("n1")
			c.apply(all...)
		}, all, "n2", "n1"},
		{"takeovers are allowed", func(c *cluster) {
			never := c.spec
			never.Takeover = policy.Never
			c.applySpec(never)
			c.starts(all...)
			c.restart("n1")
			c.applySpec(c.spec)
		}, all, "n2", "n1"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			for how, comeBack := range returns {
				c := listed(t, tc.list...)
				tc.play(c)
				c.runsOn(t, tc.on)
				comeBack(c, c.node(tc.best))
				c.run(10 * time.Second)
				if on := c.alive(); len(on) != 1 || on[0] != tc.best {
					t.Errorf("%s was %s, and it runs on %v", tc.best, how, on)
				}
			}
		})
	}
}

// The app is local in the files, and distributed in the applied specification. The app must start again
// after a power failure.
func TestStartAtBootWorksWithOutdatedFiles(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), startedAtBoot(localApp))
	c.bootAll()
	c.stopAll()
	c.applyAt("n1", baseSpec, myappSpec)
	c.starts("n1", "n2", "n3")
	c.runsOn(t, "n1")
	c.powerOff()
	c.bootAll()
	c.run(10 * time.Minute)
	c.wantCopies(1)
}

// "config apply" removes an app, and then the nodes reboot with old files that still list it. The app
// must not start, because the nodes read the applied specification while they wait in the barrier.
func TestRemovedAppStaysRemoved(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), startedAtBoot(distributedApp(myappSpec)))
	c.sync = policy.Sync{Optional: []node.Name{"n1@h", "n2@h", "n3@h"}, Timeout: policy.Timeout(5 * time.Second), Defined: true}
	c.bootAll()
	c.stopAll()
	c.applyAt("n1", baseSpec)
	c.wantCopies(0)
	c.powerOff()
	c.node("n1").boot()
	c.node("n2").boot()
	c.run(2 * time.Second)
	c.node("n3").boot()
	c.run(time.Minute)
	c.stopAll()
	c.wantCopies(0)
}

// The app is local in the files, and the load command has made it distributed. The nodes restart one by
// one.
func TestLoadedAppStaysStartedAfterNodeRestarts(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), localApp)
	c.bootAll()
	my := myappSpec
	c.node("n1").call(machine.Command{Verb: machine.VerbLoad, App: "myapp", Spec: &my})
	c.run(time.Second)
	c.starts("n1", "n2", "n3")
	c.runsOn(t, "n1")
	c.apps[1].Start = true
	for _, n := range c.nodes {
		n.call(machine.Command{Verb: machine.VerbShutdown})
		c.run(time.Second)
		n.boot()
		c.run(time.Minute)
	}
	c.wantCopies(1)
}

// The power fails after all files were changed, but before they were applied. The nodes return one
// after the other.
func TestAppliedSpecBeatsNewFilesAfterAPowerFailure(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	c.applyAt("n1", specOf("myapp", "n3", "n2", "n1"))
	c.powerOff()
	c.apps[0].Spec = new(specOf("myapp", "n2", "n1", "n3"))
	for _, n := range c.nodes {
		n.boot()
		c.run(10 * time.Second)
		if n.exit != nil {
			t.Errorf("%s has ended: %s", n.name, n.exit.Reason)
		}
	}
	c.runsOn(t, "n3")
}

// The nodes boot with a new app in their files and --start. The log tells the operator to apply
// the files, and the operator does so.
func TestBootStartOfAnAppThatIsAppliedLater(t *testing.T) {
	scope.Slow(t)
	c := clusterWith(t, distributedApp(baseSpec))
	c.bootAll()
	c.applyAt("n1", baseSpec)
	c.powerOff()
	c.apps = append(c.apps, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	c.applyAt("n1", baseSpec, myappSpec)
	c.run(10 * time.Minute)
	c.wantCopies(1)
}

// A config apply overrides an earlier load command, even if the same files were applied before.
func TestRepeatedApplyReplacesALoad(t *testing.T) {
	withAndWithout(t, "an earlier apply", func(t *testing.T, earlier bool) {
		c := clusterWith(t, distributedApp(myappSpec))
		c.bootAll()
		if earlier {
			c.applyAt("n1", myappSpec)
		}
		c.node("n1").call(machine.Command{Verb: machine.VerbLoad, App: "myapp", Spec: new(specOf("myapp", "n3"))})
		c.run(time.Second)
		c.applyAt("n1", myappSpec)
		c.starts("n1", "n2")
		c.wantCopies(1)
	})
}

// n1 has missed a change. It is the first to write the specification into a new bucket.
func TestStaleNodeLosesAfterALostBucket(t *testing.T) {
	other := specOf("myapp", "n3", "n2")
	load := func(c *cluster) {
		c.node("n2").call(machine.Command{Verb: machine.VerbLoad, App: "myapp", Spec: &other})
		c.run(time.Second)
	}
	for name, miss := range map[string]func(c *cluster, n1 *testNode){
		"a load": func(c *cluster, n1 *testNode) {
			n1.disconnect()
			load(c)
		},
		"a load, and has restarted": func(c *cluster, n1 *testNode) {
			n1.kill()
			load(c)
		},
		"a rollback": func(c *cluster, n1 *testNode) {
			c.applyAt("n2", other)
			c.applyAt("n2", myappSpec)
			n1.disconnect()
			c.applyAt("n2", other)
		},
		"new files": func(c *cluster, n1 *testNode) {
			c.powerOff()
			for _, n := range c.nodes[1:] {
				n.files = []policy.Spec{other}
				n.boot()
			}
			c.run(10 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := clusterWith(t, distributedApp(myappSpec))
			c.bootAll()
			miss(c, c.node("n1"))
			c.leaveANewBucketToN1()
			c.wantBackWith(other)
		})
	}
}

// n2 and n3 remember more changes of the specification than the new bucket has, but their changes are
// older.
func TestSpecAppliedInANewBucketBeatsOlderSpecs(t *testing.T) {
	c := clusterWith(t, distributedApp(myappSpec))
	c.bootAll()
	c.node("n1").disconnect()
	c.applyAt("n2", specOf("myapp", "n2"))
	c.applyAt("n2", specOf("myapp", "n3"))
	c.leaveANewBucketToN1()
	c.applyAt("n1", specOf("myapp", "n1"))
	c.wantBackWith(specOf("myapp", "n1"))
}

func (c *cluster) leaveANewBucketToN1() {
	c.node("n2").disconnect()
	c.node("n3").disconnect()
	c.loseTheBucket()
	if c.node("n1").m == nil {
		c.node("n1").boot()
	}
	c.node("n1").reconnect()
}

// wantBackWith reconnects n2 and n3. They must stay up, and the cluster must use this spec.
func (c *cluster) wantBackWith(want policy.Spec) {
	c.t.Helper()
	for _, n := range c.nodes[1:] {
		if n.reconnect(); n.exit != nil {
			c.t.Errorf("%s has ended: %s", n.name, n.exit.Reason)
		}
	}
	if got := c.records[policy.ConfigKey()].Config.Spec("myapp"); got.Term() != want.Term() {
		c.t.Errorf("the cluster uses %s, want %s", got.Term(), want.Term())
	}
}

// n1 has returned and waits until the app has stopped on n2. Meanwhile n3 becomes the best node.
func TestApplyDuringATakeoverAddsNoMove(t *testing.T) {
	c := clusterWith(t, permanentApp(0))
	c.bootAll()
	c.node("n2").slowStop = 30 * time.Second
	c.node("n1").reboot()
	c.runsOn(t, "n2")
	c.applyAt("n1", specOf("myapp", "n3", "n1", "n2"))
	c.run(time.Minute)
	c.runsOn(t, "n1")
	c.node("n3").reboot()
	c.runsOn(t, "n3")
}

// n3 is better than the owner, but n2 is the best. n3 has its new session before it hears n2.
// It waits for n2, but not for ever.
func TestReturnOfTheSecondBestMovesNothing(t *testing.T) {
	for unheard, want := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		t.Run(unheard.String(), func(t *testing.T) {
			c := clusterWith(t, permanentApp(0))
			c.bootAll()
			c.applyAt("n1", specOf("myapp", "n2", "n3", "n1"))
			n3, before := c.node("n3"), c.records[appKey].App.Owner
			n3.disconnect()
			n3.cut, n3.deafTo = false, c.node("n2")
			n3.snapshot()
			c.run(unheard)
			n3.deafTo = nil
			c.run(time.Minute)
			if moved := c.records[appKey].App.Owner != before; moved != want {
				t.Errorf("the app has moved: %t, want %t", moved, want)
			}
		})
	}
}

// n3 returns, but n2 is the best node. Later n2 dies, which is no reason to move the app.
func TestReturnOfANodeMovesNoAppLater(t *testing.T) {
	c := clusterWith(t, permanentApp(0))
	c.bootAll()
	c.applyAt("n1", specOf("myapp", "n2", "n3", "n1"))
	c.node("n3").reboot()
	c.node("n2").kill()
	c.run(time.Minute)
	c.runsOn(t, "n1")
	c.node("n3").reboot()
	c.runsOn(t, "n3")
}

// n3 lets n2, which has equal priority, have the app. But only a node that has just returned takes an
// app over. So n2 does nothing, and the app is left over for n3.
func TestPermitAtAnEqualNodeIsAnswered(t *testing.T) {
	c := clusterWith(t, permanentApp(0))
	c.bootAll()
	c.applyAt("n1", specOf("myapp", "n2+n3", "n1"))
	c.node("n3").call(machine.Command{Verb: machine.VerbPermit, App: "myapp", Permitted: true})
	c.run(2 * time.Second)
	c.wantInTrace("n3 reply 1: ok")
	c.runsOn(t, "n3")
}
