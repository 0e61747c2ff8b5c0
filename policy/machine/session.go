package machine

import (
	"fmt"

	"github.com/regent/regent/policy"
)

// session is this node's own session. The node may run distributed apps only while valid() is true. A
// session becomes valid when the store acknowledges its registration or a renewal.
type session struct {
	id             policy.Session // empty: none
	rev            policy.Revision
	firstRev       policy.Revision // revision of the registration
	began          Instant
	deadline       Instant // send time of the last acknowledged renewal or answered pulse, plus Lease.Fence; 0: none yet
	wallEnd        int64   // deadline on the wall clock, in Unix milliseconds
	acked          moment  // when the last acknowledged renewal was sent
	renewAt        Instant
	ackedRev       policy.Revision // revision of the last acknowledged renewal
	bucketGone     bool            // the bucket is gone, so the session can't be renewed and ends at its deadline
	viaOtherServer bool            // the last renewal went through another server than usual: use that one for everything
	pulses         pulses
	stalledAt      Instant // since when a renewal is overdue; 0: none is. Only for display
}

// pastSessions is what this process keeps from one session to the next.
type pastSessions struct {
	id       policy.Session // the latest session
	writes   uint64         // counts the writes of the session record
	fenced   bool           // this process has lost a session
	deadline Instant        // when the apps of the latest session must be gone
	stall    lastingStall

	troubleAt Instant // when this node last came back from a late renewal or a lost mirror
}

func (s *session) valid(now Instant) bool { return s.id != "" && now < s.deadline }

// active reports whether this node is up and holds its lease.
func (m *Machine) active() bool { return m.phase == PhaseUp && m.session.valid(m.now) }

// decideSession registers a session if there is none, or renews it.
func (m *Machine) decideSession() {
	m.decideDuplicate()
	m.decidePulse()
	m.noteStall()
	switch s := &m.session; {
	case m.phase == PhaseLeft || m.self.req != nil || m.self.newer:
	case s.id == "" && m.mayRegister():
		m.writeOwn(OpRegister, policy.Session(m.cfg.NewID()), m.self.rev)
	case s.id == "" || s.bucketGone || m.phase == PhaseClosing && !m.anyRun():
	case (m.announcementDue() || m.passed(s.renewAt)) && m.passed(m.self.notBefore):
		m.writeOwn(OpRenew, s.id, s.rev)
	}
}

// mayRegister reports whether this node may register a new session. All distributed apps of the
// last session must be gone, and no other process may have a live session under this name.
func (m *Machine) mayRegister() bool {
	if m.phase != PhaseUp || m.cfg.Hidden || !m.mayWrite() || m.filesDisagree() || m.anyDistributedRuns() || !m.passed(m.self.notBefore) {
		return false
	}
	if m.self.value.Node == nil && m.self.rev > 0 { // damaged or purged
		return m.outlived(m.bucket.since, m.self.rev)
	}
	rec := m.self.liveSession()
	return rec == nil || rec.Process == m.cfg.Process
}

// writeOwn registers, renews or closes a session of this node.
func (m *Machine) writeOwn(op Op, id policy.Session, expect policy.Revision) {
	c := &m.cfg
	m.past.writes++
	rec := &policy.SessionRecord{
		Node: c.Self, Session: id, Process: c.Process, State: policy.SessionLive,
		Host: c.Host, PID: c.PID, StartTime: c.Started, UID: c.UID, Groups: c.Groups,
		TTL: policy.Duration(c.Lease.TTL), Seq: m.past.writes, Local: m.announceLocalApps(),
	}
	switch {
	case op == OpRegister:
		rec.Since = c.Wall()
	case op == OpClose:
		rec.State, rec.Since = policy.SessionClosed, c.Wall()
	case m.self.value.Node != nil:
		rec.Since = m.self.value.Node.Since
	}
	if op != OpClose {
		m.nameWitnesses(rec)
	}
	m.put(&m.self.record, op, policy.Record{Node: rec}, expect)
}

// sessionAccepted handles the acknowledgement of a write to a session record.
func (m *Machine) sessionAccepted(r *request, value policy.Record) {
	s := &m.session
	switch r.op {
	case OpRegister:
		m.beginSession(value.Node.Session, value.Rev)
		m.extendLease(r)
	case OpRenew:
		if value.Node.Session == s.id {
			s.rev = value.Rev
			m.extendLease(r)
		}
	case OpClose:
		m.closing.closed = value.Node.Session
		m.session = session{}
	}
	m.learnNode(value)
	if r.op == OpRegister || r.op == OpRenew {
		m.rereadOwned(value.Rev)
	}
}

