package machine

import (
	"cmp"
	"time"

	"github.com/regent/regent/policy"
)

// request is one write, from its sending until its outcome is known or no longer matters.
type request struct {
	op     Op
	cell   *cellState
	write  policy.Write
	sent   Instant // when it was first sent: a lease counts from here, also after repeats
	wall   int64   // the same by the time of day, in Unix milliseconds
	writes RequestID
	reads  RequestID // 0: no read under way
	again  Instant   // after a read without answer: when to read again

	seen policy.Revision // the highest known revision when it was first sent

	// For an app's record.
	claim *claim           // this node's claim once the write is acknowledged
	old   policy.AppRecord // the record that it replaces; the new one may be seen before the answer comes

	unanswered int  // how often there was no answer: the write may still be applied
	resolving  bool // the node reads the record to find out the outcome
}

// ofSession reports whether the request is about a session record.
func (r *request) ofSession() bool { return r.cell.key.Kind == policy.KeyNode }

// queue limits the open requests of this node, except those about sessions. The store answers one
// request after the other. Without a limit, lease renewals would wait behind the claims of all
// nodes.
type queue struct {
	open map[RequestID]Instant // when they were sent
	room int                   // how many may be open
	took time.Duration         // average time of the latest lease renewals
	slow bool                  // the last renewal was slow
	skip int                   // how many slow renewals must come before the next request
}

const (
	roomMin, roomMax = 2, 32
	skipMax          = 6
)

// full reports whether the next request has to wait.
func (q *queue) full() bool { return len(q.open) >= q.room || q.skip > 0 }

// renewed notes how long a renewal took. It was slow if it took longer than limit.
func (q *queue) renewed(took, limit time.Duration) {
	q.took = (3*cmp.Or(q.took, took) + took) / 4
	if q.slow = took > limit; q.slow {
		q.skip = max(q.skip-1, 0)
	} else {
		q.skip = 0
	}
}

func (m *Machine) nextRequest(r *request) RequestID {
	m.requestSeq++
	m.requests[m.requestSeq] = r
	if !r.ofSession() {
		m.queue.open[m.requestSeq] = m.now
		if m.queue.slow {
			m.queue.skip = skipMax
		}
	}
	return m.requestSeq
}

// requestDone allows one more open request after a quick answer. After a slow one, it halves the
// limit.
func (m *Machine) requestDone(id RequestID) {
	q := &m.queue
	sent, open := q.open[id]
	if !open {
		return
	}
	if q.full() {
		m.markDirty()
	}
	if m.now.Sub(sent) > m.cfg.Lease.Renew/2 {
		q.room = max(q.room/2, 1)
	} else {
		q.room = min(q.room+1, roomMax)
	}
	delete(q.open, id)
}

// straightEvery: while requests go through another server, every tenth renewal tries the usual one.
const straightEvery = 10

func (m *Machine) transmit(r *request) {
	r.write.Alt = r.write.Alt || m.session.viaOtherServer && (r.op != OpRenew || m.session.seq%straightEvery != 0)
	r.writes = m.nextRequest(r)
	m.do(Write{Req: r.writes, Op: r.op, Write: r.write})
}

// repeat sends the same request again, with the same ID. The store applies it only once.
func (m *Machine) repeat(r *request, alternate bool) {
	delete(m.requests, r.writes)
	r.write.Alt = alternate
	m.transmit(r)
}

// forget drops a request. Later answers to it are ignored.
func (m *Machine) forget(r *request) {
	delete(m.requests, r.writes)
	delete(m.requests, r.reads)
	if r.cell.req == r {
		r.cell.req = nil
	}
	m.markDirty()
}

// wrote handles the answer to a write. Only an answer to the latest request for a record counts.
// Others are late and give no right.
func (m *Machine) wrote(ev Wrote) {
	m.requestDone(ev.Req)
	r := m.requests[ev.Req]
	if r == nil || r.writes != ev.Req || r.resolving {
		return
	}
	switch ev.Outcome {
	case policy.OutcomeOK:
		m.forget(r)
		m.bucket.noteRevision(r.write.Cell.Key, ev.Rev, m.now)
		m.accepted(r, ev.Rev)
		if ev.Rev <= r.seen {
			c := r.write.Cell
			c.Rev = ev.Rev
			m.givenAgain(c)
		}
	case policy.OutcomeRefused:
		m.resolveByReading(r)
	default:
		m.unanswered(r)
	}
}

// accepted handles an acknowledged write.
func (m *Machine) accepted(r *request, rev policy.Revision) {
	cell := r.write.Cell
	cell.Rev = rev
	switch cell.Key.Kind {
	case policy.KeyNode:
		m.sessionAccepted(r, cell)
	case policy.KeyApp:
		m.appWriteAccepted(r, cell)
	default:
		m.learn(cell)
	}
}

// repeatMax is how often a write without an answer is sent again. A store that is only slow has
// applied it by then. Otherwise the node reads the record to find out the outcome.
const repeatMax = 3

// unanswered handles a write without an answer. It may have been applied, or may still be applied.
func (m *Machine) unanswered(r *request) {
	r.unanswered++
	switch {
	case r.op == OpRenew && m.session.valid(m.now):
		m.repeat(r, m.session.viaOtherServer || m.now.Sub(m.session.acked) >= m.cfg.Lease.Fence()/3)
	case r.unanswered <= repeatMax:
		m.repeat(r, false)
	default:
		m.resolveByReading(r)
	}
}

// resolveByReading starts to find out the outcome of a write. If a higher revision of the record is
// known, the outcome no longer matters. Otherwise drive reads the record.
func (m *Machine) resolveByReading(r *request) {
	r.resolving = true
	r.again = 0
	m.markDirty()
}

// readDone handles the answer to a read. If the record still has the expected revision, an
// unanswered write may be applied later, so the node notes it as open. The next write expects the
// same revision: only one of the two can succeed.
func (m *Machine) readDone(ev ReadDone) {
	m.requestDone(ev.Req)
	r := m.requests[ev.Req]
	if r == nil || r.reads != ev.Req {
		return
	}
	delete(m.requests, ev.Req)
	r.reads = 0
	if !ev.OK || ev.Cell.Key != r.cell.key {
		r.again = m.now.Add(readAgain)
		m.markDirty()
		return
	}
	m.learn(ev.Cell)
	m.resolved(r)
	if r.op == opConfirm {
		if a := m.appOf[policy.App(r.cell.key.Name)]; r.cell.key.Kind == policy.KeyApp && a.claim != nil {
			a.claim.unsure = false
		}
		return
	}
	if r.cell.rev > r.write.Expect {
		return
	}
	if r.unanswered > 0 {
		r.cell.open = append(r.cell.open, r.op)
	}
	r.cell.hold = m.now.Add(readAgain)
}

// resolved ends a request whose record has been read. From now on only the record counts.
func (m *Machine) resolved(r *request) {
	m.forget(r)
	m.adoptSession(r)
}

// learn takes the value of a record, from an update, a read or an own write. Values older than the
// known one are ignored. But an older session record restarts the time until that session may be
// expired.
func (m *Machine) learn(c policy.Cell) {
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
	}
}
