package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// The first start fails on n1 and stops the app. Then somebody starts it on n2.
func TestWaitForANodeWhoseStartFailedEnds(t *testing.T) {
	c := threeNodes(t, often)
	c.node("n1").failStart = 1000
	c.starts("n1")
	c.run(time.Second)
	c.starts("n2")
	c.run(15 * time.Second)
	c.runsOn(t, "n2")
}

// If the app was started with --start or -eval, the next node tries after a failed start. This stays
// true after a stop command and a start command (B-7).
func TestNextNodeTriesAfterAStopAndAStart(t *testing.T) {
	for _, flag := range []string{"--start", "-eval"} {
		t.Run(flag, func(t *testing.T) {
			c := threeNodes(t, often)
			c.apps[0].Start = flag == "--start"
			c.powerOff()
			c.bootAll()
			if flag == "-eval" {
				c.node("n1").call(machine.Command{Verb: machine.VerbStart, App: "myapp", AtBoot: true})
			}
			c.run(10 * time.Second)
			c.runsOn(t, "n1")
			c.stopAll()
			c.node("n1").failStart = 1
			c.starts("n2", "n1")
			c.run(5 * time.Second)
			c.runsOn(t, "n2")
			c.run(time.Minute)
			c.runsOn(t, "n2")
			c.node("n2").kill()
			c.run(10 * time.Second)
			c.runsOn(t, "n1")
		})
	}
}

func TestNodeWithoutTheProgramTakesNothingOver(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2")
	c.node("n1").kill()
	c.run(10 * time.Second)
	c.apps[0].Start, c.apps[0].Broken = true, "no such file"
	c.node("n1").boot()
	c.run(time.Minute)
	c.runsOn(t, "n2")
	c.wantInTrace("no such file")
	c.node("n2").kill() // the program may have been installed by now
	c.run(10 * time.Second)
	c.runsOn(t, "n1")
}

func TestLocalStartAtBootIsTriedAgain(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), localApp)
	c.bootAll()
	c.node("n1").failStart = 1
	c.node("n1").call(machine.Command{Verb: machine.VerbStart, App: "myapp", AtBoot: true})
	c.run(5 * time.Second)
	c.wantCopies(0)
	c.run(10 * time.Second)
	c.runsOn(t, "n1")
}

func TestStartByHandKeepsTheStartAtBoot(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), localApp)
	c.bootAll()
	c.node("n1").failStart = 2
	c.node("n1").call(machine.Command{Verb: machine.VerbStart, App: "myapp", AtBoot: true})
	c.run(2 * time.Second)
	c.starts("n1")
	c.run(time.Minute)
	c.runsOn(t, "n1")
}

// After a rollback of the store, a valid app record can name a session that has a later revision.
func TestEpochGrowsPastARecordWithAnImpossibleOwner(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2")
	c.node("n1").kill()
	c.rewrite(func(rec *policy.AppRecord) { rec.Owner.SRev, rec.Owner.Epoch, rec.High = 1<<30, 500_000, 500_000 })
	c.run(time.Minute)
	c.runsOn(t, "n2")
	if epoch := c.records[appKey].App.Owner.Epoch; epoch <= 500_000 {
		t.Errorf("the epoch went back to %d", epoch)
	}
}

func TestNodeWithoutTheProgramDoesNotBlockTheOwner(t *testing.T) {
	my := specOf("myapp", "n1", "n2")
	my.Timeout = policy.Timeout(30 * time.Second)
	c := clusterWith(t, startedAtBoot(distributedApp(my)))
	c.bootAll()
	c.node("n1").kill()
	c.run(time.Minute)
	c.node("n2").kill()
	c.run(8 * time.Second)
	c.apps[0].Broken = "no such file"
	c.node("n1").boot()
	c.run(5 * time.Second)
	c.apps[0].Broken = ""
	c.node("n2").boot()
	c.run(time.Minute)
	c.runsOn(t, "n2")
}

