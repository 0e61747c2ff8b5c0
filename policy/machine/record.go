package machine

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// record is one value of the store while this node reads and writes it. Apps, sessions, permissions,
// orders and the specification all use this type.
type record struct {
	key   policy.Key
	value policy.Record   // the newest readable value
	rev   policy.Revision // of the newest value, readable or not
	since Instant         // when rev was first seen
	newer bool            // a newer regent wrote the newest value: leave it alone

	req       *request
	open      []Op    // unanswered writes of this node that may still replace the current revision
	notBefore Instant // no new write before this time

	callers []*call // commands that wait for a result, oldest first
}

// update stores a value if it is newer than the known one, and reports whether it is.
func (s *record) update(c policy.Record, now Instant) bool {
	if c.Rev <= s.rev {
		return false
	}
	s.set(c, now)
	return true
}

func (s *record) set(c policy.Record, now Instant) {
	s.rev, s.since, s.newer, s.open = c.Rev, now, c.Newer, nil
	if c.Unusable() == "" {
		s.value = c
	}
}

// readable reports whether the newest value can be read.
func (s *record) readable() bool { return s.value.Rev == s.rev }

// hasOpenWrite reports whether a write of this node has no answer and may still be applied.
func (s *record) hasOpenWrite() bool { return s.req != nil || len(s.open) > 0 }

// keys lists the keys of the records that this node uses.
func (m *facts) keys() []policy.Key {
	keys := []policy.Key{m.spec.key}
	for _, a := range m.apps {
		keys = append(keys, a.key, policy.PermitKey(a.App))
	}
	for _, mb := range m.members {
		keys = append(keys, mb.key)
	}
	for _, r := range m.orders {
		keys = append(keys, r.key)
	}
	return append(keys, m.self.key)
}

// recordOf returns the record of a key; nil: this node does not follow it.
func (m *Machine) recordOf(k policy.Key) *record {
	switch a := m.appOf[policy.App(k.Name)]; {
	case k.Kind == policy.KeyApp && a != nil:
		return &a.record
	case k.Kind == policy.KeyNode:
		return &m.member(node.Name(k.Name)).record
	case k.Kind == policy.KeyPermit:
		return m.permits[policy.App(k.Name)]
	case k.Kind == policy.KeyConfig:
		return &m.spec.record
	case k.Kind.HoldsOrder():
		return &m.orderRecord(k).record
	}
	return nil
}

// learn takes the value of a record, from an update, a read or this node's own write. Values older than
// the known one are ignored. But an older session record restarts the time until that session may be
// expired.
func (m *Machine) learn(c policy.Record) {
	m.bucket.noteRevision(c.Key, c.Rev, m.now)
	switch c.Key.Kind {
	case policy.KeyNode:
		m.learnNode(c)
	case policy.KeyApp:
		m.learnApp(c)
	case policy.KeyPermit:
		m.learnPermit(c)
	case policy.KeyConfig:
		m.learnSpec(c)
	case policy.KeyRun, policy.KeyHalt, policy.KeyDrain, policy.KeyPause, policy.KeyForget:
		m.learnOrder(c)
	}
}

// request is one write, from its sending until its outcome is known or no longer matters.
type request struct {
	op      Op
	target  *record
	write   policy.Write
	sent    Instant // when the request was first sent; a lease starts then, even after retries
	wall    int64   // when the request was first sent, in Unix milliseconds
	writeID RequestID
	readID  RequestID // 0: no read under way
	again   Instant   // after a read without answer: when to read again

	seen policy.Revision // the highest known revision when the request was first sent

	// The following fields are only for writes to an app's record.
	claim *claim           // this node's claim once the write is acknowledged
	old   policy.AppRecord // the record that the write replaces; the new one may be seen before the answer comes

	unanswered int  // how often there was no answer: the write may still be applied
	resolving  bool // the node reads the record to find out the outcome
}

// ofSession reports whether the request is about a session record.
func (r *request) ofSession() bool { return r.target.key.Kind == policy.KeyNode }

// put sends a new value of a record. The store refuses it if the record no longer has the
// expected revision.
func (m *Machine) put(s *record, op Op, value policy.Record, expect policy.Revision) *request {
	value.Key = s.key
	s.req = &request{
		op: op, target: s, write: policy.Write{Record: value, Expect: expect, ID: m.cfg.NewID()},
		sent: m.now, wall: int64(m.cfg.Wall()), seen: m.bucket.highest,
	}
	m.transmit(s.req)
	return s.req
}

// While a node sends its requests through an alternate server, every tenth lease
// renewal tests whether the usual server works again.
const usualServerEvery = 10

func (m *Machine) transmit(r *request) {
	r.write.Alt = r.write.Alt || m.lease.ViaOtherServer() && (r.op != OpRenew || m.lease.Writes()%usualServerEvery != 0)
	r.writeID = m.nextRequest(r)
	m.do(Write{Req: r.writeID, Op: r.op, Write: r.write})
}

// repeat sends the same request again, with the same ID. The store applies it only once.
func (m *Machine) repeat(r *request, alternate bool) {
	delete(m.requests, r.writeID)
	r.write.Alt = alternate
	m.transmit(r)
}

// forget drops a request. Later answers to it are ignored.
func (m *Machine) forget(r *request) {
	delete(m.requests, r.writeID)
	delete(m.requests, r.readID)
	if r.target.req == r {
		r.target.req = nil
	}
	m.markDirty()
}

