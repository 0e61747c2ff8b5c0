package machinetest

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// mostDown runs until all apps are on a node. It returns how many were stopping or down at once, and how long that has taken.
func (c *cluster) mostDown(to string, begin func()) (most int, took time.Duration) {
	stopping := map[policy.App]bool{}
	arrived := 0
	c.see = func(s Seen) {
		switch {
		case s.What == SeenStop:
			stopping[s.App] = true
			most = max(most, len(stopping))
		case s.What == SeenStart && s.Node.Base() == to:
			delete(stopping, s.App)
			arrived++
		case s.What == SeenStart:
			c.t.Errorf("%s starts on %s", s.App, s.Node)
		}
	}
	defer func() { c.see = nil }()
	for begin(); arrived < len(c.apps) && took < time.Minute; took += 100 * time.Millisecond {
		c.run(100 * time.Millisecond)
	}
	c.run(5 * time.Second)
	return most, took
}

func TestPlannedMovesTakeTurns(t *testing.T) {
	c := clusterWith(t, numberedApps(30, "n1", "n2", "n3")...)
	c.bootAll()
	n1, n2 := c.node("n1"), c.node("n2")
	n1.slowStop = 200 * time.Millisecond
	n2.slowStop = 200 * time.Millisecond
	want := func(what, to string, wantMost int, limit time.Duration, begin func()) {
		t.Helper()
		if most, took := c.mostDown(to, begin); most != wantMost || took > limit {
			t.Errorf("%s takes %v, with %d apps down at once", what, took, most)
		}
	}
	want("a drain", "n2", 3, 4*time.Second, func() { n2.call(drain("n1")) })
	want("an undrain", "n1", 3, 4*time.Second, func() { n2.call(undrain("n1")) })
	want("a shutdown", "n2", 30, time.Second, func() { n1.call(machine.Command{Verb: machine.VerbShutdown}) })
	want("a failback", "n1", 3, 10*time.Second, n1.boot)

	n1.slowStop = 20 * time.Second
	want("a drain of slow apps", "n2", 30, 25*time.Second, func() { n2.call(drain("n1")) })
}

func TestAnUndrainCallsOffTheMovesThatWait(t *testing.T) {
	c := clusterWith(t, numberedApps(30, "n1", "n2")...)
	c.bootAll()
	c.node("n1").slowStop = time.Second
	most, _ := c.mostDown("n1", func() {
		c.node("n2").call(drain("n1"))
		c.run(500 * time.Millisecond)
		c.node("n2").call(undrain("n1"))
	})
	if most != 3 || len(c.hosts("a129")) != 1 {
		t.Errorf("%d apps have stopped, and the last one runs on %v", most, c.hosts("a129"))
	}
}

func TestADependencyLeavesFirst(t *testing.T) {
	apps := numberedApps(30, "n1", "n2")
	apps[0].After = []policy.App{"a103"}
	c := clusterWith(t, apps...)
	c.bootAll()
	c.node("n1").slowStop = 500 * time.Millisecond
	var starts []policy.App
	c.see = func(s Seen) {
		if s.What == SeenStart {
			starts = append(starts, s.App)
		}
	}
	c.node("n2").call(drain("n1"))
	down := c.downFor(20*time.Second, func() bool { return len(c.hosts("a100")) > 0 })
	if down > time.Second || len(starts) != 30 || slices.Index(starts, "a100") < slices.Index(starts, "a103") {
		t.Errorf("the dependant was down for %v, and the starts are %v", down, starts)
	}
}

// n1 returns, and asks for all apps of n2. The last of them is a dependency of the app on n3, which then dies.
func TestAFailoverWaitsForNoTurn(t *testing.T) {
	apps := numberedApps(17, "n1", "n2")
	apps[16].After = []policy.App{"a115"}
	apps[16].Spec.Groups = groupsOf([]string{"n3", "n2"})
	apps[16].Spec.Timeout = 0
	c := clusterWith(t, apps...)
	c.bootAll()
	c.node("n1").kill()
	c.run(20 * time.Second)
	c.node("n2").slowStop = 900 * time.Millisecond
	c.node("n1").boot()
	for len(c.node("n1").runIDs()) == 0 {
		c.run(100 * time.Millisecond)
	}
	c.node("n3").call(machine.Command{Verb: machine.VerbShutdown})
	if down := c.downFor(20*time.Second, func() bool { return len(c.hosts("a116")) > 0 }); down > 1500*time.Millisecond {
		t.Errorf("the dependant was down for %v", down)
	}
}

func TestAJobThatAwaitsItsTurnBeginsNoRun(t *testing.T) {
	apps := numberedApps(30, "n1", "n2")
	apps[29].Spec.Schedule = policy.Schedule{Cron: "* * * * *"}
	c := clusterWith(t, apps...)
	c.bootAll()
	n1 := c.node("n1")
	n1.slowStop = 900 * time.Millisecond
	c.node("n2").call(drain("n1"))
	c.run(time.Second)
	if job := n1.runs[n1.runOf("a129")].steered; job.Held == 0 || job.Stop != "" {
		t.Errorf("the job was told %+v", job)
	}
}
