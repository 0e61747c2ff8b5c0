package machine

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// session is this node's own session. The node may run distributed apps only while valid returns
// true. After its registration, a session is not valid until a write to it is acknowledged.
type session struct {
	id             policy.Session // empty: none
	rev            policy.Revision
	firstRev       policy.Revision // of the registration
	began          Instant
	deadline       Instant // when the last acknowledged renewal was sent, plus Lease.Fence; 0: none yet
	wallEnd        int64   // deadline by the time of day, in Unix milliseconds
	acked          Instant // when the last acknowledged renewal was sent
	renewAt        Instant
	seq            uint64
	confirm        policy.Revision // of the last acknowledged renewal
	bucketGone     bool            // its bucket is gone: it can't be renewed and ends at deadline
	viaOtherServer bool            // the last renewal went through another server than usual: use that one for everything
	fenced         bool            // this process has lost a session before
	why            string          // why there is no session, for people
}

func (s *session) valid(now Instant) bool { return s.id != "" && now < s.deadline }

// leaseEnds returns when the lease runs out, by the clock that says sooner. While a virtual machine
// is paused, the clock since boot stands still. Afterwards only the time of day is corrected.
func (m *Machine) leaseEnds() Instant {
	s := &m.session
	if s.id == "" || s.deadline == 0 {
		return never
	}
	return min(s.deadline, m.now.Add(time.Duration(s.wallEnd-int64(m.cfg.Wall()))*time.Millisecond))
}

// Fence returns the deadline of the session, or 0 if it has none.
func (m *Machine) Fence() Instant { return m.session.deadline }

// fenceIfDue gives up the session at its deadline, without asking anybody (rule 3).
func (m *Machine) fenceIfDue() {
	if m.now < m.leaseEnds() {
		return
	}
	why := "the lease ran out"
	if m.now.Add(m.cfg.Lease.Late) < m.session.deadline {
		why += ": the machine was suspended, or its clock was set ahead"
	}
	m.lastDeadline = min(m.lastDeadline, m.now)
	m.fence(why)
}

// fence gives up the session: it kills the distributed apps and forgets all claims. Records may
// still name this node as the owner, but a new session must claim the apps again.
func (m *Machine) fence(why string) {
	if m.session.id == "" {
		return
	}
	m.emit(audit.Event{Type: audit.Fenced, Node: m.cfg.Self, Session: m.session.id, Detail: why})
	m.session = session{fenced: true, seq: m.session.seq, why: why}
	if m.self.req != nil && m.self.req.op != OpRegister {
		m.forget(m.self.req)
	}
	for _, a := range m.apps {
		if a.Spec != nil {
			m.dropClaim(a, why)
		}
	}
	m.beats.changed = true
	m.markDirty()
}

// ownCell handles a new value of this node's own session record. If another node has ended the
// session, this node gives it up.
func (m *Machine) ownCell(old policy.Cell) {
	s, rec := &m.session, m.self.cell.Node
	m.countForeign(old)
	switch {
	case s.id == "" || s.bucketGone || rec.Session == s.id && rec.State == policy.SessionClosed:
		// If this node closed the session itself, the answer to that request counts.
	case rec.Session == s.id && !rec.State.Over():
		s.rev = m.self.rev
	case m.self.rev >= s.rev: // equal: the store went back and used the revision again
		m.fence(fmt.Sprintf("its session was ended by others (%s)", rec.State))
	}
}

// foreignMax is how many renewals by another process show that it is alive and uses this node's
// name. A single one may be a late write of a dead process.
const foreignMax = 2

func (m *Machine) countForeign(old policy.Cell) {
	rec := m.self.liveCell()
	if rec == nil || rec.Agent == m.cfg.Agent {
		m.self.changes = 0
		return
	}
	if old.Node != nil && old.Node.Agent == rec.Agent {
		m.self.changes++
	}
}

// decideSession registers a session if there is none, or renews it.
func (m *Machine) decideSession() {
	m.decideDuplicate()
	s := &m.session
	switch {
	case m.life == lifeOver || m.self.req != nil:
	case s.id != "":
		m.decideRenew()
	case m.mayRegister():
		m.register()
	}
}

func (m *Machine) decideRenew() {
	s := &m.session
	if m.life == lifeClosing && !m.anyRun() || s.bucketGone || m.self.newer || !m.announcementDue() && !m.passed(s.renewAt) || !m.passed(m.self.hold) {
		return
	}
	rec := m.ownRecord(s.id)
	if m.self.cell.Node != nil {
		rec.Since = m.self.cell.Node.Since
	}
	m.writeOwn(OpRenew, rec, s.rev)
}

// mayRegister reports whether this node may register a new session. All distributed apps of the
// last session must be gone, and no other process may have a live session under this name.
func (m *Machine) mayRegister() bool {
	if m.life != lifeUp || m.cfg.Hidden || m.self.newer || !m.mayWrite() || m.spec.disagrees(m) || m.anyDistributed() || !m.passed(m.self.hold) {
		return false
	}
	if m.self.cell.Node == nil && m.self.rev > 0 { // damaged or purged
		return m.passed(m.bucket.since.Add(m.quarantine()))
	}
	rec := m.self.liveCell()
	return rec == nil || rec.Agent == m.cfg.Agent
}

func (m *Machine) register() {
	rec := m.ownRecord(policy.Session(m.cfg.NewID()))
	rec.Since = m.cfg.Wall()
	m.writeOwn(OpRegister, rec, m.self.rev)
}

