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

func withStartLimit(t *testing.T, a machine.AppConfig, limit time.Duration) *cluster {
	a.StartLimit, a.Restart = limit, policy.Restart{Max: 2, Within: 5 * time.Second}
	return clusterWith(t, startedAtBoot(a))
}

func (c *cluster) wantShownEverywhere(state status.AppState, condition policy.Condition) {
	c.t.Helper()
	c.run(time.Second)
	for _, n := range c.nodes {
		if a := n.m.Status().Apps[0]; a.State != state || a.Condition != condition {
			c.t.Errorf("%s shows %s %+v, want %s %+v", n.name, a.State, a.Condition, state, condition)
		}
	}
}

func TestStartTimeoutMovesTheApp(t *testing.T) {
	c := withStartLimit(t, distributedApp(myappSpec), 20*time.Second)
	n1 := c.node("n1")
	n1.slowStart = time.Hour
	c.bootAll()
	loading := policy.Condition{StatusText: "loading", Check: "not ready: refused"}
	n1.step(machine.Checked{Run: 1, Condition: loading})
	c.wantShownEverywhere(status.AppStarting, loading)
	c.run(20 * time.Second)
	c.wantInTrace("not complete after 20s (start_timeout): not ready: refused")
	c.runsOn(t, "n2")
	c.wantShownEverywhere(status.AppRunning, policy.Condition{})
}

func TestAppExtendsItsStart(t *testing.T) {
	for _, a := range []machine.AppConfig{distributedApp(myappSpec), localApp} {
		c := withStartLimit(t, a, 20*time.Second)
		for _, n := range c.nodes {
			n.slowStart = time.Hour
		}
		c.bootAll()
		n1 := c.node("n1")
		for _, limit := range []time.Duration{time.Second, time.Minute} { // the first one must not shorten the start
			n1.step(machine.Extended{Run: 1, Limit: limit})
			c.run(7 * time.Second)
		}
		if n1.runOf(a.App) != 1 {
			t.Errorf("%s: the first instance has ended", a.App)
		}
		c.run(40 * time.Second)
		c.wantInTrace("not complete after 1m0s (start_timeout)")
	}
}

func TestAllNodesShowAFailingWarden(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	for _, fails := range []bool{true, false} {
		c.node("n2").step(machine.WardenChecked{Fails: fails})
		c.run(time.Second)
		for _, n := range c.nodes {
			for i, shown := range n.m.Status().Nodes {
				if shown.WardenFails != (fails && i == 1) {
					t.Errorf("fails=%v, but %s shows %+v", fails, n.name, shown)
				}
			}
		}
	}
}

func TestStartTimeoutAppliesToALocalApp(t *testing.T) {
	c := withStartLimit(t, localApp, 20*time.Second)
	for _, n := range c.nodes {
		n.slowStart = time.Hour
	}
	c.bootAll()
	c.wantShownEverywhere(status.AppStarting, policy.Condition{})
	c.run(20 * time.Second)
	c.wantInTrace("not complete after 20s")
}

func TestSlowRestartIsShownAsStarting(t *testing.T) {
	c := withStartLimit(t, distributedApp(myappSpec), time.Hour)
	c.bootAll()
	c.node("n1").slowStart = 6 * time.Minute
	c.node("n1").crash("myapp", false)
	c.wantShownEverywhere(status.AppStarting, policy.Condition{})
	c.run(6 * time.Minute)
	c.wantShownEverywhere(status.AppRunning, policy.Condition{})
	c.runsOn(t, "n1")
}

// Repeated hangs are a crash loop, even if each start and each detection of a hang take longer than
// restart.within.
func TestRepeatedHangsCountAsACrashLoop(t *testing.T) {
	c := withStartLimit(t, distributedApp(myappSpec), time.Minute)
	c.bootAll()
	n1 := c.node("n1")
	n1.slowStart = 10 * time.Second
	for range 3 {
		c.runsOn(t, "n1")
		id := slices.Max(n1.runIDs())
		n1.runs[id].gone = true
		n1.step(machine.Exited{Run: id, Reason: "hung", Unhealthy: 20 * time.Second})
		c.run(31 * time.Second)
	}
	c.runsOn(t, "n2")
}

// endingEarly starts an app whose program ends with this status before it is ready, on all nodes.
func endingEarly(t *testing.T, app machine.AppConfig, exitStatus int) *cluster {
	app.StartLimit, app.Restart = time.Minute, policy.Restart{Max: 2, Within: 5 * time.Second, Backoff: 100 * time.Millisecond}
	c := clusterWith(t, app)
	for _, n := range c.nodes {
		n.failing, n.earlyExit, n.slowStart = []policy.App{"myapp"}, &exitStatus, 50*time.Millisecond
	}
	c.bootAll()
	if !app.Start {
		c.starts("n1", "n2", "n3")
		c.run(3 * time.Second)
	}
	return c
}

func (c *cluster) wantStarts(want int) {
	c.t.Helper()
	if got := strings.Count(c.trace.String(), " START myapp "); got != want {
		c.failWithTrace(fmt.Sprintf("%d starts, want %d", got, want))
	}
}

