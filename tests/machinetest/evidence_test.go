package machinetest

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// The store has lost the newest value of the app's record. One node was down when this value was
// written. It boots, and learns from a heartbeat that another node runs the app with a later epoch.
func TestOutdatedRecordStartsNoSecondCopy(t *testing.T) {
	c := threeNodesWith(t, func(s *policy.Spec) { s.Groups = [][]node.Name{{"n1@h"}, {"n3@h"}, {"n2@h"}} }, often)
	c.starts("n1", "n2", "n3")
	key := policy.AppKey("myapp")
	old := c.records[key] // n1 is the owner in this record
	c.node("n3").kill()
	c.run(time.Second)
	c.node("n1").kill()
	c.run(10 * time.Second)
	c.runsOn(t, "n2")
	c.records[key] = old
	c.node("n3").boot()
	c.run(3 * time.Second)
	c.starts("n3")
	c.run(c.lease.Grace - 10*time.Second) // the cluster fails the test if two instances run
	c.runsOn(t, "n2")
	last := c.node("n2").runs
	c.node("n2").kill()
	c.run(20 * time.Second)
	c.runsOn(t, "n3")
	for _, was := range last {
		for _, is := range c.node("n3").runs {
			if is.start.Epoch <= was.start.Epoch {
				t.Errorf("n3 runs it by epoch %d, n2 did by epoch %d", is.start.Epoch, was.start.Epoch)
			}
		}
	}
}

// An app must never be local on one node and distributed on others.
func TestAppIsNeverBothLocalAndDistributed(t *testing.T) {
	t.Run("a node that is cut off runs it as a local app", func(t *testing.T) {
		c := newCluster(t, "n1@h", "n2@h", "n3@h")
		c.apps = []machine.AppConfig{{App: "myapp", Defined: true, Type: policy.Temporary}}
		for _, n := range c.nodes {
			n.boot()
		}
		c.run(8 * time.Second)
		c.starts("n3")
		c.node("n3").cut = true
		c.run(10 * time.Second)
		s := policy.Spec{App: "myapp", Takeover: policy.Exclusive, OnCrashLoop: policy.CrashStop, Groups: [][]node.Name{{"n1@h"}, {"n2@h"}, {"n3@h"}}}
		c.node("n1").call(machine.Command{Verb: machine.VerbConfig, Apply: c.applied([]policy.Spec{s})})
		c.run(time.Second)
		c.starts("n1")
		c.run(time.Minute)
		if on := c.alive(); len(on) != 2 { // the app is local on both, and all nodes know that
			t.Errorf("it runs on %v", on)
		}
	})
	for _, cut := range []bool{false, true} {
		c := newCluster(t, "n1@h", "n2@h", "n3@h")
		c.spec.Groups = [][]node.Name{{"n1@h"}, {"n2@h"}}
		c.conf = func(cfg *machine.Config) {
			if cfg.Self == "n3@h" { // n3's config files do not list the app as distributed yet
				cfg.Apps = []machine.AppConfig{{App: "myapp", Defined: true, Type: policy.Temporary, Start: true}}
				cfg.Specification = c.applied(nil)
			}
		}
		c.node("n1").boot()
		c.node("n2").boot()
		c.run(8 * time.Second)
		c.starts("n1")
		c.node("n3").boot()
		c.node("n3").cut = cut
		for range 6000 {
			c.run(10 * time.Millisecond)
			if on := c.alive(); len(on) != 1 {
				t.Fatalf("n3 boots with old files, cut off %t: it runs on %v", cut, on)
			}
		}
	}
}

