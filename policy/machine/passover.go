package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// A lost machine interrupts an app twice: for the failover, and for the move back. A failover may pass over the best
// standby, because that node has an older copy, other settings, a late check, or no lease at that moment. It then does not
// take the app by priority until it returns (return.go). It still gets the app when the owner leaves or is lost.
//
// Each node judges only itself, and its heartbeats tell the others. The rule only keeps a node from asking for an app.

// passOver is what a standby has seen of an app's failover.
type passOver struct {
	owner policy.Slot // the owner in the record, if this node has heard it since its own return
	holds bool        // a worse node has replaced a lost owner
}

// notePassOver is called with each decision about an app.
func (m *Machine) notePassOver(a *app) {
	if a.rec == nil {
		return
	}
	was := a.passOver
	a.passOver = passOver{}
	if m.standsBy(a) {
		a.passOver.holds = m.isPassedOver(a, was)
		if owner := a.rec.Owner; !owner.Empty() && (m.ownerHeard(a) || owner.Session == was.owner.Session) {
			a.passOver.owner = owner
		}
	}
	if a.passOver.holds != was.holds {
		m.markChanged()
	}
}

// standsBy reports whether a failover could pass over this node.
func (m *facts) standsBy(a *app) bool {
	movesByPriority := a.Spec.Takeover == policy.Exclusive && a.listed(m.cfg.Self) && !m.follows(a)
	return movesByPriority && !m.absence.lasts && !a.isStopped() && !a.startedAgain()
}

// isPassedOver compares the record with what this node has seen before. A node where the app has failed is not passed
// over: it takes the app when somebody has repaired it.
func (m *facts) isPassedOver(a *app, was passOver) bool {
	owner := a.rec.Owner
	switch {
	case owner.Empty():
		return was.holds
	case !a.Spec.Better(m.cfg.Self, owner.Node):
		return was.holds && a.rec.Pinned // a rehearsal brings the app back to the worse node
	}
	isFailover := !was.owner.Empty() && was.owner.Node != owner.Node && m.isGone(was.owner)
	return was.holds || isFailover && !a.fitness.Failed()
}

// isGone does not wait for the end of the session, which a mirror may show later than the next claim.
func (m *facts) isGone(owner policy.Slot) bool {
	return m.ended(owner) || !m.memberOf[owner.Node].isUp()
}

// wasPassedOver also holds for a node that stands back after a failure.
func (m *facts) wasPassedOver(a *app, n node.Name) bool {
	if n == m.cfg.Self {
		return a.passOver.holds || a.fitness.StandsBack()
	}
	return m.reportOf(a, n).PassedOver
}

// staysAfterFailover reports whether a better node could run the app, but was passed over, and no other node takes the app.
func (m *facts) staysAfterFailover(a *app) bool {
	standsBack := func(n node.Name) bool {
		return m.wasPassedOver(a, n) && a.Spec.Better(n, a.rec.Owner.Node) && m.candidate(a, n)
	}
	return slices.ContainsFunc(a.Spec.Nodes(), standsBack) && len(m.failbackNodes(a)) == 0
}

// absence says whether this node has been away from its cluster.
type absence struct {
	company Instant // when this node was last not alone
	lasts   bool    // until the node has a lease and the records again
}

// noteAbsence makes the end of an absence a return. A new session alone is none: the loss of a machine may cost other
// nodes their leases and their connections for a moment.
func (m *Machine) noteAbsence() {
	lasted := m.absence.lasts
	if m.now.Sub(m.absence.company) > 2*m.cfg.Lease.TTL {
		m.absence.lasts = true
	} else if m.lease.Valid(m.now) && m.bucket.ready && m.bucket.lost == "" {
		m.absence.lasts = false
	}
	if !m.isAlone() {
		m.absence.company = m.now
	}
	if m.absence.lasts != lasted {
		m.touchAll()
		m.markDirty()
	}
}
