package machinetest

import (
	"maps"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// A recovery loses the claim of n1, which is cut off and still has its lease. n2 reaches the recovered
// store, but its snapshot is late. So it does not know yet that the bucket has a new identity.
func TestNoClaimBetweenARecoveryAndItsSnapshot(t *testing.T) {
	start := machine.Command{Verb: machine.VerbStart, App: "myapp"}
	withAndWithout(t, "an earlier record", func(t *testing.T, hasRun bool) {
		c := clusterWith(t, distributedApp(specOf("myapp", "n3", "n2", "n1")))
		c.lease = policy.NewLease(time.Minute, time.Second)
		c.bootAll()
		c.run(3 * time.Minute)
		if hasRun {
			c.node("n3").call(start)
			c.run(3 * time.Minute)
			c.runsOn(t, "n3")
		}
		c.node("n3").call(machine.Command{Verb: machine.VerbShutdown})
		c.run(time.Second)

		owner, late := c.node("n1"), c.node("n2")
		kept, rev := maps.Clone(c.records), c.rev
		late.cut = true
		late.step(machine.Viewed{View: policy.View{Lost: "disconnected"}})
		owner.call(start)
		for i := 0; i < 200 && len(c.alive()) == 0; i++ {
			c.run(100 * time.Millisecond)
		}
		c.runsOn(t, "n1")
		owner.cut = true
		c.run(20 * time.Second)

		c.records, c.rev, c.identity = kept, rev+1, "recovered"
		if r := kept[appKey]; hasRun {
			r.App = new(*r.App)
			r.App.High += policy.EpochGap
			c.put(r)
		}
		late.cut, late.deaf = false, true
		late.call(start)
		c.run(10 * time.Second)
		c.runsOn(t, "n1")
		late.deaf = false
		late.snapshot()
		late.call(start)
		c.run(5 * time.Minute)
		c.runsOn(t, "n2")
	})
}
