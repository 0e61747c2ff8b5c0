package machinetest

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/scope"
)

var often = policy.Restart{Max: 3, Within: 5 * time.Second, Backoff: 200 * time.Millisecond}

// threeNodes makes a cluster with one app on n1, n2 and n3, in this order of priority. It starts the app
// on the given nodes.
func threeNodes(t *testing.T, restart policy.Restart, start ...string) *cluster {
	return threeNodesWith(t, func(*policy.Spec) {}, restart, start...)
}

// threeNodesWith is like threeNodes, but changes the app's specification before the nodes boot.
func threeNodesWith(t *testing.T, change func(*policy.Spec), restart policy.Restart, start ...string) *cluster {
	h1, h2, h3 := node.Name("n1@h"), node.Name("n2@h"), node.Name("n3@h")
	c := newCluster(t, h1, h2, h3)
	c.spec.Groups = [][]node.Name{{h1}, {h2}, {h3}}
	c.spec.Timeout = 0
	c.spec.OnCrashLoop = policy.CrashNextNode
	change(&c.spec)
	c.apps = []machine.AppConfig{{App: "myapp", Spec: &c.spec, Defined: true, Type: policy.Temporary, Restart: restart}}
	for _, n := range c.nodes {
		n.boot()
	}
	c.settle()
	c.starts(start...)
	return c
}

func (c *cluster) starts(nodes ...string) {
	for _, n := range nodes {
		c.node(n).call(machine.Command{Verb: machine.VerbStart, App: "myapp"})
	}
	c.run(time.Second)
}

func (c *cluster) runsOn(t *testing.T, want string) {
	t.Helper()
	if got := c.alive(); len(got) != 1 || got[0] != want {
		trace := c.trace.String()
		t.Errorf("it runs on %v, want %s\n%s", got, want, trace[max(0, len(trace)-3000):])
	}
}

// The pauses before restarts grow. The nodes must still notice a crash loop.
func TestPausesDoNotHideACrashLoop(t *testing.T) {
	scope.Slow(t)
	for _, limit := range []int{3, 5, 10} {
		restart := often
		restart.Max = limit
		c := threeNodes(t, restart, "n1", "n2", "n3")
		crashes := 0
		for range 10 * 60 * 20 { // ten minutes; on n1 the app crashes after 50 ms
			if len(c.node("n1").runIDs()) > 0 {
				c.node("n1").crash("", false)
				crashes++
			}
			c.run(50 * time.Millisecond)
		}
		if crashes != limit+1 {
			t.Errorf("restart.max %d: it crashed %d times on n1", limit, crashes)
		}
		c.runsOn(t, "n2")
	}
}

// A restart that fails counts as a crash. The node tries again, up to the limit.
func TestFailedRestartCountsAsACrash(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2", "n3")
	c.node("n1").failStart = 1
	c.node("n1").crash("", false)
	c.run(time.Minute)
	c.runsOn(t, "n1")

	c.node("n1").failStart = 10
	c.node("n1").crash("", false)
	c.run(time.Minute)
	c.runsOn(t, "n2")
	if a := c.records[policy.AppKey("myapp")].App; a.StartType != policy.StartFailover || a.StartFrom != "n1@h" {
		t.Errorf("n2 is told {%s, %s}, though n1 ran it", a.StartType, a.StartFrom)
	}
}

// With "on_crash_loop: stop", an app whose restarts fail does not move to another node.
func TestFailedRestartsObeyOnCrashLoopStop(t *testing.T) {
	c := threeNodesWith(t, func(s *policy.Spec) { s.OnCrashLoop = policy.CrashStop }, often, "n1", "n2", "n3")
	c.node("n1").failStart = 10
	c.node("n1").crash("", false)
	c.run(time.Minute)
	if on := c.alive(); len(on) > 0 {
		t.Errorf("it runs on %v", on)
	}
}