func TestEvalStandbyStaysStartedIfAnotherNodeFails(t *testing.T) {
	c := threeNodes(t, often)
	c.node("n2").call(machine.Command{Verb: machine.VerbStart, App: "myapp", AtBoot: true})
	c.starts("n1")
	c.stopAll()
	c.starts("n2")
	c.node("n1").failStart = 1
	c.starts("n1")
	c.starts("n1")
	c.node("n1").kill()
	c.run(time.Minute)
	c.runsOn(t, "n2")
}

// "start --all" reaches n3 only after the failure on n1 has undone the starts of n1 and n2.
func TestLateStartDoesNotWaitForAnUndoneStart(t *testing.T) {
	c := threeNodes(t, often)
	c.node("n1").failStart = 1000
	c.starts("n2", "n1")
	c.starts("n3")
	c.run(15 * time.Second)
	c.runsOn(t, "n3")
}

func TestFailedFirstStartShowsAsFailedUntilAReset(t *testing.T) {
	c := threeNodes(t, often)
	c.node("n1").failStart = 1
	c.starts("n3", "n2", "n1")
	c.run(time.Minute)
	c.allSay(t, "failed", func(a status.App) bool {
		return a.State == status.AppFailed && a.Error == "n1@h: boom" && a.NextAttempt == 0
	})
	c.node("n1").call(machine.Command{Verb: machine.VerbReset, App: "myapp"})
	c.run(time.Second)
	c.allSay(t, "stopped", func(a status.App) bool { return a.State == status.AppStopped })
}

func TestFailedStartAfterAPowerFailureShowsAsFailed(t *testing.T) {
	c := threeNodes(t, often, "n1")
	c.powerOff()
	c.bootAll()
	c.run(time.Minute)
	c.node("n1").failStart = 1
	c.starts("n1")
	c.run(time.Minute)
	c.allSay(t, "failed", func(a status.App) bool { return a.State == status.AppFailed && a.Error == "n1@h: boom" })
}

// The program goes to the background before it is ready. That undoes the start on n1, before n2 gets its own.
func TestLateStartDoesNotWaitAfterAnEarlyExit(t *testing.T) {
	c := threeNodes(t, often)
	c.node("n1").failStart, c.node("n1").earlyExit = 1000, new(0)
	c.starts("n1")
	c.starts("n2")
	c.run(15 * time.Second)
	c.runsOn(t, "n2")
}

// regentsRules boots three nodes without a start.
func regentsRules(t *testing.T) *cluster {
	return threeNodesWith(t, func(s *policy.Spec) { s.Rules = policy.RegentRules }, often)
}

// B-7
func TestUnderRegentsRulesTheNextNodeTriesAfterAFirstStart(t *testing.T) {
	c := regentsRules(t)
	c.node("n1").failStart = 1
	c.order("n3", everywhere(machine.VerbStart, "myapp"), "ok")
	c.runsOn(t, "n2")
}

func TestUnderRegentsRulesAFirstStartThatFailsEverywhereIsTriedAgain(t *testing.T) {
	c := regentsRules(t)
	for _, n := range c.nodes {
		n.failStart = 1
	}
	c.order("n3", everywhere(machine.VerbStart, "myapp"), "boom")
	c.run(time.Minute)
	c.runsOn(t, "n1")
}

func TestUnderRegentsRulesAMembersFirstStartIsTriedAgain(t *testing.T) {
	g := clusterWith(t, estateApps()...)
	for i := range g.apps {
		g.apps[i].Start, g.apps[i].Spec.Rules = false, policy.RegentRules
	}
	g.bootAll()
	for _, n := range g.nodes {
		n.failing = []policy.App{"git"}
	}
	g.node("n2").call(everywhere(machine.VerbStart, "db"))
	g.run(time.Minute)
	for _, n := range g.nodes {
		n.failing = nil
	}
	g.run(3 * time.Minute)
	if len(g.hosts("git")) != 1 {
		g.failWithTrace("git stays down after its cause has gone")
	}
}
