package machinetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/scope"
)

// damage writes garbage into a record.

func (c *cluster) damage(key policy.Key) {
	c.rev++
	c.put(policy.Record{Key: key, Damaged: "garbage"})
	c.settle()
}

var appKey = policy.AppKey("myapp")

// most runs the cluster for d and returns the highest number of instances that ran at the same time.
func (c *cluster) most(d time.Duration) (most int) {
	for range d / (100 * time.Millisecond) {
		c.run(100 * time.Millisecond)
		most = max(most, len(c.alive()))
	}
	return most
}

// An app may take long to stop, for whatever reason. It must not start elsewhere before it is gone.
func TestDamageDuringAStopStartsNoSecondCopy(t *testing.T) {
	for name, stop := range map[string]func(c *cluster){
		"not permitted any more": func(c *cluster) { c.node("n1").call(machine.Command{Verb: machine.VerbPermit, App: "myapp"}) },
		"its node shuts down":    func(c *cluster) { c.node("n1").call(machine.Command{Verb: machine.VerbShutdown}) },
		"taken over":             func(c *cluster) { c.node("n3").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"}) },
	} {
		for _, old := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				c := threeNodes(t, often)
				c.node("n1").old = old
				c.starts("n1", "n2", "n3")
				c.runsOn(t, "n1")
				c.node("n1").slowStop = 20 * time.Second
				stop(c)
				c.run(time.Second)
				c.damage(appKey)
				if n := c.most(time.Minute); n > 1 {
					t.Errorf("%d instances at once\n%s", n, c.trace.String())
				}
				if len(c.alive()) != 1 {
					t.Errorf("it runs on %v", c.alive())
				}
			})
		}
	}
}

// The owner runs an older version, and its app waits for a restart after a crash. A newer node has
// rewritten the damaged record and runs the app.
func TestOldOwnerDoesNotRestartBesideNewer(t *testing.T) {
	c := threeNodes(t, policy.Restart{Max: 3, Within: time.Hour, Backoff: 20 * time.Second})
	for _, n := range c.nodes {
		n.old = true
	}
	c.starts("n1", "n2", "n3")
	c.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
	c.run(5 * time.Second)
	c.runsOn(t, "n2")
	c.node("n1").old, c.node("n3").old = false, false // upgraded
	c.node("n2").crash("", false)
	c.run(time.Second)
	c.damage(appKey)
	if n := c.most(time.Minute); n != 1 {
		t.Errorf("%d instances at once\n%s", n, c.trace.String())
	}
}

// A node remembers what it has read of a record, and acts on that after the record is damaged or
// lost.
func TestDamagedRecordIsRemembered(t *testing.T) {
	lose := func(c *cluster) {
		c.records, c.rev, c.identity = map[policy.Key]policy.Record{}, 0, "bucket-2"
		for _, n := range c.nodes {
			if n.m != nil {
				n.snapshot()
			}
		}
	}
	for name, harm := range map[string]func(*cluster){"record damaged": func(c *cluster) { c.damage(appKey) }, "bucket lost": lose} {
		t.Run("stopped: "+name, func(t *testing.T) {
			c := threeNodes(t, often, "n1", "n2", "n3")
			c.node("n1").call(machine.Command{Verb: machine.VerbStop, App: "myapp"})
			c.run(time.Minute)
			harm(c)
			if n := c.most(time.Minute); n > 0 {
				t.Errorf("it was stopped, and runs on %v", c.alive())
			}
			c.starts("n1", "n2", "n3")
			c.run(10 * time.Second)
			c.runsOn(t, "n1")
		})
	}
	t.Run("its dead owner is waited for without an end", func(t *testing.T) {
		c := threeNodesWith(t, func(s *policy.Spec) { s.Timeout = policy.Infinite }, often, "n1", "n2", "n3")
		c.node("n1").kill()
		c.run(time.Minute)
		c.damage(appKey)
		if n := c.most(time.Minute); n > 0 {
			t.Errorf("it runs on %v", c.alive())
		}
		c.node("n1").boot()
		c.run(10 * time.Second)
		c.starts("n1")
		c.run(10 * time.Second)
		c.runsOn(t, "n1")
	})
}

