package machinetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/tests/kit/scope"
)

// runsWellFor is a little more than a mark needs to expire.
const runsWellFor = 65 * time.Second

func restartingApp(t *testing.T, changes ...func(*machine.AppConfig)) *cluster {
	app := startedAtBoot(distributedApp(myappSpec))
	app.Restart = policy.Restart{Max: 3, Within: 5 * time.Second, Backoff: 200 * time.Millisecond}
	for _, change := range changes {
		change(&app)
	}
	c := clusterWith(t, app)
	c.bootAll()
	return c
}

func (c *cluster) wantNoTrouble() {
	c.t.Helper()
	for _, n := range c.nodes {
		if found := explain.Troubles(n.document()); len(found) > 0 {
			c.failWithTrace(fmt.Sprintf("%s says %q", n.name, found.Sentences()))
		}
	}
}

func (c *cluster) hasTrouble(kind trouble.Kind) bool {
	return slices.ContainsFunc(explain.Troubles(c.node("n3").document()), func(t trouble.Trouble) bool { return t.Kind == kind })
}

// awaitOwner waits for the end of a pause, and returns the node that runs myapp.
func (c *cluster) awaitOwner() *testNode {
	c.t.Helper()
	for end := c.now.Add(15 * time.Minute); len(c.hosts("myapp")) == 0; c.run(time.Second) {
		if c.now > end {
			c.t.Fatal("myapp runs nowhere")
		}
	}
	return c.node(c.hosts("myapp")[0])
}

// breakN1 makes each start fail on n1, and only there. The app then runs on n2.
func (c *cluster) breakN1() {
	c.t.Helper()
	c.node("n1").failing = []policy.App{"myapp"}
	c.node("n1").crash("myapp", false)
	c.run(10 * time.Second)
	c.runsOn(c.t.(*testing.T), "n2")
}

// B-28: the marks expire, and that moves no app.
func TestAnOutageOfADependencyLeavesNoMarks(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*machine.AppConfig){
		"defaults":      func(*machine.AppConfig) {},
		"a long memory": func(a *machine.AppConfig) { a.Restart.Within = time.Hour },
		"a job": func(a *machine.AppConfig) {
			a.Spec.Schedule = policy.Schedule{Cron: "@daily", Timeout: policy.Duration(30 * time.Second)}
		},
		"without restart": func(a *machine.AppConfig) { a.Restart.Max = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			c := restartingApp(t, change)
			for _, outage := range []time.Duration{8 * time.Second, 3 * time.Minute} {
				c.crashFor(outage)
				owner := c.awaitOwner()
				instance := owner.runOf("myapp")
				c.run(2 * time.Second)
				if !c.hasTrouble(trouble.StandbyUnable) || c.hasTrouble(trouble.NoFailover) {
					t.Errorf("just after an outage of %v: %q", outage, explain.Troubles(owner.document()).Sentences())
				}
				c.run(runsWellFor)
				c.wantNoTrouble()
				if owner.runOf("myapp") != instance {
					t.Errorf("after an outage of %v, the app has started again", outage)
				}
			}
		})
	}
}

func TestAnAppDoesNotReturnToABrokenNodeByItself(t *testing.T) {
	t.Parallel()
	c := restartingApp(t)
	c.breakN1()
	n1, n2 := c.node("n1"), c.node("n2")
	instance := n2.runOf("myapp")
	c.run(runsWellFor)
	c.wantNoTrouble()

	// Neither an absence nor a problem that comes and goes shows that the app works there.
	n1.disconnect()
	n1.reconnect()
	for _, broken := range []map[policy.App]string{{"myapp": "the link is down"}, nil} {
		n1.step(machine.ProgramsChecked{Broken: broken})
		c.run(30 * time.Second)
	}
	if n2.runOf("myapp") != instance {
		c.failWithTrace("the app has been interrupted")
	}
	for _, n := range c.nodes {
		c.wantInWhy(n.name.Base(), "it has failed on a better node")
		c.wantInWhy(n.name.Base(), "has not been tried there since")
	}

	// A rehearsal ends where it began.
	n1.failing = nil
	loan := machine.Lent{App: "myapp", To: n1.name}
	n2.step(loan)
	c.run(time.Second)
	c.order("n1", machine.Command{Verb: machine.VerbTakeover, App: "myapp", Trial: true}, "ok")
	c.order("n2", machine.Command{Verb: machine.VerbTakeover, App: "myapp", Returns: true}, "ok")
	loan.Ends = true
	n2.step(loan)
	c.run(20 * time.Second)
	c.runsOn(t, "n2")

	n1.failing = []policy.App{"myapp"}
	n2.kill()
	c.run(30 * time.Second)
	c.runsOn(t, "n3")
}

