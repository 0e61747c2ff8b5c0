package machine

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// How does an operator's command last? Any node writes the command into the store, as a policy.Order.
// Every node reads all orders and follows them. A written order takes effect even if its caller, or the
// node that wrote it, dies. The caller only waits to see the result.
//
// This file writes and reads orders. Their effects are in clusterstart.go, drain.go, pause.go and forget.go.

// orderRecord is the record of one key with an order.
type orderRecord struct {
	record
	last *policy.Order // the order with the highest serial; it is kept if the record is lost
	held []string      // of a pause: the moves that it has held back
	sent policy.Nonce  // the ID of the last order that this node has sent

	isDraft  bool  // last comes from orderHere, and is not known to be stored
	replaces int64 // of a draft: the serial of the last order that was read

	damaged bool // the record can't be read, and no operator has deleted it
}

// orderCall is the part of a call that writes an order.
type orderCall struct {
	order     policy.Order
	unwritten []*orderRecord // each member of a group has its own record
}

func (m *facts) findOrder(k policy.Key) (int, bool) {
	return slices.BinarySearchFunc(m.orders, k, func(r *orderRecord, k policy.Key) int {
		if r.key.Kind != k.Kind { // each decision looks orders up, and cmp.Or would compare the names in any case
			return cmp.Compare(r.key.Kind, k.Kind)
		}
		return strings.Compare(r.key.Name, k.Name)
	})
}

// orderRecord returns the record of a key. It adds the record if it is new.
func (m *Machine) orderRecord(k policy.Key) *orderRecord {
	i, found := m.findOrder(k)
	if !found {
		m.orders = slices.Insert(m.orders, i, &orderRecord{record: record{key: k}})
	}
	return m.orders[i]
}

// recordOfOrder is like orderRecord, but adds no record. The result is blank for an unknown key.
func (m *facts) recordOfOrder(k policy.Key) *orderRecord {
	if i, found := m.findOrder(k); found {
		return m.orders[i]
	}
	return &orderRecord{}
}

// orderAbout returns the latest order of a kind about an app or a node, or nil.
func orderAbout[N ~string](m *facts, kind policy.KeyKind, name N) *policy.Order {
	if i, found := m.findOrder(policy.Key{Kind: kind, Name: string(name)}); found {
		return m.orders[i].last
	}
	return nil
}

// groupOrder returns the order of a kind that holds for the app's group, or nil. That is the latest order about any
// member. But a stop of one member comes first: the member may have joined the group later, and nobody has started it.
func (m *facts) groupOrder(a *app, kind policy.KeyKind) (holds *policy.Order) {
	for _, b := range m.groupOrSelf(a) {
		o, stops := orderAbout(m, kind, b.App), holds.Is(policy.OrderStop)
		if o != nil && (holds == nil || o.Is(policy.OrderStop) && !stops || o.Is(policy.OrderStop) == stops && o.Serial > holds.Serial) {
			holds = o
		}
	}
	return holds
}

