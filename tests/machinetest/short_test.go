package machinetest

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

func shortLease(c *cluster) { c.lease.Short = time.Second }

func (c *cluster) wantLeaseLines(want ...string) {
	c.t.Helper()
	doc := status.Document{Nodes: c.node("n2").m.Status().Nodes}
	var got []string
	for _, found := range explain.Troubles(&doc).Of(trouble.LongLease).Distinct() {
		got = append(got, found.Text)
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("the status says %q, want %q", got, want)
	}
}

func TestShortLeaseReplacesALostMachine(t *testing.T) {
	for _, voters := range []int{0, 3} {
		c := runningOnN1(t, voters, shortLease)
		c.wantLeaseLines()
		c.node("n1").cut = true
		c.run(1050 * time.Millisecond)
		c.wantOn("n2")
		c.wantTraced("within the short lease of 1s")
		c.run(time.Second)
		c.wantLeaseLines("the lease of n2@h, n3@h is 3s, not 1s: a short lease needs two other nodes as witnesses, and too few are up")
	}
}

func TestShortLeaseKeepsAHealthyApp(t *testing.T) {
	for name, fault := range map[string]func(*cluster){
		"a witness dies as the leader": func(c *cluster) { c.node("n3").kill(); c.stall(policy.EmbeddedKVOutage) },
		"both witnesses die":           func(c *cluster) { c.node("n2").kill(); c.node("n3").kill() },
		"the store stalls":             func(c *cluster) { c.stall(time.Minute) },
		"all pulses are lost": func(c *cluster) {
			c.drops = func(_, _ *testNode, in machine.Input) bool { _, is := in.(machine.Pulsed); return is }
		},
		"the node stands still": func(c *cluster) {
			c.node("n1").frozen = true
			c.run(400 * time.Millisecond)
			c.node("n1").frozen = false
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := runningOnN1(t, 0, shortLease)
			fault(c)
			c.thaw(15 * time.Second)
			c.wantOn("n1")
			c.wantTracedTimes(0, "fenced")
		})
	}
}

func TestShortPulsesDelayNoRecovery(t *testing.T) {
	c := runningOnN1(t, 3, shortLease)
	c.loseTheBucket()
	c.run(6 * time.Second)
	c.wantOn("n1")
}

func TestShortLeaseCostsNothingWhereItCannotAct(t *testing.T) {
	c := runningOnN1(t, 1, shortLease)
	c.node("n1").frozen = true
	c.run(2 * time.Second)
	c.node("n1").frozen = false
	c.run(5 * time.Second)
	c.wantTracedTimes(0, "fenced")
	c.wantLeaseLines("the lease of n1@h, n2@h, n3@h is 3s, not 1s: a short lease needs three voters")
}

// A warden can't take a deadline back, so no record may promise an earlier one.
func TestShortLeaseBeginsAfterTheLongOne(t *testing.T) {
	c := runningOnN1(t, 3)
	shortLease(c)
	c.node("n1").reboot()
	c.node("n2").reboot()
	pair := func() bool { return c.records[policy.NodeKey("n1@h")].Node.Pair > 0 }
	if pair() {
		t.Fatal("n1 promises a short lease, although n3 has none")
	}
	c.node("n3").kill()
	c.run(5 * time.Second)
	c.node("n3").boot()
	for range 100 {
		c.run(50 * time.Millisecond)
		if left := c.node("n1").m.Fence().Sub(c.now); pair() && left > c.lease.ShortFence() {
			t.Fatalf("n1 promises a short lease, and may run for %v", left)
		}
	}
	if !pair() {
		t.Error("the short lease has not begun")
	}
}

// Each case hides n1 from the store, and from some witnesses, for more than its short lease.
func TestShortLeaseEndsOnlyByTwoSilentWitnesses(t *testing.T) {
	c := runningOnN1(t, 3, shortLease)
	hide := func(from ...string) {
		n1 := c.node("n1")
		c.drops = func(sender, to *testNode, in machine.Input) bool {
			_, pulse := in.(machine.Pulsed)
			return pulse && sender == n1 && slices.Contains(from, to.name.Base())
		}
		n1.storeless = true
		c.run(1500 * time.Millisecond)
		n1.storeless, c.drops = false, nil
		n1.snapshot()
		c.run(10 * time.Second)
		c.wantOn("n1")
	}
	hide("n2", "n3")
	c.wantTracedTimes(1, "fenced")
	hide("n2") // the agreement about the earlier session must not count
	hide("n3")
	c.wantTracedTimes(1, "fenced")
}

func TestShortLeaseOfTheWitnessesIsShown(t *testing.T) {
	c := runningOnN1(t, 3, func(c *cluster) { c.lease.Short = 2 * time.Second })
	shortLease(c)
	c.node("n1").reboot()
	c.wantLeaseLines("the lease of n1@h is 2s, not 1s: its witnesses have a longer lease. Set the same lease on all nodes, and restart them")
}