// A takeover command does not wait for the failover timeout of a dead owner.
func TestTakeoverFromADeadOwnerSkipsTheTimeout(t *testing.T) {
	c := threeNodesWith(t, func(s *policy.Spec) { s.Timeout = policy.Infinite }, often, "n1", "n2", "n3")
	c.node("n1").kill()
	c.run(20 * time.Second)
	c.node("n3").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
	c.run(time.Second)
	c.runsOn(t, "n3")
}

// A takeover that was refused because the app is stopped must not happen later.
func TestRefusedTakeoverIsForgotten(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2", "n3")
	c.node("n1").slowStop = time.Second
	c.node("n3").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
	c.run(100 * time.Millisecond)
	c.node("n1").call(machine.Command{Verb: machine.VerbStop, App: "myapp"})
	c.run(10 * time.Second)
	c.starts("n1")
	c.run(20 * time.Second)
	c.runsOn(t, "n1")
}

// The node writes that the app runs, and the store's answer is lost. This must not change what happens
// after a crash.
func TestLostAnswerDoesNotChangeCrashHandling(t *testing.T) {
	c := threeNodes(t, often)
	n := c.node("n1")
	n.slowStart = 100 * time.Millisecond
	n.call(machine.Command{Verb: machine.VerbStart, App: "myapp"})
	n.unknown = 4 // the first write and its retries
	c.run(time.Second)
	c.starts("n2")
	c.run(24 * time.Second)
	c.runsOn(t, "n1")
	n.failStart = 10
	n.crash("", false)
	c.run(20 * time.Second)
	c.runsOn(t, "n2")
}

// Two nodes get a takeover command at the same time, while the old instance stops slowly. The later
// command wins, and then the app stays there.
func TestLaterOfTwoTakeoversWins(t *testing.T) {
	c := threeNodes(t, policy.Restart{}, "n1", "n2", "n3")
	c.node("n1").slowStop = 5 * time.Second
	c.node("n2").step(machine.Command{ID: 90, Verb: machine.VerbTakeover, App: "myapp"})
	c.node("n3").step(machine.Command{ID: 91, Verb: machine.VerbTakeover, App: "myapp"})
	c.run(10 * time.Second)
	c.runsOn(t, "n3")
	owner := c.records[policy.AppKey("myapp")].App.Owner
	c.run(time.Minute)
	if now := c.records[policy.AppKey("myapp")].App.Owner; now != owner {
		t.Errorf("a minute later its owner is %+v, not %+v", now, owner)
	}
}

// A stop and a start reset the app's restart count, even if the app was waiting for a restart.
func TestStopAndStartResetTheCrashCount(t *testing.T) {
	c := threeNodes(t, policy.Restart{Max: 1, Within: 5 * time.Second, Backoff: time.Minute}, "n1", "n2", "n3")
	c.node("n1").crash("", false)
	c.run(time.Second)
	c.node("n1").call(machine.Command{Verb: machine.VerbStop, App: "myapp"})
	c.run(time.Second)
	c.starts("n1")
	c.runsOn(t, "n1")
	c.node("n1").crash("", false)
	c.run(2 * time.Minute)
	c.runsOn(t, "n1")
}

// Status must not show an app as running while it waits for its restart after a crash.
func TestCrashedAppIsNotShownAsRunning(t *testing.T) {
	c := threeNodes(t, policy.Restart{Max: 3, Within: time.Hour, Backoff: 5 * time.Minute}, "n1", "n2", "n3")
	for _, want := range []status.AppState{status.AppRunning, status.AppBackoff} {
		for _, n := range c.nodes {
			if a := n.m.Status().Apps[0]; a.State != want {
				t.Errorf("%s says %s, want %s", n.name, a.State, want)
			}
		}
		c.node("n1").crash("", false)
		c.run(time.Minute)
	}
}

