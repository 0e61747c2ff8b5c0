package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// What happens when an order meets a dependency, a failed start, a wrong clock or another order?

func needing(t *testing.T, db machine.AppConfig) *cluster {
	app := startedAtBoot(distributedApp(myappSpec))
	app.After = []policy.App{db.App}
	c := clusterWith(t, db, app)
	c.bootAll()
	return c
}

func TestDrainKeepsAnAppWhoseDependencyIsDown(t *testing.T) {
	c := needing(t, startedAtBoot(distributedApp(specOf("db", "n3"))))
	c.node("n3").kill()
	c.run(10 * time.Second)
	c.order("n2", drain("n1"), "no other node can run myapp")
	c.wantOn("n1")
}

func TestDrainKeepsAnAppWhoseLocalDependencyRunsOnlyThere(t *testing.T) {
	c := needing(t, machine.AppConfig{App: "db", Defined: true, Type: policy.Temporary})
	c.order("n1", machine.Command{Verb: machine.VerbStart, App: "db"}, "ok")
	c.run(time.Second)
	c.order("n2", drain("n1"), "no other node can run myapp")
	c.wantOn("n1")
}

func TestDrainMovesAnAppWithItsDependency(t *testing.T) {
	c := needing(t, startedAtBoot(distributedApp(specOf("db", "n1", "n3"))))
	c.order("n2", pause, "ok")
	c.order("n2", drain("n1"), "ok")
	c.wantOn("n2")
}

func TestForcedDrainOfADependencyReturns(t *testing.T) {
	c := needing(t, startedAtBoot(distributedApp(specOf("db", "n1"))))
	forced := drain("n1")
	forced.Force = true
	c.order("n2", forced, "ok")
}

func TestDrainReportsADependencyThatStartsNowhereElse(t *testing.T) {
	c := needing(t, startedAtBoot(distributedApp(specOf("db", "n1", "n3"))))
	c.node("n3").failing = []policy.App{"db"}
	c.order("n2", drain("n1"), "db has left n1@h, but could not start elsewhere")
}

// The app leaves n1 while the command still waits for a word from n3.
func TestDrainWatchesAnAppThatLeavesAtOnce(t *testing.T) {
	c := running(t, nil)
	c.node("n2").slowStart, c.node("n2").failStart = 2*time.Second, 9
	c.node("n3").kill()
	c.order("n2", drain("n1"), "could not start elsewhere")
}

func TestPauseDoesNotHoldAnAppWhereAMoveHasFailed(t *testing.T) {
	c := running(t, nil)
	c.order("n2", pause, "ok")
	c.node("n2").failStart = 99
	c.order("n2", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "boom")
	c.run(time.Second)
	c.wantOn("n1")
	c.order("n2", drain("n1"), "ok")
	c.wantOn("n3")
}

func TestPauseDoesNotHoldAnAppWhereAMoveFromADeadNodeHasFailed(t *testing.T) {
	failsOnN2 := func(t *testing.T) *cluster {
		c := running(t, nil)
		c.order("n2", pause, "ok")
		c.node("n1").kill()
		c.run(10 * time.Second)
		c.node("n2").failStart = 99
		return c
	}
	t.Run("drain", func(t *testing.T) {
		c := failsOnN2(t)
		c.order("n2", drain("n1"), "ok")
		c.wantOn("n3")
		c.node("n3").crash("myapp", false) // the move is over, so the pause holds again
		c.node("n2").failStart = 0
		c.run(time.Minute)
		c.wantOn("n3")
	})
	t.Run("takeover", func(t *testing.T) {
		c := failsOnN2(t)
		c.order("n2", drain("n3"), "ok")
		c.order("n2", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "boom")
		c.run(time.Minute)
		c.node("n1").boot()
		c.run(time.Minute)
		c.wantOn("n1")
	})
}

func TestPauseHoldsAnAppThatFailsWhereItHasRun(t *testing.T) {
	c := running(t, nil)
	c.order("n2", pause, "ok")
	c.order("n2", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "ok")
	c.node("n2").failStart = 99
	c.node("n2").reboot()
	c.run(time.Minute)
	c.wantOn("")
}

func TestRefusedStartOnOneNodeKeepsTheStop(t *testing.T) {
	c := needing(t, startedAtBoot(distributedApp(specOf("db", "n1"))))
	c.order("n2", stopInCluster, "ok")
	c.order("n2", machine.Command{Verb: machine.VerbStop, App: "db", Cluster: true}, "ok")
	c.order("n1", machine.Command{Verb: machine.VerbStart, App: "myapp", By: "alice"}, "must run before")
	c.order("n2", machine.Command{Verb: machine.VerbStart, App: "db", Cluster: true}, "ok")
	c.node("n1").reboot()
	c.wantOn("")
}

func TestStartOnOneNodeDoesNotReplaceAStartInTheCluster(t *testing.T) {
	c := clusterWith(t, distributedApp(myappSpec))
	c.bootAll()
	c.order("n2", stopInCluster, "ok")
	c.node("n2").step(startInCluster)
	c.node("n1").step(machine.Command{Verb: machine.VerbStart, App: "myapp", By: "carol"})
	c.run(5 * time.Second)
	c.powerOff()
	c.bootAll()
	c.wantOn("n1")
}

func TestNewNodeInTheListOfAStartedAppIsOnlyAStandby(t *testing.T) {
	c := clusterWith(t, distributedApp(specOf("myapp", "n2", "n3")))
	c.bootAll()
	c.order("n2", startInCluster, "ok")
	c.applyAt("n2", myappSpec)
	c.run(10 * time.Second)
	c.wantOn("n2")
	c.node("n2").kill()
	c.run(10 * time.Second)
	c.wantOn("n1")
}

func TestNewNodeInTheListKeepsTheFailoverTimeout(t *testing.T) {
	before, after := specOf("myapp", "n2", "n3"), specOf("myapp", "n2", "n1", "n3")
	before.Timeout, after.Timeout = policy.Infinite, policy.Infinite
	c := clusterWith(t, distributedApp(before))
	c.bootAll()
	c.order("n2", startInCluster, "ok")
	c.node("n2").kill()
	c.run(10 * time.Second)
	c.applyAt("n3", after)
	c.run(10 * time.Second)
	c.wantOn("")
}

func TestWrongClockOfAnotherNodeEndsNoPause(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.node("n3").slept = 2 * time.Hour
	c.bootAll()
	c.order("n1", pause, "ok")
	c.node("n1").kill()
	c.run(time.Minute)
	c.wantOn("")
}

func TestDrainKeepsAnAppWhoseDependencyWaitsForItsNode(t *testing.T) {
	withAndWithout(t, "a pause", func(t *testing.T, paused bool) {
		db := specOf("db", "n3", "n2")
		if !paused {
			db.Timeout = policy.Infinite
		}
		c := needing(t, startedAtBoot(distributedApp(db)))
		if paused {
			c.order("n2", pause, "ok")
		}
		c.node("n3").kill()
		c.run(10 * time.Second)
		c.order("n2", drain("n1"), "no other node can run myapp")
		c.wantOn("n1")
	})
}

func TestDrainWaitsForALocalAppThatWasStillStarting(t *testing.T) {
	c := clusterWith(t, startedAtBoot(localApp))
	c.node("n1").slowStart, c.node("n1").slowStop = 20*time.Second, 3*time.Second
	c.bootAll()
	c.order("n3", drain("n1"), "ok")
	c.wantOn("n2 n3")
}
