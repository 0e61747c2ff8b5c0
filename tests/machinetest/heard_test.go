package machinetest

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

func (n *testNode) reloadApps(apps ...machine.AppConfig) {
	n.call(machine.Command{Verb: machine.VerbReload, Reload: &machine.Reload{Apps: apps}})
}

func TestAddedAppWaitsForASilentHiddenCopy(t *testing.T) {
	withAndWithout(t, "n1 learning of the app during the cut", func(t *testing.T, late bool) {
		base, spec := distributedApp(specOf("base", "n1", "n2")), specOf("myapp", "n1")
		c := clusterWith(t, base)
		n1, n3 := c.node("n1"), c.node("n3")
		n3.hidden = true
		c.bootAll()
		n3.reloadApps(base, startedAtBoot(localApp))
		c.run(5 * time.Second)
		c.wantCopies(1)
		if !late {
			n1.reloadApps(base, startedAtBoot(distributedApp(spec)))
			c.run(time.Second)
		}
		n3.disconnect()
		n1.reloadApps(base, startedAtBoot(distributedApp(spec)))
		n1.call(machine.Command{Verb: machine.VerbConfig, Apply: c.applied(append(n1.specification().Specs, spec))})
		c.run(time.Minute)
		c.wantCopies(1)
	})
}

func TestLastHeartbeatCountsAfterAMissedEdition(t *testing.T) {
	withAndWithout(t, "one lost heartbeat", func(t *testing.T, lose bool) {
		c := clusterWith(t, distributedApp(specOf("base", "n1", "n2")), localApp)
		n1, n3 := c.node("n1"), c.node("n3")
		n3.hidden, n3.slowStop = true, 100*time.Millisecond
		c.bootAll()
		c.starts("n3")
		c.run(5 * time.Second)
		if lose {
			n1.deafTo = n3
		}
		n3.call(machine.Command{Verb: machine.VerbShutdown})
		n1.deafTo = nil
		c.run(time.Minute)
		c.wantCopies(0)
		c.applyAt("n2", specOf("base", "n1", "n2"), specOf("myapp", "n1"))
		c.starts("n1")
		c.run(5 * time.Minute)
		c.wantCopies(1)
	})
}

func TestUnlistedNodeProtectsTheEpoch(t *testing.T) {
	for _, how := range []string{"n3 reads", "n3 cannot read", "n3 is no witness"} {
		t.Run(how, func(t *testing.T) {
			c := clusterWith(t, startedAtBoot(distributedApp(specOf("myapp", "n1", "n2"))))
			if how == "n3 is no witness" {
				c.apps = append(c.apps, distributedApp(specOf("other", "a1", "a2", "a3")))
			}
			n1, n2, n3 := c.node("n1"), c.node("n2"), c.node("n3")
			c.bootAll()
			n2.kill()
			c.run(10 * time.Second)
			kept, rev := maps.Clone(c.records), c.rev
			n1.reboot() // epoch 2
			n1.kill()
			c.run(10 * time.Second)
			if how == "n3 cannot read" {
				n3.serverIsolated, n3.readsNothing = true, true
				n3.step(machine.Viewed{View: policy.View{Lost: "isolated"}})
			}
			c.records, c.rev = kept, rev
			n3.snapshot()
			n2.boot()
			c.run(time.Minute)
			if trace := c.trace.String(); strings.Count(trace, "epoch=2\n") > 1 {
				c.failWithTrace("epoch 2 was used twice")
			}
		})
	}
}

func TestLateHeartbeatDoesNotReviveADeadNode(t *testing.T) {
	app := startedAtBoot(distributedApp(myappSpec))
	app.Spec.Timeout = policy.Timeout(100 * time.Millisecond)
	c := clusterWith(t, app)
	n1, n2 := c.node("n1"), c.node("n2")
	n1.host = n2.host
	c.bootAll()
	late := machine.Heartbeat{Node: n1.name, Process: n1.process, Session: n1.m.Status().Session, Phase: machine.PhaseUp, N: 1 << 20, Edition: 1}
	n1.kill()
	n2.step(machine.Disconnected{Node: n1.name})
	c.settle()
	n2.step(machine.Heard{Heartbeat: late})
	c.run(200 * time.Millisecond)
	c.wantOn("n2")
}

// n3 is up and names epoch 2. n2 boots, and hears n3 300 ms late.
func TestBootingNodeWaitsForUnlistedNodes(t *testing.T) {
	for _, how := range []string{"listed", "unlisted"} {
		t.Run(how, func(t *testing.T) {
			s := specOf("myapp", "n1", "n2")
			if how == "listed" {
				s = specOf("myapp", "n1", "n2", "n3")
			}
			c := clusterWith(t, startedAtBoot(distributedApp(s)))
			n1, n2, n3 := c.node("n1"), c.node("n2"), c.node("n3")
			n3.denied = true
			c.bootAll()
			n2.kill()
			c.run(10 * time.Second)
			n1.call(machine.Command{Verb: machine.VerbShutdown})
			c.run(10 * time.Second)
			kept, rev := maps.Clone(c.records), c.rev
			n1.boot() // epoch 2
			c.run(10 * time.Second)
			n1.kill()
			c.run(10 * time.Second)
			c.records, c.rev = kept, rev
			n3.snapshot()
			n2.deafTo = n3
			n2.boot()
			c.run(300 * time.Millisecond)
			n2.deafTo = nil
			c.run(time.Minute)
			if strings.Count(c.trace.String(), "epoch=2\n") > 1 {
				t.Errorf("epoch 2 was used twice\n%s", c.trace.String())
			}
		})
	}
}

// n2 misses one heartbeat of n1, the one with "run". It knows of the gap. Then the record is damaged and shows the app as free.
func TestMissedEditionBlocksAClaim(t *testing.T) {
	withAndWithout(t, "gap", func(t *testing.T, gap bool) {
		c := clusterWith(t, distributedApp(specOf("myapp", "n1", "n2")))
		n1, n2 := c.node("n1"), c.node("n2")
		c.bootAll()
		n2.call(machine.Command{Verb: machine.VerbStart, App: "myapp"})
		if gap {
			n1.deafTo = n2
		}
		n1.call(machine.Command{Verb: machine.VerbStart, App: "myapp"})
		c.run(100 * time.Millisecond)
		c.wantOn("n1")
		n1.deafTo = nil
		n1.deaf = true // n1 gets nothing; n2 hears n1 again
		c.run(900 * time.Millisecond)
		r := c.records[policy.AppKey("myapp")]
		rec := *r.App
		rec.Owner.Node, rec.Owner.Session, rec.Owner.SRev = "", "", 0
		r.App = &rec
		c.rev++
		c.put(r)
		c.run(5 * time.Second)
	})
}