func TestCrashBeforeReadyIsACrash(t *testing.T) {
	withAndWithout(t, "--start", func(t *testing.T, atBoot bool) {
		for _, app := range []machine.AppConfig{distributedApp(myappSpec), localApp} {
			app.Start, app.OnCrashLoop = atBoot, policy.CrashNextNode
			c := endingEarly(t, app, 1)
			c.wantStarts(9)
			c.allSay(t, "backoff", func(a status.App) bool { return a.State == status.AppBackoff })
			c.node("n3").failing = nil
			c.run(20 * time.Second)
			c.runsOn(t, "n3")
		}
	})
}

// A program that exits with status 0 before it is ready may still run in the background. Starting it
// again could make a second copy.
func TestEndBeforeReadyCanStopTheApp(t *testing.T) {
	withAndWithout(t, "--start", func(t *testing.T, atBoot bool) {
		for _, test := range []struct {
			setting        policy.CrashLoop
			status, starts int
		}{{policy.CrashStop, 1, 3}, {policy.CrashNextNode, 0, 1}} {
			app := distributedApp(myappSpec)
			app.Start, app.Spec.OnCrashLoop = atBoot, test.setting
			c := endingEarly(t, app, test.status)
			c.run(time.Minute)
			c.wantStarts(test.starts)
			c.allSay(t, "stopped", func(a status.App) bool { return a.State == status.AppStopped && strings.Contains(a.Error, "boom") })
		}
	})
}

func TestStartTimeoutsDoNotEndTheRound(t *testing.T) {
	for _, app := range []machine.AppConfig{distributedApp(myappSpec), localApp} {
		app.StartLimit, app.OnCrashLoop = time.Second, policy.CrashNextNode
		c := clusterWith(t, app)
		for _, n := range c.nodes {
			n.slowStart = time.Hour
		}
		c.bootAll()
		c.starts("n1", "n2", "n3")
		c.run(5 * time.Second)
		c.wantStarts(3)
		c.allSay(t, "the next attempt", func(a status.App) bool { return a.State == status.AppFailed && a.NextAttempt != 0 })
		c.node("n3").slowStart = 0
		c.run(20 * time.Second)
		c.runsOn(t, "n3")
	}
}

func TestStopAfterAStartTimeoutShowsALocalAppAsStopped(t *testing.T) {
	app := localApp
	app.StartLimit, app.OnCrashLoop = time.Second, policy.CrashNextNode
	c := clusterWith(t, app)
	c.node("n1").slowStart = time.Hour
	c.bootAll()
	c.starts("n1")
	c.run(5 * time.Second)
	c.node("n1").call(machine.Command{Verb: machine.VerbStop, App: "myapp"})
	c.run(time.Minute)
	c.wantStarts(1)
	c.allSay(t, "stopped", func(a status.App) bool { return a.State == status.AppStopped })
}

// One restart exceeds start_timeout. That is one more crash, and not yet a crash loop.
func TestTimedOutRestartOfALocalAppCountsAsACrash(t *testing.T) {
	for _, setting := range []policy.CrashLoop{policy.CrashStop, policy.CrashEndNode} {
		app := localApp
		app.OnCrashLoop, app.CrashLoopGiven, app.StartLimit = setting, true, 5*time.Second
		app.Restart = policy.Restart{Max: 3, Within: time.Minute, Backoff: 200 * time.Millisecond}
		c := clusterWith(t, app)
		c.bootAll()
		c.starts("n1")
		c.run(2 * time.Second)
		n1 := c.node("n1")
		for _, slow := range []struct {
			lasts  time.Duration
			copies int
		}{{time.Second, 1}, {time.Minute, 0}} {
			n1.slowStart = time.Hour
			n1.crash("", false)
			c.run(slow.lasts)
			n1.slowStart = 0
			c.run(2 * time.Minute)
			c.wantCopies(slow.copies)
		}
		if exited := n1.exit != nil; exited != (setting == policy.CrashEndNode) {
			t.Errorf("%s: n1 has exited: %t", setting, exited)
		}
	}
}

// n3 can't run the app, so only the other nodes see it fail.
func TestStartOnAnotherNodeFailsInACrashLoop(t *testing.T) {
	scope.Slow(t)
	for name, slow := range map[string]time.Duration{"crash": 100 * time.Millisecond, "start_timeout": time.Hour} {
		t.Run(name, func(t *testing.T) {
			withAndWithout(t, "a working node", func(t *testing.T, works bool) {
				app := distributedApp(specOf("myapp", "n1", "n2"))
				app.StartLimit, app.Restart = 30*time.Second, policy.Restart{Max: 3, Within: 5 * time.Second}
				c := clusterWith(t, app)
				for _, n := range c.nodes {
					if !works || n != c.node("n2") {
						if n.slowStart = slow; name == "crash" {
							n.failing, n.earlyExit = []policy.App{"myapp"}, new(1)
						}
					}
				}
				c.bootAll()
				c.starts("n1", "n2", "n3")
				c.run(3 * time.Minute)
				c.wantTraced("n3 reply 1")
				if ok := strings.Contains(c.trace.String(), "n3 reply 1: ok"); ok != works {
					c.failWithTrace("the start on n3 has the wrong result")
				}
			})
		})
	}
}