// The power fails after a new specification was applied. The files on the machines still have the
// old one.
func TestAppliedSpecBeatsOldFilesAfterAPowerFailure(t *testing.T) {
	c := newCluster(t, "n1@h", "n2@h", "n3@h")
	c.conf = func(cfg *machine.Config) { cfg.Apps[0].Start = true }
	for _, n := range c.nodes {
		n.boot()
	}
	c.run(8 * time.Second)
	s := c.spec
	s.Timeout = policy.Timeout(6 * time.Second)
	c.node("n1").call(machine.Command{Verb: machine.VerbConfig, Apply: c.applied([]policy.Spec{s})})
	c.run(time.Minute)
	for _, n := range c.nodes {
		n.kill()
	}
	c.run(10 * time.Second)
	for _, n := range c.nodes {
		n.boot()
	}
	c.run(time.Minute)
	c.runsOn(t, "n1")
	if got := *c.node("n2").m.Status().Apps[0].TimeoutMS; got != 6000 {
		t.Errorf("the Timeout is %v, applied was %v", got, s.Timeout)
	}
}

// An app becomes distributed while a node is cut off. That node still treats the app as local.
func TestNoLocalCopyBesideADistributedOne(t *testing.T) {
	my := specOf("myapp", "n2", "n3")
	for _, how := range []string{"load", "apply where the app is unknown", "apply where it was dropped", "started after the cut"} {
		t.Run(how, func(t *testing.T) {
			c := clusterWith(t, distributedApp(baseSpec), localApp)
			switch how {
			case "apply where the app is unknown":
				c.conf = func(cfg *machine.Config) {
					if cfg.Self == "n1@h" {
						cfg.Apps = cfg.Apps[:1]
					}
				}
			case "apply where it was dropped":
				c.apps[1] = distributedApp(my)
			}
			c.bootAll()
			if how == "apply where it was dropped" {
				c.applyAt("n1", baseSpec)
				c.apps[1] = localApp
				c.restart("n3")
			}
			if how != "started after the cut" {
				c.starts("n3")
			}
			c.node("n3").cut = true
			c.run(10 * time.Second)
			if how == "load" {
				c.node("n1").call(machine.Command{Verb: machine.VerbLoad, App: "myapp", Spec: &my})
				c.run(time.Second)
			} else {
				c.applyAt("n1", baseSpec, my)
			}
			c.starts("n2", "n3")
			c.run(time.Minute)
			if c.records[appKey].App != nil {
				c.wantCopies(1)
			}
		})
	}
}

// The store has lost the newest value of the app's record. A booting node reads the record before it
// hears the node that runs the app.
func TestBootWaitsForHeartbeats(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	old, n3 := c.records[appKey], c.node("n3")
	n3.kill()
	c.node("n1").kill()
	c.run(10 * time.Second)
	c.runsOn(t, "n2")
	c.records[appKey] = old
	n3.deafTo = c.node("n2")
	n3.boot()
	c.run(time.Second)
	n3.deafTo = nil
	c.run(time.Minute)
	c.runsOn(t, "n2")
	if got := c.records[appKey].App.Owner.Node; got == n3.name {
		c.failWithTrace("n3 has claimed by the outdated record")
	}
}

// An app is made local, and n3 is restarted to run a local copy. Then the operator rolls the change
// back.
func TestRollbackWaitsForTheLocalCopy(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), distributedApp(myappSpec))
	c.bootAll()
	c.applyAt("n1", baseSpec)
	c.apps[1] = startedAtBoot(localApp)
	n3 := c.node("n3")
	n3.reboot()
	c.runsOn(t, "n3")
	n3.slowStop = 4 * time.Second
	c.applyAt("n1", baseSpec, myappSpec)
	c.starts("n1")
	c.wantAtMostOneCopyFor(10 * time.Second)
}

