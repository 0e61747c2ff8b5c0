package machinetest

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func drain(n node.Name) machine.Command {
	return machine.Command{Verb: machine.VerbDrain, Node: n + "@h"}
}

func undrain(n node.Name) machine.Command {
	return machine.Command{Verb: machine.VerbUndrain, Node: n + "@h"}
}

var (
	pause  = machine.Command{Verb: machine.VerbPause, For: time.Hour}
	resume = machine.Command{Verb: machine.VerbResume}
)

func running(t *testing.T, change func(*policy.Spec)) *cluster {
	app := startedAtBoot(distributedApp(myappSpec))
	if change != nil {
		change(app.Spec)
	}
	c := clusterWith(t, app)
	c.bootAll()
	c.wantOn("n1")
	return c
}

func TestDrainLastsThroughRestarts(t *testing.T) {
	c := running(t, func(s *policy.Spec) { s.Timeout = policy.Infinite })
	c.node("n1").slowStop = 3 * time.Second
	c.order("n3", drain("n1"), "ok")
	c.wantOn("n2")
	c.wantTraced("START myapp takeover from=n1")
	c.order("n1", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "regent undrain n1@h")
	c.powerOff()
	c.bootAll()
	c.wantOn("n2")
	c.order("n2", undrain("n1"), "ok")
	c.run(time.Second)
	c.wantOn("n1")
}

func TestDrainEndsByItself(t *testing.T) {
	c := running(t, nil)
	timed := drain("n1")
	timed.For = time.Minute
	c.order("n3", timed, "ok")
	c.node("n3").kill()
	c.run(55 * time.Second)
	c.wantOn("n2")
	c.run(10 * time.Second)
	c.wantOn("n1")
}

func TestDrainOfADeadNodeSkipsTheFailoverTimeout(t *testing.T) {
	c := running(t, func(s *policy.Spec) { s.Timeout = policy.Infinite })
	c.node("n1").kill()
	c.order("n3", drain("n1"), "ok")
	c.wantOn("n2")
}

func TestDrainStopsLocalApps(t *testing.T) {
	c := clusterWith(t, startedAtBoot(localApp))
	c.bootAll()
	c.node("n1").slowStop = 3 * time.Second
	c.order("n3", drain("n1"), "ok")
	c.wantOn("n2 n3")
	c.order("n3", undrain("n1"), "ok")
	c.run(time.Second)
	c.wantOn("n1 n2 n3")
}

func TestLastNodeIsDrainedOnlyByForce(t *testing.T) {
	c := running(t, nil)
	c.order("n1", drain("n3"), "ok")
	c.order("n1", drain("n1"), "ok")
	c.order("n1", drain("n2"), "no other node can run myapp, so n2@h is not drained")
	c.wantTraced("drain n2@h refused: no other node can run myapp")
	c.wantOn("n2")
	forced := drain("n2")
	forced.Force = true
	c.order("n1", forced, "ok")
	c.wantOn("")
	c.wantWhy("n1", "n1@h is drained. Run: regent undrain n1@h")
	c.order("n1", startInCluster, "runs as soon as a node can run it")
	c.order("n1", undrain("n3"), "ok")
	c.run(time.Second)
	c.wantOn("n3")
}

func TestTwoDrainsAtOnceStopNoApp(t *testing.T) {
	c := running(t, nil)
	c.order("n1", drain("n3"), "ok")
	c.trace.Reset()
	c.node("n2").deaf = true
	c.node("n1").call(drain("n1"))
	c.node("n2").call(drain("n2"))
	c.node("n2").deaf = false
	c.node("n2").snapshot()
	c.run(10 * time.Second)
	if strings.Contains(c.trace.String(), "GONE") {
		c.failWithTrace("the app was stopped")
	}
	c.wantTraced("myapp stays on n1@h")
	c.order("n2", drain("n1"), "n1@h is drained already, but no other node can run myapp")
	c.order("n1", undrain("n3"), "ok")
	c.run(time.Second)
	c.wantOn("n3")
}

func TestDrainReportsAnAppThatStartsNowhereElse(t *testing.T) {
	c := running(t, nil)
	c.node("n2").failStart, c.node("n3").failStart = 9, 9
	c.order("n3", drain("n1"), "could not start elsewhere")
}

