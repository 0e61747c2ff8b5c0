package machinetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// groupCluster runs the apps vip and myapp as a group. Only myapp is started at boot.
type groupCluster struct {
	*cluster
	steps []string // +APP@NODE when a start is complete, -APP@NODE when the instance is gone
}

func bootGroup(t *testing.T, change func(c *cluster, follower *machine.AppConfig)) *groupCluster {
	g := &groupCluster{cluster: clusterWith(t, startedAtBoot(distributedApp(myappSpec)), distributedApp(specOf("vip", "n1", "n2", "n3")))}
	for _, a := range g.apps {
		a.Spec.Together = []policy.App{"vip", "myapp"}
	}
	for _, n := range g.nodes {
		n.slowStarts, n.slowStops = map[policy.App]time.Duration{"vip": time.Second}, map[policy.App]time.Duration{"myapp": time.Second}
	}
	g.see = g.noteStep
	if change != nil {
		change(g.cluster, &g.apps[0])
	}
	g.bootAll()
	return g
}

func (g *groupCluster) noteStep(s Seen) {
	switch s.What {
	case SeenStarted:
		g.steps = append(g.steps, fmt.Sprintf("+%s@%s", s.App, s.Node.Base()))
	case SeenGone:
		g.steps = append(g.steps, fmt.Sprintf("-%s@%s", s.App, s.Node.Base()))
	}
}

func (g *groupCluster) wantSteps(want string) {
	g.t.Helper()
	g.run(8 * time.Second)
	if got := strings.Join(g.steps, " "); got != want {
		g.failWithTrace(fmt.Sprintf("got  %s\nwant %s", got, want))
	}
	g.steps = nil
}

func (c *cluster) wantTraced(text string) {
	c.t.Helper()
	if !strings.Contains(c.trace.String(), text) {
		c.failWithTrace("the trace lacks: " + text)
	}
}

const groupOnN1, groupToN2 = "+vip@n1 +myapp@n1", "-myapp@n1 -vip@n1 +vip@n2 +myapp@n2"

func TestCommandsActOnTheGroup(t *testing.T) {
	for _, app := range []policy.App{"vip", "myapp"} {
		g := bootGroup(t, nil)
		g.wantSteps(groupOnN1)
		g.node("n3").call(machine.Command{Verb: machine.VerbTakeover, App: app})
		g.wantSteps("-myapp@n1 -vip@n1 +vip@n3 +myapp@n3")
		g.wantTraced("START myapp takeover from=n1")
		g.node("n3").call(machine.Command{Verb: machine.VerbPermit, App: app})
		g.wantSteps("-myapp@n3 -vip@n3 " + groupOnN1)
		g.node("n1").call(machine.Command{Verb: machine.VerbStop, App: app})
		g.wantSteps("-myapp@n1 -vip@n1")
		g.node("n1").call(machine.Command{Verb: machine.VerbStart, App: app})
		g.wantSteps(groupOnN1)
		g.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
		g.wantSteps(groupToN2)
		g.applyAt("n2", myappSpec, specOf("vip", "n1", "n2", "n3"))
		g.wantTraced("can't change its group")
	}
}

func TestCrashLoopOfOneMemberAffectsTheWholeGroup(t *testing.T) {
	for setting, want := range map[policy.CrashLoop]string{policy.CrashNextNode: groupToN2, policy.CrashEndNode: groupToN2, policy.CrashStop: "-myapp@n1 -vip@n1"} {
		g := bootGroup(t, func(_ *cluster, a *machine.AppConfig) {
			a.Spec.OnCrashLoop, a.Restart = setting, policy.Restart{Max: 1, Within: time.Minute}
		})
		g.wantSteps(groupOnN1)
		g.node("n1").crash("myapp", false)
		g.wantSteps("-myapp@n1 +myapp@n1")
		g.node("n1").crash("myapp", false)
		g.wantSteps(want)
		g.run(time.Minute)
		g.wantSteps("")
		if exited := g.node("n1").exit != nil; exited != (setting == policy.CrashEndNode) {
			t.Errorf("%s: n1 has exited: %t", setting, exited)
		}
	}
}

