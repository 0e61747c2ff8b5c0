package machinetest

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// In these tests, the job myapp follows vip: see bootJob.

func everywhere(verb machine.Verb, app policy.App) machine.Command {
	return machine.Command{Verb: verb, App: app, Cluster: true, By: "an operator"}
}

func (g *groupCluster) wantJob(state status.AppState, wanted bool) {
	g.t.Helper()
	d := g.document("n3")
	if a := d.FindApp("myapp"); a.State != state || a.Wanted != wanted || a.Follows != "vip" {
		g.failWithTrace("the job is " + string(a.State) + ", and follows " + string(a.Follows))
	}
}

func TestJobStopsAndStartsAlone(t *testing.T) {
	g, _, _ := bootJob(t)
	g.order("n2", everywhere(machine.VerbStop, "myapp"), "ok")
	g.wantSteps("-myapp@n1")
	g.wantJob(status.AppStopped, false)
	g.order("n2", everywhere(machine.VerbStop, "vip"), "ok")
	g.order("n3", everywhere(machine.VerbStart, "vip"), "ok")
	g.wantSteps("-vip@n1 +vip@n1")
	g.order("n2", everywhere(machine.VerbStart, "myapp"), "ok")
	g.wantSteps("+myapp@n1")

	g.order("n2", everywhere(machine.VerbStop, "vip"), "ok")
	g.wantSteps("-myapp@n1 -vip@n1")
	g.wantJob(status.AppStopped, false)
	g.order("n3", everywhere(machine.VerbStart, "vip"), "ok")
	g.wantSteps(groupOnN1)

	g.order("n2", everywhere(machine.VerbStop, "vip"), "ok")
	g.order("n2", everywhere(machine.VerbStart, "myapp"), "runs as soon as vip runs")
	g.wantSteps("-myapp@n1 -vip@n1")
}

func TestJobMovesNothing(t *testing.T) {
	g, n, _ := bootJob(t)
	g.order("n2", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "follows vip")
	g.order("n2", machine.Command{Verb: machine.VerbPause, App: "myapp"}, "follows vip")
	g.order("n1", machine.Command{Verb: machine.VerbPermit, App: "myapp"}, "ok")
	g.wantSteps("-myapp@n1")
	g.wantJob(status.AppWaiting, true)
	n.call(machine.Command{Verb: machine.VerbPermit, App: "myapp", Permitted: true})
	g.wantSteps("+myapp@n1")
}

func TestFailedCleanupOfAJobHoldsOnlyTheJob(t *testing.T) {
	g, n, _ := bootJob(t)
	n.unclean = "myapp"
	n.crash("myapp", false)
	g.wantSteps("-myapp@n1")
	g.wantJob(status.AppBlocked, true)
	g.order("n2", machine.Command{Verb: machine.VerbTakeover, App: "vip"}, "ok")
	g.wantSteps("-vip@n1 +vip@n2 +myapp@n2")
	n.call(machine.Command{Verb: machine.VerbTakeover, App: "vip"})
	g.run(30 * time.Second)
	g.wantSteps("-myapp@n2 -vip@n2 +vip@n1")
	n.unclean = ""
	g.order("n1", machine.Command{Verb: machine.VerbReset, App: "myapp"}, "ok")
	g.wantSteps("+myapp@n1")
}

func TestCrashLoopOfAJobEndsNoNode(t *testing.T) {
	g := bootGroup(t, func(_ *cluster, job *machine.AppConfig) {
		job.Spec.Schedule, job.Spec.OnCrashLoop = policy.Schedule{Cron: "@daily"}, policy.CrashEndNode
	})
	g.wantSteps(groupOnN1)
	g.node("n1").crash("myapp", false)
	g.run(time.Minute)
	g.wantSteps("-myapp@n1 +myapp@n1")
}

func TestNothingThatAJobLacksHoldsAFailover(t *testing.T) {
	for name, test := range map[string]struct {
		lack func(*testNode)
		want string
	}{
		"its disk":  {func(n *testNode) { n.step(mounted("somebody has it")) }, "+vip@n2"},
		"its check": {func(n *testNode) { n.step(machine.EligibilityChecked{App: "myapp", Err: policy.ErrSpec}) }, "+vip@n2 +myapp@n2"},
		"its start": {func(n *testNode) { n.failing = []policy.App{"myapp"} }, "+vip@n2"},
	} {
		t.Run(name, func(t *testing.T) {
			g := bootGroup(t, func(_ *cluster, job *machine.AppConfig) {
				job.Spec.Schedule, job.EligibleRetries = policy.Schedule{Cron: "@daily"}, 1
			})
			g.wantSteps(groupOnN1)
			test.lack(g.node("n2"))
			test.lack(g.node("n3"))
			g.node("n1").kill()
			g.run(20 * time.Second)
			g.steps = slices.DeleteFunc(g.steps, func(step string) bool { return step[0] == '-' })
			g.wantSteps(test.want)
		})
	}
}