func (m *Machine) ownRecord(id policy.Session) *policy.SessionRecord {
	c := &m.cfg
	m.session.seq++
	return &policy.SessionRecord{
		Node: c.Self, Session: id, Agent: c.Agent, State: policy.SessionLive,
		Host: c.Host, PID: c.PID, StartTime: c.Started, UID: c.UID, Groups: c.Groups,
		TTL: policy.Duration(c.Lease.TTL), Seq: m.session.seq, Local: m.announce(),
	}
}

func (m *Machine) writeOwn(op Op, rec *policy.SessionRecord, expect policy.Revision) {
	m.put(&m.self.cellState, op, policy.Cell{Node: rec}, expect)
}

// sessionAccepted handles the acknowledgement of a write to a session record.
func (m *Machine) sessionAccepted(r *request, cell policy.Cell) {
	s := &m.session
	switch r.op {
	case OpRegister:
		m.session = session{id: cell.Node.Session, rev: cell.Rev, firstRev: cell.Rev, began: m.now, seq: s.seq, fenced: s.fenced}
		m.prolong(r)
		m.beats.changed = true
	case OpRenew:
		if cell.Node.Session == s.id {
			s.rev = cell.Rev
			m.prolong(r)
		}
	case OpExpire:
		m.recordDeath(r, audit.NodeDown, "its lease ran out")
	case OpCertify:
		m.recordDeath(r, audit.Certified, "its processes are gone")
		m.recordDeath(r, audit.NodeDown, "")
	case OpClose:
		m.closing.closed = true
		m.session = session{seq: s.seq}
	}
	m.learnNode(cell)
	if r.op == OpRegister || r.op == OpRenew {
		m.confirmOwned(cell.Rev)
	}
}

// recordDeath emits an event: this node has ended the session of another process.
func (m *Machine) recordDeath(r *request, what audit.EventType, why string) {
	m.emit(audit.Event{
		Type: what, Node: node.Name(r.cell.key.Name), Session: r.write.Cell.Node.Session,
		Op: string(r.op), Sent: time.Duration(r.sent), Detail: why,
	})
}

// prolong extends the session after an acknowledged renewal; nothing else does. The lease counts
// from the moment at which the renewal was sent.
func (m *Machine) prolong(r *request) {
	s, fence := &m.session, m.cfg.Lease.Fence()
	s.deadline, s.wallEnd = r.sent.Add(fence), r.wall+fence.Milliseconds()
	s.acked, s.viaOtherServer = r.sent, r.write.Alt
	s.renewAt = r.sent.Add(m.cfg.Lease.Renew)
	took := m.now.Sub(r.sent)
	if m.queue.renewed(took, m.cfg.Lease.Request); m.queue.slow {
		s.renewAt = r.sent.Add(min(3*took, fence/2)) // renew less often, so that a slow store can answer all nodes in time
	}
	m.lastDeadline = s.deadline
	m.fenceIfDue()
}

// Doom returns when this process must be killed from outside if its distributed apps still run.
// That is Late after the deadline, or Late + Kill if the node is already killing them. 0: no
// distributed app runs.
func (m *Machine) Doom() Instant {
	switch {
	case m.lastDeadline == 0 || !m.anyDistributed():
		return 0
	case m.session.id == "":
		return m.lastDeadline.Add(m.cfg.Lease.Late + m.cfg.Lease.Kill)
	}
	return m.lastDeadline.Add(m.cfg.Lease.Late)
}

// adoptSession adopts a session whose registration had no answer, but is in the record. The session
// becomes valid only with its first acknowledged renewal.
func (m *Machine) adoptSession(r *request) {
	if r.op != OpRegister {
		return
	}
	want, rec := r.write.Cell.Node, m.self.liveCell()
	if rec == nil || rec.Session != want.Session || m.session.id != "" || m.life != lifeUp {
		return
	}
	m.session = session{id: rec.Session, rev: m.self.rev, firstRev: m.self.rev, began: m.now, seq: m.session.seq, fenced: m.session.fenced}
	m.beats.changed = true
}

// confirmOwned is called after each renewal (rule 9). If this node's copy of the bucket does not
// even have the renewal before, the node reads the records of its apps.
func (m *Machine) confirmOwned(rev policy.Revision) {
	s := &m.session
	before := s.confirm
	s.confirm = rev
	if before == 0 || m.bucket.seq >= before && m.bucket.lost == "" {
		return
	}
	for _, a := range m.apps {
		if a.claim != nil && a.req == nil {
			m.confirm(&a.cellState)
		}
	}
}

// decideDuplicate ends this node if another process uses its name (OTP rule A-75). A node with a
// session stays. Of two without one, the process with the lesser Agent stays.
func (m *Machine) decideDuplicate() {
	if m.session.id != "" || m.life == lifeClosing || m.life == lifeOver {
		return
	}
	mb := m.self
	speaks := mb.agent != "" && mb.beat.Phase != PhaseLeft && mb.count >= 3 &&
		mb.lastBeatAt.Sub(mb.firstBeatAt) > m.cfg.Lease.Suspicion() && m.now.Sub(mb.lastBeatAt) <= m.cfg.Lease.Suspicion()
	if speaks && (mb.beat.Session != "" || mb.agent < m.cfg.Agent) || mb.changes >= foreignMax && !m.session.fenced {
		m.exit(exitDuplicate, fmt.Sprintf("another node seems to use the name %s", m.cfg.Self), "stop the other node or choose another name")
	}
}

// anyRun reports whether any app process of this node may be alive.
func (m *Machine) anyRun() bool { return len(m.runs) > 0 }

func (m *Machine) anyDistributed() bool {
	for _, a := range m.apps {
		if a.Spec != nil && a.run != nil {
			return true
		}
	}
	return false
}
