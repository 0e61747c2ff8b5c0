package machinetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

func specOf(app policy.App, list ...string) policy.Spec {
	return policy.Spec{App: app, Takeover: policy.Exclusive, OnCrashLoop: policy.CrashNextNode, Groups: groupsOf(list)}
}

func distributedApp(s policy.Spec) machine.AppConfig {
	return machine.AppConfig{App: s.App, Spec: &s, Defined: true, Type: policy.Temporary}
}

func clusterWith(t *testing.T, apps ...machine.AppConfig) *cluster {
	c := newCluster(t, "n1@h", "n2@h", "n3@h")
	c.apps = apps
	return c
}

func (c *cluster) bootAll() {
	for _, n := range c.nodes {
		n.boot()
	}
	c.run(10 * time.Second)
}

func (c *cluster) powerOff() {
	for _, n := range c.nodes {
		n.kill()
	}
	c.run(10 * time.Second)
}

func (c *cluster) applyAt(at string, s ...policy.Spec) {
	c.node(at).call(machine.Command{Verb: machine.VerbConfig, Apply: c.applied(s)})
	c.run(time.Second)
}

func (c *cluster) stopAll() {
	for _, n := range c.nodes {
		n.call(machine.Command{Verb: machine.VerbStop, App: "myapp", All: true})
	}
	c.run(2 * time.Second)
}

func (c *cluster) wantCopies(count int) {
	c.t.Helper()
	if on := c.hosts("myapp"); len(on) != count {
		c.failWithTrace(fmt.Sprintf("myapp runs on %v, want %d copies", on, count))
	}
}

func (c *cluster) failWithTrace(s string) {
	c.t.Helper()
	for _, n := range c.nodes {
		if n.m != nil {
			for _, a := range n.m.Status().Apps {
				if a.Name == "myapp" {
					s += "\n" + string(n.name) + ": " + whyLine(a)
				}
			}
		}
	}
	tr := c.trace.String()
	c.t.Errorf("%s\n%s", s, tr[max(0, len(tr)-1000):])
}

var (
	baseSpec  = specOf("base", "n1", "n2", "n3")
	myappSpec = specOf("myapp", "n1", "n2", "n3")
	localApp  = machine.AppConfig{App: "myapp", Defined: true, Type: policy.Temporary}
)

func startedAtBoot(a machine.AppConfig) machine.AppConfig { a.Start = true; return a }

// withAndWithout runs a test twice, with and without the named condition. The run without it is the
// control.
func withAndWithout(t *testing.T, cause string, test func(t *testing.T, with bool)) {
	t.Run("without "+cause, func(t *testing.T) { test(t, false) })
	t.Run("with "+cause, func(t *testing.T) { test(t, true) })
}

func (n *testNode) disconnect() {
	n.cut = true
	n.step(machine.Viewed{View: policy.View{Lost: "cut"}})
	n.c.run(10 * time.Second)
}

func (n *testNode) reconnect() {
	n.cut = false
	n.snapshot()
	n.c.run(time.Minute)
}

func (c *cluster) loseTheBucket() {
	c.records, c.rev, c.identity = map[policy.Key]policy.Record{}, 0, "bucket-2"
	for _, n := range c.nodes {
		n.snapshot()
	}
}

func (n *testNode) reboot() {
	n.call(machine.Command{Verb: machine.VerbShutdown})
	n.c.run(time.Second)
	n.boot()
	n.c.run(10 * time.Second)
}

func (c *cluster) wantAtMostOneCopyFor(d time.Duration) {
	c.t.Helper()
	if c.most(d) > 1 {
		c.failWithTrace("a local copy ran beside the distributed one")
	}
}

// applyAsNewer applies a specification at n1, in a version that the given older node can't read.
func (c *cluster) applyAsNewer(old *testNode, specs ...policy.Spec) {
	old.deaf = true
	c.node("n1").call(machine.Command{Verb: machine.VerbConfig, Apply: c.applied(specs)})
	old.deaf = false
	record := policy.Record{Key: policy.ConfigKey(), Rev: c.records[policy.ConfigKey()].Rev, Newer: true}
	old.step(machine.Viewed{View: policy.View{Identity: c.identity, Seq: c.rev, Records: []policy.Record{record}}})
	c.run(time.Minute)
}

// supervise lets time pass, and boots every node that has exited, as Restart=always does.
func (c *cluster) supervise(d time.Duration) {
	for end := c.now.Add(d); c.now < end; c.run(2 * time.Second) {
		for _, n := range c.nodes {
			if n.m == nil {
				n.boot()
			}
		}
	}
}

func permanentApp(timeout policy.Timeout) machine.AppConfig {
	app := startedAtBoot(distributedApp(myappSpec))
	app.Type, app.Spec.Timeout = policy.Permanent, timeout
	return app
}

// stoppingLocalCopy makes myapp distributed while its local copy on n3 still stops.
func stoppingLocalCopy(t *testing.T) *cluster {
	c := clusterWith(t, distributedApp(baseSpec), localApp)
	c.bootAll()
	c.starts("n3")
	c.node("n3").slowStop = 30 * time.Second
	c.stopAll()
	c.applyAt("n1", baseSpec, myappSpec)
	return c
}

// loseTheBucketWhileN1Restarts lets n1 reach the new bucket a second before the others.
func (c *cluster) loseTheBucketWhileN1Restarts() {
	c.node("n1").kill()
	c.records, c.rev, c.identity = map[policy.Key]policy.Record{}, 0, "bucket-2"
	c.node("n2").disconnect()
	c.node("n3").disconnect()
	c.node("n1").boot()
	c.run(time.Second)
	for _, n := range c.nodes[1:] {
		n.cut = false
		n.snapshot()
	}
}

// awaitingN1 makes a cluster whose app waits without limit for its dead owner n1.
func awaitingN1(t *testing.T) *cluster {
	c := clusterWith(t, permanentApp(policy.Infinite))
	c.bootAll()
	c.node("n1").kill()
	c.run(10 * time.Second)
	return c
}

func (n *testNode) runOf(app policy.App) machine.InstanceID {
	for _, id := range n.runIDs() {
		if n.runs[id].start.App == app {
			return id
		}
	}
	n.c.t.Fatalf("%s does not run on %s\n%s", app, n.name, n.c.trace.String())
	return 0
}
