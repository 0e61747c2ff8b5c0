package machinetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/scope"
)

// Many apps move back in waves. These tests check that the last wave is treated like the first.

func numberedApps(count int, list ...string) (apps []machine.AppConfig) {
	for i := range count {
		apps = append(apps, startedAtBoot(distributedApp(specOf(policy.App(fmt.Sprint("a", 100+i)), list...))))
	}
	return apps
}

func (c *cluster) runsByNode() (counts []int) {
	for _, n := range c.nodes {
		counts = append(counts, len(n.runIDs()))
	}
	return counts
}

// applyNewTimeout changes the specification of all apps, but not their lists.
func (c *cluster) applyNewTimeout() {
	var specs []policy.Spec
	for _, a := range c.apps {
		s := *a.Spec
		s.Timeout = policy.Timeout(time.Second)
		specs = append(specs, s)
	}
	c.applyAt("n3", specs...)
	c.run(3 * time.Second)
	for _, n := range c.nodes {
		n.files = specs
	}
}

// withoutEqualNodes returns a cluster whose apps all run on n3, because the better nodes n1 and n2 are down.
func withoutEqualNodes(t *testing.T, apps []machine.AppConfig) (c *cluster, n1, n2, n3 *testNode) {
	c = clusterWith(t, apps...)
	c.muted = true
	c.bootAll()
	n1, n2, n3 = c.nodes[0], c.nodes[1], c.nodes[2]
	n1.kill()
	n2.kill()
	c.run(6 * time.Second)
	return c, n1, n2, n3
}

func TestEqualNodesTakeAllAppsBackAfterAnApply(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED: slow: make test SLOW=1")
	}
	withAndWithout(t, "moves under way", func(t *testing.T, underWay bool) {
		c, n1, n2, n3 := withoutEqualNodes(t, numberedApps(70, "n1+n2", "n3"))
		n3.slowStop = 2 * time.Second
		if !underWay {
			c.applyNewTimeout()
		}
		n1.boot()
		n2.boot()
		if c.run(time.Second); underWay {
			c.applyNewTimeout()
		}
		if c.run(15 * time.Second); len(n3.runIDs()) > 0 {
			t.Errorf("the nodes run %v apps", c.runsByNode())
		}
	})
}

func TestEqualNodesShareHeldAppsAfterAnApply(t *testing.T) {
	apps := numberedApps(4, "n1+n2", "n3")
	for _, a := range apps {
		a.Spec.Failback.Delay = policy.Duration(5 * time.Second)
	}
	c, n1, n2, n3 := withoutEqualNodes(t, apps)
	c.applyNewTimeout()
	n3.slowStop = 200 * time.Millisecond
	n1.boot()
	n2.boot()
	if c.run(20 * time.Second); !slices.Equal(c.runsByNode(), []int{2, 2, 0}) {
		t.Errorf("the nodes run %v apps", c.runsByNode())
	}
}

func TestAppMovesBackAfterItsSlowDependency(t *testing.T) {
	apps := numberedApps(20, "n1", "n2")
	apps[19].After = []policy.App{"a100"}
	c := clusterWith(t, apps...)
	c.bootAll()
	c.order("n3", drain("n1"), "ok")
	c.applyNewTimeout()
	c.node("n1").slowStart = 1500 * time.Millisecond
	c.node("n3").call(undrain("n1"))
	if c.run(20 * time.Second); len(c.node("n2").runIDs()) > 0 {
		t.Errorf("the nodes run %v apps", c.runsByNode())
	}
}

func TestPermitDoesNotWaitForOtherMoves(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED: slow: make test SLOW=1")
	}
	withAndWithout(t, "dependencies", func(t *testing.T, depends bool) {
		apps, moves := numberedApps(120, "n1", "n2"), time.Duration(1)
		if depends {
			apps[119].After, apps[118].After, moves = []policy.App{"a218"}, []policy.App{"a217"}, 3
		}
		c := clusterWith(t, apps...)
		c.muted = true
		c.bootAll()
		n1, permit := c.node("n1"), machine.Command{Verb: machine.VerbPermit, App: "a219"}
		n1.call(permit)
		c.order("n3", drain("n1"), "ok")
		c.node("n2").slowStop = 2500 * time.Millisecond
		c.node("n3").call(undrain("n1"))
		c.run(100 * time.Millisecond)
		permit.Permitted = true
		n1.call(permit)
		if c.run(moves * 4 * time.Second); fmt.Sprint(c.hosts("a219")) != "[n1]" {
			t.Errorf("the app runs on %v", c.hosts("a219"))
		}
	})
}

