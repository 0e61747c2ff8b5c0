package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy/machine"
)

// writesIn counts the writes to the store. Three nodes that don't rest make six a second.
func (c *cluster) writesIn(d time.Duration) int {
	before := c.rev
	c.run(d)
	return int(c.rev - before)
}

func TestIdleNodesWriteEveryTenSeconds(t *testing.T) {
	for i, c := range []*cluster{runningOnN1(t, 0), runningOnN1(t, 1), runningOnN1(t, 3), runningOnN1(t, 3, shortLease)} {
		if got := c.writesIn(time.Minute); got != 18 {
			t.Errorf("cluster %d: %d writes in a minute", i, got)
		}
		c.wantTracedTimes(0, "\n")
	}
}

func TestRestEndsInTimeForAStall(t *testing.T) {
	for rested := range 5 {
		c := runningOnN1(t, 3)
		c.run(time.Duration(rested) * 2400 * time.Millisecond)
		if c.stall(12 * time.Second); c.node("n1").m.Status().Stall == nil {
			t.Error("the status hides the stall")
		}
		c.stall(58 * time.Second)
		c.thaw(5 * time.Second)
		c.wantTracedTimes(0, "fenced")
		c.wantTracedTimes(1, "store_stalled")
	}
}

// Only renewals show n3 that a node is alive whose heartbeats it misses.
func TestRestNeedsEveryConsent(t *testing.T) {
	c := runningOnN1(t, 1)
	c.drops = func(from, to *testNode, _ machine.Input) bool { return from == c.node("n2") && to == c.node("n3") }
	c.run(2 * time.Second)
	if got := c.writesIn(10 * time.Second); got != 60 {
		t.Errorf("%d writes in ten seconds", got)
	}
}
