package machinetest

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

func withStartLimit(t *testing.T, a machine.AppConfig, limit time.Duration) *cluster {
	a.StartLimit, a.Restart = limit, machine.Restart{Max: 2, Within: 5 * time.Second}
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
func TestHangsAreACrashLoop(t *testing.T) {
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
