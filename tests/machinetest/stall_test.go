package machinetest

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/scope"
)

// runningOnN1 returns a cluster at rest, with an empty trace.
func runningOnN1(t *testing.T, voters int, before ...func(*cluster)) *cluster {
	c := clusterWith(t, startedAtBoot(distributedApp(specOf("myapp", "n1", "n2", "n3"))))
	c.conf = func(cfg *machine.Config) { cfg.Voters = cfg.FirstBoot[:voters] }
	for _, change := range before {
		change(c)
	}
	c.bootAll()
	c.wantOn("n1")
	c.trace.Reset()
	return c
}

func (c *cluster) stall(d time.Duration) {
	c.stalled = true
	c.run(d)
}

func (c *cluster) thaw(d time.Duration) {
	c.stalled = false
	c.run(d)
}

func (c *cluster) wantTracedTimes(times int, text string) {
	c.t.Helper()
	if got := strings.Count(c.trace.String(), text); got != times {
		c.failWithTrace(fmt.Sprintf("%q is traced %d times, want %d", text, got, times))
	}
}

func TestAppOutlastsAStall(t *testing.T) {
	for _, voters := range []int{0, 1, 3} {
		t.Run(fmt.Sprint(voters, " voters"), func(t *testing.T) {
			c := runningOnN1(t, voters)
			c.stall(time.Minute)
			for _, n := range c.nodes {
				st := n.m.Status()
				doc := st.Document("c", status.Quorum{OK: true}, nil)
				// A node notices the stall with its first renewal, and its rest has used up to 10 s of Grace.
				want := regexp.MustCompile(`the store has not answered for 5[7-9] s. Apps run on for another (1[2-9]|2[0-2]) s, but nothing can start or move`)
				if v := explain.Check(&doc); v.Level != explain.Degraded || !want.MatchString(v.Reasons[0]) {
					t.Errorf("%s says %+v", n.name, v)
				}
			}
			c.thaw(time.Minute)
			c.wantTracedTimes(1, "store_stalled at n1 (the store has not answered for 5")
			c.wantTracedTimes(1, "\n")
			if stall := c.node("n1").m.Status().Stall; stall != nil {
				t.Errorf("after the stall: %+v", stall)
			}
		})
	}
}

func TestStallNeedsAMajorityOfThePanel(t *testing.T) {
	c := runningOnN1(t, 0)
	c.node("n3").kill()
	c.run(2 * time.Second)
	c.stall(time.Minute)
	c.wantOn("n1")
	c.thaw(5 * time.Second)
	c.node("n2").kill()
	c.run(2 * time.Second)
	c.stall(3 * time.Second)
	c.wantCopies(0)
}

func TestFaultsDuringAStall(t *testing.T) {
	for name, test := range map[string]struct {
		fault     func(*cluster)
		cause, on string
	}{
		"it outlasts the limit": {func(c *cluster) { c.run(time.Minute) }, "the lease ran out: disk: the store has not answered for 1m12.", "n1"},
		"a voter dies":          {func(c *cluster) { c.node("n3").kill() }, "disk and network: the store has not answered for 22.", "n1"},
		"the owner is cut off":  {func(c *cluster) { c.node("n1").cut = true }, "n1 fenced at n1 (the lease ran out: network:", "n2"},
		"the owner dies":        {func(c *cluster) { c.node("n1").kill() }, "n1@h was stopped or fell silent", "n2"},
	} {
		t.Run(name, func(t *testing.T) {
			c := runningOnN1(t, 3)
			c.stall(20 * time.Second)
			test.fault(c)
			c.run(5 * time.Second)
			c.wantCopies(0)
			c.wantTraced(test.cause)
			c.thaw(c.lease.TTL)
			c.wantOn(test.on)
		})
	}
}

func TestStarvedNodeNamesTheShortage(t *testing.T) {
	c := runningOnN1(t, 0, func(c *cluster) {
		c.conf = func(cfg *machine.Config) { cfg.Shortage = func() policy.Shortage { return policy.ShortOfMemory } }
	})
	c.node("n1").frozen = true
	c.run(c.node("n1").m.Fence().Sub(c.now) + c.lease.Late)
	c.node("n1").frozen = false
	c.run(time.Second)
	c.wantTraced("the lease ran out: memory: the node stood still")
}

// Each of these waits would be a minute longer if a node could not tell that nobody lives on pulses.
func TestWitnessesDelayNothing(t *testing.T) {
	for name, test := range map[string]struct {
		fault  func(*cluster)
		within time.Duration
		on     string
	}{
		"a machine is lost":  {func(c *cluster) { c.node("n1").kill() }, 3 * time.Second, "n2"},
		"the bucket is lost": {func(c *cluster) { c.loseTheBucket() }, 6 * time.Second, "n1"},
		"the bucket and the owner are lost": {func(c *cluster) {
			c.node("n1").kill()
			c.loseTheBucket()
		}, 6 * time.Second, "n2"},
		"a recovery leaves one voter": {func(c *cluster) {
			c.node("n1").kill()
			c.node("n2").kill()
			c.stall(10 * time.Second)
			c.stalled, c.identity = false, "recovered"
			c.node("n3").step(machine.VotersChanged{Voters: groupsOf([]string{"n3"})[0]})
			c.node("n3").snapshot()
		}, 6 * time.Second, "n3"},
		"one machine returns from a power cut": {func(c *cluster) {
			c.powerOff()
			c.node("n3").host.BootID = "next"
			c.node("n3").boot()
		}, 3500 * time.Millisecond, "n3"},
		"the owner and its record are lost": {func(c *cluster) {
			c.node("n1").kill()
			c.rev++
			c.put(policy.Record{Key: policy.NodeKey("n1@h"), Damaged: "garbage"})
		}, 3500 * time.Millisecond, "n2"},
	} {
		t.Run(name, func(t *testing.T) {
			c := runningOnN1(t, 3)
			test.fault(c)
			c.run(test.within)
			c.wantOn(test.on)
			c.wantTracedTimes(1, "START")
		})
	}
}

