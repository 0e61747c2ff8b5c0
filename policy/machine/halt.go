package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// What does "regent stop" do to one member of a group? It writes a *halt*: an order under the key halt.APP. The group stays
// started, and its owner follows the halt (apart.go). The owner writes a halt itself when a member has ended for good.
// A start of a member ends its halt, and those of the members that it needs.

// haltOf returns the halt of a member, or nil.
func (m *facts) haltOf(a *app) *policy.Order {
	if o := orderAbout(m, policy.KeyHalt, a.App); o.Is(policy.OrderHalt) {
		return o
	}
	return nil
}

func haltKey(a *app) policy.Key { return policy.Key{Kind: policy.KeyHalt, Name: string(a.App)} }

// haltCheck keeps a member from starting before its new owner knows its halt. The stop of a member that has no owner
// is confirmed at once, even if some node can't be reached. Unlike the stop of a group, it leaves the app's record as it is.
type haltCheck struct {
	claimedAt policy.Revision
	hasAsked  bool
}

// mayLackHalt reports whether this node's knowledge of the halt is older than its claim.
func (m *facts) mayLackHalt(a *app) bool {
	hasRead := a.haltCheck.hasAsked && m.recordOfOrder(haltKey(a)).req == nil
	if m.bucket.seq >= a.haltCheck.claimedAt || hasRead || !m.isApart(a) {
		return false
	}
	m.collector.awaitChange()
	return true
}

func (m *Machine) rereadHalt(a *app) {
	if r := m.orderRecord(haltKey(a)); r.req == nil {
		m.reread(&r.record)
		a.haltCheck.hasAsked = true
	}
}

// commandHalt queues the stop of one member.
func (m *Machine) commandHalt(a *app, c *call) *Refusal {
	if !m.isApart(a) {
		return refuse(RefuseOlder, "%s can't stop alone now, because its group has just changed. Repeat the command", a.App)
	}
	c.app, c.list = a, &m.orderCalls
	c.order = policy.Order{Verb: policy.OrderHalt, Name: string(a.App), By: c.By, Reason: c.Reason, Node: m.cfg.Self, ID: policy.Nonce(m.cfg.NewID())}
	c.unwritten = []*orderRecord{m.orderRecord(haltKey(a))}
	m.markDirty()
	return nil
}

// commandUnhalt queues the start of a member whose group runs. A start of the whole group would also clear the failures of
// other members, and so let the group move again.
func (m *Machine) commandUnhalt(a *app, c *call) {
	c.app, c.named, c.list = a, a, &m.orderCalls
	c.order = policy.Order{Verb: policy.OrderUnhalt, Name: string(a.App), By: c.By, Node: m.cfg.Self, ID: policy.Nonce(m.cfg.NewID())}
	c.unwritten = m.haltsToEnd(a)
	if own := m.orderRecord(haltKey(a)); !slices.Contains(c.unwritten, own) {
		c.unwritten = append(c.unwritten, own)
	}
	m.markDirty()
}

// isOutAlone reports whether the app is out while its group runs.
func (m *facts) isOutAlone(a *app) bool {
	head := m.head(a)
	return m.group(a) != nil && m.outCause(a) != nil && m.liveOwner(head) != "" && !head.isStopped() && !m.isOrderedToStop(a)
}

// haltsToEnd returns the records that a start of the app must write before those of its group.
func (m *Machine) haltsToEnd(a *app) (records []*orderRecord) {
	for _, b := range m.withNeeded(a) {
		// A halt that was just given may still be on its way to this node.
		if m.haltOf(b) != nil || m.setbackOf(b).Why != "" || b == a && m.isApart(a) && m.head(a).rec != nil {
			records = append(records, m.orderRecord(haltKey(b)))
		}
	}
	return records
}

// orderHere gives an order in the name of this node. It holds here at once, and decideOrders writes it.
// It gives way to an operator's order that was on its way to this node.
func (m *Machine) orderHere(a *app, o policy.Order) {
	o.Name, o.At, o.Node, o.ID = string(a.App), m.cfg.Wall(), m.cfg.Self, policy.Nonce(m.cfg.NewID())
	o.Serial = m.nextSerial(a, policy.KeyHalt)
	r := m.orderRecord(o.Key())
	if !r.isDraft && r.last != nil {
		r.replaces = r.last.Serial
	}
	r.last, r.isDraft = &o, true
	m.touch(a)
	m.markChanged()
}

func (m *Machine) haltAfterEnd(a *app, e runEnd) {
	end := policy.EndedWell
	if !e.normal() {
		end = policy.EndedBadly
	}
	m.orderHere(a, policy.Order{Verb: policy.OrderHalt, End: end, Reason: e.text()})
}

// forgetEnd lets a member start again that has ended by itself. An operator's halt stays.
func (m *Machine) forgetEnd(a *app) {
	if o := m.haltOf(a); o != nil && o.End != "" {
		m.orderHere(a, policy.Order{Verb: policy.OrderUnhalt})
	}
	a.setback = setback{}
}

// learnHalt notes an operator's stop or start of one member. Each ends the member's pauses here.
func (m *Machine) learnHalt(a *app, o *policy.Order) {
	if o.End != "" {
		return
	}
	a.setback = setback{}
	a.crashes.Commanded()
	if a.claim != nil {
		a.claim.restart = 0
	}
}