func TestPauseHoldsAFailover(t *testing.T) {
	c := running(t, nil)
	c.order("n2", pause, "ok")
	c.node("n1").kill()
	c.run(time.Minute)
	c.wantOn("")
	c.wantWhy("n3", "a pause holds it")
	c.node("n1").boot()
	c.run(10 * time.Second)
	c.wantOn("n1")
	c.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
	c.run(time.Minute)
	c.wantOn("")
	c.order("n3", resume, "ok")
	c.run(time.Second)
	c.wantOn("n2")
	c.wantTraced("The pause has held back the failover of myapp from n1@h to n2@h")
}

func TestRebootedNodeKnowsWhatThePauseHasHeldBack(t *testing.T) {
	c := running(t, nil)
	c.order("n2", pause, "ok")
	for _, name := range []string{"n1", "n2", "n3"} {
		c.node(name).kill()
		c.run(time.Minute)
		c.node(name).boot()
		c.run(10 * time.Second)
	}
	c.order("n1", resume, "ok")
	c.wantTraced("The pause has held back the failover of myapp from n1@h to n2@h")
}

func TestPauseHoldsAReturnUntilItsTimeIsOver(t *testing.T) {
	c := running(t, nil)
	c.node("n1").kill()
	c.run(10 * time.Second)
	c.order("n2", machine.Command{Verb: machine.VerbPause, App: "myapp", For: time.Minute}, "ok")
	c.node("n1").boot()
	c.run(55 * time.Second)
	c.wantOn("n2")
	c.run(10 * time.Second)
	c.wantOn("n1")
	c.wantTraced("its time is over. The pause has held back the return of myapp from n2@h to n1@h")
}

func TestPauseNeverHoldsSafety(t *testing.T) {
	c := running(t, nil)
	c.order("n2", pause, "ok")
	c.node("n1").disconnect()
	c.wantOn("")
	c.node("n1").reconnect()
	c.wantOn("n1")
}

func TestCommandsMoveAPausedApp(t *testing.T) {
	c := running(t, nil)
	c.order("n2", pause, "ok")
	c.order("n2", drain("n1"), "ok")
	c.wantOn("n2")
	c.order("n2", machine.Command{Verb: machine.VerbPermit, App: "myapp"}, "ok")
	c.wantOn("n3")
	c.order("n2", undrain("n1"), "ok")
	c.node("n3").kill()
	c.run(time.Minute)
	c.order("n1", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "ok")
	c.wantOn("n1")
}

func TestPausedCrashLoopStaysOnItsNode(t *testing.T) {
	c := running(t, nil)
	c.order("n2", pause, "ok")
	c.node("n1").crash("myapp", false)
	c.run(5 * time.Second)
	c.wantOn("")
	c.run(10 * time.Second)
	c.wantOn("n1")
}

func TestNodeThatComesAndGoesTakesNoAppBack(t *testing.T) {
	c := running(t, func(s *policy.Spec) { s.Failback.HealthyFor = policy.Duration(time.Minute) })
	n1 := c.node("n1")
	n1.disconnect()
	for range 5 { // these cuts are too short to end the lease
		n1.cut = false
		n1.snapshot()
		c.run(40 * time.Second)
		c.wantOn("n2")
		c.wantWhy("n3", "myapp moves back to n1@h at ")
		n1.cut = true
		c.run(1500 * time.Millisecond)
	}
	n1.reconnect()
	c.run(3 * time.Second)
	c.wantOn("n1")
}

// The clock of the test cluster begins at 01:00.
func TestAppMovesBackOnlyInItsWindow(t *testing.T) {
	c := running(t, func(s *policy.Spec) { s.Failback.Window = "01:05-01:10" })
	c.node("n1").kill()
	c.run(10 * time.Second)
	c.node("n1").boot()
	c.run(4 * time.Minute)
	c.wantOn("n2")
	c.wantWhy("n2", "at 1970-01-01 01:05:00 UTC, not earlier, because of failback.window")
	c.run(time.Minute)
	c.wantOn("n1")
}

func TestAppMovesBackOnlySoOftenInAnHour(t *testing.T) {
	c := running(t, func(s *policy.Spec) { s.Failback.MaxPerHour = 2 })
	for _, want := range []string{"n1", "n1", "n2"} {
		c.node("n1").kill()
		c.run(10 * time.Second)
		c.node("n1").boot()
		c.run(10 * time.Second)
		c.wantOn(want)
	}
	c.order("n1", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "ok")
	if strings.Count(c.trace.String(), "n1 START myapp") != 4 {
		c.failWithTrace("a command did not move the app back")
	}
}

