package machinetest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/kit/scope"
)

var (
	quickCopy   = transfer{}
	slowCopy    = transfer{takes: 8 * time.Second}
	failingCopy = transfer{fails: true}
	hangingCopy = transfer{takes: time.Hour, hangs: true}

	takeMyapp = machine.Command{Verb: machine.VerbTakeover, App: "myapp"}
)

// want checks where the app runs, how often it has started, and how many of these starts have lost writes.
func (k *keptCluster) want(on string, starts, losses int) {
	k.t.Helper()
	k.wantOn(on)
	if k.starts != starts || k.losses != losses {
		k.failWithTrace(fmt.Sprintf("%d starts and %d losses, want %d and %d", k.starts, k.losses, starts, losses))
	}
}

// forBothMoves runs a test with each command that n2 can give to get the app.
func forBothMoves(t *testing.T, test func(*keptCluster, machine.Command), changes ...func(*keptCluster)) {
	for _, move := range []machine.Command{drain("n1"), takeMyapp} {
		t.Run(string(move.Verb), func(t *testing.T) { test(keptOnN1(t, changes...), move) })
	}
}

// afterVip makes myapp the second member of a group.
func afterVip(k *keptCluster) {
	k.apps = append(k.apps, startedAtBoot(distributedApp(specOf("vip", "n1", "n2", "n3"))))
	for _, a := range k.apps {
		a.Spec.Together = []policy.App{"vip", "myapp"}
	}
	k.node("n1").slowStart = time.Second
}

func TestAMoveCopiesStopsCopiesAndStarts(t *testing.T) {
	forBothMoves(t, func(k *keptCluster, move machine.Command) {
		k.copiesGo(slowCopy, slowCopy)
		k.node("n2").call(move)
		k.run(7 * time.Second)
		k.want("n1", 0, 0)
		k.run(7 * time.Second)
		k.want("", 0, 0)
		k.run(4 * time.Second)
		k.want("n2", 1, 0)
		k.wantInTrace("n2 reply 1: ok")
	})
}

func TestAMoveRightAfterAStart(t *testing.T) {
	forBothMoves(t, func(k *keptCluster, move machine.Command) {
		k.order("n2", stopInCluster, "ok")
		k.order("n2", startInCluster, "ok")
		k.order("n2", move, "ok")
		k.want("n2", 2, 0)
	})
}

func TestAMoveRightAfterAMove(t *testing.T) {
	k := keptOnN1(t)
	for i, to := range []string{"n2", "n1", "n3", "n2", "n3"} {
		k.order(to, takeMyapp, "ok")
		k.want(to, i+1, 0)
	}
	k.order("n2", drain("n3"), "ok")
	k.order("n2", drain("n1"), "ok")
	k.want("n2", 7, 0)
	k.order("n2", undrain("n1"), "ok")
	k.run(3 * time.Second)
	k.want("n1", 8, 0)
}

// Node n3 has missed the last copy, and has not yet seen who the new holder is.
func TestAMoveRightAfterAMoveToAThirdNode(t *testing.T) {
	k := keptOnN1(t)
	k.on("n3").last = slowCopy
	k.order("n2", takeMyapp, "ok")
	k.on("n3").last = quickCopy
	k.order("n3", takeMyapp, "ok")
	k.want("n3", 2, 0)
}

func TestAFailedEarlyCopyStopsNothing(t *testing.T) {
	forBothMoves(t, func(k *keptCluster, move machine.Command) {
		k.copiesGo(failingCopy, failingCopy)
		k.order("n2", move, "rsync has failed")
		k.run(20 * time.Second)
		k.want("n1", 0, 0)
	})
}

func TestAFailedLastCopyCostsOneRestart(t *testing.T) {
	forBothMoves(t, func(k *keptCluster, move machine.Command) {
		k.copiesGo(quickCopy, failingCopy)
		k.order("n2", move, "rsync has failed")
		k.run(40 * time.Second)
		k.want("n1", 1, 0)
		k.copiesGo(quickCopy, quickCopy)
		k.order("n2", takeMyapp, "ok")
		k.want("n2", 2, 0)
	})
}

func TestAHangingLastCopyCostsAGroupOneRestart(t *testing.T) {
	scope.Slow(t)
	forBothMoves(t, func(k *keptCluster, move machine.Command) {
		k.copiesGo(quickCopy, hangingCopy)
		k.node("n2").call(move)
		k.run(150 * time.Second)
		k.want("n1", 1, 0)
		k.wantInTrace("n2 reply 1: would lose")
	}, afterVip)
}