func TestTakeoverIsRefusedWhileANeededAppMoves(t *testing.T) {
	apps := numberedApps(2, "n1", "n2")
	apps[1].After = []policy.App{"a100"}
	c := clusterWith(t, apps...)
	c.bootAll()
	c.node("n1").slowStop = 2 * time.Second
	c.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: "a100"})
	c.run(500 * time.Millisecond)
	c.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: "a101"})
	c.wantTraced("a101 starts only after a100, which is starting or moving")
}

// The dependency starts slowly on its first node. If it moved at once, the failover would have to wait for it.
func TestDependencyMovesBackAfterTheFailoverOfItsDependant(t *testing.T) {
	withAndWithout(t, "a kill", func(t *testing.T, killed bool) {
		apps := numberedApps(2, "n1", "n3")
		apps[1].After, apps[1].Spec.Groups = []policy.App{"a100"}, groupsOf([]string{"n2", "n3"})
		apps[1].Spec.Timeout = policy.Timeout(5 * time.Second)
		c := clusterWith(t, apps...)
		c.bootAll()
		n1, n2 := c.nodes[0], c.nodes[1]
		n1.kill()
		c.run(10 * time.Second)
		if n2.slowStop, n1.slowStart = 2*time.Second, 20*time.Second; killed {
			n2.kill()
		} else {
			n2.call(machine.Command{Verb: machine.VerbShutdown})
		}
		c.run(time.Second)
		n1.boot()
		explained := false
		down := c.downFor(40*time.Second, func() bool {
			explained = explained || strings.Contains(n1.m.Status().Apps[0].Error, "after a101 has moved")
			return len(c.hosts("a101")) > 0
		})
		if down > 7*time.Second {
			t.Errorf("the dependant was down for %v", down)
		}
		if !explained {
			t.Error("the status did not say which app the dependency waits for")
		}
		if hosts := fmt.Sprint(c.hosts("a100")); hosts != "[n1]" {
			t.Errorf("the dependency runs on %s", hosts)
		}
	})
}

// A better node asks for the dependant just after its owner's death. That move is slow, but the failover is still to come.
func TestDependencyWaitsForTheFailoverOfADependantThatWasAskedFor(t *testing.T) {
	apps := numberedApps(2, "n1", "n3")
	apps[1].After, apps[1].Spec.Groups = []policy.App{"a100"}, groupsOf([]string{"n4", "n2", "n3"})
	apps[1].Spec.Timeout = policy.Timeout(10 * time.Second)
	c := newCluster(t, "n1@h", "n2@h", "n3@h", "n4@h")
	c.apps = apps
	c.bootAll()
	n1 := c.node("n1")
	n1.kill()
	c.order("n3", drain("n4"), "ok")
	c.run(10 * time.Second)
	n1.slowStart = 40 * time.Second
	c.node("n2").kill()
	c.run(time.Second)
	c.node("n4").call(undrain("n4"))
	c.run(4 * time.Second)
	n1.boot()
	if down := 5*time.Second + c.downFor(time.Minute, func() bool { return len(c.hosts("a101")) > 0 }); down > 12*time.Second {
		t.Errorf("the dependant was down for %v", down)
	}
}

func TestDependencyDoesNotWaitForAPausedFailover(t *testing.T) {
	apps := numberedApps(2, "n1", "n3")
	apps[1].After, apps[1].Spec.Groups = []policy.App{"a100"}, groupsOf([]string{"n2", "n3"})
	apps[1].Spec.Timeout = policy.Timeout(5 * time.Minute)
	c := clusterWith(t, apps...)
	c.bootAll()
	c.order("n3", drain("n1"), "ok")
	pauseDependant := pause
	pauseDependant.App = "a101"
	c.order("n3", pauseDependant, "ok")
	c.node("n2").kill()
	c.run(time.Second)
	c.node("n3").call(undrain("n1"))
	c.run(10 * time.Second)
	if hosts := fmt.Sprint(c.hosts("a100")); hosts != "[n1]" {
		t.Errorf("the dependency runs on %s", hosts)
	}
}

