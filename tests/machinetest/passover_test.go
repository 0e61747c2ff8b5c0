package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
)

func withoutChange(*machine.AppConfig) {}

// passOverN2 loses n1 while the settings of n2 differ, and then repairs them.
func passOverN2(c *checked) {
	c.run(10 * time.Second)
	c.setDiffers(true, "n2")
	c.node("n1").kill()
	c.run(10 * time.Second)
	c.setDiffers(false, "n2")
}

// failOverWhileN2Lacks has n2 lose the store or all connections, from the loss of n1 until after the failover.
func failOverWhileN2Lacks(c *checked, lacks *bool) {
	c.run(10 * time.Second)
	c.node("n1").kill()
	*lacks = true
	c.node("n2").step(machine.Viewed{View: policy.View{Lost: "its server is gone"}})
	c.run(7500 * time.Millisecond)
	*lacks = false
	c.node("n2").snapshot()
}

// B-27
func TestAFailoverIsNotFollowedByAMove(t *testing.T) {
	for name, way := range map[string]struct {
		change   func(*machine.AppConfig)
		failOver func(*checked)
	}{
		"other settings": {withoutChange, passOverN2},
		"no lease":       {withoutChange, func(c *checked) { failOverWhileN2Lacks(c, &c.node("n2").storeless) }},
		"no connection":  {withoutChange, func(c *checked) { failOverWhileN2Lacks(c, &c.node("n2").cut) }},
		"a late check": {withEligible, func(c *checked) {
			c.failsOn(10 * time.Second)
			c.failsOn(5*time.Second, "n2")
			c.node("n1").kill()
			c.failsOn(10*time.Second, "n2")
			c.failsOn(time.Minute)
		}},
		"a late look at the data": {func(a *machine.AppConfig) { a.HasData = true }, func(c *checked) {
			shared := appdata.Report{State: appdata.Fit}
			for _, n := range c.nodes {
				n.findsData(shared)
			}
			c.run(10 * time.Second)
			c.node("n2").findsData(appdata.Report{State: appdata.Pending})
			c.node("n1").kill()
			c.run(10 * time.Second)
			c.node("n2").findsData(shared)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			aloneAndInGroup(t, way.change, func(c *checked) {
				way.failOver(c)
				c.run(time.Minute)
				c.wantStarts("n1 n3", "n3")
			})
		})
	}
}

func TestTheNewerCopyKeepsTheAppUntilTheLostMachineReturns(t *testing.T) {
	withAndWithout(t, "a group", func(t *testing.T, with bool) {
		k := keptOnN1(t, func(k *keptCluster) {
			if with {
				afterVip(k)
			}
		})
		k.on("n2").early = failingCopy
		k.run(3 * time.Minute)
		k.node("n1").kill()
		k.on("n2").early = quickCopy
		k.run(5 * time.Minute)
		k.want("n3", 1, 1)
		k.on("n1").bootAndLook()
		k.run(time.Minute)
		k.want("n1", 2, 1)
	})
}

func TestWhatMovesAnAppAfterAFailover(t *testing.T) {
	for name, step := range map[string]struct {
		do func(*checked)
		to string
	}{
		"the lost machine returns": {func(c *checked) { c.node("n1").boot() }, "n1"},
		"the standby boots":        {func(c *checked) { c.node("n2").reboot() }, "n2"},
		"the standby was away":     {func(c *checked) { c.node("n2").disconnect(); c.node("n2").reconnect() }, "n2"},
		"a permit on the standby": {func(c *checked) {
			c.node("n2").call(machine.Command{Verb: machine.VerbPermit, App: "myapp", Permitted: true})
		}, "n2"},
		"an undrain of the standby": {func(c *checked) { c.order("n3", drain("n2"), "ok"); c.node("n3").call(undrain("n2")) }, "n2"},
		"a takeover":                {func(c *checked) { c.node("n2").call(takeMyapp) }, "n2"},
		"the owner is drained":      {func(c *checked) { c.node("n2").call(drain("n3")) }, "n2"},
		"the owner is lost":         {func(c *checked) { c.node("n3").kill() }, "n2"},
	} {
		t.Run(name, func(t *testing.T) {
			aloneAndInGroup(t, withoutChange, func(c *checked) {
				passOverN2(c)
				c.run(time.Minute)
				c.wantStarts("n1 n3", "n3")
				step.do(c)
				c.run(time.Minute)
				c.wantStarts(step.to, step.to)
			})
		})
	}
}

func TestANodeThatWasAwayDuringTheFailoverTakesTheAppOver(t *testing.T) {
	aloneAndInGroup(t, withoutChange, func(c *checked) {
		c.run(10 * time.Second)
		c.node("n2").disconnect()
		c.node("n1").kill()
		c.run(10 * time.Second)
		c.node("n2").reconnect()
		c.wantStarts("n1 n3 n2", "n2")
	})
}

func TestAStandbyThatWasPassedOverHoldsNoOtherNodeBack(t *testing.T) {
	c := newCluster(t, "n1@h", "n2@h", "n3@h", "n4@h")
	c.apps = []machine.AppConfig{startedAtBoot(distributedApp(specOf("myapp", "n1", "n2", "n3", "n4")))}
	c.bootAll()
	c.node("n3").kill()
	passOverN2(&checked{cluster: c})
	c.wantOn("n4")
	c.node("n3").boot()
	c.run(time.Minute)
	c.wantOn("n3")
}

func TestADependencyThatStaysHoldsNoAppBack(t *testing.T) {
	web := startedAtBoot(distributedApp(specOf("web", "n1", "n2", "n3")))
	web.After = []policy.App{"myapp"}
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)), web)
	c.bootAll()
	c.node("n3").call(machine.Command{Verb: machine.VerbPermit, App: "web", Permitted: true})
	c.node("n2").call(machine.Command{Verb: machine.VerbPermit, App: "web"})
	passOverN2(&checked{cluster: c})
	c.node("n2").call(machine.Command{Verb: machine.VerbPermit, App: "web", Permitted: true})
	c.run(10 * time.Second)
	c.wantOn("n3")
	if on := c.hosts("web"); len(on) != 1 || on[0] != "n2" {
		t.Errorf("web runs on %v", on)
	}
}

func TestAStandbyThatWasPassedOverIsNoTrouble(t *testing.T) {
	aloneAndInGroup(t, withoutChange, func(c *checked) {
		passOverN2(c)
		c.node("n1").denied = true
		c.node("n1").boot()
		c.run(time.Minute)
		c.wantStarts("n1 n3", "n3")
		for _, n := range c.nodes {
			if verdict := explain.Check(n.document()); verdict.Level != explain.AllWell {
				t.Errorf("%s says %+v", n.name, verdict)
			}
			if len(c.apps) == 1 {
				c.wantInWhy(n.name.Base(), "stays on n3@h, because a better node was not the first choice at the failover")
			}
		}
	})
}

func TestARehearsalIsNoReturn(t *testing.T) {
	aloneAndInGroup(t, withoutChange, func(c *checked) {
		passOverN2(c)
		loan := machine.Lent{App: c.apps[len(c.apps)-1].App, To: "n2@h"}
		c.node("n3").step(loan)
		c.run(time.Second)
		c.order("n2", machine.Command{Verb: machine.VerbTakeover, App: "myapp", Trial: true}, "ok")
		c.order("n3", machine.Command{Verb: machine.VerbTakeover, App: "myapp", Returns: true}, "ok")
		loan.Ends = true
		c.node("n3").step(loan)
		c.run(time.Minute)
		c.wantStarts("n1 n3 n2 n3", "n3")
	})
}
