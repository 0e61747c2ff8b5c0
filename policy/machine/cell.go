package machine

import (
	"time"

	"github.com/regent/regent/policy"
)

// cellState is what this node knows about one cell of the bucket, and its open request for that
// cell.
type cellState struct {
	key   policy.Key
	cell  policy.Cell     // the newest readable value
	rev   policy.Revision // of the newest value, readable or not
	since Instant         // when rev was first seen
	newer bool            // a newer regent wrote the newest value: leave it alone

	req  *request
	open []Op    // unanswered writes of this node that may still replace the current revision
	hold Instant // no new write before this time
}

// update stores a value if it is newer than the known one, and reports whether it is.
func (s *cellState) update(c policy.Cell, now Instant) bool {
	if c.Rev <= s.rev {
		return false
	}
	s.set(c, now)
	return true
}

func (s *cellState) set(c policy.Cell, now Instant) {
	s.rev, s.since, s.newer, s.open = c.Rev, now, c.Newer, nil
	if c.Unusable() == "" {
		s.cell = c
	}
}

// readable reports whether the newest value can be read.
func (s *cellState) readable() bool { return s.cell.Rev == s.rev }

// hasOpenWrite reports whether a write of this node has no answer and may still be applied.
func (s *cellState) hasOpenWrite() bool { return s.req != nil || len(s.open) > 0 }

// newest returns the newest value, or only its revision if it can't be read.
func (s *cellState) newest() policy.Cell {
	if s.readable() {
		return s.cell
	}
	return policy.Cell{Key: s.key, Rev: s.rev}
}

// forgetCell forgets the value and the open request, because the bucket is another one.
func (m *Machine) forgetCell(s *cellState) {
	s.cell, s.rev, s.newer, s.open = policy.Cell{}, 0, false, nil
	if s.req != nil {
		m.forget(s.req)
	}
}

// put sends a new value of a cell. The store refuses it if the cell no longer has the revision
// expect.
func (m *Machine) put(s *cellState, op Op, value policy.Cell, expect policy.Revision) *request {
	value.Key = s.key
	s.req = &request{
		op: op, cell: s, write: policy.Write{Cell: value, Expect: expect, ID: m.cfg.NewID()},
		sent: m.now, wall: int64(m.cfg.Wall()), seen: m.bucket.most,
	}
	m.transmit(s.req)
	return s.req
}

// confirm reads a cell from the stream leader.
func (m *Machine) confirm(s *cellState) {
	s.req = &request{op: opConfirm, cell: s, resolving: true}
	s.req.write.Expect = ^policy.Revision(0) // only an answer ends the request, not a newer value
	m.markDirty()
}

// opConfirm marks a request that only reads.
const opConfirm Op = "rule 9 confirm"

// readAgain is the pause after a read that gave no answer or no new value.
const readAgain = 50 * time.Millisecond

// drive continues the open request of a cell, if resolveByReading has started to find out its
// outcome.
func (m *Machine) drive(s *cellState) {
	r := s.req
	switch {
	case r == nil || !r.resolving:
	case s.rev > r.write.Expect:
		m.resolved(r)
	case r.reads != 0 || !r.ofSession() && m.queue.full():
	case m.passed(r.again):
		r.reads = m.nextRequest(r)
		m.do(Read{Req: r.reads, Key: s.key, Alt: m.session.viaOtherServer})
	}
}

// readyShared continues the open request of a cell that any node may write: the specification, or
// permissions. It reports whether this node may write the cell now.
func (m *Machine) readyShared(s *cellState) bool {
	m.drive(s)
	return s.req == nil && !s.newer && !m.queue.full() && m.mayWrite() && m.life != lifeOver && m.passed(s.hold)
}