func TestEachMemberOfAGroupCountsInAWave(t *testing.T) {
	scope.Slow(t)
	apps := numberedApps(32, "n1+n2", "n3")
	for group := range slices.Chunk(apps, 4) {
		for _, a := range group {
			a.Spec.Together = []policy.App{group[0].App, group[1].App, group[2].App, group[3].App}
		}
	}
	c, n1, _, n3 := withoutEqualNodes(t, apps)
	n3.slowStop = 400 * time.Millisecond
	n1.boot()
	for range 200 {
		c.run(50 * time.Millisecond)
		if runs := c.runsByNode(); runs[0]+runs[2] < 12 {
			t.Fatalf("the nodes run %v apps", runs)
		}
	}
	if len(n1.runIDs()) != len(apps) {
		t.Errorf("the nodes run %v apps", c.runsByNode())
	}
}

func TestOneOfTwoEqualNodesTakesAllAppsBack(t *testing.T) {
	withAndWithout(t, "a takeover command", func(t *testing.T, command bool) {
		c := clusterWith(t, numberedApps(6, "n3", "n1+n2")...)
		if command {
			c.apps = numberedApps(6, "n1+n2", "n3")
		}
		c.bootAll()
		var specs []policy.Spec
		for _, a := range c.apps {
			if specs = append(specs, specOf(a.App, "n1+n2", "n3")); command {
				c.node("n3").call(machine.Command{Verb: machine.VerbTakeover, App: a.App})
			}
		}
		if !command {
			c.applyAt("n3", specs...)
		}
		if c.run(10 * time.Second); !slices.Equal(c.runsByNode(), []int{0, 0, 6}) {
			t.Fatalf("the nodes run %v apps", c.runsByNode())
		}
		c.node("n2").files = specs
		c.node("n2").reboot()
		if c.run(20 * time.Second); !slices.Equal(c.runsByNode(), []int{0, 6, 0}) {
			t.Errorf("the nodes run %v apps", c.runsByNode())
		}
	})
}

func TestAppsKeepRunningWhileTheirDependencyMovesBack(t *testing.T) {
	apps := numberedApps(6, "n1+n2", "n3")
	apps[0].After, apps[1].After = []policy.App{"a101"}, []policy.App{"a103"}
	apps[2].After, apps[4].After, apps[5].After = apps[1].After, apps[1].After, apps[1].After
	c, n1, _, n3 := withoutEqualNodes(t, apps)
	n3.slowStops = map[policy.App]time.Duration{"a103": 5 * time.Second}
	n1.slowStarts = n3.slowStops
	n1.boot()
	for range 40 {
		if c.run(500 * time.Millisecond); len(n1.runIDs())+len(n3.runIDs()) < 5 {
			t.Fatalf("the nodes run %v apps", c.runsByNode())
		}
	}
	if len(n1.runIDs()) != 6 {
		t.Errorf("the nodes run %v apps", c.runsByNode())
	}
}

// Each equal node has its own app that waits for the dependency. If it counted that app, each would choose the other.
func TestEqualNodesAgreeAboutADependency(t *testing.T) {
	apps := numberedApps(3, "n1+n2", "n3")
	for i, first := range []string{"n1", "n2"} {
		apps[i].Spec.Groups, apps[i].After = groupsOf([]string{first, "n3"}), []policy.App{"a102"}
	}
	c, n1, n2, n3 := withoutEqualNodes(t, apps)
	n1.boot()
	n2.boot()
	if c.run(20 * time.Second); len(n3.runIDs()) > 0 {
		t.Errorf("the nodes run %v apps", c.runsByNode())
	}
}

