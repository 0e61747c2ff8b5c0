package machinetest

import (
	"maps"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/voters/replica"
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

// quickRecovery lets n1 claim the app, and loses that claim in a recovery that begins at once. n1 is cut off.
// The server of n2 has fallen silent, so n2 reaches the recovered store only through another one.
type quickRecovery struct {
	lease     time.Duration
	notices   time.Duration // when n2 notices that it gets no changes; 0: never, as if it were stalled again and again
	keepsNone bool          // the recovery has lost all sessions too
}

func (q quickRecovery) run(t *testing.T) {
	start := machine.Command{Verb: machine.VerbStart, App: "myapp"}
	c := clusterWith(t, distributedApp(specOf("myapp", "n3", "n2", "n1")))
	c.lease = policy.NewLease(q.lease, time.Second)
	c.muted = true
	c.bootAll()
	c.run(3 * q.lease)
	c.node("n3").call(start)
	c.run(q.lease)
	c.runsOn(t, "n3")
	c.node("n3").call(machine.Command{Verb: machine.VerbShutdown})
	c.run(time.Second)

	owner, late := c.node("n1"), c.node("n2")
	kept := c.records[appKey]
	late.deaf, late.serverIsolated = true, true
	c.run(q.lease)
	owner.call(start)
	for i := 0; i < 200 && len(c.alive()) == 0; i++ {
		c.run(100 * time.Millisecond)
	}
	c.runsOn(t, "n1")

	var sessions []policy.SessionRecord
	for _, r := range c.records {
		if r.Node != nil && !q.keepsNone {
			sessions = append(sessions, *r.Node)
		}
	}
	owner.cut, late.cut = true, true
	if q.notices > 0 {
		late.at(q.notices, machine.Viewed{View: policy.View{Lost: "no answer"}})
	}
	c.run(replica.RecoveryWait(sessions))
	kept.App = new(*kept.App)
	kept.App.High += policy.EpochGap
	c.rev, c.identity = c.rev+1, "recovered"
	c.put(kept)
	late.cut = false
	late.call(start)
	c.run(q.lease) // fails if two copies run

	late.deaf, late.serverIsolated = false, false
	late.snapshot()
	c.run(3*q.lease + 2*time.Minute)
	late.call(start)
	c.run(5 * time.Second)
	c.runsOn(t, "n2")
}

func TestARecoveryOutlastsTheLeaseOfALostClaim(t *testing.T) {
	for _, lease := range []time.Duration{policy.EmbeddedTTL, policy.ExternalTTL, time.Minute} {
		t.Run(lease.String(), quickRecovery{lease: lease}.run)
	}
}

func TestARecoveryWaitsUntilEachNodeHasNoticedTheLoss(t *testing.T) {
	const check = 800 * time.Millisecond
	quickRecovery{lease: time.Minute, notices: check + replica.CheckEvery + check, keepsNone: true}.run(t)
}