// n3 runs a local app and is cut off. n1 does not know that app. n1 restarts and gets a config apply
// that makes the app distributed.
func TestApplyAtANodeWithoutTheAppStartsNoSecondCopy(t *testing.T) {
	withAndWithout(t, "a restart", func(t *testing.T, restarted bool) {
		c := clusterWith(t, distributedApp(baseSpec), localApp)
		c.conf = func(cfg *machine.Config) {
			if cfg.Self == "n1@h" {
				cfg.Apps = cfg.Apps[:1]
			}
		}
		c.bootAll()
		c.starts("n3")
		c.node("n3").disconnect()
		if restarted {
			c.node("n1").reboot()
		}
		c.applyAt("n1", baseSpec, specOf("myapp", "n2", "n3"))
		if c.records[policy.ConfigKey()].Config.Spec("myapp") == nil {
			return // n1 has refused the change, which is safe too
		}
		c.starts("n2")
		c.run(time.Minute)
		c.wantCopies(1)
	})
}

// A config apply makes the app distributed, and n1 restarts with --start. n1 learns that n3 still runs
// its local copy.
func TestRestartedNodeWaitsForTheLocalCopy(t *testing.T) {
	for name, files := range map[string][]policy.Spec{"old files": nil, "new files": {myappSpec}} {
		t.Run(name, func(t *testing.T) {
			c := stoppingLocalCopy(t)
			c.apps[1].Start, c.node("n1").files = true, files
			c.node("n1").reboot()
			c.wantAtMostOneCopyFor(time.Minute)
		})
	}
}

// The operator makes the app distributed, and rolls that back while the local copy on n3 is still
// stopping.
func TestRollbackMakesAStoppingAppLocalAgain(t *testing.T) {
	c := stoppingLocalCopy(t)
	c.applyAt("n1", baseSpec)
	c.run(time.Minute)
	c.starts("n3")
	if c.records[appKey].App != nil {
		c.failWithTrace("n3 treats myapp as distributed, but the specification does not have it")
	}
}

// n3 loses power while its local copy stops. The other nodes wait for n3, and their explanation must
// name n3.
func TestWhyNamesTheNodeWithTheLocalCopy(t *testing.T) {
	c := stoppingLocalCopy(t)
	c.node("n3").kill()
	c.run(time.Minute)
	c.starts("n1", "n2")
	c.run(10 * time.Second)
	for _, a := range c.node("n1").m.Status().Apps {
		if a.Name == "myapp" && (a.Cause != status.CauseProof || !strings.Contains(a.Error, "local instance on n3")) {
			c.failWithTrace("why does not tell of the local copy: " + whyLine(a))
		}
		if rule := explain.WhyOf(new(status.Document), &a).Rule; a.Name == "myapp" && !strings.Contains(rule, "regent forget n3@h") {
			t.Errorf("why names no command that helps: %s", rule)
		}
	}
}

// n1 restarts after the app became distributed. Then n1 misses n3's heartbeats for one second.
func TestRestartedNodeWaitsForASilentLocalCopy(t *testing.T) {
	c := stoppingLocalCopy(t)
	n1 := c.node("n1")
	c.apps[1].Start, n1.files = true, []policy.Spec{myappSpec}
	n1.reboot()
	n1.deafTo = c.node("n3")
	c.wantAtMostOneCopyFor(time.Second)
}

// n3 boots with --start for a local app, and is cut off while it waits for other nodes. Meanwhile the
// app becomes distributed, so n3 must not start a local copy.
func TestCutOffNodeStartsNoLocalCopyAfterItsBarrier(t *testing.T) {
	withAndWithout(t, "a cut", func(t *testing.T, cut bool) {
		c := clusterWith(t, distributedApp(baseSpec), startedAtBoot(localApp))
		c.bootAll()
		c.stopAll()
		n3 := c.node("n3")
		n3.sync = &policy.Sync{Optional: []node.Name{"gone@h"}, Timeout: policy.Timeout(time.Minute), Defined: true}
		n3.reboot()
		if cut {
			n3.disconnect()
		}
		c.applyAt("n1", baseSpec, myappSpec)
		c.starts("n1")
		c.runsOn(t, "n1")
		c.wantAtMostOneCopyFor(time.Minute)
	})
}