// All nodes were down. The session record of the dead owner is damaged, and no node remembers it.
func TestFailoverDespiteTheOwnersDamagedSession(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2", "n3")
	c.runsOn(t, "n1")
	for _, n := range c.nodes {
		n.kill()
	}
	c.damage(policy.NodeKey("n1@h"))
	c.run(10 * time.Second)
	c.node("n2").boot()
	c.node("n3").boot()
	c.run(10 * time.Second)
	c.starts("n2", "n3")
	c.run(30 * time.Second)
	c.runsOn(t, "n2")
}

// A node restores its own damaged session record. Its apps keep running.
func TestNodeRepairsItsOwnSessionRecord(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2", "n3")
	c.runsOn(t, "n1")
	for range 5 {
		c.damage(policy.NodeKey("n1@h"))
		c.run(10 * time.Second)
	}
	if rec := c.records[appKey].App; rec.Owner.Node != "n1@h" || rec.Owner.Epoch != 1 {
		t.Errorf("the app was stopped: %+v\n%s", rec, c.trace.String())
	}
}

// A local app becomes distributed while it runs, or could start, on a node that does not know this
// yet.
func TestMakingALocalAppDistributedStartsNoSecondCopy(t *testing.T) {
	locals := func(t *testing.T) *cluster {
		c := newCluster(t, "n1@h", "n2@h", "n3@h")
		c.spec.Groups = [][]node.Name{{"n2@h"}, {"n1@h"}, {"n3@h"}}
		c.apps = []machine.AppConfig{{App: "myapp", Defined: true, Type: policy.Temporary}}
		for _, n := range c.nodes {
			n.boot()
		}
		c.run(8 * time.Second)
		return c
	}
	apply := func(c *cluster) machine.Command {
		return machine.Command{ID: 91, Verb: machine.VerbConfig, Apply: c.applied([]policy.Spec{c.spec})}
	}
	t.Run("it is started at the same moment, and stops slowly", func(t *testing.T) {
		c := locals(t)
		c.node("n1").slowStop = 20 * time.Second
		c.node("n1").step(machine.Command{ID: 92, Verb: machine.VerbStart, App: "myapp"})
		c.node("n2").step(apply(c))
		c.settle()
		c.run(time.Second)
		c.node("n2").call(machine.Command{Verb: machine.VerbStart, App: "myapp"})
		if n := c.most(time.Minute); n != 1 {
			t.Errorf("%d instances at once\n%s", n, c.trace.String())
		}
		c.runsOn(t, "n2")
	})
	t.Run("its node is cut off, and the others were restarted", func(t *testing.T) {
		c := locals(t)
		c.starts("n1")
		c.node("n1").cut = true
		c.node("n1").step(machine.Viewed{View: policy.View{Lost: "cut"}})
		for _, n := range []string{"n2", "n3"} {
			c.node(n).kill()
			c.run(5 * time.Second)
			c.node(n).boot()
			c.run(10 * time.Second)
		}
		c.node("n2").call(apply(c))
		c.run(5 * time.Second)
		c.node("n2").call(machine.Command{Verb: machine.VerbStart, App: "myapp"})
		c.run(5 * time.Second)
		c.node("n3").call(machine.Command{Verb: machine.VerbStart, App: "myapp"})
		if n := c.most(time.Minute); n < 1 || c.records[appKey].App != nil {
			t.Errorf("it was made distributed, and runs on %v\n%s", c.alive(), c.trace.String())
		}
	})
}

// An instance passes its epoch to other systems, so status must show the epoch that the instance got.
func TestStatusShowsTheEpochOfTheInstance(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2", "n3")
	given := c.records[appKey].App.High
	check := func(after string) {
		c.run(10 * time.Second)
		for _, n := range c.nodes {
			if a := n.m.Status().Apps[0]; a.State != status.AppRunning || a.Epoch != given {
				t.Errorf("after %s, %s says: %s with epoch %d", after, n.name, a.State, a.Epoch)
			}
		}
	}
	for _, epoch := range []policy.Epoch{50, 2, policy.EpochMax - 1} {
		rec := *c.records[appKey].App
		rec.High, rec.Owner.Epoch = epoch, epoch
		c.rev++
		c.put(policy.Record{Key: appKey, App: &rec})
		check(fmt.Sprint("epoch ", epoch))
	}
	c.damage(appKey)
	check("garbage")
}