func TestJobsComeAndGoBesideARunningApp(t *testing.T) {
	g, _, _ := bootJob(t)
	job, vip := *g.apps[0].Spec, *g.apps[1].Spec
	g.order("n2", everywhere(machine.VerbStop, "myapp"), "ok")
	g.applyAt("n2", specOf("vip", "n1", "n2", "n3"))
	g.wantSteps("-myapp@n1")
	if d := g.document("n3"); d.FindApp("myapp") != nil {
		g.failWithTrace("the job is still there")
	}
	g.applyAt("n2", job, vip)
	g.order("n2", everywhere(machine.VerbStart, "myapp"), "ok")
	g.wantSteps("+myapp@n1")
	for _, n := range g.nodes {
		n.call(machine.Command{Verb: machine.VerbReload, Reload: &machine.Reload{Apps: n.apps(), Renewed: []policy.App{"myapp"}}})
	}
	g.wantSteps("")
}

func TestAppWaitsOnlyALimitedTimeForItsJob(t *testing.T) {
	g, n, r := bootJob(t)
	n.slowStops["myapp"] = time.Hour
	n.call(everywhere(machine.VerbStop, "vip"))
	if g.wantSteps(""); r.steered.Stop != "vip was stopped" || r.steered.Kill {
		t.Errorf("the job was told %+v", r.steered)
	}
	g.run(22 * time.Second)
	if g.wantSteps("-vip@n1"); !r.steered.Kill {
		t.Error("the run was not killed")
	}
}

func TestStuckJobHoldsNoMove(t *testing.T) {
	g, n, r := bootJob(t)
	n.slowStops["myapp"] = time.Hour
	n.step(machine.Stuck{Run: r.start.Run, PID: 7})
	g.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: "vip"})
	g.wantSteps("-vip@n1 +vip@n2")
}

func TestAfterHoldsTheRunsOfAJob(t *testing.T) {
	job := distributedApp(myappSpec)
	job.Spec.Schedule, job.After = policy.Schedule{Cron: "@daily"}, []policy.App{"base"}
	c := clusterWith(t, distributedApp(specOf("base", "n2")), job)
	c.bootAll()
	c.order("n1", everywhere(machine.VerbStart, "base"), "ok")
	c.order("n1", everywhere(machine.VerbStart, "myapp"), "ok")
	n := c.node("n1")
	for _, step := range []struct {
		verb machine.Verb
		want string
	}{{machine.VerbStop, "base does not run"}, {machine.VerbStart, ""}} {
		c.order("n3", everywhere(step.verb, "base"), "ok")
		if c.run(time.Second); n.runs[n.runOf("myapp")].steered.Awaits != step.want {
			c.failWithTrace("after the " + string(step.verb) + ", the runs wait for: " + n.runs[n.runOf("myapp")].steered.Awaits)
		}
	}
}

func TestJobIsKilledAloneInAPauseOfTheNetwork(t *testing.T) {
	g := bootGroup(t, func(c *cluster, job *machine.AppConfig) {
		job.Spec.Schedule, c.apps[1].Freeze.Limit = policy.Schedule{Cron: "@daily"}, time.Minute
	})
	g.wantSteps(groupOnN1)
	g.cutAll(20 * time.Second)
	if _, vip := g.node("n1").shows("vip"); vip.State != status.AppFrozen {
		g.failWithTrace("vip is " + string(vip.State))
	}
	g.wantSteps("-myapp@n1")
	g.bringBack(time.Second, "n1", "n2", "n3")
	g.wantSteps("+myapp@n1")
}

func TestHalfAStartLeavesNoJobStopped(t *testing.T) {
	g, _, _ := bootJob(t)
	g.order("n2", everywhere(machine.VerbStop, "vip"), "ok")
	g.wantSteps("-myapp@n1 -vip@n1")
	n := g.node("n3")
	n.late = time.Hour // it hears nothing of its first write
	n.deaf = true
	n.call(everywhere(machine.VerbStart, "vip"))
	g.run(tickEvery)
	n.kill()
	g.order("n2", everywhere(machine.VerbStart, "vip"), "ok")
	g.wantSteps(groupOnN1)
}

// Such a node gets no session, so the start of vip from its boot stays unwritten.
func TestStartOfAJobIsAnsweredAfterABootWithAFullDisk(t *testing.T) {
	g, _, _ := bootJob(t)
	n2 := g.node("n2")
	n2.kill()
	for i := range g.apps {
		g.apps[i].Start = true
	}
	n2.diskFull, n2.memory = true, machine.Memory{}
	n2.boot()
	g.run(10 * time.Second)
	n2.step(machine.Command{ID: 91, Verb: machine.VerbStart, App: "myapp"})
	g.run(time.Minute)
	g.wantInTrace("n2 reply 91: start failed: the data directory: its state file can't be written")
	g.wantSteps("")
}