func TestGroupNeedsANodeThatRunsAllMembers(t *testing.T) {
	bootGroup(t, func(c *cluster, _ *machine.AppConfig) {
		c.conf = func(cfg *machine.Config) { cfg.Apps[0].Defined = cfg.Self != "n1@h" }
	}).wantSteps("+vip@n2 +myapp@n2")
	bootGroup(t, func(c *cluster, _ *machine.AppConfig) {
		c.node("n1").failing = []policy.App{"myapp"}
	}).wantSteps("+vip@n1 -vip@n1 +vip@n2 +myapp@n2")
}

func TestAfterSettingAffectsOnlyTheStartOrder(t *testing.T) {
	for _, app := range []machine.AppConfig{distributedApp(myappSpec), localApp} {
		app.After = []policy.App{"base"}
		c := clusterWith(t, distributedApp(specOf("base", "n2", "n1")), app)
		c.bootAll()
		c.starts("n1")
		c.wantTraced("not started: base")
		c.node("n1").call(machine.Command{Verb: machine.VerbStart, App: "base"}) // waits for n2
		c.starts("n1")
		c.run(time.Minute)
		c.wantCopies(0)
		if s := c.node("n3").m.Status(); s.Apps[1].State != status.AppWaiting || s.Apps[1].Cause != status.CauseAfter || fmt.Sprint(s.StartOrder("myapp")) != "[base myapp]" {
			c.failWithTrace("myapp does not wait for base")
		}
		for _, verb := range []machine.Verb{machine.VerbStart, machine.VerbStop} {
			c.node("n2").call(machine.Command{Verb: verb, App: "base"})
			c.run(5 * time.Second)
			c.wantCopies(1)
		}
	}
}

// The follower may not restart at all, so its stops must not count as crashes.
func TestLaterMembersRestartWithAnEarlierOne(t *testing.T) {
	g := bootGroup(t, func(c *cluster, _ *machine.AppConfig) {
		c.apps[1].Restart = policy.Restart{Max: 9, Within: time.Minute}
	})
	n1 := g.node("n1")
	g.wantSteps(groupOnN1)
	n1.crash("vip", false)
	g.wantSteps("-vip@n1 -myapp@n1 " + groupOnN1)

	runs := n1.runIDs()
	n1.step(machine.CleanupBegun{Run: runs[0]})
	n1.step(machine.Stuck{Run: runs[1], PID: 7})
	if vip := n1.m.Status().Apps[1]; vip.State != status.AppBlocked {
		t.Errorf("vip waits for a stuck process, and is %s", vip.State)
	}
	n1.slowStops["vip"] = time.Hour // its cleanup
	g.wantSteps("-myapp@n1")
	n1.crash("vip", false)
	g.wantSteps("-vip@n1 " + groupOnN1)
}

func TestSlowCleanupHidesNoCrashLoop(t *testing.T) {
	c := threeNodes(t, policy.Restart{Max: 2, Within: time.Second}, "n1", "n2", "n3")
	n1 := c.node("n1")
	n1.slowStop = time.Hour
	for range 3 {
		n1.step(machine.CleanupBegun{Run: n1.runIDs()[0]})
		c.run(2 * time.Second)
		c.allSay(t, "that it is down", func(a status.App) bool { return a.State != status.AppRunning })
		n1.crash("", false)
		c.run(200 * time.Millisecond)
	}
	c.runsOn(t, "n2")
}

func TestPermitReturnsAfterAFailedCleanup(t *testing.T) {
	app := startedAtBoot(localApp)
	app.Restart = often
	c := clusterWith(t, app)
	c.bootAll()
	n1 := c.node("n1")
	n1.step(machine.CleanupFailed{Run: n1.runIDs()[0], Error: "busy"})
	n1.crash("", false)
	n1.call(machine.Command{Verb: machine.VerbPermit, App: "myapp", Permitted: true})
	c.run(time.Second)
	c.wantTraced("n1 reply 1")
}