func (m *Machine) learnOrder(c policy.Record) {
	if c.Order != nil && policy.ImpossibleSerial(c.Order.Serial, m.cfg.Wall()) {
		c.Order, c.Damaged = nil, "its serial is impossible"
	}
	r := m.orderRecord(c.Key)
	if !r.update(c, m.now) {
		return
	}
	m.markChanged() // the next heartbeat tells the caller's node that this node follows the order
	r.damaged = c.Damaged != "" && !c.Deleted
	if c.Key.Kind == policy.KeyDrain && r.isUnknown() {
		m.assumeOrder(r, policy.OrderDrain)
	}
	o, was := c.Order, r.last
	overrules := o != nil && r.isDraft && o.Serial > r.replaces && o.By != "" // the draft was made without knowing this command
	if o == nil || was != nil && o.Serial < was.Serial && !overrules {
		return
	}
	r.last, r.isDraft = o, false
	if a := m.appOf[policy.App(c.Key.Name)]; a != nil && c.Key.Kind == policy.KeyRun {
		m.followMissedStop(a, was, o)
		m.touch(a)
	} else if a != nil && c.Key.Kind == policy.KeyHalt {
		if was == nil || was.ID != o.ID {
			m.learnHalt(a, o)
		}
		m.touch(a)
	} else {
		m.touchAll()
	}
	if !was.Is(policy.OrderPause) {
		r.held = nil
	}
	if o.Is(policy.OrderPause) { // after a boot, heartbeats come before the records
		for _, mb := range m.members {
			m.learnHeldMoves(mb)
		}
	}
	if o.Is(policy.OrderUndrain) && was.Is(policy.OrderDrain) && node.Name(o.Name) == m.cfg.Self {
		for _, a := range m.apps {
			a.allowReturn()
		}
	}
	for _, waiting := range m.orderCalls {
		if i := slices.Index(waiting.unwritten, r); i >= 0 && waiting.order.ID == o.ID {
			waiting.unwritten, waiting.writtenRev = slices.Delete(waiting.unwritten, i, i+1), c.Rev
			waiting.order.Serial = o.Serial
		}
	}
	if o.Node == m.cfg.Self && o.ID == r.sent && (was == nil || was.ID != o.ID) {
		m.emitOrder(r, was)
	}
}

// isUnknown reports whether the record is damaged, and this node does not remember its order.
func (r *orderRecord) isUnknown() bool { return r.last == nil && r.damaged }

// assumeOrder takes the careful view of a damaged order. The node then writes that order, so the status shows it.
// A node that remembers the true order has a higher serial, and replaces it.
func (m *Machine) assumeOrder(r *orderRecord, verb policy.OrderVerb) {
	r.last = &policy.Order{
		Verb: verb, Name: r.key.Name, At: m.cfg.Wall(), Node: m.cfg.Self, ID: policy.Nonce(m.cfg.NewID()), Serial: 1,
		Reason: "the record of the last such command is damaged",
	}
	m.touchAll()
}

// commandOrder checks an operator's order, and queues it.
func (m *Machine) commandOrder(c *call) *Refusal {
	o := policy.Order{
		Verb: policy.OrderVerb(c.Verb), Name: cmp.Or(string(c.Node), string(c.App)),
		By: c.By, Reason: c.Reason, Type: c.Type, Force: c.Force, LoseData: c.LoseData,
	}
	if c.Node != "" && m.refuseUnknownNode(c.Node) != nil { // check first: queueOrder would keep a record for a misspelled name
		return m.noteRefusal(c, m.refuseUnknownNode(c.Node))
	}
	if c.app != nil && c.Type != "" && m.group(c.app) != nil {
		o.Member = o.Name
	}
	if m.queueOrder(c, o); !m.mayOrder() {
		return nil // this node's knowledge may be out of date; writeOrderOf checks the order later
	}
	return m.noteRefusal(c, m.refuseOrder(c))
}

func (m *Machine) queueOrder(c *call, o policy.Order) {
	o.Node, o.ID = m.cfg.Self, policy.Nonce(m.cfg.NewID())
	c.orderCall, c.list = orderCall{order: o}, &m.orderCalls
	if c.app == nil {
		c.unwritten = []*orderRecord{m.orderRecord(o.Key())}
	} else {
		scope := m.orderScope(c.app, o.Key().Kind)
		if n := len(m.groupOrSelf(c.app)); o.Is(policy.OrderStart) || o.Is(policy.OrderUnstop) {
			scope = slices.Concat(scope[n:], scope[:n]) // if this node dies halfway, a job's old stop must not look like its own
		}
		if c.named != nil && o.Is(policy.OrderStart) {
			c.unwritten = m.haltsToEnd(c.named)
		}
		for _, b := range scope { // each member keeps the order if the group changes
			c.unwritten = append(c.unwritten, m.orderRecord(policy.Key{Kind: o.Key().Kind, Name: string(b.App)}))
		}
	}
	m.markDirty()
}