// The app runs on n2, since it can't start on n1. After the bucket is lost, the next start must not be
// treated as the app's first start.
func TestFailedStartAfterALostBucketTriesTheNextNode(t *testing.T) {
	scope.Slow(t)
	c := threeNodes(t, policy.Restart{}, "n1", "n2", "n3")
	c.node("n1").failStart = 1000
	c.node("n1").crash("", false)
	c.run(time.Minute)
	c.runsOn(t, "n2")
	c.loseTheBucket()
	c.run(20 * time.Minute)
	c.wantCopies(1)
}

// The bucket is lost after the start from --start was recorded, but before any node was permitted to
// claim.
func TestBootStartSurvivesALostBucketBeforeTheFirstClaim(t *testing.T) {
	scope.Slow(t)
	withAndWithout(t, "a lost bucket", func(t *testing.T, lost bool) {
		c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
		for _, n := range c.nodes {
			n.denied = true
		}
		c.bootAll()
		if lost {
			c.loseTheBucket()
		}
		c.run(time.Minute)
		c.node("n1").call(machine.Command{Verb: machine.VerbPermit, App: "myapp", Permitted: true})
		c.starts("n1")
		c.run(10 * time.Minute)
		c.wantCopies(1)
	})
}

// n1 has missed the config apply that added the app. n1 comes back just when the bucket is lost.
func TestLatestApplySurvivesALostBucket(t *testing.T) {
	scope.Slow(t)
	withAndWithout(t, "an earlier apply", func(t *testing.T, earlier bool) {
		c := clusterWith(t, distributedApp(baseSpec), localApp)
		c.bootAll()
		if earlier {
			c.applyAt("n2", baseSpec)
		}
		c.node("n1").disconnect()
		c.applyAt("n2", baseSpec, specOf("myapp", "n2", "n3"))
		c.starts("n2", "n3")
		c.runsOn(t, "n2")
		c.node("n1").cut = false
		c.loseTheBucket()
		c.run(10 * time.Minute)
		c.wantCopies(1)
	})
}

// After the bucket is lost, n2 and n3 still remember the specification that the load command set.
func TestLoadedAppSurvivesALostBucket(t *testing.T) {
	withAndWithout(t, "a restart", func(t *testing.T, restart bool) {
		c := clusterWith(t, distributedApp(baseSpec), localApp)
		c.bootAll()
		c.node("n2").call(machine.Command{Verb: machine.VerbLoad, App: "myapp", Spec: new(myappSpec)})
		c.run(time.Second)
		c.starts("n1", "n2", "n3")
		c.wantCopies(1)
		if restart {
			c.loseTheBucketWhileN1Restarts()
		} else {
			c.loseTheBucket()
		}
		c.run(2 * time.Minute)
		c.wantCopies(1)
	})
}

// n1 boots with old config files and --start. Heartbeats tell it that n2 and n3 use another
// specification.
func TestOldFilesStartNoLocalCopyAfterALostBucket(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), localApp)
	c.bootAll()
	c.applyAt("n2", baseSpec, myappSpec)
	c.starts("n1", "n2", "n3")
	c.apps[1].Start = true
	c.loseTheBucketWhileN1Restarts()
	c.run(time.Minute)
	for _, r := range c.node("n1").runs {
		if r.start.App == "myapp" && r.start.Session == "" {
			c.failWithTrace("n1 has run myapp as a local app")
		}
	}
}

// No node has used the specification since booting, and the first writes that repair the record are
// lost.
func TestDamagedSpecIsRepairedAtAColdStart(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	c.powerOff()
	c.damage(policy.ConfigKey())
	for _, n := range c.nodes {
		n.lose = 1000
	}
	c.bootAll()
	c.run(time.Minute)
	for _, n := range c.nodes {
		n.lose = 0
	}
	c.run(time.Minute)
	c.wantCopies(1)
}
