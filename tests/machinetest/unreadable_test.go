package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/kit/scope"
)

// isolateServer cuts the node's own server off from the records. Another server still reaches them, and
// the node renews its lease through that one.
func (n *testNode) isolateServer() {
	n.serverIsolated = true
	n.step(machine.Viewed{View: policy.View{Lost: "no answer"}})
}

// A node that reads the records only through another server keeps its app running, and does what
// the records say.
func TestOwnerWithAnIsolatedServerKeepsItsApp(t *testing.T) {
	start := func(t *testing.T) *cluster {
		c := threeNodes(t, often, "n1", "n2", "n3")
		c.node("n1").isolateServer()
		c.run(5 * time.Second)
		c.runsOn(t, "n1")
		return c
	}
	t.Run("its record is damaged", func(t *testing.T) {
		c := start(t)
		c.node("n1").deafTo = c.node("n2")
		c.damage(appKey)
		c.run(time.Minute) // the cluster fails the test if two instances run
		c.runsOn(t, "n1")
	})
	t.Run("its app can't run any more", func(t *testing.T) {
		c := start(t)
		c.node("n1").failStart = 1000
		c.node("n1").crash("", false)
		c.run(time.Minute)
		c.runsOn(t, "n2")
	})
	t.Run("its app is stopped everywhere", func(t *testing.T) {
		c := start(t)
		c.node("n3").call(machine.Command{Verb: machine.VerbStop, App: "myapp", All: true})
		c.run(10 * time.Second)
		if on := c.alive(); len(on) != 0 {
			t.Errorf("it runs on %v", on)
		}
	})
}

// The record is damaged, and its owner can't read it through any server. Nobody takes the app, since the
// owner renews its lease.
func TestNobodyTakesTheAppOfANodeThatCannotRead(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2", "n3")
	n1 := c.node("n1")
	n1.deafTo, n1.readsNothing = c.node("n2"), true
	n1.isolateServer()
	c.damage(appKey)
	c.run(time.Minute)
	c.runsOn(t, "n1")
	if rec := c.records[appKey].App; rec != nil {
		t.Errorf("another node has written the record again: %+v", rec)
	}
}

// manyApps runs several apps on n1, with n2 and n3 as standbys.
func manyApps(t *testing.T, names ...policy.App) *cluster {
	t.Helper()
	c := newCluster(t, "n1@h", "n2@h", "n3@h")
	for _, name := range names {
		s := c.spec
		s.App = name
		c.apps = append(c.apps, machine.AppConfig{App: name, Spec: &s, Defined: true, Type: policy.Temporary, Restart: often, Start: true})
	}
	for _, n := range c.nodes {
		n.boot()
	}
	c.run(8 * time.Second)
	return c
}

// hosts returns the nodes on which the app runs.
func (c *cluster) hosts(app policy.App) (on []string) {
	for _, n := range c.nodes {
		for _, id := range n.runIDs() {
			if n.runs[id].start.App == app {
				on = append(on, n.name.Base())
			}
		}
	}
	return on
}

// A node with an isolated server reads the records of all its apps, not only that of the first.
func TestOwnerWithAnIsolatedServerReadsAllItsApps(t *testing.T) {
	for _, app := range []policy.App{"a", "b", "c", "d"} {
		c := manyApps(t, "a", "b", "c", "d")
		c.node("n1").isolateServer()
		c.run(5 * time.Second)
		c.node("n3").call(machine.Command{Verb: machine.VerbStop, App: app, All: true})
		c.run(30 * time.Second)
		if on := c.hosts(app); len(on) > 0 {
			t.Errorf("%s was stopped, and runs on %v", app, on)
		}
	}
}

// Nobody waits for a better node that can't see that the app is free.
func TestNodeThatCannotReadIsNotWaitedFor(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2", "n3")
	c.node("n3").call(machine.Command{Verb: machine.VerbStop, App: "myapp", All: true})
	c.run(10 * time.Second)
	c.node("n1").isolateServer()
	c.run(5 * time.Second)
	c.starts("n2", "n3")
	c.run(10 * time.Second)
	c.runsOn(t, "n2")
}

// A short heartbeat after a silence says nothing about apps. So n2 can't know yet what n1 runs.
func TestShortHeartbeatAfterSilenceStartsNoSecondCopy(t *testing.T) {
	scope.Slow(t)
	for off := time.Duration(0); off < 2500*time.Millisecond; off += 250 * time.Millisecond {
		c := threeNodes(t, often, "n2", "n3")
		n1 := c.node("n1")
		n1.deafTo = c.node("n2")
		c.run(5 * time.Second)
		c.starts("n1")
		c.run(5 * time.Second)
		n1.readsNothing = true
		n1.isolateServer()
		c.damage(appKey)
		c.run(time.Minute + off)
		n1.deafTo = nil
		c.run(20 * time.Second) // the cluster fails the test if two instances run
		c.runsOn(t, "n1")
	}
}

