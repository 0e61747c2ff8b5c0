package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy/machine"
)

func (n *testNode) reloadApps(apps ...machine.AppConfig) {
	n.call(machine.Command{Verb: machine.VerbReload, Reload: &machine.Reload{Apps: apps}})
}

// withDisturbedAnswer lets a node learn of new apps by a reload. The node then asks for full heartbeats, because it has
// ignored what the others said about these apps. The test loses or delays one answer.
func withDisturbedAnswer(t *testing.T, test func(t *testing.T, reload func(n, peer *testNode, apps ...machine.AppConfig))) {
	for _, fault := range []string{"control", "lost", "overtaken"} {
		t.Run(fault, func(t *testing.T) {
			test(t, func(n, peer *testNode, apps ...machine.AppConfig) {
				switch fault {
				case "lost":
					n.deafTo = peer
				case "overtaken":
					peer.slowDirect = 260 * time.Millisecond
				}
				n.reloadApps(apps...)
				n.c.run(20 * time.Millisecond)
				n.deafTo, peer.slowDirect = nil, 0
				n.c.run(time.Minute)
			})
		})
	}
}

func TestStatusOfAnAddedAppBecomesTrue(t *testing.T) {
	withDisturbedAnswer(t, func(t *testing.T, reload func(n, peer *testNode, apps ...machine.AppConfig)) {
		base := distributedApp(baseSpec)
		c := clusterWith(t, base)
		c.bootAll()
		c.node("n1").reloadApps(base, startedAtBoot(localApp))
		c.run(5 * time.Second)
		reload(c.node("n2"), c.node("n1"), base, localApp)
		if a := c.node("n2").m.Status().Apps[1]; len(a.RunningOn) != 1 {
			t.Errorf("runs on %v; n2 says %s, running on %v", c.hosts("myapp"), a.State, a.RunningOn)
		}
	})
}

func TestAppStartsAfterAnAddedApp(t *testing.T) {
	withDisturbedAnswer(t, func(t *testing.T, reload func(n, peer *testNode, apps ...machine.AppConfig)) {
		web := distributedApp(specOf("myapp", "n2"))
		db := machine.AppConfig{App: "db", Defined: true, Type: localApp.Type}
		c := clusterWith(t, web)
		c.bootAll()
		c.node("n1").reloadApps(startedAtBoot(db), web)
		c.run(5 * time.Second)
		db.Denied, web.After = true, append(web.After, "db")
		reload(c.node("n2"), c.node("n1"), db, web)
		c.node("n2").call(machine.Command{Verb: machine.VerbStart, App: "db"})
		c.starts("n2")
		c.run(time.Minute)
		c.wantCopies(1)
	})
}

func TestAddedAppWaitsForAHiddenLocalCopy(t *testing.T) {
	withDisturbedAnswer(t, func(t *testing.T, reload func(n, peer *testNode, apps ...machine.AppConfig)) {
		base, spec := distributedApp(specOf("base", "n1", "n2")), specOf("myapp", "n1")
		c := clusterWith(t, base)
		n3 := c.node("n3")
		n3.hidden, n3.slowStop = true, 10*time.Second
		c.bootAll()
		n3.reloadApps(base, startedAtBoot(localApp))
		c.run(5 * time.Second)
		c.wantCopies(1)
		reload(c.node("n1"), n3, base, startedAtBoot(distributedApp(spec)))
		n3.deaf = true // n3 sees the new specification 100 ms after n1
		c.node("n1").call(machine.Command{Verb: machine.VerbConfig, Apply: c.applied(append(c.node("n1").specification().Specs, spec))})
		most := c.most(100 * time.Millisecond)
		n3.deaf = false
		n3.snapshot()
		if max(most, c.most(30*time.Second)) > 1 {
			c.failWithTrace("two copies")
		}
		c.wantCopies(1)
	})
}

func TestAddedAppWaitsUntilAllLiveNodesHaveReported(t *testing.T) {
	base, spec := distributedApp(specOf("base", "n1", "n2")), specOf("myapp", "n1")
	c := clusterWith(t, base)
	n1, n3 := c.node("n1"), c.node("n3")
	n3.hidden, n3.slowStop = true, 10*time.Second
	c.bootAll()
	n3.reloadApps(base, startedAtBoot(localApp))
	c.run(5 * time.Second)
	n3.deaf = true // n3 gets neither the question nor the new specification
	n1.reloadApps(base, startedAtBoot(distributedApp(spec)))
	n1.call(machine.Command{Verb: machine.VerbConfig, Apply: c.applied(append(n1.specification().Specs, spec))})
	c.wantAtMostOneCopyFor(500 * time.Millisecond)
	n3.deaf = false
	n3.snapshot()
	c.wantAtMostOneCopyFor(30 * time.Second)
	c.wantOn("n1")
}