func TestWhatBringsAnAppBackAfterItsMarkHasExpired(t *testing.T) {
	t.Parallel()
	for name, act := range map[string]func(*cluster){
		"a reset":    func(c *cluster) { c.order("n1", machine.Command{Verb: machine.VerbReset, App: "myapp"}, "ok") },
		"a start":    func(c *cluster) { c.order("n3", everywhere(machine.VerbStart, "myapp"), "ok") },
		"a failover": func(c *cluster) { c.node("n2").kill() },
	} {
		t.Run(name, func(t *testing.T) {
			c := restartingApp(t)
			c.breakN1()
			c.node("n1").failing = nil
			c.run(runsWellFor)
			c.runsOn(t, "n2")
			act(c)
			c.run(20 * time.Second)
			c.runsOn(t, "n1")
			if at := c.node("n3").document().FindApp("myapp").Candidate("n1@h").FailedAt; at != 0 {
				t.Errorf("n1 still stands back, since %v", at)
			}
		})
	}
}

func TestAMarkStaysWhileItsCauseIsKnown(t *testing.T) {
	t.Parallel()
	missing := machine.ProgramsChecked{Broken: map[policy.App]string{"myapp": "no such file"}}
	for name, tt := range map[string]struct {
		mark, cure func(*cluster)
	}{
		"a look after the failure finds a problem": {
			func(c *cluster) { c.breakN1(); c.node("n1").step(missing) },
			func(c *cluster) { c.node("n1").step(machine.ProgramsChecked{}) },
		},
		"a standby lacks the program": {
			func(c *cluster) { c.node("n2").step(missing) },
			func(c *cluster) { c.node("n2").step(machine.ProgramsChecked{}) },
		},
		"a rehearsal has failed": {
			func(c *cluster) {
				c.node("n2").step(machine.TrialFailed{App: "myapp", Why: "no other node can connect"})
			},
			func(c *cluster) { c.order("n2", machine.Command{Verb: machine.VerbReset, App: "myapp"}, "ok") },
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := restartingApp(t)
			tt.mark(c)
			c.run(2 * runsWellFor)
			if !c.hasTrouble(trouble.StandbyUnable) {
				t.Error("the standby counts as fine")
			}
			tt.cure(c)
			c.run(runsWellFor)
			c.wantNoTrouble()
		})
	}
}

func TestAnAppCannotFailOverIfAllStandbysLackItsProgram(t *testing.T) {
	t.Parallel()
	c := restartingApp(t)
	for _, n := range c.nodes[1:] {
		n.step(machine.ProgramsChecked{Broken: map[policy.App]string{"myapp": "no such file"}})
	}
	c.run(runsWellFor)
	if !c.hasTrouble(trouble.NoFailover) {
		t.Errorf("the troubles are %q", explain.Troubles(c.node("n3").document()).Sentences())
	}
}

func TestAWorkerThatEndsEveryFewSecondsRunsWell(t *testing.T) {
	t.Parallel()
	c := restartingApp(t, func(a *machine.AppConfig) {
		a.Type = policy.Permanent
		a.Restart.Always = true
		a.CrashLoopGiven = true
		a.StartLimit = time.Minute
	})
	c.breakN1()
	c.node("n2").slowStart = time.Second
	for range 7 {
		c.node("n2").crash("", true)
		c.run(10 * time.Second)
	}
	c.wantNoTrouble()
}

func TestAStopAndAStartEndKeepsCrashing(t *testing.T) {
	t.Parallel()
	c := restartingApp(t)
	for range 3 {
		c.run(40 * time.Second)
		c.node("n1").crash("", false)
	}
	c.crashFor(8 * time.Second)
	c.order("n2", everywhere(machine.VerbStop, "myapp"), "ok")
	c.order("n2", everywhere(machine.VerbStart, "myapp"), "ok")
	c.run(2 * time.Second)
	c.runsOn(t, "n1")
	c.wantNoTrouble()
}

func TestTheMarksOfAGroupEndWhenItsBrokenMemberIsStopped(t *testing.T) {
	t.Parallel()
	for _, broken := range []policy.App{"db", "git"} {
		t.Run(string(broken), func(t *testing.T) {
			g := bootEstate(t)
			for _, n := range g.nodes {
				n.failing = []policy.App{broken}
			}
			g.node("n1").crash(broken, false)
			g.run(2 * runsWellFor)
			if !g.hasTrouble(trouble.StandbyUnable) {
				t.Error("the marks have ended although the member still fails")
			}
			proxy := g.node("n3").runOf("proxy")
			g.order("n2", stopMember(broken), "ok")
			g.run(runsWellFor)
			g.wantNoTrouble()
			if g.node("n3").runOf("proxy") != proxy {
				t.Error("the proxy has been interrupted")
			}
		})
	}
}

// crashLoop crashes an app wherever it runs. Each crash comes after the given time.
func (c *cluster) crashLoop(app policy.App, crashes int, after time.Duration) {
	for range crashes {
		c.run(after)
		for _, n := range c.nodes {
			n.crash(app, false)
		}
	}
}