// n2 misses renewals of n1, and then sees that the session record of n1 is damaged. This does not
// tell n2 when the last renewal was.
func TestMissedRenewalsAndDamageStartNoSecondCopy(t *testing.T) {
	scope.Slow(t)
	for _, cut := range []bool{false, true} {
		for off := time.Duration(0); off < 3*time.Second; off += 200 * time.Millisecond {
			c := threeNodes(t, often, "n1", "n2", "n3")
			n1, n2 := c.node("n1"), c.node("n2")
			n1.deafTo = n2
			if n1.isolateServer(); cut {
				n2.cut = true
				n2.step(machine.Viewed{View: policy.View{Lost: "cut"}})
			} else {
				n2.isolateServer()
			}
			c.run(10*time.Second + off)
			c.runsOn(t, "n1")
			c.damage(policy.NodeKey("n1@h"))
			if cut {
				c.run(100 * time.Millisecond)
				n2.cut = false
				n2.snapshot()
			}
			c.run(10 * time.Second) // the cluster fails the test if two instances run
		}
	}
}

// The owner can't watch the records. Its app crashes, and the app's record is damaged. While the app
// waits for its restart, another node takes it.
func TestOwnerThatCannotReadRestartsNoSecondCopy(t *testing.T) {
	t.Run("it reads nothing", func(t *testing.T) {
		c := threeNodes(t, often, "n1", "n2", "n3")
		n3 := c.node("n3")
		n3.call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
		c.run(5 * time.Second)
		c.runsOn(t, "n3")
		n3.readsNothing = true
		n3.isolateServer()
		c.damage(appKey)
		c.run(time.Minute)
		c.runsOn(t, "n3")
		n3.crash("", false)
		c.run(20 * time.Second) // the cluster fails the test if two instances run
		c.runsOn(t, "n1")
	})
	t.Run("it reads through another server", func(t *testing.T) {
		c := manyApps(t, "a", "b")
		n3 := c.node("n3")
		for _, app := range []policy.App{"a", "b"} {
			n3.call(machine.Command{Verb: machine.VerbTakeover, App: app})
			c.run(time.Second)
		}
		n3.isolateServer()
		c.run(10 * time.Second)
		c.damage(policy.AppKey("b"))
		c.run(time.Minute)
		n3.crash("b", false)
		c.run(20 * time.Second)
		if on := c.hosts("b"); len(on) != 1 {
			t.Errorf("it runs on %v", on)
		}
	})
}

// An app becomes distributed while a node can't read the records.
func TestNodeThatCannotReadDelaysNoNewApp(t *testing.T) {
	scope.Slow(t)
	c := clusterWith(t, distributedApp(baseSpec), localApp)
	c.bootAll()
	c.node("n3").isolateServer()
	c.run(10 * time.Second)
	c.applyAt("n1", baseSpec, specOf("myapp", "n1", "n2"))
	c.starts("n1", "n2")
	c.run(10 * time.Minute)
	c.wantCopies(1)
}

// A start failed once on the best node. Later that node can't read the records, and the owner dies.
func TestOldFailureDoesNotHideAnUnreadableStore(t *testing.T) {
	scope.Slow(t)
	withAndWithout(t, "a failed start", func(t *testing.T, failed bool) {
		c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
		if failed {
			c.node("n1").failStart = 1
		}
		c.bootAll()
		c.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
		c.run(time.Minute)
		c.runsOn(t, "n2")
		c.node("n1").isolateServer()
		c.node("n1").readsNothing = true
		c.run(10 * time.Second)
		c.node("n2").kill()
		c.run(10 * time.Minute)
		c.wantCopies(1)
	})
}

// The node has not noticed yet that its server delivers no changes. If it asked for the app, it would miss the release.
func TestNodeWithAnIsolatedServerTakesNoAppBack(t *testing.T) {
	app := startedAtBoot(distributedApp(specOf("myapp", "n1", "n2")))
	app.Spec.Failback.Delay = policy.Duration(10 * time.Second)
	c := clusterWith(t, app)
	c.bootAll()
	n1 := c.node("n1")
	n1.kill()
	c.run(10 * time.Second)
	n1.boot()
	c.run(8 * time.Second)
	n1.serverIsolated = true
	if down := c.downFor(5*time.Second, func() bool { return len(c.hosts("myapp")) > 0 }); down > 0 {
		t.Errorf("the app was down for %v", down)
	}
	n1.serverIsolated = false
	n1.snapshot()
	c.run(time.Second)
	c.wantOn("n1")
}
