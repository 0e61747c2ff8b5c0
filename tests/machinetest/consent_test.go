package machinetest

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
)

func pauseFor(app policy.App, d time.Duration) machine.Command {
	return machine.Command{Verb: machine.VerbPause, App: app, For: d}
}

func resumeOf(app policy.App) machine.Command {
	return machine.Command{Verb: machine.VerbResume, App: app}
}

func withLoss(cmd machine.Command) machine.Command {
	cmd.LoseData = true
	return cmd
}

// lostInAPause pauses an app, or the cluster, and loses the holder.
func lostInAPause(t *testing.T, app policy.App, changes ...func(*keptCluster)) *keptCluster {
	k := keptOnN1(t, changes...)
	k.order("n2", pauseFor(app, time.Hour), "ok")
	k.node("n1").kill()
	k.run(10 * time.Second)
	return k
}

func TestAResumeAsksBeforeItLosesData(t *testing.T) {
	for app, advice := range map[policy.App]string{"": "regent resume --lose-data", "myapp": "regent resume myapp --lose-data"} {
		withAndWithout(t, "a group", func(t *testing.T, group bool) {
			var changes []func(*keptCluster)
			if group {
				changes = append(changes, afterVip)
			}
			k := lostInAPause(t, app, changes...)
			k.order("n3", resumeOf(app), advice)
			k.run(10 * time.Second)
			k.want("", 0, 0)
			k.order("n3", withLoss(resumeOf(app)), "ok")
			k.run(5 * time.Second)
			k.want("n2", 1, 1)
		})
	}
}

func TestAResumeAsksAfterADrainOfTheLostHolder(t *testing.T) {
	k := lostInAPause(t, "")
	k.order("n2", drain("n1"), "--lose-data")
	k.order("n2", resumeOf(""), "--lose-data")
	k.want("", 0, 0)
}

func TestAResumeThatLosesNothingDoesNotAsk(t *testing.T) {
	t.Run("the holder is back", func(t *testing.T) {
		k := lostInAPause(t, "")
		k.on("n1").bootAndLook()
		k.run(10 * time.Second)
		k.order("n2", resumeOf(""), "ok")
		k.want("n1", 1, 0)
	})
	t.Run("the app is stopped", func(t *testing.T) {
		k := lostInAPause(t, "")
		k.order("n2", stopInCluster, "ok")
		k.order("n2", resumeOf(""), "ok")
		k.run(10 * time.Second)
		k.want("", 0, 0)
	})
	t.Run("another pause holds", func(t *testing.T) {
		k := lostInAPause(t, "")
		k.order("n2", pauseFor("myapp", time.Hour), "ok")
		k.order("n2", resumeOf(""), "ok")
		k.order("n2", resumeOf("myapp"), "--lose-data")
		k.want("", 0, 0)
	})
	t.Run("the app waits for its holder without a limit", func(t *testing.T) {
		k := lostInAPause(t, "", withWaitingDatabase)
		k.order("n2", resumeOf(""), "ok")
		k.run(10 * time.Minute)
		k.want("", 0, 0)
	})
	t.Run("the copies are complete", func(t *testing.T) {
		k := keptOnN1(t)
		k.order("n2", pauseFor("", time.Hour), "ok")
		k.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
		k.run(6 * time.Minute)
		k.want("", 0, 0)
		k.order("n2", resumeOf(""), "ok")
		k.run(5 * time.Second)
		k.want("n2", 1, 0)
	})
}

// Nobody could answer a question, and the operator has chosen the time.
func TestAPauseThatEndsByItselfLetsTheAppFailOver(t *testing.T) {
	k := keptOnN1(t)
	k.order("n2", pauseFor("", 30*time.Second), "ok")
	k.node("n1").kill()
	k.run(40 * time.Second)
	k.want("n2", 1, 1)
}

func TestAnUndrainAsksBeforeItLosesData(t *testing.T) {
	k := keptOnN1(t)
	k.order("n2", drain("n2"), "ok")
	k.order("n2", drain("n3"), "ok")
	k.node("n1").kill()
	k.run(10 * time.Second)
	for _, asked := range []string{"n2", "n3"} {
		k.order(asked, undrain("n2"), "regent undrain n2@h --lose-data")
	}
	k.run(10 * time.Second)
	k.want("", 0, 0)
	k.order("n3", withLoss(undrain("n2")), "ok")
	k.run(5 * time.Second)
	k.want("n2", 1, 1)
	k.order("n3", undrain("n3"), "ok")
}

func withoutVoters(k *keptCluster) { k.voters = 0 }

// lostBehindDrains drains both standbys, and loses the holder.
func lostBehindDrains(t *testing.T) *keptCluster {
	k := keptOnN1(t, withoutVoters)
	k.order("n2", drain("n2"), "ok")
	k.order("n2", drain("n3"), "ok")
	k.node("n1").kill()
	k.run(10 * time.Minute)
	return k
}

// restart brings a node back, which begins its wait for the holder anew. Unless it looks, it knows nothing of its data.
func (k *keptCluster) restart(name string, looks bool) {
	k.node(name).kill()
	k.run(time.Second)
	if looks {
		k.on(name).bootAndLook()
	} else {
		k.node(name).boot()
	}
	k.run(20 * time.Second)
}