// bootWithBase runs base on n2. myapp starts after base. n1 has no command for base.
func bootWithBase(t *testing.T) *cluster {
	base, app := startedAtBoot(distributedApp(specOf("base", "n2", "n1"))), distributedApp(myappSpec)
	base.Restart, base.StartLimit, app.After = often, time.Minute, []policy.App{"base"}
	c := clusterWith(t, base, app)
	c.conf = func(cfg *machine.Config) { cfg.Apps[0].Defined = cfg.Self != "n1@h" }
	c.bootAll()
	return c
}

func TestAfterWaitsUntilARestartIsReady(t *testing.T) {
	c := bootWithBase(t)
	c.node("n2").slowStart = 20 * time.Second
	c.node("n2").crash("base", false)
	c.starts("n1")
	c.run(5 * time.Second)
	c.wantCopies(0)
	c.run(20 * time.Second)
	c.wantCopies(1)
}

func TestTakeoverReturnsIfANeededAppStops(t *testing.T) {
	c := bootWithBase(t)
	c.starts("n1")
	c.starts("n3")
	c.run(time.Second)
	c.node("n1").slowStop = 5 * time.Second
	c.node("n3").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
	c.run(time.Second)
	c.node("n2").call(machine.Command{Verb: machine.VerbStop, App: "base"})
	c.run(time.Minute)
	c.wantTraced("myapp starts only after base")
}

func TestSlowStopOfALaterMemberHidesNoCrashLoop(t *testing.T) {
	g := bootGroup(t, func(c *cluster, _ *machine.AppConfig) {
		c.apps[1].Spec.OnCrashLoop, c.apps[1].Restart = policy.CrashNextNode, policy.Restart{Max: 1, Within: 5 * time.Second}
		c.node("n1").slowStops["myapp"] = 5 * time.Second
	})
	g.wantSteps(groupOnN1)
	g.node("n1").crash("vip", false)
	g.wantSteps("-vip@n1 -myapp@n1 " + groupOnN1)
	g.node("n1").crash("vip", false)
	g.wantSteps("-vip@n1 -myapp@n1 +vip@n2 +myapp@n2")
}

func TestFailedCleanupNamesItsMember(t *testing.T) {
	g := bootGroup(t, nil)
	g.wantSteps("+vip@n1 +myapp@n1")
	n1 := g.node("n1")
	n1.step(machine.CleanupFailed{Run: n1.runIDs()[1], Error: "busy"})
	n1.crash("myapp", false)
	g.run(5 * time.Second)
	for _, n := range g.nodes {
		if vip := n.m.Status().Apps[1]; !strings.Contains(vip.Error, "myapp: busy") {
			t.Errorf("%s says about %s: %s", n.name, vip.Name, vip.Error)
		}
	}
}

// bootApart boots myapp and vip without a group. Only myapp is started at boot.
func bootApart(t *testing.T) *cluster {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)), distributedApp(specOf("vip", "n1", "n2", "n3")))
	c.bootAll()
	return c
}

// join stops myapp, and makes it a follower of vip.
func (c *cluster) join() {
	c.stopAll()
	follower, head := *c.apps[0].Spec, *c.apps[1].Spec
	follower.Together = []policy.App{"vip", "myapp"}
	head.Together = follower.Together
	c.applyAt("n1", follower, head)
	c.run(5 * time.Second)
}

func TestNewGroupStaysStopped(t *testing.T) {
	c := bootApart(t)
	c.join()
	c.wantCopies(0)
}

func TestNewGroupAvoidsANodeWhereAMemberIsForbidden(t *testing.T) {
	c := bootApart(t)
	n1 := c.node("n1")
	staysOn := func(want string) {
		t.Helper()
		for range 2 {
			c.run(5 * time.Second)
			if on := c.alive(); !slices.Equal(on, []string{want, want}) {
				c.failWithTrace(fmt.Sprintf("the group runs on %v, want %s", on, want))
			}
			n1.reboot()
		}
	}
	n1.call(machine.Command{Verb: machine.VerbPermit, App: "myapp", Persist: true})
	c.join()
	c.starts("n1", "n2", "n3")
	staysOn("n2")
	n1.call(machine.Command{Verb: machine.VerbPermit, App: "vip", Permitted: true, Persist: true})
	staysOn("n1")
}