func (m *Machine) forgetRequest(s *record) {
	if s.req != nil {
		m.forget(s.req)
	}
}

// Only the answer to a record's latest request is used. Answers to older requests are ignored.
func (in Wrote) apply(m *Machine) {
	m.requestDone(in.Req)
	r := m.requests[in.Req]
	if r == nil || r.writeID != in.Req || r.resolving {
		return
	}
	switch in.Outcome {
	case policy.OutcomeOK:
		m.forget(r)
		m.bucket.noteRevision(r.write.Record.Key, in.Rev, m.now)
		m.accepted(r, in.Rev)
	case policy.OutcomeRefused:
		if r.op == OpRenew {
			m.lease.Refused(r.write.Expect)
		}
		m.resolveByReading(r)
	default:
		m.unanswered(r)
	}
}

// accepted handles an acknowledged write.
func (m *Machine) accepted(r *request, rev policy.Revision) {
	value := r.write.Record
	value.Rev = rev
	switch value.Key.Kind {
	case policy.KeyNode:
		m.sessionAccepted(r, value)
	case policy.KeyApp:
		m.appWriteAccepted(r, value)
	default:
		m.learn(value)
	}
	if rev <= r.seen {
		m.revisionReused(value)
	}
}

// repeatMax is how often a write without an answer is sent again. A store that is only slow has
// applied it by then. Otherwise the node reads the record to find out the outcome.
const repeatMax = 3

// unanswered handles a write without an answer. It may have been applied, or may still be applied.
func (m *Machine) unanswered(r *request) {
	r.unanswered++
	switch {
	case r.op == OpRenew && m.lease.Valid(m.now):
		m.repeat(r, m.lease.ViaOtherServer() || m.now >= m.lease.OverdueAt())
	case r.unanswered <= repeatMax:
		m.repeat(r, false)
	default:
		m.resolveByReading(r)
	}
}

// resolveByReading starts to find out the outcome of a write. If a higher revision of the record is
// known, the outcome no longer matters. Otherwise continueRequest reads the record.
func (m *Machine) resolveByReading(r *request) {
	r.resolving = true
	m.markDirty()
}

// opReread marks a request that only reads.
const opReread Op = "read"

// reread reads a record from the stream leader.
func (m *Machine) reread(s *record) {
	s.req = &request{op: opReread, target: s, resolving: true}
	s.req.write.Expect = ^policy.Revision(0) // only an answer ends the request, not a newer value
	m.markDirty()
}

// readPause is the pause after a read that gave no answer or no new value.
const readPause = 50 * time.Millisecond

// continueRequest continues the pending request of a record, if resolveByReading has started to find out
// its outcome.
func (m *Machine) continueRequest(s *record) {
	r := s.req
	switch {
	case r == nil || !r.resolving:
	case s.rev > r.write.Expect:
		m.finishRequest(r)
	case r.readID != 0 || !r.ofSession() && m.throttle.full():
	case m.passed(r.again):
		r.readID = m.nextRequest(r)
		m.do(Read{Req: r.readID, Key: s.key, Alt: m.lease.ViaOtherServer()})
	}
}

// apply handles the result of a read, which usually checks the outcome of a write. If the record is
// unchanged, an unanswered write may still be applied later, so the node remembers it as pending. The
// next write expects the same revision, so only one of the two can succeed.
func (in ReadDone) apply(m *Machine) {
	m.requestDone(in.Req)
	r := m.requests[in.Req]
	if r == nil || r.readID != in.Req {
		return
	}
	delete(m.requests, in.Req)
	r.readID = 0
	if !in.OK || in.Record.Key != r.target.key {
		r.again = m.now.Add(readPause)
		m.markDirty()
		return
	}
	m.learn(in.Record)
	m.finishRequest(r)
	if r.op == opReread {
		if a := m.appOf[policy.App(r.target.key.Name)]; r.target.key.Kind == policy.KeyApp && a.claim != nil {
			a.claim.mustReread = false
		}
		return
	}
	if r.target.rev > r.write.Expect {
		return
	}
	if r.unanswered > 0 {
		r.target.open = append(r.target.open, r.op)
	}
	r.target.notBefore = m.now.Add(readPause)
}

// finishRequest ends a request whose record has been read. Later decisions use the record, not the request.
func (m *Machine) finishRequest(r *request) {
	m.forget(r)
	m.adoptSession(r)
}

// mayWriteShared continues the pending request of a record that any node may write: the specification,
// permissions or an order. It reports whether this node may write the record now.
func (m *Machine) mayWriteShared(s *record) bool {
	m.continueRequest(s)
	return s.req == nil && !s.newer && !m.throttle.full() && m.mayWrite() && m.phase != PhaseLeft && m.passed(s.notBefore)
}

func (m *Machine) nextRequest(r *request) RequestID {
	m.requestSeq++
	m.requests[m.requestSeq] = r
	if !r.ofSession() {
		m.throttle.noteRequest(m.requestSeq, m.now)
	}
	return m.requestSeq
}

func (m *Machine) requestDone(id RequestID) {
	if _, counted := m.throttle.open[id]; counted && m.throttle.full() {
		m.markDirty() // other requests may wait for the room
	}
	m.throttle.noteAnswer(id, m.now, m.cfg.Lease)
}
