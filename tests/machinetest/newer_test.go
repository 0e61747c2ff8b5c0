package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// An app uses a feature that only newer nodes know. They run the app among themselves, and don't
// wait for an older node that is first in the list. The older node touches nothing.
func TestNewerNodesDoNotWaitForOlderOnes(t *testing.T) {
	c := newCluster(t, "n1@h", "n2@h", "n3@h")
	c.spec.Groups = [][]node.Name{{"n1@h"}, {"n2@h"}, {"n3@h"}}
	c.node("n1").old = true
	for _, n := range c.nodes {
		n.boot()
		n.call(machine.Command{Verb: machine.VerbStart, App: c.spec.App})
	}
	c.run(8 * time.Second)
	c.runsOn(t, "n1")
	c.node("n1").kill()
	c.run(10 * time.Second)
	c.runsOn(t, "n2")
	c.node("n1").boot()
	c.node("n1").call(machine.Command{Verb: machine.VerbStart, App: c.spec.App, AtBoot: true})
	c.run(10 * time.Second)
	c.runsOn(t, "n2")
	c.node("n2").kill()
	c.run(15 * time.Second)
	c.runsOn(t, "n3")
	c.node("n3").kill()
	c.run(time.Minute)
	if on := c.alive(); len(on) > 0 {
		t.Errorf("it runs on %v\n%s", on, c.trace.String())
	}

	c.node("n1").kill()
	c.node("n1").old = false
	c.node("n1").boot()
	c.node("n1").call(machine.Command{Verb: machine.VerbStart, App: c.spec.App})
	c.run(10 * time.Second)
	c.runsOn(t, "n1")
}

// Each node is upgraded to a version that computes a different digest of the same specification. The
// specification came from the files or from a command.
func TestUpgradeThatChangesTheDigestEndsNoNode(t *testing.T) {
	for name, applied := range map[string]bool{"of the files": false, "applied": true} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, "n1@h", "n2@h", "n3@h")
			for _, n := range c.nodes {
				n.boot()
			}
			c.run(5 * time.Second)
			if applied {
				c.node("n1").call(machine.Command{Verb: machine.VerbConfig, Apply: c.node("n1").specification()})
				c.run(time.Second)
			}
			c.conf = func(cfg *machine.Config) {
				rec := *cfg.Specification
				rec.Digest += " in other words"
				cfg.Specification = &rec
			}
			for _, n := range c.nodes {
				n.kill()
				c.run(4 * time.Second)
				n.boot()
				c.run(4 * time.Second)
				if n.exit != nil {
					t.Fatalf("%s, upgraded: exit %d: %s", n.name, n.exit.Code, n.exit.Reason)
				}
			}
		})
	}
}

// When an older node applies a specification, it must keep the fields that only newer versions know.
func TestApplyKeepsNewerFields(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), distributedApp(myappSpec))
	c.bootAll()
	rec := *c.records[policy.ConfigKey()].Config
	rec.Specs = []policy.Spec{baseSpec, myappSpec}
	rec.Specs[0].Extra = `{"health":"x"}`
	rec.Applied, rec.Digest = true, "newer"
	c.rev++
	c.put(policy.Record{Key: policy.ConfigKey(), Config: &rec})
	c.run(time.Second)
	c.applyAt("n1", baseSpec, specOf("myapp", "n2", "n1"))
	if c.records[policy.ConfigKey()].Config.Specs[0].Extra == "" {
		t.Error("the unknown field of the untouched app is gone")
	}
}

// A node that can't read the specification any more must not act on the version that it read earlier.
func TestOldNodeDoesNotActOnAnOutdatedSpec(t *testing.T) {
	t.Run("starts no local copy", func(t *testing.T) {
		c := clusterWith(t, distributedApp(baseSpec), localApp)
		c.bootAll()
		c.applyAsNewer(c.node("n3"), baseSpec, myappSpec)
		c.starts("n1", "n2", "n3")
		c.run(time.Minute)
		c.wantCopies(1)
	})
	t.Run("claims no app that has become local", func(t *testing.T) {
		c := clusterWith(t, distributedApp(baseSpec), distributedApp(specOf("myapp", "n3", "n1")))
		c.bootAll()
		old := c.node("n3")
		c.applyAsNewer(old, baseSpec)
		c.apps = []machine.AppConfig{distributedApp(baseSpec), localApp}
		c.node("n1").reboot()
		c.node("n2").reboot()
		c.run(c.lease.Grace - 10*time.Second)
		old.deaf = true // it learns late that n1 announces the app
		c.starts("n1")
		c.wantCopies(1)
		c.starts("n3")
		c.wantAtMostOneCopyFor(time.Minute)
	})
	t.Run("is not waited for", func(t *testing.T) {
		c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
		c.bootAll()
		c.applyAsNewer(c.node("n3"), specOf("myapp", "n1", "n3", "n2"))
		c.node("n1").kill()
		c.run(10 * time.Minute)
		c.wantCopies(1)
	})
}
