package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// permanentCluster runs myapp on n1. With always, it has "restart: always".
func permanentCluster(t *testing.T, distributed, always bool) *cluster {
	app := startedAtBoot(distributedApp(myappSpec))
	app.Type, app.OnCrashLoop, app.CrashLoopGiven = policy.Permanent, policy.CrashNextNode, true
	app.Restart = policy.Restart{Max: 3, Within: 5 * time.Second, Backoff: 200 * time.Millisecond, KeepGrowing: true, Always: always}
	if !distributed {
		app.Spec = nil
	}
	c := clusterWith(t, app)
	c.bootAll()
	return c
}

func hasNotCrashed(a status.App) bool {
	return a.State == status.AppRunning && a.Restarts == 0 && !a.CrashesRecur
}

// finishEvery lets myapp exit with 0 on n1, and wants it back there at once.
func (c *cluster) finishEvery(t *testing.T, run time.Duration, times int) {
	t.Helper()
	for i := range times {
		c.run(run)
		c.node("n1").crash("", true)
		c.run(50 * time.Millisecond)
		if len(c.node("n1").runIDs()) != 1 {
			t.Fatalf("after exit %d, the app does not run on n1", i+1)
		}
	}
}

func TestAlwaysRerunsAtOnce(t *testing.T) {
	t.Parallel()
	withAndWithout(t, "other nodes", func(t *testing.T, distributed bool) {
		c := permanentCluster(t, distributed, true)
		c.finishEvery(t, time.Second, 20)
		c.finishEvery(t, 0, 4)
		c.finishEvery(t, 3*time.Second, 2)
		c.run(time.Second)
		c.allSay(t, "that it runs well", hasNotCrashed)

		for range 2 {
			c.node("n1").crash("", false)
			c.run(time.Second)
		}
		c.finishEvery(t, 3*time.Second, 2)
		c.run(time.Second)
		c.allSay(t, "that it has crashed", func(a status.App) bool { return a.Restarts == 2 })
		c.finishEvery(t, 3*time.Second, 22)
		c.run(time.Second)
		c.allSay(t, "that the crashes are forgiven", hasNotCrashed)
	})
}

func TestAlwaysCountsATightLoopAsCrashes(t *testing.T) {
	t.Parallel()
	c := permanentCluster(t, true, true)
	for range 400 {
		for _, n := range c.nodes {
			n.crash("", true)
		}
		c.run(50 * time.Millisecond)
	}
	c.allSay(t, "that it crashes", func(a status.App) bool { return !hasNotCrashed(a) })
}

func TestOnlyAlwaysExcusesAnExitWithZero(t *testing.T) {
	t.Parallel()
	withAndWithout(t, "always", func(t *testing.T, always bool) {
		for _, end := range []machine.Exited{{Normal: true}, {UnitFinished: true, Status: 1, Cause: status.ExitCause{Kind: status.ExitStatus}}} {
			c := permanentCluster(t, true, always)
			c.run(3 * time.Second)
			n := c.node("n1")
			end.Run = n.runIDs()[0]
			n.runs[end.Run].gone = true
			n.sawApp(SeenGone, n.runs[end.Run].start)
			n.step(end)
			c.run(2 * time.Second)
			c.allSay(t, "whether it has crashed", func(a status.App) bool { return hasNotCrashed(a) == always })
		}
	})
}
