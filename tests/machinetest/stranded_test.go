package machinetest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/standby/rehearsal"
	"github.com/regent/regent/policy/trouble"
)

func (n *testNode) findsState(dirs ...string) {
	n.step(machine.StateFound{App: "myapp", Dirs: dirs})
	n.c.run(time.Second)
}

func (n *testNode) findsQuestion(dir string, filed ...string) {
	n.step(machine.StateFound{App: "myapp", Places: policy.Unfiled{{Node: n.name, Dir: dir}}, Filed: filed})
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

func questionOnN1(t *testing.T) *cluster {
	c := strandedOnN1(t)
	c.node("n1").findsQuestion("/home/deploy/dump.tar")
	return c
}

func TestAQuestionStopsAMove(t *testing.T) {
	c := questionOnN1(t)
	c.order("n2", takeOver, "without the state that n1@h has in /home/deploy/dump.tar")
	c.order("n2", drain("n1"), "without the state that n1@h has in /home/deploy/dump.tar")
	c.run(time.Minute)
	c.wantOn("n1")
	c.node("n1").findsState()
	c.run(10 * time.Second)
	c.wantOn("n2")
}

func TestAQuestionCostsNoFailover(t *testing.T) {
	c := questionOnN1(t)
	d := c.node("n3").document()
	if afterLoss, afterDrain := explain.ForecastOf(d, "n1@h")[0].Then, explain.Successors(d, "n1@h")["myapp"]; afterLoss != "n2@h" || afterDrain != "" {
		t.Errorf("the forecast is %q after a loss, and %q after a drain", afterLoss, afterDrain)
	}
	if why := rehearsal.Refusal(d, d.FindApp("myapp"), ""); !strings.Contains(why, "dump.tar") {
		t.Errorf("a rehearsal gets %q", why)
	}
	c.node("n1").kill()
	c.run(10 * time.Second)
	c.wantOn("n2")
	c.wantInTrace("/home/deploy/dump.tar has stayed behind on n1@h")

	g := bootGroup(t, nil)
	g.wantSteps(groupOnN1)
	g.node("n1").findsQuestion("/srv/shop")
	g.node("n1").kill()
	g.run(10 * time.Second)
	g.wantOn("n2")
}

// A reboot is no lost machine.
func TestAQuestionWaitsForAReboot(t *testing.T) {
	c := questionOnN1(t)
	c.powerOff()
	c.node("n2").boot()
	c.node("n3").boot()
	c.run(appdata.ReturnWait - time.Minute)
	c.wantOn("")
	c.run(2 * time.Minute)
	c.wantOn("n2")
}

func TestTheRecordKeepsWhatHasStayedBehindUntilItIsFiled(t *testing.T) {
	c := questionOnN1(t)
	c.node("n1").kill()
	c.run(10 * time.Second)
	c.node("n2").findsQuestion("/srv/new")
	if got := c.records[appKey].App.Unfiled.Dirs(); !slices.Equal(got, []string{"/home/deploy/dump.tar", "/srv/new"}) {
		t.Errorf("the record has %v", got)
	}
	c.node("n2").findsQuestion("/srv/new", "/home/deploy")
	if got := c.records[appKey].App.Unfiled.Dirs(); !slices.Equal(got, []string{"/srv/new"}) {
		t.Errorf("the record has %v", got)
	}
}

func TestTheCheckSaysWhatIsAtStake(t *testing.T) {
	for want, c := range map[string]*cluster{
		"myapp can't fail over, because files":                                               strandedOnN1(t),
		"myapp can't be moved, and can fail over only if the machine is lost, because files": questionOnN1(t),
	} {
		c.node("n1").step(machine.Remarked{App: "myapp", Kind: trouble.Storage, Text: "files would stay behind", Advice: "File them"})
		c.run(5 * time.Second)
		if got := explain.Troubles(c.node("n3").document()).Of(trouble.Storage); len(got) != 1 || !strings.Contains(got[0].Text, want) {
			t.Errorf("got %v, want %q", got, want)
		}
	}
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