func (k *keptCluster) wantAsked(at string, cmd machine.Command) {
	k.t.Helper()
	k.order(at, cmd, "--lose-data")
	k.run(10 * time.Minute)
	k.want("", 0, 0)
}

func TestConsentDoesNotDependOnTheWait(t *testing.T) {
	t.Run("resume at a restarted node", func(t *testing.T) {
		k := lostInAPause(t, "")
		k.run(10 * time.Minute)
		k.restart("n3", true)
		k.wantAsked("n3", resumeOf(""))
	})
	t.Run("undrain at a restarted node", func(t *testing.T) {
		k := lostBehindDrains(t)
		k.restart("n3", true)
		k.wantAsked("n3", undrain("n2"))
	})
	t.Run("the flag does not end the wait", func(t *testing.T) {
		k := lostInAPause(t, "", func(k *keptCluster) { k.apps[0].Spec.Timeout = policy.Timeout(time.Minute) })
		k.order("n2", resumeOf(""), "--lose-data")
		k.order("n2", withLoss(resumeOf("")), "ok")
		k.run(10 * time.Second)
		k.want("", 0, 0)
		k.run(time.Minute)
		k.want("n2", 1, 1)
	})
}

func TestAResumeAsksWhileTheLeaseOfASilentHolderLives(t *testing.T) {
	k := keptOnN1(t)
	k.order("n2", pauseFor("", time.Hour), "ok")
	k.node("n1").kill()
	k.run(time.Second)
	k.wantAsked("n2", resumeOf(""))
}

func TestANodeThatHasNotLookedMayLackData(t *testing.T) {
	for name, unchecked := range map[string][]string{"one standby": {"n3"}, "all standbys": {"n2", "n3"}} {
		t.Run(name, func(t *testing.T) {
			k := lostInAPause(t, "", withoutVoters)
			k.run(10 * time.Minute)
			for _, n := range unchecked {
				k.restart(n, false)
			}
			k.wantAsked("n2", resumeOf(""))
		})
	}
	t.Run("the drained node", func(t *testing.T) {
		k := lostBehindDrains(t)
		k.restart("n3", false)
		k.wantAsked("n2", undrain("n3"))
	})
}

func TestAnUndrainThatCausesNoLossDoesNotAsk(t *testing.T) {
	t.Run("the app runs", func(t *testing.T) {
		k := keptOnN1(t)
		k.order("n2", drain("n2"), "ok")
		k.order("n2", drain("n3"), "ok")
		k.order("n2", undrain("n2"), "ok")
		k.want("n1", 0, 0)
	})
	t.Run("another node will start the app on its copy", func(t *testing.T) {
		k := keptOnN1(t, func(k *keptCluster) { k.apps[0].Spec.Timeout = policy.Timeout(time.Minute) })
		k.order("n2", drain("n3"), "ok")
		k.node("n1").kill()
		k.run(10 * time.Second)
		k.order("n2", undrain("n3"), "ok")
		k.run(time.Minute)
		k.want("n2", 1, 1)
	})
	t.Run("the holder has rebooted", func(t *testing.T) {
		k := lostBehindDrains(t)
		cmd := drain("n1")
		cmd.Force = true
		k.order("n2", cmd, "ok")
		k.restart("n1", false)
		k.order("n2", undrain("n1"), "ok")
		k.order("n2", undrain("n2"), "ok")
		k.on("n1").told = appdata.Report{} // the new process has been told nothing
		k.on("n1").look()
		k.run(10 * time.Second)
		k.want("n1", 1, 0)
	})
}

// The job has failed over to n2, but has not run there. So n1 is still its holder.
func TestADrainAsksBeforeItMovesAJobToAnotherIncompleteCopy(t *testing.T) {
	withAndWithout(t, "force", func(t *testing.T, force bool) {
		c := heldByN1(t, func(c *cluster) {
			c.apps[0].Spec.Schedule = policy.Schedule{Cron: "@daily", Timeout: policy.Duration(time.Second)}
		})
		c.node("n1").kill()
		c.run(10 * time.Second)
		c.wantOn("n2")
		cmd := drain("n2")
		cmd.Force = force
		if force {
			c.order("n3", cmd, "ok")
		} else {
			c.order("n3", cmd, "regent drain n2@h --lose-data")
		}
		c.run(10 * time.Second)
		c.wantTracedTimes(0, "n3 START")
		c.order("n3", withLoss(cmd), "ok")
		c.run(5 * time.Second)
		c.wantOn("n3")
	})
}

func TestWhyNamesTheLossThatAPauseHoldsBack(t *testing.T) {
	k := lostInAPause(t, "myapp")
	k.wantWhy("n3", "bring n1@h back. To accept the loss, run: regent takeover myapp --to n2@h --lose-data")
	k.wantWhy("n3", "regent resume myapp --lose-data")
	d := k.document("n3")
	why := explain.WhyOf(&d, d.FindApp("myapp"))
	if text := why.Text(); strings.Count(text, "its copy of the data is incomplete") != 2 {
		t.Errorf("both copies are incomplete:\n%s", text)
	}
	k.order("n2", withLoss(machine.Command{Verb: machine.VerbTakeover, App: "myapp"}), "ok")
	k.want("n2", 1, 1)
}
