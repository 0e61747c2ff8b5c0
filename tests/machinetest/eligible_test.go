package machinetest

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/kit/scope"
)

// checked is a cluster in which myapp has the check "eligible". With a group, myapp is the follower.
type checked struct {
	*cluster
	starts  []string // the nodes on which myapp has started
	replies []string
}

func aloneAndInGroup(t *testing.T, change func(*machine.AppConfig), test func(c *checked)) {
	withAndWithout(t, "a group", func(t *testing.T, with bool) {
		c := &checked{cluster: clusterWith(t, startedAtBoot(distributedApp(myappSpec)))}
		if with {
			c.apps = append(c.apps, distributedApp(specOf("vip", "n1", "n2", "n3")))
			for _, a := range c.apps {
				a.Spec.Together = []policy.App{"vip", "myapp"}
			}
		}
		change(&c.apps[0])
		c.see = func(s Seen) {
			if s.What == SeenStarted && s.App == "myapp" {
				c.starts = append(c.starts, s.Node.Base())
			} else if s.What == SeenReply {
				c.replies = append(c.replies, errText(s.Err))
			}
		}
		for _, n := range c.nodes {
			n.boot()
		}
		test(c)
	})
}

func withEligible(a *machine.AppConfig) { a.EligibleRetries = 3 }

// failsOn lets time pass. Each node runs its check once a second, and only the named nodes fail it.
func (c *checked) failsOn(d time.Duration, nodes ...string) {
	for end := c.now.Add(d); c.now < end; c.run(time.Second) {
		for _, n := range c.nodes {
			result := machine.EligibilityChecked{App: "myapp"}
			if slices.Contains(nodes, n.name.Base()) {
				result.Err = errors.New("no mount")
			}
			n.step(result)
		}
	}
}

// wantStarts checks where myapp has started since the last call, and where it runs now.
func (c *checked) wantStarts(starts, now string) {
	c.t.Helper()
	if got, on := strings.Join(c.starts, " "), strings.Join(c.hosts("myapp"), " "); got != starts || on != now {
		c.failWithTrace("it has started on [" + got + "] and runs on [" + on + "], want [" + starts + "] and [" + now + "]")
	}
	c.starts = nil
}

func (c *checked) wantReply(at string, cmd machine.Command, words string) {
	c.t.Helper()
	c.replies = nil
	c.node(at).call(cmd)
	c.run(3 * time.Second)
	if len(c.replies) != 1 || !strings.Contains(c.replies[0], words) {
		c.failWithTrace(string(cmd.Verb) + " got [" + strings.Join(c.replies, "; ") + "], want " + words)
	}
}

func (c *checked) wantWhy(at, words string) {
	c.t.Helper()
	d := c.node(at).document()
	if why := explain.WhyOf(d, d.FindApp("myapp")); !strings.Contains(why.Text(), words) || explain.Check(d).Level == explain.AllWell && !strings.Contains(words, "moves back") {
		c.t.Errorf("verdict %+v; want %q in\n%s", explain.Check(d), words, why.Text())
	}
}

func TestIneligibleNodeTakesNoApp(t *testing.T) {
	aloneAndInGroup(t, withEligible, func(c *checked) {
		c.run(10 * time.Second)
		c.wantStarts("", "")
		c.wantWhy("n3", "no result yet")
		c.failsOn(10*time.Second, "n1", "n2", "n3")
		c.wantStarts("", "")
		c.failsOn(10*time.Second, "n1")
		c.wantStarts("n2", "n2")
		c.wantWhy("n3", "no mount")
		c.wantReply("n1", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "fails the check eligible")
		if f := explain.ForecastOf(c.node("n3").document(), "n2@h", "n3@h")[0]; !strings.Contains(f.Reason, "no mount") {
			t.Errorf("forecast: %+v", f)
		}
		c.node("n2").kill()
		c.failsOn(10*time.Second, "n1")
		c.wantStarts("n3", "n3")

		c.node("n3").kill() // the owner returns without its mount
		c.node("n3").boot()
		c.failsOn(20*time.Second, "n1", "n3")
		c.wantStarts("", "")
		c.failsOn(time.Second, "n3") // a free app does not wait until the check is steady
		c.wantStarts("n1", "n1")
	})
}

func TestFirstStartWaitsForTheCheckOfABetterNode(t *testing.T) {
	aloneAndInGroup(t, withEligible, func(c *checked) {
		c.node("n2").step(machine.EligibilityChecked{App: "myapp"})
		for c.records[policy.AppKey("myapp")].App == nil && c.records[policy.AppKey("vip")].App == nil {
			c.run(100 * time.Millisecond)
		}
		c.run(2 * time.Second)
		c.failsOn(10 * time.Second)
		c.wantStarts("n1", "n1")
	})
}

func TestIneligibleOwnerHandsOver(t *testing.T) {
	aloneAndInGroup(t, withEligible, func(c *checked) {
		c.failsOn(10 * time.Second)
		c.wantStarts("n1", "n1")
		c.failsOn(time.Minute, "n1", "n2", "n3")
		c.wantStarts("", "n1")
		c.wantWhy("n3", "n1@h fails the check eligible")
		c.failsOn(2*time.Second, "n1", "n2")
		c.wantStarts("n3", "n3")
		c.failsOn(2*time.Second, "n2")
		c.wantStarts("", "n3")
		c.failsOn(5*time.Second, "n2")
		c.wantStarts("n1", "n1")
	})
}