func TestTheMarksOfAGroupEndWhenItsMemberHasRunWell(t *testing.T) {
	t.Parallel()
	for _, broken := range []policy.App{"db", "git"} {
		t.Run(string(broken), func(t *testing.T) {
			g := bootEstate(t)
			g.crashLoop(broken, 60, 2*time.Second)
			if !g.hasTrouble(trouble.StandbyUnable) {
				t.Error("the crash loop has left no mark")
			}
			proxy := g.node("n3").runOf("proxy")
			for end := g.now.Add(3 * time.Minute); g.now < end && g.node("n3").document().FindApp(broken).State != status.AppRunning; {
				g.run(time.Second)
			}
			g.run(runsWellFor)
			g.wantNoTrouble()
			if g.node("n3").runOf("proxy") != proxy {
				t.Error("the proxy has been interrupted")
			}
		})
	}
}

func TestAMemberThatCrashesSlowlyTriesEachMachineOnce(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	g := bootEstate(t, func(git *machine.AppConfig) { git.Restart.Max = 0 })
	g.crashLoop("git", 10, 3*time.Minute)
	moves := slices.DeleteFunc(g.steps, func(step string) bool { return !strings.HasPrefix(step, "+proxy") })
	if !slices.Equal(moves, []string{"+proxy@n2", "+proxy@n3"}) {
		t.Fatalf("the proxy has started as %v", moves)
	}

	// A failure after a good hour is a new one.
	g.crashLoop("git", 1, 65*time.Minute)
	g.run(20 * time.Second)
	if on := g.hosts("proxy"); !slices.Equal(on, []string{"n1"}) {
		t.Errorf("after a new failure, the proxy runs on %v", on)
	}
}

func TestAnAppThatCrashesSlowlyTriesItsWholeList(t *testing.T) {
	t.Parallel()
	c := restartingApp(t, func(a *machine.AppConfig) { a.Restart.Max = 0 })
	c.crashLoop("myapp", 2, 2*runsWellFor)
	c.run(10 * time.Second)
	c.runsOn(t, "n3")
}

func TestAnAppThatFailsEverywhereBlocksNoDrain(t *testing.T) {
	t.Parallel()
	for name, nodes := range map[string]int{"one node": 1, "three nodes": 3} {
		t.Run(name, func(t *testing.T) {
			c := restartingApp(t, func(a *machine.AppConfig) { a.Spec.Groups = a.Spec.Groups[:nodes] })
			c.crashFor(8 * time.Second)
			a := c.node("n2").document().FindApp("myapp")
			if a.State != status.AppBackoff || len(a.BlocksDrain) > 0 {
				t.Fatalf("it is in the state %s, and blocks %v", a.State, a.BlocksDrain)
			}
			last := c.node(a.LastExit.Node.Base())
			name := node.Name(last.name.Base())
			c.order("n2", drain(name), "ok")
			c.see = func(s Seen) {
				if s.What == SeenStart && s.Node == last.name {
					t.Error("the app starts on the drained node")
				}
			}
			c.crashFor(30 * time.Second)
			last.reboot()
			c.crashFor(10 * time.Second)
			c.see = nil
			c.order("n2", undrain(name), "ok")
			c.awaitOwner()
		})
	}
}

func TestAnAppThatWaitsForABrokenOneBlocksNoDrain(t *testing.T) {
	t.Parallel()
	web := startedAtBoot(distributedApp(specOf("web", "n1", "n2", "n3")))
	web.After = []policy.App{"myapp"}
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)), web)
	c.bootAll()
	for _, n := range c.nodes {
		n.failing = []policy.App{"myapp"}
	}
	c.node("n1").crash("", false)
	c.run(3 * time.Second)
	c.wantCopies(0)
	c.order("n2", drain("n1"), "ok")
}

func TestAnAppThatIsDownKeepsTheNodeWithItsOnlyData(t *testing.T) {
	t.Parallel()
	withAndWithout(t, "a complete copy", func(t *testing.T, with bool) {
		c := restartingApp(t, func(a *machine.AppConfig) {
			a.HasData = true
			a.Spec.Groups = a.Spec.Groups[:2]
		})
		own := appdata.Report{State: appdata.Fit, Holder: "n1@h", Holds: true, Start: 1}
		c.node("n1").step(machine.DataChecked{App: "myapp", Report: own})
		other := appdata.Report{State: appdata.Unfit, Holder: "n1@h", Problem: "it is empty"}
		if with {
			other = appdata.Report{State: appdata.Fit, Holder: "n1@h", Start: 1}
			c.order("n2", machine.Command{Verb: machine.VerbPermit, App: "myapp"}, "ok")
		}
		c.node("n2").step(machine.DataChecked{App: "myapp", Report: other})
		c.run(3 * time.Second)
		c.runsOn(t, "n1")
		c.crashFor(4 * time.Second)
		if blocks := c.node("n3").document().FindApp("myapp").BlocksDrain["n1@h"] != ""; blocks == with {
			t.Errorf("it blocks the drain: %v", blocks)
		}
	})
}