// One member has ended for good, and the other one still stops.
func TestEndOfAGroupCountsBeforeAllMembersHaveStopped(t *testing.T) {
	for ended, other := range map[policy.App]policy.App{"myapp": "vip", "vip": "myapp"} {
		ending := func() *groupCluster {
			g := bootGroup(t, nil)
			g.node("n1").slowStops[other] = 3 * time.Second
			g.node("n1").crash(ended, true)
			g.run(time.Second)
			g.steps = nil
			return g
		}
		for _, at := range []string{"n1", "n2"} {
			g := ending()
			g.starts(at)
			g.wantSteps(fmt.Sprintf("-%s@n1 %s", other, groupOnN1))
		}
		g := ending()
		g.node("n1").kill()
		g.wantSteps("")
	}
}

func TestAfterWaitsWhileTheNeededAppStops(t *testing.T) {
	for name, stop := range map[string]machine.Command{
		"permit false": {Verb: machine.VerbPermit, App: "base"},
		"stop":         {Verb: machine.VerbStop, App: "base"},
		"shutdown":     {Verb: machine.VerbShutdown},
	} {
		for kind, base := range map[string]machine.AppConfig{"distributed": distributedApp(specOf("base", "n2")), "local": {App: "base", Defined: true}} {
			t.Run(name+" of a "+kind+" app", func(t *testing.T) {
				app := distributedApp(myappSpec)
				app.After, base.Start = []policy.App{"base"}, true
				c := clusterWith(t, base, app)
				c.conf = func(cfg *machine.Config) { cfg.Apps[0].Defined = cfg.Self == "n2@h" }
				c.bootAll()
				c.node("n2").slowStop = 20 * time.Second
				c.node("n2").call(stop)
				c.run(time.Second)
				c.starts("n1")
				c.run(10 * time.Second)
				c.wantCopies(0)
			})
		}
	}
}

// base is stopped in the whole cluster. The start must fail with "not started".
func TestStartIsRefusedIfANeededAppIsStopped(t *testing.T) {
	for _, how := range []string{"stop on the owner", "crash loop"} {
		t.Run(how, func(t *testing.T) {
			base, app := startedAtBoot(distributedApp(baseSpec)), distributedApp(myappSpec)
			base.Spec.OnCrashLoop, app.After = policy.CrashStop, []policy.App{"base"}
			c := clusterWith(t, base, app)
			c.bootAll()
			if how == "crash loop" {
				c.node("n1").crash("base", false)
			} else {
				c.node("n1").call(machine.Command{Verb: machine.VerbStop, App: "base"})
			}
			c.run(5 * time.Second)
			c.starts("n2")
			c.run(time.Second)
			c.wantTraced("not started: base")
			if on := c.node("n2").m.Status().Apps[1].StartedOn; len(on) > 0 {
				t.Errorf("the refused start has left myapp started on %v", on)
			}
		})
	}
}

func TestWaitingStartFailsIfANeededAppStops(t *testing.T) {
	c := bootWithBase(t)
	n2 := c.node("n2")
	n2.slowStart = 20 * time.Second
	n2.crash("base", false)
	c.starts("n1")
	c.run(time.Second)
	n2.call(machine.Command{Verb: machine.VerbStop, App: "base"})
	c.run(time.Second)
	c.wantTraced("not started: base")
	n2.call(machine.Command{Verb: machine.VerbStart, App: "base"})
	c.run(time.Minute)
	c.wantCopies(1)
}

// n1 and n3 don't hear each other. Both reach the store. base runs on n3.
func TestAfterSurvivesOneBrokenLink(t *testing.T) {
	withAndWithout(t, "after", func(t *testing.T, with bool) {
		app := distributedApp(specOf("myapp", "n1", "n2"))
		if with {
			app.After = []policy.App{"base"}
		}
		c := clusterWith(t, startedAtBoot(distributedApp(specOf("base", "n3"))), app)
		c.bootAll()
		c.node("n1").deafTo = c.node("n3")
		c.run(10 * time.Second)
		c.starts("n1", "n2")
		c.run(10 * time.Second)
		c.wantCopies(1)
	})
}

