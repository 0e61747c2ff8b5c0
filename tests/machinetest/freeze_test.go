package machinetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

func freezable(c *cluster) { c.apps[0].Freeze.Limit = time.Minute }

// withApp adds an app with the list of myapp.
func withApp(name policy.App, f policy.Freeze) func(*cluster) {
	return func(c *cluster) {
		app := startedAtBoot(distributedApp(specOf(name, "n1", "n2", "n3")))
		app.Freeze = f
		c.apps = append(c.apps, app)
	}
}

func inOneGroup(c *cluster) {
	for _, a := range c.apps {
		a.Spec.Together = []policy.App{c.apps[0].App, c.apps[1].App}
	}
}

func (c *cluster) cutAll(d time.Duration) {
	for _, n := range c.nodes {
		n.cut = true
		n.step(machine.Viewed{View: policy.View{Lost: "cut"}})
	}
	c.run(d)
}

func (c *cluster) bringBack(d time.Duration, names ...string) {
	for _, name := range names {
		c.node(name).cut = false
		c.node(name).snapshot()
	}
	c.run(d)
}

func (n *testNode) shows(app policy.App) (status.Document, *status.App) {
	st := n.m.Status()
	doc := st.Document("c", status.Quorum{OK: !n.cut}, nil)
	return doc, doc.FindApp(app)
}

func TestAppSurvivesAPauseOfTheNetwork(t *testing.T) {
	for _, voters := range []int{0, 3} {
		for _, pause := range []time.Duration{3 * time.Second, 20 * time.Second, time.Minute} {
			t.Run(fmt.Sprint(voters, " voters, ", pause), func(t *testing.T) {
				c := runningOnN1(t, voters, freezable)
				c.cutAll(pause)
				if doc, app := c.node("n1").shows("myapp"); app.State != status.AppFrozen || app.Node != "n1@h" || explain.Check(&doc).Level != explain.AppDown {
					t.Errorf("during the pause: %+v, %+v", app, explain.Check(&doc))
				}
				c.bringBack(2*time.Second, "n2", "n3") // the owner comes last
				c.bringBack(time.Minute, "n1")
				c.wantTracedTimes(1, "lease_lapsed at n1")
				c.wantTracedTimes(1, "app_frozen myapp at n1 epoch 1")
				c.wantTracedTimes(1, "app_thawed myapp at n1 epoch 1")
				c.wantTracedTimes(0, "START")
				c.wantTracedTimes(0, "double_owner")
				if doc, _ := c.node("n2").shows("myapp"); explain.Check(&doc).Level != explain.AllWell {
					t.Errorf("after the pause: %+v", explain.Check(&doc))
				}
			})
		}
	}
}

func TestFreezeEndsAtItsLimit(t *testing.T) {
	c := runningOnN1(t, 3, freezable)
	c.cutAll(64 * time.Second)
	c.wantTracedTimes(0, "kill")
	if left := c.node("n1").m.KillDeadline().Sub(c.now); left < 0 || left > 10*time.Second {
		t.Errorf("a node that hangs is killed in %v", left)
	}
	c.run(2 * time.Second)
	c.wantTracedTimes(1, "kill run: the lease ran out, and the app may be frozen for only 1m0s")
	c.wantTracedTimes(1, "fenced at n1 (the lease ran out: network")
	c.bringBack(time.Minute, "n1", "n2", "n3")
	c.wantCopies(1)
}

func TestStepOfTheDateKillsNoApp(t *testing.T) {
	c := runningOnN1(t, 3, freezable)
	c.node("n1").slept += time.Hour
	c.run(time.Second)
	c.wantTracedTimes(1, "app_thawed")
	c.wantTracedTimes(0, "kill")
}

func TestAppThatDoesNotFreezeInTimeIsKilled(t *testing.T) {
	c := runningOnN1(t, 3, freezable)
	n1 := c.node("n1")
	n1.slowFreeze, n1.cut = time.Second, true
	deadline := n1.m.Fence()
	for n1.m.Fence() != 0 {
		c.run(tickEvery)
	}
	if at := n1.m.KillDeadline(); at > deadline.Add(c.lease.Late+c.lease.Kill) {
		t.Errorf("a node that hangs now is killed %v after its deadline", at.Sub(deadline))
	}
	c.run(deadline.Add(c.lease.Kill).Sub(c.now))
	c.wantTracedTimes(1, "did not freeze in time)")
}