func TestLoseDataLosesOnlyWhatItCannotCopyQuickly(t *testing.T) {
	for how, losses := range map[transfer]int{quickCopy: 0, failingCopy: 1, hangingCopy: 1} {
		forBothMoves(t, func(k *keptCluster, move machine.Command) {
			k.copiesGo(how, how)
			move.LoseData = true
			k.order("n2", move, "ok")
			k.want("n2", 1, losses)
		})
	}
}

func TestAnUndrainEndsAMove(t *testing.T) {
	for after, restarts := range map[time.Duration]int{4 * time.Second: 0, 12 * time.Second: 1} {
		k := keptOnN1(t)
		k.copiesGo(slowCopy, slowCopy)
		k.node("n2").call(drain("n1"))
		k.run(after)
		k.order("n3", undrain("n1"), "ok")
		k.run(time.Second)
		k.want("n1", restarts, 0)
		k.run(20 * time.Second)
		k.want("n1", restarts, 0)
	}
}

// As for any app, a command that is in the store stays in force.
func TestAMoveOutlastsItsCaller(t *testing.T) {
	for _, after := range []time.Duration{4 * time.Second, 12 * time.Second} {
		forBothMoves(t, func(k *keptCluster, move machine.Command) {
			k.copiesGo(slowCopy, slowCopy)
			k.node("n2").call(move)
			k.run(after)
			k.node("n2").step(machine.Cancel{ID: 1})
			k.run(15 * time.Second)
			k.want("n2", 1, 0)
		})
	}
}

func TestAnAbandonedTakeoverEndsWithAFailedCopy(t *testing.T) {
	k := keptOnN1(t)
	k.copiesGo(quickCopy, failingCopy)
	k.node("n2").call(takeMyapp)
	k.node("n2").step(machine.Cancel{ID: 1})
	k.run(40 * time.Second)
	k.want("n1", 1, 0)
}

func TestAShutdownKeepsItsLeaseDuringALongLastCopy(t *testing.T) {
	k := keptOnN1(t)
	k.copiesGo(quickCopy, transfer{takes: 130 * time.Second})
	k.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
	k.run(125 * time.Second)
	if m := k.node("n1").m; m == nil || m.Fence() <= k.now {
		t.Fatal("n1 has not waited for the copy with its lease")
	}
	k.run(8 * time.Second)
	k.want("n2", 1, 0)
	k.wantInTrace("n1 exit 0")
}

func TestAShutdownOfAllNodesWaitsForNoCopy(t *testing.T) {
	k := keptOnN1(t)
	k.copiesGo(hangingCopy, hangingCopy)
	for _, n := range k.nodes {
		n.call(machine.Command{Verb: machine.VerbShutdown})
	}
	k.run(time.Second)
	k.wantInTrace("n1 exit 0")
}

func TestACrashLoopTakesTheDataAlong(t *testing.T) {
	withAndWithout(t, "a group", func(t *testing.T, inGroup bool) {
		k := keptOnN1(t, func(k *keptCluster) {
			if inGroup {
				afterVip(k)
			}
		})
		k.copiesGo(slowCopy, slowCopy)
		k.node("n1").crash("myapp", false)
		k.run(10 * time.Second)
		k.want("n2", 1, 0)
	})
}

func TestAFailedStartTakesTheDataBack(t *testing.T) {
	k := keptOnN1(t)
	k.copiesGo(quickCopy, transfer{takes: 3 * time.Second})
	k.node("n2").failing = []policy.App{"myapp"}
	k.order("n2", takeMyapp, "boom")
	k.run(5 * time.Second)
	k.want("n1", 2, 0)
}

func TestAnIneligibleOwnerHandsTheDataOver(t *testing.T) {
	k := keptOnN1(t, func(k *keptCluster) {
		k.apps[0].EligibleRetries = 1
		k.checkAgain = func(n *testNode, again machine.CheckAgain) {
			n.later(machine.EligibilityChecked{App: again.App, Round: again.Round})
		}
		k.queue = append(k.queue, func() {
			for _, n := range k.nodes {
				n.step(machine.EligibilityChecked{App: "myapp"})
			}
		})
	})
	for range 10 {
		k.node("n1").step(machine.EligibilityChecked{App: "myapp", Err: errors.New("no")})
		k.run(time.Second)
	}
	k.want("n2", 1, 0)
}

