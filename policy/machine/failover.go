package machine

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// How long does a failover wait? Two waits run at the same time, and both must be over (failoverDue):
//
//  1. The app's failover timeout. It starts when this node suspects the owner: at once if the
//     owner's connection ends, or else after three missed heartbeats (750 ms by default).
//     Of the apps that "with" keeps together, only the first waits. A node skips the timeout if it was
//     the owner itself, or after one of these commands: a takeover, a drain, a start of the stopped app, or a
//     start or permit on this node while the owner was down.
//  2. The end of the owner's session. With a proof of death, from the owner's warden or a node on
//     the same host, that takes milliseconds. Without one, the owner's lease must run out (by
//     default 3 s, or 20 s on an external NATS).
//
// A node with an incomplete copy of the data may wait longer: see holder.go.

// failoverDue reports whether this node may replace the owner that the record names.
func (m *facts) failoverDue(a *app) bool {
	owner := a.rec.Owner
	noTimeout := owner.Node == m.cfg.Self || a.startedAgain() || a.countsAsStart() || m.follows(a) || m.isAcceptedHere(a)
	return m.ended(owner) && (noTimeout || m.timeoutOver(a) || a.take == takeCommand)
}

// timeoutOver reports whether the failover timeout of a silent owner is over. An infinite one is over
// only if the owner is drained, or no longer in the app's list.
func (m *facts) timeoutOver(a *app) bool {
	switch {
	case a.silence.session == "":
		return false
	case m.isDrained(a.rec.Owner.Node):
		return true
	case a.Spec.Timeout == policy.Infinite:
		return !a.listed(a.rec.Owner.Node)
	}
	return m.passed(a.silence.since.Add(a.timeout()))
}

// timeout returns the app's failover timeout. Don't call it if that timeout is infinite.
func (a *app) timeout() time.Duration { return time.Duration(a.Spec.Timeout) }

// silence is the clock of an app's failover timeout: how long the owner has been silent.
type silence struct {
	session policy.Session // the silent owner's session; empty: the owner sends heartbeats, or there is no owner
	since   Instant
	held    bool           // see noteHeldFailover
	awaited bool           // the app has waited for a dependency, or for the leases of other nodes
	atStart policy.Session // the owner's session, if it was already silent when the app was started or permitted here
}

// watchOwner keeps the clock of the failover timeout. The clock starts when the owner's session is
// first suspected, or when this node first sees a record with an owner that it does not hear. It
// stops only if the same session is heard again, or if the owner changes.
func (m *Machine) watchOwner(a *app) {
	m.notePassOver(a)
	if a.rec == nil || a.rec.Owner.Empty() || m.mine(a.rec.Owner) || m.ownerHeard(a) {
		a.silence.session, a.silence.atStart = "", ""
		return
	}
	if s := a.rec.Owner.Session; a.silence.session != s {
		a.silence = silence{session: s, since: m.now, held: m.lease.Holder() == "", atStart: a.silence.atStart}
	}
	m.noteHeldFailover(a)
}

func (m *facts) ownerHeard(a *app) bool {
	mb := m.memberOf[a.rec.Owner.Node]
	return mb.isUp() && mb.heartbeat.Session == a.rec.Owner.Session && !m.ended(a.rec.Owner)
}

// liveOwner returns the owner in the app's record, if that node is up and its session has not ended.
func (m *facts) liveOwner(a *app) node.Name {
	if a.rec == nil || !m.live(a.rec.Owner) || !m.mine(a.rec.Owner) && !m.ownerHeard(a) {
		return ""
	}
	return a.rec.Owner.Node
}

// noteOwnerDown notes that start or permit was called here while the owner was down. The app then
// starts as if it had never run: no failover timeout applies, and it is no failover.
func (a *app) noteOwnerDown() {
	if a.silence.session != "" && a.rec != nil && a.silence.session == a.rec.Owner.Session {
		a.silence.atStart = a.silence.session
	}
}

// countsAsStart reports whether the app was started or permitted here while its owner was already down. A
// claim is then a normal start, not a failover.
func (a *app) countsAsStart() bool {
	return a.silence.atStart != "" && a.rec.Owner.Session == a.silence.atStart
}

// decideLiveness suspects silent nodes, and ends the sessions of nodes whose lease has run out or
// whose processes are gone.
func (m *Machine) decideLiveness() {
	m.noteContact()
	for _, mb := range m.members {
		if mb.isUp() && m.passed(max(mb.lastHeardAt, m.freeze.to).Add(m.cfg.Lease.Suspicion())) {
			m.suspect(mb, fmt.Sprintf("silent for %v", m.now.Sub(mb.lastHeardAt).Round(time.Millisecond)))
		}
		m.decideSessionEnd(mb)
	}
	m.decideSessionEnd(m.self)
	m.outage.note(m.now, m.isAlone())
	m.noteAbsence()
}

func (in Disconnected) apply(m *Machine) {
	if mb := m.memberOf[in.Node]; mb.isUp() {
		m.suspect(mb, "its connection ended")
	}
}

// suspect marks a node as probably down. To avoid duplicates in the history, only the live node whose
// name sorts first writes the event.
func (m *Machine) suspect(mb *member, why string) {
	mb.suspected, mb.silentSince, mb.proveAt = true, m.wallAt(mb.lastHeardAt), 0
	m.touchNode(mb)
	earlier := func(other *member) bool { return other.canOwn() && other.name < m.cfg.Self }
	if m.phase == PhaseUp && !m.anyMember(earlier) {
		m.emit(audit.Event{Type: audit.NodeSuspect, Node: mb.name, Detail: why})
	}
}