// A permanent app can't start on n1, so n1 exits. Its supervisor restarts n1, with --start.
func TestNodeDoesNotTakeOverAfterExitingOnAFailedStart(t *testing.T) {
	app := startedAtBoot(distributedApp(myappSpec))
	app.Type = policy.Permanent
	c := clusterWith(t, app)
	n1 := c.node("n1")
	n1.failStart = 1000
	c.bootAll()
	c.runsOn(t, "n2")
	stops := 0
	c.see = func(s Seen) {
		if s.What == SeenStop {
			stops++
		}
	}
	for range 20 {
		if n1.m == nil {
			n1.boot()
		}
		c.run(3 * time.Second)
	}
	if stops > 0 {
		t.Errorf("the healthy copy was stopped %d times in a minute", stops)
	}
}

// A permanent app can't start on n1, so n1 exits. Its supervisor restarts n1 within the failover
// timeout, as packaging/regent.service does. The next node must still get its turn (A-22,
// B-7).
func TestRestartedNodeDoesNotStarveTheStandbys(t *testing.T) {
	withAndWithout(t, "a supervisor", func(t *testing.T, supervised bool) {
		app := startedAtBoot(distributedApp(myappSpec))
		app.Type, app.Spec.Timeout = policy.Permanent, policy.Timeout(5*time.Second)
		c := clusterWith(t, app)
		c.bootAll()
		n1 := c.node("n1")
		n1.failing = []policy.App{"myapp"}
		n1.crash("", false)
		for range 450 {
			if c.most(2*time.Second) > 0 {
				return
			}
			if supervised && n1.m == nil {
				n1.boot()
			}
		}
		c.failWithTrace("myapp has run nowhere for 15 minutes")
	})
}

// A permanent app can't start on n1, so n1 exits. The operator moves the app to n2. Then n1's
// supervisor starts n1 again.
func TestFailedNodeDoesNotTakeTheAppBack(t *testing.T) {
	withAndWithout(t, "Timeout infinity", func(t *testing.T, infinite bool) {
		app := permanentApp(policy.Timeout(time.Hour))
		if infinite {
			app.Spec.Timeout = policy.Infinite
		}
		c := clusterWith(t, app)
		c.node("n1").failing = []policy.App{"myapp"}
		c.bootAll()
		c.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
		c.run(time.Second)
		c.runsOn(t, "n2")
		c.supervise(time.Minute)
		c.wantCopies(1)
	})
}

// A permanent app can start only on n3. Either n3 gets its turn (B-7), or the app stays stopped
// (B-6). The other two nodes must not exit again and again.
func TestTwoFailingNodesDoNotKeepExiting(t *testing.T) {
	c := clusterWith(t, permanentApp(policy.Timeout(5*time.Second)))
	c.node("n1").failing = []policy.App{"myapp"}
	c.node("n2").failing = []policy.App{"myapp"}
	c.bootAll()
	c.supervise(time.Minute)
	exits := 0
	c.see = func(s Seen) {
		if s.What == SeenExit {
			exits++
		}
	}
	c.supervise(5 * time.Minute)
	if exits > 0 {
		t.Errorf("%d more exits in five minutes; myapp runs on %v", exits, c.hosts("myapp"))
	}
}

// A restart has failed on n1, and on_crash_loop is stop. Before the next attempt, the operator moves the
// app away. The app must then run on another node.
func TestAppCanBeMovedAfterAFailedRestart(t *testing.T) {
	for at, move := range map[string]machine.Command{
		"n2": {Verb: machine.VerbTakeover, App: "myapp"},
		"n1": {Verb: machine.VerbPermit, App: "myapp", Permitted: false},
	} {
		withAndWithout(t, "a failed restart before "+string(move.Verb), func(t *testing.T, fails bool) {
			app := startedAtBoot(distributedApp(myappSpec))
			app.Spec.OnCrashLoop = policy.CrashStop
			app.Restart = policy.Restart{Max: 10, Within: time.Minute, Backoff: 5 * time.Second}
			c := clusterWith(t, app)
			c.bootAll()
			if fails {
				c.node("n1").failStart = 1
			}
			c.node("n1").crash("", false)
			c.run(7 * time.Second)
			c.node(at).call(move)
			c.run(time.Minute)
			c.wantCopies(1)
		})
	}
}