func TestTheNewestCopyReplacesALostHolder(t *testing.T) {
	k := keptOnN1(t)
	k.on("n2").early = failingCopy
	k.run(time.Minute)
	k.node("n1").kill()
	k.run(10 * time.Second)
	k.want("n3", 1, 1)
	k.on("n1").bootAndLook()
	k.run(10 * time.Second)
	k.want("n1", 2, 1)
}

// failPower kills all nodes. n1 then has this stamp.
func (k *keptCluster) failPower(onN1 appdata.Stamp) {
	for _, n := range k.nodes {
		n.kill()
	}
	k.on("n1").stamp = onN1
}

func (k *keptCluster) bootAndRun(names ...string) {
	for _, name := range names {
		k.on(name).bootAndLook()
	}
	k.run(30 * time.Second)
}

func TestAHolderFromASnapshotYieldsToALaterCopy(t *testing.T) {
	k := keptOnN1(t)
	k.on("n2").early = failingCopy // so its copy is older than the snapshot
	snapshot := k.on("n1").stamp
	k.run(time.Minute)
	k.failPower(snapshot)
	k.copiesGo(failingCopy, failingCopy) // so the app does not move back
	k.bootAndRun("n1", "n2", "n3")
	k.want("n3", 1, 1)
}

func TestAHolderFromASnapshotReportsTheLossIfNoLaterCopyIsUp(t *testing.T) {
	k := keptOnN1(t)
	k.on("n2").early = failingCopy
	snapshot := k.on("n1").stamp
	k.run(time.Minute)
	k.failPower(snapshot)
	k.bootAndRun("n1", "n2")
	k.want("n1", 1, 1)
	offered, err := k.on("n1").offer()
	if err != nil {
		t.Fatal(err)
	}
	replaced, err := appdata.Replace(k.record, k.on("n3").name, k.on("n3").found(), offered)
	if err != nil || !replaced[0].Unique {
		t.Errorf("n3 would set nothing aside: %+v, %v", replaced, err)
	}
}

func TestAHolderKeepsItsAppAfterAPowerFailure(t *testing.T) {
	k := keptOnN1(t)
	k.run(time.Minute)
	k.on("n2").stamp = k.on("n2").stamp.Later(k.date()) // as after a copy that has brought no change
	k.failPower(k.on("n1").stamp)
	k.bootAndRun("n1", "n2", "n3")
	k.want("n1", 1, 0)
}

// n1 leaves the app to the holder n3. So n3 must not wait for n2, which has got no start command.
func TestAHolderWaitsForNoStartCommandThatTheBestNodeHas(t *testing.T) {
	k := keptOnN1(t)
	k.order("n3", takeMyapp, "ok")
	for _, name := range []string{"n1", "n2", "n3"} {
		k.order(name, machine.Command{Verb: machine.VerbStop, App: "myapp"}, "ok")
	}
	k.run(10 * time.Second)
	k.wantOn("")
	for _, name := range []string{"n3", "n1"} {
		k.node(name).call(machine.Command{Verb: machine.VerbStart, App: "myapp"})
		k.run(10 * time.Second)
	}
	k.wantOn("n1")
	if k.losses > 0 {
		t.Error("the start has lost writes")
	}
}

func TestAWaitingDatabaseMovesButDoesNotFailOver(t *testing.T) {
	k := keptOnN1(t, withWaitingDatabase)
	k.order("n2", takeMyapp, "ok")
	k.run(time.Second)
	k.node("n2").kill()
	k.run(30 * time.Second)
	k.order("n1", takeMyapp, "To accept the loss")
	k.want("", 1, 0)
	k.order("n1", machine.Command{Verb: machine.VerbTakeover, App: "myapp", LoseData: true}, "ok")
	k.want("n1", 2, 1)
}

func TestADrainOfALostHolderAsksBeforeItEndsAPause(t *testing.T) {
	k := keptOnN1(t)
	k.order("n2", machine.Command{Verb: machine.VerbPause, App: "myapp", For: time.Hour}, "ok")
	k.node("n1").kill()
	k.run(10 * time.Second)
	cmd := drain("n1")
	k.order("n2", cmd, "regent drain n1@h --lose-data")
	k.want("", 0, 0)
	cmd.LoseData = true
	k.order("n2", cmd, "ok")
	k.want("n2", 1, 1)
}

