package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// Exit codes with which the state machine ends a node.
const (
	exitMandatory = 3
	exitDigest    = 6
	exitDuplicate = 7
	exitApp       = 8
)

// closing is the graceful end of a node. The node stops its apps, then closes its session in one
// write. The records of its apps stay as they are, so the others wait for the failover timeout, as in
// OTP.
type closing struct {
	code   int
	reason string
	hint   string
	closed policy.Session // set when the store has acknowledged the close
	began  Instant
	gone   Instant // when the last app was gone; 0 before
}

func (m *Machine) beginClose(code int, reason string) {
	if m.phase == PhaseClosing || m.phase == PhaseLeft {
		return
	}
	m.phase = PhaseClosing
	m.closing = closing{code: code, reason: reason, began: m.now}
	for _, a := range m.apps {
		m.disregardEnd(a)
	}
	m.markChanged()
}

// decideClose closes the session when all processes are gone and no start can follow. If the store does
// not answer, the node exits without closing the session.
func (m *Machine) decideClose() {
	if m.phase != PhaseClosing {
		return
	}
	if !m.hasWoundDown() || slices.ContainsFunc(m.apps, m.owesBlock) || slices.ContainsFunc(m.remarks, isAdopting) {
		m.passOnEnded()
		m.markHangs()
		return
	}
	c := &m.closing
	if c.gone == 0 {
		c.gone = m.now
		m.dropClaims(c.reason)
	}
	switch {
	case m.lease.Session() == "" || m.passed(c.gone.Add(2*m.cfg.Lease.Request)):
		m.leave()
	case m.self.req == nil && m.passed(m.self.notBefore) && !m.lease.BucketGone():
		m.writeOwn(OpClose, m.lease.Session(), m.lease.Rev())
	}
}

// hasWoundDown reports whether a closing node no longer needs its lease.
func (m *facts) hasWoundDown() bool {
	return m.phase == PhaseClosing && !m.anyRun() && !slices.ContainsFunc(m.apps, (*app).awaitsLastCopy)
}

// passOnEnded releases stopped apps during shutdown. So the next node need not wait until all apps of this
// node have stopped, which may take for ever if a process is stuck.
func (m *Machine) passOnEnded() {
	for _, a := range m.apps {
		if a.Spec == nil || a.run != nil || a.req != nil || !m.ownsByClaim(a) {
			continue
		}
		if m.lease.Valid(m.now) && (m.owesBlock(a) || m.passOnDue(a)) && m.passed(a.notBefore) {
			m.release(a)
		}
	}
}

// passOnDue reports whether the failover timeout of an app that has stopped here is over. As in
// failoverDue, a takeover command skips the timeout. A stop skips it too. In a group, only the head's
// timeout counts.
func (m *Machine) passOnDue(a *app) bool {
	head := m.head(a)
	if head.isStopped() || head.startedAgain() || head.rec != nil && head.rec.Next.Command && m.live(head.rec.Next) {
		return true
	}
	return head.Spec.Timeout != policy.Infinite && m.passed(max(a.claim.ended, m.closing.began).Add(head.timeout()))
}

func (m *Machine) leave() {
	event := audit.Event{Type: audit.NodeLeft, Node: m.cfg.Self, Session: m.lease.LatestSession(), Detail: m.closing.reason}
	if m.closing.closed != "" {
		event.Session, event.Op = m.closing.closed, string(OpClose)
	}
	m.lease.Close()
	m.emit(event)
	m.exit(m.closing.code, m.closing.reason, m.closing.hint)
}

// exit ends this node at once, and kills its apps.
func (m *Machine) exit(code int, reason, hint string) {
	if m.phase == PhaseLeft {
		return
	}
	m.phase = PhaseLeft
	for _, c := range m.calls() {
		m.finish(c, &Refusal{RefuseClosing, string(m.cfg.Self)})
	}
	for _, a := range m.apps {
		m.kill(a, reason)
	}
	m.touchAll()
	m.closeAgenda()
	m.heartbeat.changed = true
	m.sendHeartbeat()
	m.answer()
	x := ExitNode{Code: code, Reason: reason, Hint: hint}
	if code == exitDigest {
		x.Theirs = m.spec.stored()
	}
	m.do(x)
}