// A start failed once on n1, but a later start succeeded. After n1 restarts, the app must return to n1.
func TestSuccessfulStartClearsTheSavedStartFailure(t *testing.T) {
	c := clusterWith(t, permanentApp(0))
	n1 := c.node("n1")
	n1.failStart = 1
	c.bootAll()
	c.supervise(10 * time.Second)
	c.starts("n1")
	c.runsOn(t, "n1")
	n1.reboot()
	c.run(11 * time.Minute)
	if on := c.hosts("myapp"); len(on) != 1 || on[0] != "n1" {
		c.failWithTrace("myapp has not returned to n1, where its last start succeeded")
	}
}

// A permanent app can start only on n3. The exits of n1 and n2 are ten minutes apart.
func TestLongTimeoutDoesNotStarveTheThirdNode(t *testing.T) {
	scope.Slow(t)
	withAndWithout(t, "a long Timeout", func(t *testing.T, long bool) {
		timeout := time.Minute
		if long {
			timeout = 10 * time.Minute
		}
		c := clusterWith(t, permanentApp(policy.Timeout(timeout)))
		c.node("n1").failing = []policy.App{"myapp"}
		c.node("n2").failing = []policy.App{"myapp"}
		c.bootAll()
		c.supervise(6 * timeout)
		c.wantCopies(1)
	})
}

// A start has failed once on n1. The app runs elsewhere, so n1 is excluded for only 10 s (B-7).
func TestSavedFailureHasAShortBackoffIfTheAppRuns(t *testing.T) {
	app := permanentApp(policy.Timeout(time.Hour))
	app.Spec.Groups = groupsOf([]string{"n1", "n2"})
	c := clusterWith(t, app)
	c.node("n1").failStart = 1
	c.bootAll()
	c.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
	c.run(time.Second)
	c.supervise(time.Minute)
	c.runsOn(t, "n2")
	c.node("n2").call(machine.Command{Verb: machine.VerbPermit, App: "myapp", Permitted: false})
	c.run(11 * time.Minute)
	c.wantCopies(1)
}

// A permanent app can't start on n1, and a supervisor keeps restarting n1. The app must fail over after
// the applied timeout of 5 s, even if the old config files say infinity.
func TestFailoverAfterAFailedStartUsesTheAppliedTimeout(t *testing.T) {
	scope.Slow(t)
	withAndWithout(t, "infinity in the old files", func(t *testing.T, old bool) {
		applied := permanentApp(policy.Timeout(5 * time.Second))
		files := applied
		if old {
			files = permanentApp(policy.Infinite)
		}
		c := clusterWith(t, files)
		c.bootAll()
		c.applyAt("n2", *applied.Spec)
		c.node("n1").failing = []policy.App{"myapp"}
		c.node("n1").crash("", false)
		c.supervise(15 * time.Minute)
		c.wantCopies(1)
	})
}

func TestSupervisorDoesNotKeepACrashingAppEndingItsNodes(t *testing.T) {
	app := permanentApp(0)
	app.Spec.Groups = groupsOf([]string{"n2", "n3"})
	c := clusterWith(t, app)
	c.bootAll()
	for end := c.now.Add(9 * time.Minute); c.now < end; c.supervise(2 * time.Second) {
		for _, n := range c.nodes {
			n.crash("myapp", false)
		}
	}
	if exits := strings.Count(c.trace.String(), " exit 8"); exits > 3 {
		t.Errorf("%d nodes have exited", exits)
	}
	c.supervise(2 * time.Minute)
	c.wantCopies(1)
}
