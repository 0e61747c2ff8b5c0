package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/machine"
)

func (n *testNode) findsState(dirs ...string) {
	n.step(machine.StateFound{App: "myapp", Dirs: dirs})
	n.c.run(time.Second)
}

// strandedOnN1 runs myapp on the first of three voters, where it has made state.
func strandedOnN1(t *testing.T) *cluster {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.voters = 3
	c.bootAll()
	c.run(10 * time.Second)
	c.wantOn("n1")
	c.node("n1").findsState("/srv/shop")
	return c
}

var takeOver = machine.Command{Verb: machine.VerbTakeover, App: "myapp"}

func TestAnAppStaysWithStrandedStateUntilItIsNamed(t *testing.T) {
	c := strandedOnN1(t)
	c.order("n2", takeOver, "without the state that n1@h has in /srv/shop")
	c.order("n2", drain("n1"), "without the state that n1@h has in /srv/shop")
	c.run(time.Minute)
	c.wantOn("n1")
	c.node("n1").findsState()
	c.run(10 * time.Second)
	c.wantOn("n2")
}

func TestAnAppWaitsForStrandedStateThroughARestartOfAllNodes(t *testing.T) {
	c := strandedOnN1(t)
	c.powerOff()
	c.node("n2").boot()
	c.node("n3").boot()
	c.run(20 * time.Minute)
	c.wantOn("")
	c.node("n1").boot()
	c.run(10 * time.Second)
	c.wantOn("n1")
}

func TestAnOperatorMayGiveStrandedStateUp(t *testing.T) {
	t.Run("takeover", func(t *testing.T) {
		c := strandedOnN1(t)
		losing := takeOver
		losing.LoseData = true
		c.order("n2", losing, "ok")
		c.wantOn("n2")
	})
	t.Run("drain", func(t *testing.T) {
		c := strandedOnN1(t)
		losing := drain("n1")
		losing.LoseData = true
		c.order("n2", losing, "ok")
		c.wantOn("n2")
	})
	t.Run("accept", func(t *testing.T) {
		c := strandedOnN1(t)
		c.order("n2", stopInCluster, "ok")
		c.order("n3", machine.Command{Verb: machine.VerbReset, App: "myapp"}, "ok")
		c.order("n2", machine.Command{Verb: machine.VerbReset, App: "myapp", AcceptData: true}, "ok")
		c.order("n1", startInCluster, "ok")
		c.run(time.Minute)
		c.wantOn("n2")
	})
}

func TestAGroupGoesBackIfAFollowersStateIsReadLate(t *testing.T) {
	g := bootGroup(t, nil)
	g.wantSteps(groupOnN1)
	g.node("n2").deaf = true
	g.node("n1").findsState("/srv/shop")
	g.node("n2").deaf = false
	g.node("n1").kill()
	g.run(time.Minute)
	g.wantTraced("claimed vip at n2")
	g.wantSteps("")
	g.node("n1").boot()
	g.wantSteps(groupOnN1)
}

func TestAnOperatorMayGiveAFollowersStateUp(t *testing.T) {
	for _, losing := range []machine.Command{takeOver, drain("n1")} {
		g := bootGroup(t, nil)
		g.wantSteps(groupOnN1)
		g.node("n1").findsState("/srv/shop")
		losing.LoseData = true
		g.node("n2").call(losing)
		g.wantSteps(groupToN2)
	}
}

func TestCopiesDoNotCarryStrandedState(t *testing.T) {
	c := heldByN1(t)
	for i, r := range []appdata.Report{ownData, incompleteCopy, incompleteCopy} {
		r.Copy.Every = 1
		c.nodes[i].findsData(r)
	}
	c.node("n1").findsState("/srv/shop")
	c.order("n2", takeOver, "without the state")
	c.wantOn("n1")
}

func TestTheListDoesNotChooseTheFirstData(t *testing.T) {
	with := func(c appdata.Content) appdata.Report {
		c.Known, c.Files = true, 1
		return appdata.Report{State: appdata.Fit, First: c}
	}
	fresh := with(appdata.Content{Service: appdata.Part{Bytes: 39e6, Sum: 1}})
	used := with(appdata.Content{Service: appdata.Part{Bytes: 60e6, Sum: 2}})
	alsoUsed := with(appdata.Content{Service: appdata.Part{Bytes: 50e6, Sum: 3}})
	for name, each := range map[string]struct {
		found [3]appdata.Report
		want  string
	}{
		"all are fresh":          {[3]appdata.Report{fresh, fresh, fresh}, "n1"},
		"the first has served":   {[3]appdata.Report{used, fresh, fresh}, "n1"},
		"the second has served":  {[3]appdata.Report{fresh, used, fresh}, "n2"},
		"two have served":        {[3]appdata.Report{used, alsoUsed, fresh}, ""},
		"one has not looked yet": {[3]appdata.Report{fresh, {}, fresh}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
			c.voters, c.apps[0].HasData = 3, true
			for i, found := range each.found {
				c.nodes[i].boot()
				c.nodes[i].findsData(found)
			}
			c.run(time.Minute)
			c.wantOn(each.want)
		})
	}
}
