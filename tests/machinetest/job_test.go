package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/kit/scope"
)

// bootJob runs the job myapp with vip. The job is busy until the test says otherwise.
func bootJob(t *testing.T) (*groupCluster, *testNode, *testRun) {
	g := bootGroup(t, func(_ *cluster, job *machine.AppConfig) {
		job.Spec.Schedule = policy.Schedule{Cron: "@daily", Timeout: policy.Duration(30 * time.Second)}
	})
	g.wantSteps(groupOnN1)
	n := g.node("n1")
	return g, n, n.runs[n.runOf("myapp")]
}

func (r *testRun) idle() machine.JobIdle {
	return machine.JobIdle{Run: r.start.Run, Held: r.steered.Held}
}

func TestMoveWaitsForTheRunOfAJob(t *testing.T) {
	scope.Slow(t)
	for name, ends := range map[string]func(*testNode, *testRun){
		"the run ends":   func(n *testNode, r *testRun) { n.step(r.idle()) },
		"its time is up": func(n *testNode, _ *testRun) { n.c.run(22 * time.Second) },
		"a forced drain": func(n *testNode, _ *testRun) {
			n.call(machine.Command{Verb: machine.VerbDrain, Node: n.name, Force: true})
		},
		"it is forbidden": func(n *testNode, _ *testRun) { n.call(machine.Command{Verb: machine.VerbPermit, App: "vip"}) },
	} {
		for _, verb := range []machine.Verb{machine.VerbDrain, machine.VerbTakeover} {
			t.Run(string(verb)+", "+name, func(t *testing.T) {
				g, n, r := bootJob(t)
				move := machine.Command{Verb: verb, App: "vip"}
				if verb == machine.VerbDrain {
					move = machine.Command{Verb: verb, Node: n.name}
				}
				g.node("n2").call(move)
				g.wantSteps("")
				ends(n, r)
				g.wantSteps(groupToN2)
			})
		}
	}
}

func TestJobNeverKeepsItsGroupDown(t *testing.T) {
	g, n, _ := bootJob(t)
	n.call(machine.Command{Verb: machine.VerbDrain, Node: n.name})
	g.wantSteps("")
	n.crash("vip", false)
	g.wantSteps("-vip@n1 -myapp@n1 +vip@n2 +myapp@n2")
}

func TestUndrainFreesAJob(t *testing.T) {
	g, n, r := bootJob(t)
	n.call(machine.Command{Verb: machine.VerbDrain, Node: n.name})
	g.wantSteps("")
	late := r.idle()
	n.call(machine.Command{Verb: machine.VerbUndrain, Node: n.name})
	if g.wantSteps(""); late.Held == 0 || r.steered.Held != 0 {
		t.Errorf("held since %v in the drain, and since %v after it", late.Held, r.steered.Held)
	}
	n.step(late) // another run may have begun since
	n.call(machine.Command{Verb: machine.VerbDrain, Node: n.name})
	g.wantSteps("")
}

func TestEditOfAScheduleEndsNoRun(t *testing.T) {
	g, _, r := bootJob(t)
	job, vip := *g.apps[0].Spec, *g.apps[1].Spec
	job.Schedule.Cron = "@hourly"
	g.applyAt("n2", job, vip)
	if g.wantSteps(""); r.steered.Schedule != job.Schedule {
		t.Errorf("the instance has %v", r.steered.Schedule)
	}
	job.Schedule = policy.Schedule{}
	g.applyAt("n2", job, vip)
	g.wantSteps("")
	g.wantTraced("can't get or lose a schedule")
}