func (m *Machine) beginSession(id policy.Session, rev policy.Revision) {
	m.reportReturn()
	m.past.id = id
	m.session = session{id: id, rev: rev, firstRev: rev, began: m.now, pulses: m.session.pulses}
	m.heartbeat.changed = true
}

// extendLease extends the session after an acknowledged renewal. The lease starts when the renewal was sent.
func (m *Machine) extendLease(r *request) {
	s, fence := &m.session, m.cfg.Lease.Fence()
	if s.deadline == 0 || m.now > s.renewAt.Add(m.cfg.Lease.Suspicion()) {
		m.past.troubleAt = m.now
	}
	s.acked, s.viaOtherServer = moment{r.sent, r.wall}, r.write.Alt
	s.pulses.noteAcknowledged()
	m.moveDeadline(s.acked)
	s.renewAt = r.sent.Add(m.cfg.Lease.Renew)
	took := m.now.Sub(r.sent)
	if took > slack {
		m.stall = span{r.sent, m.now}
	}
	wasSlow := m.throttle.slow // one slow renewal may be an election, and the lease must then survive the next election
	if m.throttle.noteRenewal(took, m.cfg.Lease.Request); wasSlow && m.throttle.slow {
		s.renewAt = r.sent.Add(min(3*took, fence/2)) // renew less often, so that a slow store can answer all nodes in time
	}
	m.fenceIfDue()
}

// adoptSession adopts a session whose registration had no answer, but is in the record. The session
// becomes valid only with its first acknowledged renewal.
func (m *Machine) adoptSession(r *request) {
	rec := m.self.liveSession()
	if r.op == OpRegister && rec != nil && rec.Session == r.write.Record.Node.Session && m.session.id == "" && m.phase == PhaseUp {
		m.beginSession(rec.Session, m.self.rev)
	}
}

// rereadOwned is called after each lease renewal. If the mirror is lost or still lacks the previous
// renewal, it could hide a stop or takeover. The node then reads its apps' records directly from the
// store.
func (m *Machine) rereadOwned(rev policy.Revision) {
	s := &m.session
	before := s.ackedRev
	s.ackedRev = rev
	if before == 0 || m.bucket.seq >= before && m.bucket.lost == "" {
		return
	}
	for _, a := range m.apps {
		if a.claim != nil && a.req == nil {
			m.reread(&a.record)
			m.touch(a)
		}
	}
}

// learnOwnSession handles a new value of this node's own session record. If another node has ended
// the session, this node gives it up.
func (m *Machine) learnOwnSession(old policy.Record) {
	s, rec := &m.session, m.self.value.Node
	if m.self.liveSession() == nil || rec.Process == m.cfg.Process {
		m.self.foreignRenewals = 0
	} else if old.Node != nil && old.Node.Process == rec.Process {
		m.self.foreignRenewals++
	}
	switch {
	case s.id == "" || s.bucketGone || rec.Session == s.id && rec.State == policy.SessionClosed:
		// Nothing to do: there is no session in this bucket, or this node has closed the session itself.
	case rec.Session == s.id && !rec.State.Over():
		s.rev = m.self.rev
	case m.self.rev >= s.rev: // equal revisions mean that the store was rolled back and reused one
		m.fence(fmt.Sprintf("its session was ended by others (%s)", rec.State))
	}
}

// foreignRenewalsMax is how many renewals by another process show that it is alive and uses this node's
// name. A single one may be a late write of a dead process.
const foreignRenewalsMax = 2

// decideDuplicate ends this node if another process uses its name. A node with a session stays. Of
// two without one, the process with the lower ID stays.
func (m *Machine) decideDuplicate() {
	if m.session.id != "" || m.phase == PhaseClosing || m.phase == PhaseLeft {
		return
	}
	mb := m.self
	alive := mb.process != "" && mb.heartbeat.Phase != PhaseLeft && mb.count >= aliveMin &&
		mb.lastHeardAt.Sub(mb.firstHeardAt) > m.cfg.Lease.Suspicion() && m.now.Sub(mb.lastHeardAt) <= m.cfg.Lease.Suspicion()
	goesFirst := mb.heartbeat.Session != "" || mb.process < m.cfg.Process
	renews := mb.foreignRenewals >= foreignRenewalsMax && !m.past.fenced
	if alive && goesFirst || renews {
		m.exit(exitDuplicate, fmt.Sprintf("another node seems to use the name %s", m.cfg.Self), "stop the other node or choose another name")
	}
}