// decideSessionEnd ends the session of another process as soon as that is safe.
func (m *Machine) decideSessionEnd(mb *member) {
	if m.continueRequest(&mb.record); mb.req != nil {
		return
	}
	rec := mb.liveSession()
	lost := rec == nil && !mb.readable() && !mb.newer && mb != m.self
	ofOtherProcess := rec != nil && rec.Process != m.cfg.Process
	if !lost && !ofOtherProcess {
		return
	}
	if m.phase == PhaseSyncing || !m.mayWrite() || !m.passed(mb.notBefore) {
		return
	}
	switch {
	case lost && !mb.isUp() && m.outlived(mb.since, mb.rev):
		// The node has not repaired its record within the longest lease, so its session is over.
		m.endSession(mb, mb.heardSession(), policy.SessionRecord{Node: mb.name, TTL: policy.Duration(m.cfg.Lease.TTL)}, OpExpire, policy.SessionExpired)
	case lost:
	case mb.proved != "" && mb.proved == rec.Process, mb == m.self && m.cfg.Lock.Outlives(rec.Lock):
		m.endSession(mb, rec.Session, *rec, OpCertify, policy.SessionDead)
	case m.leaseIsOver(mb, rec) && !m.hasHeadStart(mb, rec):
		m.endSession(mb, rec.Session, *rec, OpExpire, policy.SessionExpired)
	default:
		m.askProof(mb, rec)
	}
}

// endLostSession handles an app whose owner's session is missing from the store: the owner's node has no
// session record, or only that of an earlier, ended session. Neither proves that the owner is dead, so
// the app could never fail over. This node waits until a live owner would have registered again, and then
// writes an ended session record for it.
func (m *Machine) endLostSession(a *app) {
	if a.rec == nil || a.rec.Owner.Empty() || a.rec.Owner.Node == m.cfg.Self || !m.mayWrite() {
		return
	}
	owner, mb := a.rec.Owner, m.member(a.rec.Owner.Node)
	last := mb.value.Node
	if mb.rev == 0 && m.live(owner) {
		last = &policy.SessionRecord{Node: mb.name, TTL: policy.Duration(m.cfg.Lease.TTL), State: policy.SessionExpired}
	}
	registrationLost := last != nil && last.State.Over() && last.Session != owner.Session && mb.value.Rev <= owner.SRev
	if !registrationLost || mb.newer || mb.isUp() || mb.req != nil {
		return
	}
	if m.outlived(max(mb.unchangedSince, a.since), max(mb.rev, a.rev)) && m.passed(mb.notBefore) {
		m.endSession(mb, owner.Session, *last, OpExpire, policy.SessionExpired) // another session at a revision above owner.SRev ends the owner's
	}
}

// endSession marks a node's session as ended. It replaces exactly the revision that this node has
// checked. If the node has renewed its session since, the store refuses the write.
func (m *Machine) endSession(mb *member, ended policy.Session, rec policy.SessionRecord, op Op, state policy.SessionState) {
	rec.State = state
	rec.Death = m.deathOf(mb, ended, state)
	if ended == rec.Session {
		rec.Death.Process = rec.Process
	}
	m.put(&mb.record, op, policy.Record{Node: &rec}, mb.rev)
}

// apply treats a warden's report of a node's death only as a hint to read that node's session record. If
// the report does not match the known live session, it is forged or late, and is only counted.
func (in Certified) apply(m *Machine) {
	mb := m.memberOf[in.Node]
	if mb == nil || mb.rev >= in.Rev {
		m.proofsIgnored++
		return
	}
	if rec := mb.liveSession(); rec == nil || rec.Session != in.Session || rec.Process != in.Process {
		m.proofsIgnored++
		return
	}
	if mb.isUp() && mb.process == in.Process {
		m.suspect(mb, "its warden reports that the node is dead")
	}
	if mb.req == nil {
		m.reread(&mb.record)
	}
}

// provePause is the pause between two checks of the processes of a node on this machine. If several nodes are silent, it grows
// with their number. On an overloaded machine all nodes are silent, and their checks of each other would keep it overloaded.
const provePause = 50 * time.Millisecond

// askProof checks whether the processes of a silent node on this machine are gone.
func (m *Machine) askProof(mb *member, rec *policy.SessionRecord) {
	if m.silentHere(mb) && mb.proving != rec.Process && m.passed(mb.proveAt) {
		mb.proving = rec.Process
		m.do(Prove{Record: *rec})
	}
}

// silentHere reports whether a live session belongs to a silent process that this node can see.
func (m *facts) silentHere(mb *member) bool {
	rec := mb.liveSession()
	return rec != nil && (mb == m.self || !mb.isUp() || mb.process != rec.Process) &&
		m.cfg.Host != (policy.Host{}) && rec.Host == m.cfg.Host && rec.UID == m.cfg.UID
}

func (in Proved) apply(m *Machine) {
	mb := m.member(in.Node)
	if mb.proving != in.Process {
		return
	}
	mb.proving = ""
	mb.proveAt = m.now.Add(provePause)
	for _, other := range m.members {
		if other != mb && mb != m.self && m.silentHere(other) {
			mb.proveAt = mb.proveAt.Add(provePause)
		}
	}
	if in.Gone {
		mb.proved = in.Process
	}
	m.markDirty()
}