func TestAServiceTakesTheDataOfItsJobAlong(t *testing.T) {
	k := keptOnN1(t, afterVip, func(k *keptCluster) {
		k.apps[0].Spec.Schedule = policy.Schedule{Cron: "@daily", Timeout: policy.Duration(time.Second)}
	})
	k.on("n3").last = slowCopy
	k.order("n2", machine.Command{Verb: machine.VerbTakeover, App: "vip"}, "ok")
	k.on("n3").last = quickCopy
	k.order("n3", machine.Command{Verb: machine.VerbTakeover, App: "vip"}, "ok")
	k.order("n3", drain("n3"), "ok")
	k.run(2 * time.Second)
	k.want("n1", 3, 0)
}

// No move would make a last copy for the better node, so each of its requests would only restart the service.
func TestAServiceIsNotStoppedForANodeThatLacksTheDataOfItsJob(t *testing.T) {
	k := keptOnN1(t, func(k *keptCluster) {
		job := startedAtBoot(distributedApp(specOf("dump", "n1", "n2", "n3")))
		job.Spec.Schedule = policy.Schedule{Cron: "@daily", Timeout: policy.Duration(time.Second)}
		job.HasData = true
		k.apps = append(k.apps, job)
		for _, a := range k.apps {
			a.Spec.Together = []policy.App{"myapp", "dump"}
		}
	})
	k.order("n1", drain("n1"), "ok")
	k.run(10 * time.Second)
	k.want("n2", 1, 0)
	for _, n := range k.nodes {
		accepted := appdata.Report{State: appdata.Unfit, Problem: "the next start is on n2", Holder: "n2@h", Chosen: true}
		if n.name == "n2@h" {
			accepted = appdata.Report{State: appdata.Fit, Holder: "n2@h", Chosen: true, Accepted: true}
		}
		accepted.Copy.Every = policy.Duration(time.Minute)
		n.step(machine.DataChecked{App: "dump", Report: accepted})
	}
	k.run(10 * time.Second)
	k.order("n1", undrain("n1"), "ok")
	k.run(10 * time.Minute)
	k.want("n2", 1, 0)
}

func TestAnAppThatMustLeaveWaitsUntilACopyWorks(t *testing.T) {
	forced := drain("n1")
	forced.Force = true
	for _, cmd := range []machine.Command{forced, {Verb: machine.VerbPermit, App: "myapp"}} {
		k := keptOnN1(t)
		k.copiesGo(failingCopy, failingCopy)
		k.node("n1").call(cmd)
		k.run(10 * time.Second)
		k.want("", 0, 0)
		k.on("n2").last = quickCopy
		k.run(10 * time.Second)
		k.want("n2", 1, 0)
	}
}

func TestTheLossOfTheStandbyEndsAMove(t *testing.T) {
	for after, restarts := range map[time.Duration]int{4 * time.Second: 0, 12 * time.Second: 1} {
		k := keptOnN1(t)
		k.copiesGo(slowCopy, slowCopy)
		k.node("n2").call(takeMyapp)
		k.run(after)
		k.node("n2").kill()
		k.run(6 * time.Second)
		k.want("n1", restarts, 0)
	}
}

func TestACrashDuringAMoveCountsAsItsStop(t *testing.T) {
	forBothMoves(t, func(k *keptCluster, move machine.Command) {
		k.copiesGo(hangingCopy, quickCopy)
		k.node("n2").call(move)
		k.run(5 * time.Second)
		k.node("n1").crash("myapp", false)
		k.run(5 * time.Second)
		k.want("n2", 1, 0)
	}, func(k *keptCluster) { k.apps[0].Restart = policy.Restart{Max: 3, Within: time.Minute} })
}

// The release comes through the store, and the news of the last copy in a heartbeat. A third node may get them in either order.
func TestADrainOutwaitsTheNewsOfItsLastCopy(t *testing.T) {
	k := keptOnN1(t)
	k.order("n3", drain("n3"), "ok")
	var stoppedAt machine.Instant
	see := k.see
	k.see = func(s Seen) {
		see(s)
		if s.What == SeenStop {
			stoppedAt = k.now
		}
	}
	k.drops = func(from, to *testNode, _ machine.Input) bool {
		isLate := stoppedAt != 0 && k.now.Sub(stoppedAt) < 600*time.Millisecond
		return isLate && from == k.node("n2") && to == k.node("n3")
	}
	k.order("n3", drain("n1"), "ok")
	k.want("n2", 1, 0)
}