// The first app starts slowly, and the second stops slowly. The second has another first node than the third.
func TestChainOfDependenciesMovesBackInOrder(t *testing.T) {
	withAndWithout(t, "two first nodes", func(t *testing.T, two bool) {
		apps := numberedApps(3, "n1", "n2", "n3")
		apps[1].After, apps[2].After = []policy.App{"a100"}, []policy.App{"a101"}
		if two {
			apps[1].Spec.Groups = groupsOf([]string{"n2", "n1", "n3"})
		}
		c, n1, n2, n3 := withoutEqualNodes(t, apps)
		c.order("n3", pause, "ok")
		n1.boot()
		n2.boot()
		c.run(5 * time.Second)
		n1.slowStarts, n3.slowStops = map[policy.App]time.Duration{"a100": 2 * time.Second}, map[policy.App]time.Duration{"a101": 2 * time.Second}
		if !two {
			n3.slowStops["a102"] = 3 * time.Second
		}
		n3.call(resume)
		for range 40 {
			if c.run(250 * time.Millisecond); len(c.hosts("a102")) == 0 {
				t.Fatal("the last app is down")
			}
		}
		if len(n3.runIDs()) > 0 {
			t.Errorf("the nodes run %v apps", c.runsByNode())
		}
	})
}

func TestHangingRootOfAChainHoldsUpOnlyTheNextApp(t *testing.T) {
	apps := numberedApps(3, "n1+n2", "n3")
	apps[1].After, apps[2].After = []policy.App{"a100"}, []policy.App{"a101"}
	c, n1, _, _ := withoutEqualNodes(t, apps)
	n1.slowStarts = map[policy.App]time.Duration{"a100": time.Hour}
	n1.boot()
	if c.run(20 * time.Second); fmt.Sprint(c.hosts("a101"), c.hosts("a102")) != "[n3] [n1]" {
		t.Errorf("the apps run on %v and %v", c.hosts("a101"), c.hosts("a102"))
	}
}

// Only n2 knows that it has returned. Its heartbeats must tell n1, or n1 would take the first app at the same time.
func TestAppWaitsForADependencyThatReturnsToAnotherNode(t *testing.T) {
	apps := numberedApps(2, "n1", "n3")
	apps[0].After, apps[1].Spec.Groups = []policy.App{"a101"}, groupsOf([]string{"n2", "n3"})
	c, n1, n2, n3 := withoutEqualNodes(t, apps)
	c.applyNewTimeout()
	c.order("n3", pause, "ok")
	n1.boot()
	n2.boot()
	c.run(5 * time.Second)
	n3.slowStops = map[policy.App]time.Duration{"a101": 2 * time.Second}
	n3.call(resume)
	for range 40 {
		if c.run(250 * time.Millisecond); len(c.hosts("a100")) == 0 {
			t.Fatal("the app is down while its dependency moves")
		}
	}
	if !slices.Equal(c.runsByNode(), []int{1, 1, 0}) {
		t.Errorf("the nodes run %v apps", c.runsByNode())
	}
}

func TestEqualNodeThatMustWaitHoldsNoAppBack(t *testing.T) {
	apps := numberedApps(3, "n1+n2", "n3")
	for _, a := range apps {
		a.Spec.Failback.HealthyFor = policy.Duration(time.Minute)
	}
	c, n1, n2, _ := withoutEqualNodes(t, apps)
	n2.boot()
	c.run(50 * time.Second)
	n1.boot()
	if c.run(20 * time.Second); !slices.Equal(c.runsByNode(), []int{0, 3, 0}) {
		t.Errorf("the nodes run %v apps", c.runsByNode())
	}
}

// One app is held on both equal nodes. The next one needs it, and must not wait for it.
func TestHeldDependencyOfEqualNodesHoldsNoAppBack(t *testing.T) {
	apps := numberedApps(3, "n1+n2", "n3")
	apps[0].Spec.Groups, apps[2].Spec.Groups = groupsOf([]string{"n1", "n3"}), groupsOf([]string{"n2", "n3"})
	apps[1].Spec.Failback.Delay, apps[2].After = policy.Duration(time.Hour), []policy.App{"a101"}
	c, n1, n2, _ := withoutEqualNodes(t, apps)
	n1.boot()
	n2.boot()
	if c.run(20 * time.Second); !slices.Equal(c.runsByNode(), []int{1, 1, 1}) {
		t.Errorf("the nodes run %v apps", c.runsByNode())
	}
}