// The owner n1 and its witness n2 reach only each other. The store loses data, and then n3 boots.
func TestLostDataWaitsForUnheardPulses(t *testing.T) {
	for name, lose := range map[string]func(*cluster){
		"the bucket": (*cluster).loseTheBucket,
		"all records": func(c *cluster) {
			for _, key := range []policy.Key{policy.NodeKey("n1@h"), policy.NodeKey("n2@h"), appKey} {
				c.damage(key)
			}
		},
		"the owner's record, and the heartbeat in which n2 says that it answers": func(c *cluster) {
			delete(c.records, policy.NodeKey("n1@h"))
			c.node("n2").deafTo = nil
			said, mute := false, c.now.Add(100*time.Millisecond)
			c.drops = func(from, to *testNode, message machine.Input) bool {
				if h, _ := message.(machine.Heard); to == c.node("n3") && h.Heartbeat.Answers && !said {
					said = true
					return true
				}
				return from == c.node("n3") && c.now > mute
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := runningOnN1(t, 0)
			n1, n2, n3 := c.node("n1"), c.node("n2"), c.node("n3")
			n3.kill()
			c.run(5 * time.Second)
			n1.storeless, n2.storeless, n1.deafTo, n2.deafTo = true, true, n3, n3
			lose(c)
			n3.boot()
			c.run(time.Minute)
			c.wantOn("n1")
			c.run(time.Minute)
			c.wantOn("n3")
		})
	}
}

// The store loses the claim of n1, which lives on pulses. The earlier owner returns, and hears only the witness.
func TestLostClaimWaitsForUnheardPulses(t *testing.T) {
	scope.Slow(t)
	for _, how := range []string{"boots", "boots, and the witness falls silent", "boots without its store, and the witness falls silent", "was without its store"} {
		for _, whole := range []bool{false, true} {
			t.Run(fmt.Sprint(how, whole), func(t *testing.T) {
				c := clusterWith(t, startedAtBoot(distributedApp(specOf("myapp", "n3", "n1", "n2"))))
				c.bootAll()
				n1, n2, n3 := c.node("n1"), c.node("n2"), c.node("n3")
				c.run(2 * time.Minute)
				old, rev, boots := maps.Clone(c.records), c.rev, strings.HasPrefix(how, "boots")
				if boots {
					n3.kill()
				} else {
					n3.storeless, n1.deafTo = true, n3
				}
				c.run(8 * time.Second)
				n1.storeless, n2.storeless, n1.deafTo = true, true, n3
				if c.records[appKey] = old[appKey]; whole {
					c.records, c.rev = old, rev
				}
				early := strings.HasPrefix(how, "boots without")
				if n3.storeless = early; boots {
					n3.boot()
				} else {
					n3.snapshot()
				}
				if c.run(10 * time.Second); strings.HasSuffix(how, "silent") {
					n2.deafTo = n3
				}
				if c.run(2 * time.Second); early {
					n3.storeless = false
					n3.snapshot()
				}
				c.run(48 * time.Second)
				c.wantOn("n1")
				c.run(time.Minute)
				c.wantOn("n3")
			})
		}
	}
}

// n3 has no store, and hears of an ordinary takeover. Much later the store loses that claim, and n3 returns.
func TestOldDoubtDoesNotShortenTheWaitForALostClaim(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(specOf("myapp", "n3", "n1", "n2"))))
	c.bootAll()
	n1, n2, n3 := c.node("n1"), c.node("n2"), c.node("n3")
	c.run(2 * time.Minute)
	n2.call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
	c.run(5 * time.Second)
	old := c.records[appKey]
	n3.storeless, n1.deafTo = true, n3
	n1.call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
	c.run(5 * time.Second)
	n2.reboot()
	c.run(2 * time.Minute)
	c.wantOn("n1")
	n1.storeless, n2.storeless, n3.storeless, c.records[appKey] = true, true, false, old
	n3.snapshot()
	c.run(50 * time.Second)
	c.wantOn("n1")
}

func TestWhyNamesAStallThatHasOutlastedTheLease(t *testing.T) {
	c := runningOnN1(t, 3)
	why := func() string {
		d := new(c.node("n1").m.Status()).Document("c", status.Quorum{OK: true}, nil) // a stalled leader answers questions
		return new(explain.WhyOf(&d, &d.Apps[0])).Text()
	}
	c.stall(80 * time.Second)
	if text := why(); !strings.Contains(text, "s. Nothing can start or move. Check the disks") {
		t.Errorf("during the stall: %s", text)
	}
	if c.thaw(5 * time.Second); strings.Contains(why(), "no quorum") {
		t.Errorf("after the stall: %s", why())
	}
}
