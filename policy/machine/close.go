package machine

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// closing is the graceful end of a node. The node stops its apps, then closes its session in one
// write (S5). The records of its apps stay as they are, so the others wait for the Timeout, as in
// OTP.
type closing struct {
	code   int
	reason string
	hint   string
	closed bool           // S5 was acknowledged
	of     policy.Session // the session that S5 closes
	began  Instant
	gone   Instant // when the last app was gone; 0 before
}

func (m *Machine) beginClose(code int, reason string) {
	if m.life == lifeClosing || m.life == lifeOver {
		return
	}
	m.life = lifeClosing
	m.closing = closing{code: code, reason: reason, began: m.now}
	m.beats.changed = true
	m.markDirty()
}

// decideClose closes the session (S5) when all processes are gone and no start can follow. If the
// store does not answer, the node leaves without that.
func (m *Machine) decideClose() {
	if m.life != lifeClosing {
		return
	}
	if m.anyRun() {
		m.passOnEnded()
		return
	}
	c := &m.closing
	if c.gone == 0 {
		c.gone = m.now
		m.dropClaims()
	}
	switch {
	case c.closed || m.session.id == "":
		m.leave()
	case m.passed(c.gone.Add(2 * m.cfg.Lease.Request)):
		m.leave()
	case m.self.req == nil && m.passed(m.self.hold) && !m.session.bucketGone:
		m.closeSession()
	}
}

// passOnEnded releases an app when its Timeout has passed since it ended here, while other apps
// still stop. So the next node need not wait until the last app has ended.
func (m *Machine) passOnEnded() {
	for _, a := range m.apps {
		if a.Spec == nil || a.run != nil || a.req != nil || !a.ownsByClaim(m) || a.Spec.Timeout == policy.Infinite {
			continue
		}
		if m.session.valid(m.now) && m.passed(max(a.claim.ended, m.closing.began).Add(a.timeout())) && m.passed(a.hold) {
			m.release(a)
		}
	}
}

// dropClaims makes sure that a late acknowledgement can't start anything.
func (m *Machine) dropClaims() {
	for _, a := range m.apps {
		if a.Spec != nil {
			m.dropClaim(a, m.closing.reason)
		}
	}
}

func (m *Machine) closeSession() {
	m.closing.of = m.session.id
	rec := m.ownRecord(m.session.id)
	rec.State, rec.Since = policy.SessionClosed, m.cfg.Wall()
	m.writeOwn(OpClose, rec, m.session.rev)
}

func (m *Machine) leave() {
	h := audit.Event{Type: audit.NodeLeft, Node: m.cfg.Self, Detail: m.closing.reason}
	if m.closing.closed {
		h.Session, h.Op = m.closing.of, string(OpClose)
	}
	m.session = session{}
	m.emit(h)
	m.exit(m.closing.code, m.closing.reason, m.closing.hint)
}