func TestAfterWaitsWhileTheNeededAppsNodeIsSilent(t *testing.T) {
	c := bootWithBase(t)
	c.node("n2").disconnect()
	c.run(time.Second)
	c.starts("n1")
	c.run(time.Minute)
	c.wantCopies(0)
}

// The health check has killed vip, and one of its processes survives.
func TestStuckMemberStopsLaterOnes(t *testing.T) {
	g := bootGroup(t, func(c *cluster, _ *machine.AppConfig) { c.apps[1].Restart = often })
	g.wantSteps(groupOnN1)
	n1 := g.node("n1")
	n1.step(machine.Stuck{Run: n1.runOf("vip"), PID: 7})
	g.wantSteps("-myapp@n1")
	n1.crash("vip", false)
	g.wantSteps("-vip@n1 " + groupOnN1)
}

// A restart of the middle member exceeds start_timeout. The head must keep running.
func TestTimedOutRestartKeepsEarlierMembers(t *testing.T) {
	for _, late := range []time.Duration{0, 20 * time.Millisecond} {
		c := clusterWith(t, startedAtBoot(distributedApp(baseSpec)), distributedApp(myappSpec), distributedApp(specOf("vip", "n1", "n2", "n3")))
		for i := range c.apps {
			a := &c.apps[i]
			a.Spec.Together = []policy.App{"base", "myapp", "vip"}
			a.StartLimit, a.Restart = 5*time.Second, policy.Restart{Max: 3, Within: time.Minute, Backoff: 200 * time.Millisecond}
		}
		c.bootAll()
		n1 := c.node("n1")
		n1.slowStarts = map[policy.App]time.Duration{"myapp": time.Hour}
		n1.crash("myapp", false)
		c.run(time.Second)
		n1.slowStarts = nil
		c.run(4190 * time.Millisecond)
		n1.late = late
		c.run(20 * time.Second)
		if strings.Contains(c.trace.String(), "GONE base") {
			c.failWithTrace(fmt.Sprintf("late %v: base was stopped", late))
		}
		c.wantCopies(1)
	}
}

// All restarts of vip exceed start_timeout. With on_crash_loop: stop, it must stay stopped.
func TestTimedOutRestartsObeyOnCrashLoop(t *testing.T) {
	withAndWithout(t, "group", func(t *testing.T, with bool) {
		c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)), startedAtBoot(distributedApp(specOf("vip", "n1", "n2", "n3"))))
		for i := range c.apps {
			a := &c.apps[i]
			if a.Spec.OnCrashLoop = policy.CrashStop; with {
				a.Spec.Together = []policy.App{"vip", "myapp"}
			}
			a.StartLimit, a.Restart = 5*time.Second, policy.Restart{Max: 3, Within: time.Minute, Backoff: 200 * time.Millisecond}
		}
		c.bootAll()
		n1 := c.node("n1")
		n1.slowStarts = map[policy.App]time.Duration{"vip": time.Hour}
		n1.crash("vip", false)
		c.run(time.Minute)
		if on := c.hosts("vip"); len(on) > 0 {
			t.Errorf("vip runs on %v", on)
		}
	})
}

// base is a local app, so no record shows its stop.
func TestWaitingStartFailsIfANeededLocalAppStops(t *testing.T) {
	for kind, app := range map[string]machine.AppConfig{"distributed": distributedApp(myappSpec), "local": localApp} {
		t.Run(kind, func(t *testing.T) {
			app.After = []policy.App{"base"}
			c := clusterWith(t, machine.AppConfig{App: "base", Defined: true, StartLimit: time.Minute}, app)
			c.bootAll()
			n1 := c.node("n1")
			n1.slowStarts = map[policy.App]time.Duration{"base": 20 * time.Second}
			n1.call(machine.Command{Verb: machine.VerbStart, App: "base"})
			c.starts("n1")
			c.run(time.Second)
			n1.call(machine.Command{Verb: machine.VerbStop, App: "base"})
			c.run(time.Minute)
			c.wantTraced("not started: base")
			n1.call(machine.Command{Verb: machine.VerbStart, App: "base"})
			c.run(time.Minute)
			c.wantCopies(1)
		})
	}
}
