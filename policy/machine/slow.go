package machine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// Was a failover slower than forecast? The forecast is the end of the failover timeout, or the proof of death if that
// comes later. The new owner checks this by its own clock.

// slack is how much later than forecast an app may start.
const slack = time.Second

// failoverTimes has the steps of a failover to this node, from its first claim until the app's program runs. It is empty if the claim
// is no failover.
type failoverTimes struct {
	after                   policy.Epoch // of the instance that has ended
	proofLate, frozen, deaf time.Duration
	due, claimed, confirmed Instant
	ordered                 Instant // when this node ordered the start; 0: not yet
	reported                bool
}

// noteHeldFailover notes that this node has a good reason to claim later than forecast.
func (m *Machine) noteHeldFailover(a *app) {
	a.silence.held = a.silence.held || !a.listed(m.cfg.Self) || a.Spec.Timeout == policy.Infinite ||
		!a.started || !a.permitted || a.fitness.Failed() || a.isStopped() || m.isDrained(m.cfg.Self) || m.pauseOf(a) != nil ||
		m.ended(a.rec.Owner) && m.awaitsHolder(m.head(a), m.cfg.Self)
	a.silence.awaited = a.silence.awaited || !a.silence.held && (m.awaitedApp(a) != nil || m.awaitsLeaseOfOthers(a))
}

// timeFailover is called for each claim. A claim without an answer is sent again, even if it has arrived.
func (m *Machine) timeFailover(a *app) {
	owner, silent := m.memberOf[a.rec.Owner.Node], a.silence.since
	ownerDied := owner != nil && m.ended(a.rec.Owner)
	passedOn := a.rec.Owner.Empty() && a.rec.StartType == policy.StartFailover // for example, by a node that stops
	switch {
	case m.owns(a):
	case !ownerDied && !passedOn || m.follows(a):
		a.failover = failoverTimes{}
	case a.failover.claimed != 0 && a.failover.after == a.rec.High:
	case passedOn, a.silence.held && m.now.Sub(owner.since) > slack: // the wait until now was on purpose
		a.failover = failoverTimes{after: a.rec.High, due: m.now, claimed: m.now}
	default:
		a.failover = failoverTimes{after: a.rec.High, proofLate: m.proofDelay(a, owner), due: max(owner.since, silent.Add(a.timeout())), claimed: m.now}
		switch stall := m.lastStall(); { // the owner may have died while this node could not notice it
		case silent >= m.freeze.to && silent < m.freeze.to.Add(m.cfg.Lease.Suspicion()+slack):
			a.failover.frozen = m.freeze.to.Sub(m.freeze.from)
		case a.failover.proofLate <= 0 && silent.Sub(stall.to).Abs() < slack && a.timeout() < stall.to.Sub(stall.from):
			a.failover.deaf = stall.to.Sub(stall.from)
		}
		if a.silence.held || a.silence.awaited {
			a.failover.due = m.now
		}
	}
}

// span is a period in which this node was held up.
type span struct{ from, to Instant }

// lastStall returns the last period in which the store did not answer this node.
func (m *facts) lastStall() span {
	if r := m.self.req; r != nil && m.now.Sub(r.sent) > slack {
		return span{r.sent, m.now}
	}
	return m.stall
}

// proofDelay returns how long a late proof of death has held up the failover. The proof is due after one lease.
// If somebody saw that the owner's processes were gone, it was due as soon as the store would take it.
func (m *facts) proofDelay(a *app, owner *member) time.Duration {
	proved, timedOut, stall := owner.since, a.silence.since.Add(a.timeout()), m.lastStall()
	due := a.silence.since.Add(m.lease.Longest())
	if rec := owner.value.Node; rec != nil && rec.Death.Proof != policy.ProofLease && proved < stall.to.Add(slack) {
		due = min(due, stall.from)
	}
	return proved.Sub(max(due, timedOut))
}

// timeStart is called at the first start under a claim.
func (m *Machine) timeStart(a *app, c *claim) {
	if a.failover.claimed != 0 {
		a.failover.ordered = m.now
		m.reportSlowFailover(a, c.epoch)
	}
}

// A command may wait behind many others. That time is the node's, not the app's.
func (in Executed) apply(m *Machine) {
	a := m.runs[in.Run]
	if a == nil || a.failover.ordered == 0 {
		return
	}
	if !a.failover.reported || m.now.Sub(a.failover.ordered) > slack {
		m.reportSlowFailover(a, a.run.epoch)
	}
	m.touch(a)
	a.endFailover()
}

// endFailover is called when the app's program runs, or has failed to start.
func (a *app) endFailover() {
	if a.failover.ordered != 0 {
		a.failover = failoverTimes{}
	}
}

// reportSlowFailover writes an event if the steps so far have taken too long.
func (m *Machine) reportSlowFailover(a *app, epoch policy.Epoch) {
	t := &a.failover
	type step struct {
		took time.Duration
		text string
	}
	steps := []step{
		{t.frozen, "this node was frozen for %v, and may have noticed the death that much later"},
		{t.deaf, "the store did not answer this node for %v, so the node may have noticed the death that much later"},
		{t.proofLate, "the proof of the owner's death came from the store %v late"},
		{t.claimed.Sub(t.due), "this node waited %v for a better node or for the store before it claimed the app"},
		{t.confirmed.Sub(t.claimed), "the store needed %v to confirm the claim"},
		{t.ordered.Sub(t.confirmed), "this node needed %v to write the epoch to its disk"},
		{m.now.Sub(t.ordered), "this node needed %v to execute the command: it is busy, or starts many apps at once"},
	}
	var late time.Duration
	for _, s := range steps {
		late += max(s.took, 0)
	}
	if late > slack {
		slowest := slices.MaxFunc(steps, func(a, b step) int { return cmp.Compare(a.took, b.took) })
		if frozen := m.freeze.to.Sub(m.freeze.from); m.freeze.to > t.claimed && frozen > slowest.took/2 { // the step is not to blame
			slowest = step{frozen, "this node was frozen for %v"}
		}
		detail := fmt.Sprintf("%v later than forecast: "+slowest.text, late.Round(time.Millisecond), slowest.took.Round(time.Millisecond))
		t.reported = true
		m.slowFailovers++
		m.emit(audit.Event{Type: audit.SlowFailover, App: a.App, Node: m.cfg.Self, Epoch: epoch, Warning: true, Detail: detail})
	}
}