// leaveHalt turns the halt of an app that is in no group any longer into a stop.
func (m *Machine) leaveHalt(a *app) {
	halt := m.haltOf(a)
	if halt == nil || m.group(a) != nil || !m.spec.inForce() || !m.spec.settled() {
		return
	}
	if halt.End == "" { // it also replaces a stop of "regent apply", which would start the app again
		stop := *halt
		stop.Verb, stop.Serial = policy.OrderStop, m.nextSerial(a, policy.KeyRun)
		m.orderRecord(stop.Key()).last = &stop
	}
	m.orderHere(a, policy.Order{Verb: policy.OrderUnhalt})
}

// isIdleOrGone reports whether no process of a member is left.
func (m *facts) isIdleOrGone(a *app) bool {
	switch {
	case a.run != nil:
		return a.run.idle
	case a.rec == nil || !m.live(a.rec.Owner) || m.owns(a):
		return true
	}
	owner := m.reportOf(a, a.rec.Owner.Node)
	return owner.phase != "" && (owner.Idle || owner.Run == 0)
}

// hasOwnerBehind reports whether the app's owner is another node, whose report is older than this revision. The owner may have
// started the program since. nodeBehind does not cover that, because it leaves out a node that shuts down.
func (m *facts) hasOwnerBehind(a *app, rev policy.Revision) bool {
	if a.rec == nil || !m.live(a.rec.Owner) || m.owns(a) {
		return false
	}
	owner := m.memberOf[a.rec.Owner.Node]
	return owner == nil || !owner.known || owner.heartbeat.Seq < rev
}

// haltResult reports whether a member and those that need it have stopped since the halt at this revision. A failed cleanup stops their whole group.
func (m *facts) haltResult(a *app, rev policy.Revision) (bool, *Refusal) {
	if m.unclean(a) != nil && m.head(a).lastNode() == m.cfg.Self {
		return true, &Refusal{RefuseBlocked, m.unclean(a).blame(m.unclean(a).fitness.CleanupError())}
	}
	if owner := m.reportOf(m.head(a), m.head(a).lastNode()); owner.Unable == status.StandingCleanup {
		return true, &Refusal{RefuseBlocked, owner.Error}
	}
	members := append([]*app{a}, m.dependants(a)...)
	if slices.ContainsFunc(members, func(b *app) bool { return b.newer }) { // this node can't tell who runs it
		return true, &Refusal{RefuseGivenUp, "the stop is stored, but the record was " + policy.ByNewer}
	}
	hasProgram := func(mb *member, ab *AppHeartbeat) bool { return mb.isUp() && ab.Run != 0 && !ab.Idle }
	mayRun := func(b *app) bool {
		return m.hasOwnerBehind(b, rev) || !m.isIdleOrGone(b) || m.anyReport(b, hasProgram) // a damaged record names no owner
	}
	return !slices.ContainsFunc(members, mayRun), nil
}

// unhaltResult also ends the wait if the group has lost its node meanwhile, and gets no other.
func (m *Machine) unhaltResult(c *call) (bool, *Refusal) {
	switch head := m.head(c.app); {
	case head.rec == nil || head.isStopped() || m.liveOwner(head) != "":
	case m.failedEverywhere(head, c):
		return true, &Refusal{RefuseFailed, head.rec.Error}
	case !m.anyMayRun(head), m.awaitsReturn(head):
		return true, refuse(RefuseNowhere, "%s is started, and runs as soon as a node can run it. See: regent why %[1]s", c.App)
	}
	return m.membersResult(c)
}

// membersResult continues the result of a start whose group runs. It waits for the members that were out.
func (m *facts) membersResult(c *call) (bool, *Refusal) {
	group := m.group(c.app)
	if failure := m.endedSince(c); failure != nil {
		return true, failure
	}
	if m.head(c.app).isStopped() {
		return true, &Refusal{RefuseStopped, string(c.App)}
	}
	for _, b := range group {
		if !c.concerns(b) {
			continue
		}
		if why := m.setbackOf(b).Why; why != "" {
			return true, &Refusal{RefuseFailed, b.blame(why)}
		}
		if m.outCause(b) == nil && len(m.readyOn(b)) == 0 && b.knowsNeeds() {
			return false, nil
		}
	}
	return true, nil
}

// endedSince returns why a member has ended badly after a start, or nil.
func (m *facts) endedSince(c *call) *Refusal {
	for _, b := range m.group(c.app) {
		if o := m.haltOf(b); o != nil && o.End == policy.EndedBadly && o.Serial > c.order.Serial {
			return &Refusal{RefuseFailed, b.blame(o.Reason)}
		}
	}
	return nil
}

// concerns reports whether a start brings a member back: the one that it names, or one that needs it, or that it needs.
func (c *call) concerns(b *app) bool {
	named := c.named
	return named != nil && (b == named || named.needsMember(b) || b.needsMember(named))
}

// stoppedMember returns the app or a member that it needs, if an operator has stopped it; or nil.
func (m *facts) stoppedMember(a *app) *app {
	return firstWhere(m.withNeeded(a), func(b *app) bool { return m.haltOf(b) != nil && m.haltOf(b).End == "" })
}

// isHalted reports whether the app or a member that it needs is stopped, or has ended by itself.
func (m *facts) isHalted(a *app) bool {
	cause := m.outCause(a)
	return cause != nil && m.haltOf(cause) != nil
}