func TestLostMachineIsReplacedAsFastWithAFreeze(t *testing.T) {
	for _, voters := range []int{0, 3} {
		var took []time.Duration
		for _, change := range []func(*cluster){func(*cluster) {}, freezable} {
			c := runningOnN1(t, voters, change)
			began := c.now
			for c.node("n1").cut = true; len(c.node("n2").runIDs()) == 0 && c.now.Sub(began) < time.Minute; {
				c.run(tickEvery)
			}
			took = append(took, c.now.Sub(began))
			c.bringBack(time.Minute, "n1")
			c.wantTracedTimes(0, "app_thawed")
			c.wantCopies(1)
		}
		if took[0] != took[1] {
			t.Errorf("%d voters: %v without a freeze, %v with one", voters, took[0], took[1])
		}
	}
}

// The pause ends between the deadlines of the nodes, so only the owner loses its lease. The store returns much later.
func TestHeadStartBeginsWhenTheStoreIsBack(t *testing.T) {
	for _, voters := range []int{0, 3} {
		t.Run(fmt.Sprint(voters, " voters"), func(t *testing.T) {
			c := runningOnN1(t, voters, freezable, func(c *cluster) {
				if voters == 0 {
					c.lease = policy.NewLease(policy.ExternalTTL, policy.ExternalKVOutage)
				}
			})
			n1 := c.node("n1")
			n1.cut = true
			c.run(c.lease.TTL / 3)
			c.stall(c.lease.Renew) // the open renewals still name witnesses
			c.cutAll(n1.m.Fence().Sub(c.now))
			c.bringBack(10*time.Second, "n1", "n2", "n3")
			c.stalled, n1.storeless = false, true
			c.bringBack(c.lease.TTL/6, "n2", "n3")
			n1.storeless = false
			c.bringBack(time.Minute, "n1")
			c.wantTracedTimes(0, "fenced")
			c.wantTracedTimes(1, "app_thawed myapp at n1 epoch 1")
			c.wantTracedTimes(0, "START")
		})
	}
}

func TestOwnerThatNeverReturnsIsReplacedAfterItsHeadStart(t *testing.T) {
	c := runningOnN1(t, 3, freezable)
	c.cutAll(10 * time.Second)
	c.bringBack(4*time.Second, "n2", "n3")
	c.wantTracedTimes(1, "n2 START myapp")
}

func TestOnlyAppsThatAllowItAreFrozen(t *testing.T) {
	c := runningOnN1(t, 3, freezable, withApp("other", policy.Freeze{Bar: "it has a mount"}))
	for app, want := range map[policy.App]string{"myapp": "up to 60 s", "other": "about 1.5 s. Then its node kills it, because it has a mount"} {
		if doc, a := c.node("n2").shows(app); !strings.Contains(explain.WhyOf(&doc, a).Survives, want) {
			t.Errorf("%s: %q", app, explain.WhyOf(&doc, a).Survives)
		}
	}
	c.cutAll(10 * time.Second)
	c.wantTracedTimes(1, "GONE other")
	c.bringBack(0, "n2", "n3")
	c.node("n1").cut = false // its mirror comes later
	c.node("n1").deaf = true
	c.run(2 * time.Second)
	c.node("n1").deaf = false
	c.bringBack(time.Minute, "n1")
	c.wantTracedTimes(1, "app_thawed myapp")
	c.wantTracedTimes(1, "START")
	c.wantTracedTimes(1, "n1 START other normal")
}

func TestNodeWithoutACgroupKillsAndSaysSo(t *testing.T) {
	c := runningOnN1(t, 3, freezable, func(c *cluster) { c.node("n1").noCgroup = true })
	if doc, a := c.node("n2").shows("myapp"); !strings.Contains(explain.WhyOf(&doc, a).Survives, "no cgroup") {
		t.Errorf("%q", explain.WhyOf(&doc, a).Survives)
	}
	c.cutAll(5 * time.Second)
	c.wantTracedTimes(1, "fenced at n1")
	c.wantTracedTimes(0, "lease_lapsed")
}

func TestGroupIsFrozenAsAWhole(t *testing.T) {
	t.Run("all members allow it", func(t *testing.T) {
		c := runningOnN1(t, 3, freezable, withApp("other", policy.Freeze{Limit: time.Minute}), inOneGroup)
		c.cutAll(10 * time.Second)
		c.bringBack(time.Minute, "n1", "n2", "n3")
		c.wantTracedTimes(2, "app_thawed")
		c.wantTracedTimes(0, "kill")
	})
	t.Run("one member does not", func(t *testing.T) {
		c := runningOnN1(t, 3, freezable, withApp("other", policy.Freeze{}), inOneGroup)
		c.cutAll(10 * time.Second)
		c.wantTracedTimes(0, "app_frozen")
		c.wantTracedTimes(2, "GONE")
	})
	t.Run("one member ends", func(t *testing.T) {
		c := runningOnN1(t, 3, freezable, withApp("other", policy.Freeze{Limit: time.Minute}), inOneGroup)
		c.cutAll(10 * time.Second)
		c.node("n1").crash("other", false)
		c.bringBack(time.Minute, "n1", "n2", "n3")
		c.wantTracedTimes(0, "app_thawed")
		c.wantTracedTimes(2, "START")
	})
}

