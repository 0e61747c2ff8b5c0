package machinetest

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/scope"
)

// crashFor lets every instance crash at once, and returns the times of the crashes on n1.
func (c *cluster) crashFor(d time.Duration) (onN1 []machine.Instant) {
	for end := c.now.Add(d); c.now < end; c.run(100 * time.Millisecond) {
		for _, n := range c.nodes {
			if n.m == nil || len(n.runIDs()) == 0 {
				continue
			}
			if n.crash("", false); n == c.node("n1") {
				onN1 = append(onN1, c.now)
			}
		}
	}
	return onN1
}

func (c *cluster) allSay(t *testing.T, what string, ok func(status.App) bool) {
	t.Helper()
	for _, n := range c.nodes {
		if a := n.m.Status().Apps[0]; !ok(a) {
			t.Fatalf("%s does not say %s: %+v", n.name, what, a)
		}
	}
}

func inBackoff(a status.App) bool {
	return a.State == status.AppBackoff && a.Node == "" && a.NextAttempt != 0 && strings.Contains(a.Error, "crashed")
}

func TestPausesOfACrashLoopGrowAndGoBack(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	withAndWithout(t, "other nodes", func(t *testing.T, distributed bool) {
		app := startedAtBoot(distributedApp(myappSpec))
		app.Restart.Jitter, app.OnCrashLoop = 0.2, policy.CrashNextNode
		if !distributed {
			app.Spec = nil
		}
		c := clusterWith(t, app)
		c.bootAll()
		at := c.crashFor(200 * time.Second)
		if len(at) != 5 {
			t.Fatalf("n1 tried at %v", at)
		}
		for i := range 4 {
			if pause, least := at[i+1].Sub(at[i]), 10*time.Second<<i; pause < least || pause > least*5/4 {
				t.Errorf("pause %d is %v, want a little more than %v", i, pause, least)
			}
		}
		if at[4].Sub(at[0]) < 152*time.Second {
			t.Errorf("no chance in the pauses: %v", at)
		}
		c.allSay(t, "backoff", inBackoff)
		c.run(5 * time.Minute)
		c.allSay(t, "that it runs well", func(a status.App) bool { return a.State == status.AppRunning && a.Restarts == 0 })
		if at := c.crashFor(14 * time.Second); len(at) != 2 {
			t.Errorf("after a healthy time n1 tried at %v", at)
		}
	})
}

func TestResetCommandEndsEveryBackoff(t *testing.T) {
	t.Parallel()
	for _, restart := range []policy.Restart{{}, {Max: 1, Within: time.Hour, Backoff: time.Hour}} {
		c := threeNodes(t, restart, "n1", "n2", "n3")
		for range 2 {
			c.crashFor(time.Second)
			c.allSay(t, "backoff", inBackoff)
			for _, n := range c.nodes {
				n.call(machine.Command{Verb: machine.VerbReset, App: "myapp"})
			}
			c.run(time.Second)
			c.allSay(t, "that all is forgotten", func(a status.App) bool { return a.Node == "n1@h" && a.Restarts == 0 && a.LastExit == nil })
		}
	}
}

func TestOnCrashLoopOverridesTheRestartType(t *testing.T) {
	t.Parallel()
	for _, kind := range []policy.RestartType{policy.Temporary, policy.Transient, policy.Permanent} {
		for _, setting := range []policy.CrashLoop{policy.CrashNextNode, policy.CrashStop, policy.CrashEndNode} {
			app := startedAtBoot(distributedApp(myappSpec))
			app.Type, app.Spec.OnCrashLoop, app.CrashLoopGiven = kind, setting, true
			c := clusterWith(t, app)
			c.bootAll()
			c.node("n1").crash("", false)
			c.run(5 * time.Second)
			if ended := c.node("n1").m == nil; ended != (setting == policy.CrashEndNode) {
				t.Fatalf("%s, %s: n1 has ended: %v", kind, setting, ended)
			}
			if setting != policy.CrashStop {
				c.runsOn(t, "n2")
				continue
			}
			c.allSay(t, "how it ended", func(a status.App) bool { return a.Cause == status.CauseEnded && a.Error == "n1@h: crashed" })
		}
	}
}

func TestAppIsBlockedWithoutTheStore(t *testing.T) {
	t.Parallel()
	c := threeNodes(t, often, "n1", "n2", "n3")
	for _, n := range c.nodes {
		n.disconnect()
	}
	c.run(10 * time.Second)
	c.allSay(t, "blocked", func(a status.App) bool { return a.State == status.AppBlocked && strings.Contains(a.Error, "no quorum") })
}