// refuseOrder returns why an order must not be written, or nil. It is asked again before each write,
// because other orders may have come first.
func (m *facts) refuseOrder(c *call) *Refusal {
	o := &c.order
	if slices.ContainsFunc(c.unwritten, func(r *orderRecord) bool { return r.newer }) {
		return &Refusal{RefuseGivenUp, "the last such command was " + policy.ByNewer}
	}
	switch n := node.Name(o.Name); o.Verb {
	case policy.OrderStart:
		return m.refuseClusterStart(c.app)
	case policy.OrderUnstop: // a start that is refused must not end the stop
		return cmp.Or(m.undefined(c.app), m.refuseEarlyStart(c.app), m.refuseStartOnBarredNode(c.app))
	case policy.OrderPause:
		return m.refuseEarlierEnd(c)
	case policy.OrderDrain:
		return cmp.Or(m.refuseUnknownNode(n), m.refuseEarlierEnd(c), m.refuseDrain(n, o.Force))
	case policy.OrderUndrain:
		return cmp.Or(m.refuseUnknownNode(n), m.refuseUndrain(c))
	case policy.OrderResume:
		return m.refuseResume(c)
	case policy.OrderForget:
		return cmp.Or(m.refuseUnknownNode(n), m.refuseForget(n, c.Voters))
	}
	return nil
}

// refuseEarlierEnd refuses a drain or a pause that would end before the one that another operator has given.
func (m *facts) refuseEarlierEnd(c *call) *Refusal {
	o := orderAbout(m, c.order.Key().Kind, c.order.Name)
	if !o.Is(c.order.Verb) || o.By == c.By || c.For == 0 || o.Until != 0 && o.Until <= m.cfg.Wall().Add(c.For) {
		return nil
	}
	return refuse(RefuseShorter, "%s. That still holds. This command would end it earlier, so nothing has changed", o.Sentence(nil))
}

func (m *facts) refuseUnknownNode(n node.Name) *Refusal {
	mb := m.memberOf[n]
	listed := slices.ContainsFunc(m.apps, func(a *app) bool { return a.listed(n) })
	if n == m.cfg.Self || listed || mb != nil && mb.lastRun() != "" || m.isDrained(n) || !m.bucket.ready {
		return nil
	}
	return &Refusal{RefuseNoNode, string(n)}
}

// mayOrder reports whether this node may write an order. It needs a lease, because a store without a quorum
// may apply a write much later.
func (m *facts) mayOrder() bool {
	return m.phase == PhaseUp && m.bucket.lost == "" && (m.lease.Valid(m.now) || m.cfg.Hidden)
}

// decideOrders writes new orders, ends those whose time is over, and writes lost ones again.
func (m *Machine) decideOrders() {
	for _, r := range m.orders {
		if r.req == nil && !m.isLost(r) && !m.hasExpired(r) && len(m.orderCalls) == 0 || !m.mayWriteShared(&r.record) || !m.mayOrder() {
			continue
		}
		waits := func(c *call) bool { return len(c.unwritten) > 0 && c.unwritten[0] == r }
		switch c := firstWhere(m.orderCalls, waits); {
		case c != nil:
			m.writeOrderOf(c, r)
		case m.isLost(r):
			m.put(&r.record, OpOrder, policy.Record{Order: r.last}, r.rev)
		case m.hasExpired(r):
			end := policy.Order{Verb: policy.OrderResume, Reason: "its time is over", Node: m.cfg.Self, ID: policy.Nonce(m.cfg.NewID())}
			if r.last.Is(policy.OrderDrain) {
				end.Verb = policy.OrderUndrain
			}
			m.writeOrder(r, end)
		}
	}
}