func TestEligibleCausesNoOutage(t *testing.T) {
	scope.Slow(t)
	for name, test := range map[string]func(c *checked){
		"a cause that all nodes share reaches the owner first": func(c *checked) {
			c.failsOn(time.Second, "n1")
			c.failsOn(time.Minute, "n1", "n2", "n3")
			c.wantStarts("", "n1")
		},
		"single failures": func(c *checked) {
			for range 20 {
				c.failsOn(2*time.Second, "n1")
				c.failsOn(time.Second)
			}
			c.wantStarts("", "n1")
		},
		"the check can't run": func(c *checked) {
			for range 20 {
				c.node("n1").step(machine.EligibilityChecked{App: "myapp", Err: policy.ErrNotChecked})
				c.run(time.Second)
			}
			c.wantStarts("", "n1")
		},
		"the others are down or drained": func(c *checked) {
			c.wantReply("n1", machine.Command{Verb: machine.VerbDrain, Node: "n2@h"}, "ok")
			c.node("n3").kill()
			c.failsOn(time.Minute, "n1")
			c.wantStarts("", "n1")
			c.node("n3").boot()
			c.failsOn(10*time.Second, "n1")
			c.wantStarts("n3", "n3")
		},
		"a pause": func(c *checked) {
			c.wantReply("n1", machine.Command{Verb: machine.VerbPause}, "ok")
			c.failsOn(time.Minute, "n1")
			c.wantStarts("", "n1")
			c.wantReply("n1", machine.Command{Verb: machine.VerbResume}, "ok")
			c.wantStarts("n2", "n2")
		},
		"the other nodes fail to start the app": func(c *checked) {
			c.node("n2").failStart, c.node("n3").failStart = 1000, 1000
			c.failsOn(5*time.Minute, "n1")
			c.wantStarts("n1", "n1")
			c.failsOn(runsWellFor)
			c.wantStarts("", "n1")
			c.wantNoTrouble()
		},
		"the others fail the check while the app stops": func(c *checked) {
			c.node("n1").slowStop = 5 * time.Second
			c.failsOn(4*time.Second, "n1")
			c.failsOn(time.Minute, "n1", "n2", "n3")
			c.wantStarts("n1", "n1")
		},
		"the owner loses its lease for a while": func(c *checked) {
			c.failsOn(5*time.Second, "n1", "n2", "n3")
			c.node("n1").disconnect()
			c.node("n1").reconnect()
			c.wantStarts("n1", "n1")
		},
		"the owner's check comes and goes": func(c *checked) {
			for range 30 {
				c.failsOn(4*time.Second, "n1")
				c.failsOn(4 * time.Second)
			}
			c.wantStarts("n2", "n2")
		},
		"two nodes fail in turn": func(c *checked) {
			for round := range 25 {
				if round == 5 {
					c.starts = nil
				}
				c.failsOn(10*time.Second, "n1", "n3")
				c.failsOn(10*time.Second, "n2", "n3")
			}
			if len(c.starts) > 0 || len(c.hosts("myapp")) != 1 {
				c.failWithTrace("the app still moves: " + strings.Join(c.starts, " "))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			aloneAndInGroup(t, withEligible, func(c *checked) {
				c.failsOn(10 * time.Second)
				c.wantStarts("n1", "n1")
				test(c)
			})
		})
	}
}

func TestCheckThatCannotRunKeepsItsPass(t *testing.T) {
	aloneAndInGroup(t, withEligible, func(c *checked) {
		c.failsOn(10 * time.Second)
		for _, n := range []string{"n2", "n3"} {
			c.node(n).step(machine.EligibilityChecked{App: "myapp", Err: policy.ErrNotChecked})
		}
		c.node("n1").kill()
		c.run(10 * time.Second)
		c.wantStarts("n1 n2", "n2")
	})
}

func TestAppReturnsToANodeWhoseLinkWasLateAtBoot(t *testing.T) {
	aloneAndInGroup(t, func(*machine.AppConfig) {}, func(c *checked) {
		c.run(10 * time.Second)
		c.node("n1").kill()
		c.run(10 * time.Second)
		c.apps[0].Broken, c.apps[0].Rechecked = "the interface eth1 is down", true
		c.node("n1").boot()
		c.run(10 * time.Second)
		c.wantStarts("n1 n2", "n2")
		c.node("n1").step(machine.ProgramsChecked{})
		c.run(10 * time.Second)
		if got := c.hosts("myapp"); !slices.Equal(got, []string{"n1"}) {
			t.Errorf("the app runs on %v", got)
		}
	})
}

func TestAppStartsSoonAfterALinkHasReturnedOnAllNodes(t *testing.T) {
	scope.Slow(t)
	aloneAndInGroup(t, func(a *machine.AppConfig) { a.Spec.OnCrashLoop = policy.CrashNextNode }, func(c *checked) {
		c.run(10 * time.Second)
		for _, n := range c.nodes {
			n.failing = []policy.App{"myapp"}
		}
		c.node("n1").kill()
		for range 30 {
			c.run(10 * time.Second)
			for _, n := range c.nodes[1:] {
				n.step(machine.ProgramsChecked{Broken: map[policy.App]string{"myapp": "boom"}})
			}
		}
		for _, n := range c.nodes[1:] {
			n.failing = nil
			n.step(machine.ProgramsChecked{})
		}
		if c.run(2 * time.Second); len(c.hosts("myapp")) != 1 {
			c.failWithTrace("the app still waits for the pause after its failed starts")
		}
	})
}