// rewrite changes the app's record, as somebody with the nats CLI can.
func (c *cluster) rewrite(change func(*policy.AppRecord)) {
	rec := *c.records[appKey].App
	change(&rec)
	c.rev++
	c.put(policy.Record{Key: appKey, App: &rec})
	c.settle()
}

// The record loses its owner and keeps its epoch. The owner does not see that at once.
func TestRecordThatLostItsOwnerStartsNoSecondCopy(t *testing.T) {
	for name, change := range map[string]func(*policy.AppRecord){
		"no owner":           func(rec *policy.AppRecord) { rec.Owner.Node = "" },
		"no owner, no epoch": func(rec *policy.AppRecord) { rec.Owner = policy.Slot{} },
		"another session":    func(rec *policy.AppRecord) { rec.Owner.Session = "garbage" },
	} {
		t.Run(name, func(t *testing.T) {
			c := threeNodes(t, often)
			c.starts("n1", "n2", "n3")
			c.node("n3").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
			c.run(5 * time.Second)
			c.runsOn(t, "n3")
			c.node("n3").cut = true
			c.rewrite(change)
			c.run(time.Minute) // the cluster fails the test if two instances run
			c.runsOn(t, "n1")
		})
	}
}

// The owner's session record is overwritten with a value from the node's earlier process. That looks
// like a proof of death, and the owner does not see the change.
func TestOldSessionRecordIsNoProofOfDeath(t *testing.T) {
	for _, state := range []policy.SessionState{policy.SessionLive, policy.SessionDead} {
		t.Run(string(state), func(t *testing.T) {
			c := threeNodes(t, often)
			c.starts("n1", "n2", "n3")
			key, owner := policy.NodeKey("n3@h"), c.node("n3")
			owner.call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
			c.run(5 * time.Second)
			c.runsOn(t, "n3")
			if state == policy.SessionLive { // an earlier damage that nobody has repaired
				raised := *c.records[appKey].App
				raised.Owner.Epoch, raised.High = raised.High+5, raised.High+5
				c.rev++
				c.put(policy.Record{Key: appKey, App: &raised})
				c.run(5 * time.Second)
			}
			old := *c.records[key].Node
			old.Process, old.Session, old.State = "earlier", "earlier", state
			owner.cut = true
			c.rev++
			c.put(policy.Record{Key: key, Node: &old})
			c.run(10 * time.Second) // the cluster fails the test if two instances run
			c.runsOn(t, "n1")
		})
	}
}

// The app's record names a session with an impossibly high revision. No session record could ever
// prove that the session has ended.
func TestImpossibleSessionRevisionCountsAsDamage(t *testing.T) {
	for name, change := range map[string]func(*policy.AppRecord){
		"owner": func(rec *policy.AppRecord) { rec.Owner.Session, rec.Owner.SRev = "garbage", 1<<60 },
		"next":  func(rec *policy.AppRecord) { rec.Next = policy.Slot{Node: "n2@h", Session: "garbage", SRev: 1 << 60} },
	} {
		t.Run(name, func(t *testing.T) {
			c := threeNodes(t, often)
			c.starts("n1", "n2", "n3")
			c.rewrite(change)
			c.run(time.Second)
			c.runsOn(t, "n1")
			c.node("n1").kill()
			c.run(time.Minute)
			c.runsOn(t, "n2")
		})
	}
}

// n3 has restarted with the new file, n1 has not.
func TestStatusShowsThatAnAppBecameLocal(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), distributedApp(specOf("myapp", "n2", "n3")))
	c.bootAll()
	c.applyAt("n1", baseSpec)
	c.apps[1] = localApp
	c.restart("n3")
	c.starts("n3")
	c.run(30 * time.Second)
	apps := c.node("n1").m.Status().Apps
	if got := apps[len(apps)-1]; got.Name != "myapp" || !got.Local() || got.State != status.AppRunning || got.Error != "" {
		t.Errorf("n1 says %+v", got)
	}
}