func (m *Machine) writeOrderOf(c *call, r *orderRecord) {
	if refusal := m.refuseOrder(c); refusal != nil && c.writtenRev == 0 && len(r.open) == 0 {
		m.finish(c, m.noteRefusal(c, refusal))
		m.markDirty()
		return
	}
	o := c.order
	if o.Is(policy.OrderUnstop) && c.writtenRev == 0 && !m.isOrderedToStop(c.app) { // another command has ended the stop
		c.unwritten = nil
		return
	}
	if c.writtenRev == 0 { // the later members of a group get the serial of the first
		o.Serial = m.nextSerial(c.app, r.key.Kind)
	} else if r.last != nil && r.last.Serial >= o.Serial { // a later command has reached this member first
		c.unwritten = c.unwritten[1:]
		m.markDirty()
		return
	}
	if r.key.Kind == policy.KeyHalt && o.Is(policy.OrderStart) {
		o.Verb = policy.OrderUnhalt
	}
	if c.For > 0 {
		o.Until = m.cfg.Wall().Add(c.For)
	}
	if o.Verb == policy.OrderForget {
		o.Run = m.member(node.Name(o.Name)).lastRun()
	}
	m.writeOrder(r, o)
}

// nextSerial returns a serial above those of all orders about the app's group. The app may be nil. The
// result is at least the time of day: a node that is cut off may remember an order from a lost bucket,
// and the new order must replace that one too.
func (m *facts) nextSerial(a *app, kind policy.KeyKind) int64 {
	serial := max(int64(m.cfg.Wall()), 1)
	if a == nil {
		return serial
	}
	kinds := []policy.KeyKind{kind}
	if kind == policy.KeyRun || kind == policy.KeyHalt { // one start writes both
		kinds = []policy.KeyKind{policy.KeyRun, policy.KeyHalt}
	}
	for _, b := range slices.Concat(m.serviceOf(a), m.orderScope(a, kind)) {
		for _, k := range kinds {
			if last := orderAbout(m, k, b.App); last != nil {
				serial = max(serial, last.Serial+1)
			}
		}
	}
	return max(serial, m.carriedOut(a)+1)
}

func (m *Machine) writeOrder(r *orderRecord, o policy.Order) {
	if r.last != nil {
		o.Serial = max(o.Serial, r.last.Serial+1)
	}
	o.Name, o.At, r.sent = r.key.Name, m.cfg.Wall(), o.ID
	m.put(&r.record, OpOrder, policy.Record{Order: &o}, r.rev)
}

// isLost reports whether this node remembers a later order than the store has.
func (m *facts) isLost(r *orderRecord) bool {
	return r.last != nil && !r.newer && (!r.readable() || r.value.Order != r.last)
}

// hasExpired reports whether this node should end a drain or a pause. The clocks of nodes may differ, so:
//   - Every node ends the order when its duration has passed since the node read the order.
//   - The node that wrote the order also ends it at the time Until.
//   - While that writer is down, a node that has joined after the order ends it at Until too.
func (m *facts) hasExpired(r *orderRecord) bool {
	o := r.last
	if !o.Is(policy.OrderPause) && !o.Is(policy.OrderDrain) || o.Until == 0 || r.newer {
		return false
	}
	byDate := o.Node == m.cfg.Self || !m.memberOf[o.Node].isUp() && r.rev < m.lease.FirstRev()
	return m.passed(r.since.Add(o.Until.Sub(o.At)+time.Second)) || byDate && m.passed(m.now.Add(o.Until.Sub(m.cfg.Wall())))
}

// emitOrder adds this node's own order to the history. Starts and stops have the events of their apps.
func (m *Machine) emitOrder(r *orderRecord, was *policy.Order) {
	o := r.last
	e := audit.Event{Type: audit.EventType(o.Verb), Detail: o.Details(nil)}
	switch {
	case o.Is(policy.OrderDrain), o.Is(policy.OrderUndrain) && was.Is(policy.OrderDrain):
		e.Node = node.Name(o.Name)
	case o.Is(policy.OrderPause):
		e.App = policy.App(o.Name)
	case o.Is(policy.OrderResume) && was.Is(policy.OrderPause):
		e.App, e.Detail = policy.App(o.Name), e.Detail+". "+status.HeldBack(r.held)
	default:
		return
	}
	m.emit(e)
}

