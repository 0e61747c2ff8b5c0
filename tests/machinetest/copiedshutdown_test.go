package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// The service db runs on n1. Its job myapp has last run on n3.
func TestAShutdownWaitsOnlyForTheDataThatItsNodeHolds(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.apps = append(c.apps, startedAtBoot(distributedApp(specOf("db", "n1", "n2", "n3"))))
	c.apps[0].Spec.Schedule = policy.Schedule{Cron: "@daily"}
	for i := range c.apps {
		c.apps[i].HasData, c.apps[i].Spec.Together = true, []policy.App{"db", "myapp"}
	}
	holders := map[policy.App]node.Name{"db": "n1@h", "myapp": "n3@h"}
	doRounds := func(n *testNode) {
		for _, a := range c.apps {
			r := appdata.Report{State: appdata.Fit, IsCopy: true, Since: 1, Start: 1, Holder: holders[a.App], Holds: holders[a.App] == n.name}
			r.Copy = appdata.CopyReport{Every: policy.Duration(time.Minute), Round: n.steering[a.App].Round.ID}
			n.step(machine.DataChecked{App: a.App, Report: r})
		}
	}
	for _, n := range c.nodes {
		n.boot()
		doRounds(n)
	}
	c.run(10 * time.Second)
	c.node("n3").call(machine.Command{Verb: machine.VerbShutdown})
	c.run(time.Second)
	if c.node("n3").m == nil {
		t.Fatal("n3 has not waited for a copy of the job's data")
	}
	doRounds(c.node("n1"))
	doRounds(c.node("n2"))
	c.run(time.Second)
	c.wantInTrace("n3 exit 0")
}

// Another app keeps n1 up while myapp starts on n2. Like a real node, n1 no longer looks at its data by then.
func TestAShutdownAsksForNoCopyOfAnAppThatHasMoved(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(specOf("myapp", "n1", "n2"))))
	c.apps = append(c.apps, startedAtBoot(distributedApp(specOf("other", "n1", "n2"))))
	for i := range c.apps {
		c.apps[i].HasData, c.apps[i].Spec.Timeout = true, 0
	}
	finds := func(n *testNode, app int, holder node.Name) {
		a := c.apps[app]
		r := appdata.Report{State: appdata.Fit, IsCopy: true, Since: 1, Start: 1, Holder: holder, Holds: holder == n.name}
		r.Copy = appdata.CopyReport{Every: policy.Duration(time.Minute), Round: n.steering[a.App].Round.ID}
		n.step(machine.DataChecked{App: a.App, Report: r})
	}
	for _, n := range c.nodes {
		n.boot()
		finds(n, 0, "n1@h")
		finds(n, 1, "n1@h")
	}
	c.run(10 * time.Second)
	c.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
	for app := range c.apps {
		for _, holder := range []node.Name{"n1@h", "n1@h", "n2@h", "n2@h"} { // two rounds, and two looks after the start
			c.run(time.Second)
			finds(c.node("n2"), app, holder)
		}
	}
	c.wantInTrace("n1 exit 0")
}

func TestAShutdownTriesTheLastCopyAfterAFailedOne(t *testing.T) {
	for last, owner := range map[transfer]string{slowCopy: "n2", failingCopy: ""} {
		k := keptOnN1(t)
		k.copiesGo(failingCopy, last)
		k.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
		k.run(30 * time.Second)
		k.wantInTrace("n1 exit 0")
		k.wantOn(owner)
		if k.losses > 0 {
			t.Errorf("%+v: the move has lost writes", last)
		}
	}
}

func TestAShutdownWaitsForAnUpgradeOnAllStandbys(t *testing.T) {
	for takes, owner := range map[time.Duration]string{20 * time.Second: "n2", 2 * time.Minute: "n2", 3 * time.Minute: ""} {
		k := keptOnN1(t)
		k.on("n2").upgrades, k.on("n3").upgrades = true, true
		k.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
		k.run(20 * time.Second)
		k.want("n1", 0, 0)
		k.run(takes - 20*time.Second)
		k.on("n2").upgrades = false
		k.run(10 * time.Second)
		k.wantInTrace("n1 exit 0")
		k.wantOn(owner)
		if k.losses > 0 {
			t.Errorf("%v: the move has lost writes", takes)
		}
	}
}

func TestAShutdownWaitsForNoUpgradeIfAStandbyIsReady(t *testing.T) {
	k := keptOnN1(t)
	k.on("n2").upgrades = true
	k.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
	k.run(2 * time.Second)
	k.want("n3", 1, 0)
}