// db waits on n2 for its return to n3. n2 and n3 must still agree which of them gets web.
func TestHeldFailbackDelaysNoFailover(t *testing.T) {
	db, web := specOf("db", "n3", "n2"), specOf("web", "n1", "n2")
	web.Groups[1] = append(web.Groups[1], "n3@h")
	db.Failback.Delay = policy.Duration(time.Hour)
	c := clusterWith(t, startedAtBoot(distributedApp(db)), startedAtBoot(distributedApp(web)))
	c.bootAll()
	c.node("n3").reboot()
	c.run(time.Minute)
	c.node("n1").kill()
	c.run(c.lease.TTL + time.Second)
	if len(c.hosts("web")) != 1 {
		c.failWithTrace("web does not run")
	}
}

// n3 has asked for db, which stops slowly. n2 wants db too. Both must still agree which of them gets web.
func TestSlowTakeoverDelaysNoFailover(t *testing.T) {
	c := newCluster(t, "n1@h", "n2@h", "n3@h", "n4@h")
	c.apps = []machine.AppConfig{startedAtBoot(distributedApp(specOf("db", "n2+n3", "n1"))), startedAtBoot(distributedApp(specOf("web", "n4", "n2+n3")))}
	c.bootAll()
	c.node("n2").kill()
	c.node("n3").kill()
	c.run(20 * time.Second)
	c.node("n1").slowStop = 30 * time.Second
	c.node("n3").boot()
	c.run(4 * time.Second)
	c.node("n2").boot()
	c.run(2 * time.Second)
	c.node("n4").kill()
	c.run(c.lease.TTL + time.Second)
	if len(c.hosts("web")) != 1 {
		c.failWithTrace("web does not run")
	}
}

// n1 has just booted, and claims nothing until it has heard n3 or n3's lease has ended. The app must keep running in that time.
func TestFailbackWaitsUntilTheNodeMayClaim(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(specOf("myapp", "n1", "n2"))))
	c.lease = policy.NewLease(policy.ExternalTTL, policy.ExternalKVOutage)
	c.bootAll()
	c.run(time.Minute)
	c.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
	c.run(time.Minute)
	c.node("n3").kill()
	c.node("n1").boot()
	for range 40 {
		if c.run(time.Second); len(c.alive()) == 0 {
			c.failWithTrace("the app is down")
		}
	}
	c.wantOn("n1")
}

// The equal nodes n1 and n2 must agree which of them takes myapp, although only n1 waits for db.
func TestHeldFailbackDelaysNoOtherFailback(t *testing.T) {
	db := specOf("db", "n1", "n3")
	db.Failback.Delay = policy.Duration(time.Hour)
	c := clusterWith(t, startedAtBoot(distributedApp(db)), startedAtBoot(distributedApp(specOf("myapp", "n1+n2", "n3"))))
	c.bootAll()
	c.node("n1").kill()
	c.node("n2").kill()
	c.run(20 * time.Second)
	c.node("n1").boot()
	c.node("n2").boot()
	c.run(20 * time.Second)
	if len(c.node("n3").runIDs()) != 1 {
		c.failWithTrace("myapp has not moved back")
	}
}

func TestStandbyWithoutItsProgramIsNoTarget(t *testing.T) {
	c := running(t, nil)
	c.order("n1", machine.Command{Verb: machine.VerbDrain, Node: "n3@h"}, "ok")
	c.node("n2").step(machine.ProgramsChecked{Broken: map[policy.App]string{"myapp": "no such file"}})
	c.run(time.Minute)
	c.wantWhy("n1", "a start would fail: no such file")
	c.order("n1", machine.Command{Verb: machine.VerbDrain, Node: "n1@h"}, "no other node can run myapp")
	c.wantOn("n1")
	c.node("n2").step(machine.ProgramsChecked{})
	c.run(time.Second)
	c.wantOn("n1")
	c.order("n1", machine.Command{Verb: machine.VerbDrain, Node: "n1@h"}, "ok")
	c.wantOn("n2")
}

func TestOldFailureOfAStandbyIsNotTheStateOfTheApp(t *testing.T) {
	c := running(t, nil)
	c.node("n2").step(machine.ProgramsChecked{Broken: map[policy.App]string{"myapp": "no such file"}})
	c.node("n3").kill()
	c.run(time.Minute)
	c.lost, c.node("n1").frozen = true, true
	for range 100 {
		if c.run(100 * time.Millisecond); c.node("n2").m.Status().Apps[0].State == status.AppFailed {
			c.failWithTrace("the app counts as failed, although its owner is only silent")
		}
	}
}