func TestEqualNodesShareManyWavesEvenly(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED: slow: make test SLOW=1")
	}
	c, n1, n2, n3 := withoutEqualNodes(t, numberedApps(80, "n1+n2", "n3"))
	c.order("n3", pause, "ok")
	n1.boot()
	n2.boot()
	c.run(5 * time.Second)
	n3.slowStop = 300 * time.Millisecond
	n3.call(resume)
	if c.run(20 * time.Second); !slices.Equal(c.runsByNode(), []int{40, 40, 0}) {
		t.Errorf("the nodes run %v apps", c.runsByNode())
	}
}

func TestChainBehindAGroupMovesBackInOrder(t *testing.T) {
	withAndWithout(t, "follower", func(t *testing.T, follower bool) {
		apps := numberedApps(4, "n1", "n3")
		apps[0].Spec.Together = []policy.App{"a100", "a101"}
		apps[1].Spec.Together = apps[0].Spec.Together
		apps[2].After, apps[3].After = []policy.App{"a100"}, []policy.App{"a102"}
		if follower {
			apps[2].After = []policy.App{"a101"}
		}
		c, n1, _, n3 := withoutEqualNodes(t, apps)
		c.run(10 * time.Second)
		n3.slowStops = map[policy.App]time.Duration{"a100": 500 * time.Millisecond, "a102": 20 * time.Second, "a103": time.Second}
		n1.boot()
		down := c.downFor(40*time.Second, func() bool { return len(c.hosts("a103")) > 0 })
		if down > time.Second {
			t.Errorf("a103 was down for %v; %v", down, c.runsByNode())
		}
	})
}

// The app's node returns a moment before the node of its dependency, so the app is already stopping.
func TestDependencyWaitsForAnAppThatIsAlreadyMoving(t *testing.T) {
	apps := numberedApps(2, "n1", "n3")
	apps[1].After, apps[1].Spec.Groups = []policy.App{"a100"}, groupsOf([]string{"n2", "n3"})
	c, n1, n2, n3 := withoutEqualNodes(t, apps)
	n3.slowStop, n2.slowStart, n1.slowStart = time.Second, 3*time.Second, 20*time.Second
	n2.boot()
	c.run(500 * time.Millisecond)
	n1.boot()
	if c.run(3 * time.Second); fmt.Sprint(c.hosts("a100"), c.hosts("a101")) != "[n3] [n2]" {
		t.Errorf("during the start of the app, the apps run on %v and %v", c.hosts("a100"), c.hosts("a101"))
	}
	if c.run(30 * time.Second); !slices.Equal(c.runsByNode(), []int{1, 1, 0}) {
		t.Errorf("the nodes run %v apps", c.runsByNode())
	}
}

func TestDependencyWaitsForAnAppThatLeavesADrainedNode(t *testing.T) {
	apps := numberedApps(2, "n1", "n3")
	apps[1].After, apps[1].Spec.Groups = []policy.App{"a100"}, groupsOf([]string{"n2", "n3"})
	c := clusterWith(t, apps...)
	c.bootAll()
	n1, n2, n3 := c.nodes[0], c.nodes[1], c.nodes[2]
	n1.kill()
	c.run(10 * time.Second)
	n2.slowStop, n1.slowStart = 2*time.Second, 20*time.Second
	n3.call(drain("n2"))
	c.run(500 * time.Millisecond)
	n1.boot()
	if down := c.downFor(40*time.Second, func() bool { return len(c.hosts("a101")) > 0 }); down > time.Second {
		t.Errorf("the app was down for %v", down)
	}
	if !slices.Equal(c.runsByNode(), []int{1, 0, 1}) {
		t.Errorf("the nodes run %v apps", c.runsByNode())
	}
}

func TestPauseIsNotBlamedForAMoveThatFailbackHolds(t *testing.T) {
	apps := numberedApps(1, "n1", "n3")
	apps[0].Spec.Failback.Delay = policy.Duration(time.Minute)
	c, n1, _, n3 := withoutEqualNodes(t, apps)
	n1.boot()
	c.run(5 * time.Second)
	c.order("n3", pause, "ok")
	for heldMoves, cause := range []status.Cause{status.CauseFailback, status.CausePaused} {
		c.run(40 * time.Second)
		if s := n3.m.Status(); s.Apps[0].Cause != cause || len(s.Pauses[0].HeldBack) != heldMoves {
			t.Errorf("the cause is %s, and the pause has held back %v", s.Apps[0].Cause, s.Pauses[0].HeldBack)
		}
	}
}