// orderResult reports whether an order is written, and has had its effect.
func (m *Machine) orderResult(c *call) (bool, *Refusal) {
	if c.order.Is(policy.OrderDrain) {
		m.noteAppsToMove(c)
	}
	if len(c.unwritten) > 0 {
		if m.phase != PhaseUp || !m.passed(c.at.Add(commandTimeout)) {
			return false, nil
		}
		return true, m.giveUpOrder(c, noQuorum)
	}
	o := orderAbout(&m.facts, c.order.Key().Kind, c.order.Name)
	if c.app != nil && c.order.Key().Kind != policy.KeyHalt {
		o = m.groupOrder(c.app, o.Key().Kind)
	}
	switch behind := m.nodeBehind(c.writtenRev); {
	case c.order.Is(policy.OrderUnhalt) && o.End != "": // it has started, and ended again
		return true, m.endedSince(c)
	case o.Verb != c.order.Verb:
		return true, refuse(RefuseOvertaken, "this command no longer holds: %s", o.Sentence(nil))
	case c.app != nil && c.app.dropped:
		return true, refuse(RefuseRemoved, "%s was taken out of distributed", c.App)
	case m.bucket.lost != "":
		return m.passed(m.bucket.lostAt.Add(commandTimeout)), &Refusal{RefuseGivenUp, "the command is stored, but there is no quorum now. The cluster continues when the quorum is back"}
	case m.bucket.seq < c.writtenRev: // first read all records that were written before the order
		m.collector.awaitChange()
		return false, nil
	case behind != "":
		return m.passed(c.at.Add(commandTimeout)), refuse(RefuseBehind, "%s can't read the records now, and will follow the command later", behind)
	case o.Is(policy.OrderStart):
		return m.clusterStartResult(c.app, c)
	case o.Is(policy.OrderStop):
		return m.isGoneEverywhere(c.app), nil
	case o.Is(policy.OrderHalt):
		return m.haltResult(c.app, c.writtenRev)
	case o.Is(policy.OrderUnhalt):
		return m.unhaltResult(c)
	case o.Is(policy.OrderDrain):
		return m.drainResult(node.Name(o.Name), c)
	}
	return true, nil
}

// noteRefusal adds an event if a command about a node is refused. The history already has the command, and
// without this event a reader would think that the command was carried out.
func (m *Machine) noteRefusal(c *call, refusal *Refusal) *Refusal {
	if refusal != nil && c.Node != "" {
		why := refusal.Reason
		if refusal.Kind == RefuseNoNode { // its Reason is only the name
			why = "there is no such node"
		}
		m.emit(audit.Event{Type: audit.Command, Node: m.cfg.Self, Detail: string(c.Verb) + " " + string(c.Node) + " refused: " + why})
	}
	return refusal
}

// giveUpOrder tells the history that an order was not written, and returns the answer for its caller.
func (m *Machine) giveUpOrder(c *call, why string) *Refusal {
	refusal := notWritten(why, c.writtenRev > 0 || c.unwritten[0].hasOpenWrite())
	m.emit(audit.Event{Type: audit.Command, App: c.App, Node: m.cfg.Self, Detail: string(c.Verb) + " given up: " + refusal.Reason})
	return refusal
}

// nodeBehind returns a node that is up and has not read the order at this revision, or "".
func (m *facts) nodeBehind(rev policy.Revision) node.Name {
	for _, mb := range m.members {
		if mb.isUp() && mb.heartbeat.Phase == PhaseUp && (!mb.known || mb.heartbeat.Seq < rev) {
			return mb.name
		}
	}
	return ""
}