// In these cases the store takes the renewal, so only the other rules keep the app from thawing.
func TestFrozenAppWithAPossibleSuccessorIsKilled(t *testing.T) {
	rewrite := func(change func(*policy.AppRecord)) func(*cluster) {
		return func(c *cluster) {
			rec := *c.records[policy.AppKey("myapp")].App
			change(&rec)
			c.rev++
			c.put(policy.Record{Key: policy.AppKey("myapp"), App: &rec})
		}
	}
	for name, meanwhile := range map[string]func(*cluster){
		"the record has lost the claim": rewrite(func(rec *policy.AppRecord) { rec.Owner = policy.Slot{Epoch: rec.Owner.Epoch} }),
		"a recovery raises the epoch":   rewrite(func(rec *policy.AppRecord) { rec.High += policy.EpochGap }),
		"a heartbeat names a higher epoch": func(c *cluster) {
			c.node("n1").step(machine.Heard{Heartbeat: machine.Heartbeat{
				Node: "n4@h", Process: "p", N: 1, Phase: machine.PhaseUp, Full: true, Apps: []machine.AppHeartbeat{{App: "myapp", Epoch: 2}},
			}})
			c.run(2 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := runningOnN1(t, 3, freezable)
			c.cutAll(10 * time.Second)
			meanwhile(c)
			c.node("n1").cut = false // without its mirror
			c.run(2 * time.Second)
			c.wantTracedTimes(0, "app_thawed")
			c.wantTracedTimes(1, "GONE myapp epoch=1")
		})
	}
}

func TestProofOfAClaimEndsWithTheNextLapse(t *testing.T) {
	c := runningOnN1(t, 3, freezable)
	n1 := c.node("n1")
	n1.slowFreeze, n1.slept = 100*time.Millisecond, time.Hour
	c.run(50 * time.Millisecond) // the store has acknowledged both writes, but the app is not frozen yet
	n1.slept, n1.lose = 2*time.Hour, 1000
	c.run(5 * time.Second)
	c.wantTracedTimes(2, "lease_lapsed")
	c.wantTracedTimes(0, "app_thawed")
	if _, app := c.node("n2").shows("myapp"); app.State != status.AppFrozen || app.Node != "n1@h" {
		t.Errorf("another node shows %+v", app)
	}
}

func TestNodeThatStopsKillsItsFrozenApp(t *testing.T) {
	c := runningOnN1(t, 3, freezable)
	c.cutAll(10 * time.Second)
	c.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
	c.run(time.Second)
	c.wantTracedTimes(1, "n1 kill run")
	c.wantTracedTimes(1, "n1 exit 0")
}

func TestInstanceWithABarIsKilledAndSaysSo(t *testing.T) {
	c := runningOnN1(t, 3, freezable, func(c *cluster) { c.node("n1").freezeBar = "its data is far away" })
	if doc, a := c.node("n2").shows("myapp"); !strings.Contains(explain.WhyOf(&doc, a).Survives, "because its data is far away") {
		t.Errorf("%q", explain.WhyOf(&doc, a).Survives)
	}
	c.cutAll(5 * time.Second)
	c.wantTracedTimes(0, "app_frozen")
}

// The renewals keep the session alive, but never thaw the app.
func TestOwnerWithLateAnswersGivesUpItsSession(t *testing.T) {
	c := runningOnN1(t, 3, freezable)
	n1 := c.node("n1")
	n1.unanswered = true
	c.drops = func(_, to *testNode, _ machine.Input) bool { return to == n1 }
	c.run(15 * time.Second)
	c.wantTracedTimes(1, "app_frozen")
	c.wantTracedTimes(1, "n2 START myapp")
}

// The lost machine has led the store, and the election is so slow that the others lose their leases.
func TestSlowElectionGivesALostMachineNoHeadStart(t *testing.T) {
	for _, voters := range []int{0, 3} {
		var took []time.Duration
		for _, change := range []func(*cluster){func(*cluster) {}, freezable} {
			c := runningOnN1(t, voters, change)
			c.node("n1").cut, c.stalled = true, true
			c.run(2 * c.lease.TTL)
			began := c.now
			for c.stalled = false; len(c.node("n2").runIDs())+len(c.node("n3").runIDs()) == 0 && c.now.Sub(began) < time.Minute; {
				c.run(tickEvery)
			}
			took = append(took, c.now.Sub(began))
		}
		if took[0] != took[1] {
			t.Errorf("%d voters: %v without a freeze, %v with one", voters, took[0], took[1])
		}
	}
}