// The app runs longer than restart.within each time, so it never is in a crash loop.
func TestPausesGrowBetweenSlowCrashes(t *testing.T) {
	t.Parallel()
	c := threeNodes(t, policy.Restart{Max: 3, Within: 5 * time.Second, Backoff: time.Second, KeepGrowing: true}, "n1", "n2", "n3")
	for range 2 {
		for i := range 4 {
			c.node("n1").crash("", false)
			c.run(time.Second<<i - 100*time.Millisecond)
			c.wantCopies(0)
			c.run(200 * time.Millisecond)
			c.runsOn(t, "n1")
			c.run(10 * time.Second)
		}
		c.run(time.Minute)
	}
}

// myapp crashes 20 s into each start, on every node.
func TestPausesGrowIfAMemberFailsSlowly(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED: slow: make test SLOW=1")
	}
	t.Parallel()
	withAndWithout(t, "group", func(t *testing.T, with bool) {
		c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)), distributedApp(specOf("vip", "n1", "n2", "n3")))
		c.apps[0].StartLimit = 30 * time.Second
		c.apps[0].Restart = policy.Restart{Max: 3, Within: 5 * time.Second, Backoff: 200 * time.Millisecond}
		for _, a := range c.apps {
			if with {
				a.Spec.Together = []policy.App{"vip", "myapp"}
			}
		}
		for _, n := range c.nodes {
			n.failing, n.earlyExit = []policy.App{"myapp"}, new(1)
			n.slowStarts = map[policy.App]time.Duration{"myapp": 20 * time.Second}
		}
		c.bootAll()
		c.run(40 * time.Minute)
		starts := 0
		c.see = func(s Seen) {
			if s.What == SeenStart && s.App == "myapp" {
				starts++
			}
		}
		c.run(20 * time.Minute)
		if starts > 28 {
			t.Errorf("the pause does not grow: %d starts in the last 20 minutes", starts)
		}
	})
}

// The operator moves the app off n1, and the cleanup fails there. A reset repairs it.
func TestResetKeepsATakeover(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	n1 := c.node("n1")
	n1.slowStop = time.Second
	c.node("n3").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
	c.run(500 * time.Millisecond)
	n1.step(machine.CleanupFailed{Run: n1.runOf("myapp"), Error: "busy"})
	c.run(time.Minute)
	c.runsOn(t, "n3")
	n1.call(machine.Command{Verb: machine.VerbReset, App: "myapp"})
	n1.step(machine.CleanupRetried{App: "myapp"})
	c.run(time.Minute)
	c.runsOn(t, "n3")
}

func TestResetMovesTheAppBackAfterAnApply(t *testing.T) {
	withAndWithout(t, "apply", func(t *testing.T, with bool) {
		c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
		c.bootAll()
		c.node("n1").crash("", false)
		c.run(5 * time.Second)
		c.runsOn(t, "n2")
		if with {
			s := myappSpec
			s.Timeout = policy.Timeout(2 * time.Second)
			c.applyAt("n1", s)
		}
		for _, n := range c.nodes {
			n.call(machine.Command{Verb: machine.VerbReset, App: "myapp"})
		}
		c.run(time.Minute)
		c.runsOn(t, "n1")
	})
}

func TestFailedCleanupBlocksAnAppWithAnInfiniteTimeout(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.apps[0].Spec.Timeout = policy.Infinite
	c.bootAll()
	c.node("n1").kill()
	c.conf = func(cfg *machine.Config) { cfg.Apps[0].CleanupError = "busy" }
	c.node("n1").boot()
	c.run(time.Minute)
	c.allSay(t, "blocked", func(a status.App) bool { return a.State == status.AppBlocked && a.Cause == status.CauseCleanup })
}

// The health check needs 90 s to give up, which is longer than the healthy time. The pauses must still grow.
func TestFailingHealthCheckIsNoHealthyTime(t *testing.T) {
	for kind, app := range map[string]machine.AppConfig{"distributed": distributedApp(specOf("myapp", "n1")), "local": localApp} {
		app.OnCrashLoop = policy.CrashNextNode
		c := clusterWith(t, startedAtBoot(app))
		c.bootAll()
		n1 := c.node("n1")
		for i := range 3 {
			id := n1.runOf("myapp")
			n1.step(machine.Checked{Run: id, Condition: policy.Condition{Check: "timed out"}})
			c.run(90 * time.Second)
			n1.runs[id].gone = true
			n1.step(machine.Exited{Run: id, Reason: "unhealthy", Unhealthy: 90 * time.Second})
			ended := c.now
			for len(n1.runIDs()) == 0 && c.now.Sub(ended) < time.Minute {
				c.run(time.Second)
			}
			if pause, least := c.now.Sub(ended), 10*time.Second<<i; pause < least {
				t.Errorf("%s: pause %d is %v, want %v", kind, i, pause, least)
			}
		}
	}
}
