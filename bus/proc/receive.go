package proc

import (
	"errors"
	"slices"
	"time"
)

// Receive handles one incoming frame. Call it sequentially, in the order in which the frames arrive.
// Don't change b afterwards, because the message's payload points into b.
func (s *System) Receive(b []byte) {
	f := new(frame)
	parseErr := parseFrame(b, f)
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.conns[f.conn]
	if c != nil && f.op.isControl() && f.node != c.peer.name {
		c = nil
	}
	switch {
	case s.closed || f.node == s.Node():
	case errors.Is(parseErr, errNewerFrame):
		s.stats.Newer++
		if f.op == opHello && f.node != "" {
			s.refuse(f, ErrNewer)
		}
	case parseErr != nil:
		s.stats.Unreadable++
		if c != nil && !f.op.isControl() { // the unreadable frame leaves a gap in the sequence
			c.reset(ConnectionClosed)
		}
	case f.op == opHello:
		s.onHello(f)
	case f.op == opWelcome:
		s.onWelcome(f)
	case f.op == opRefuse:
		s.onRefuse(f)
	case f.op == opReset:
		if f.text == string(Disconnect) {
			s.markDisconnected(f.node, ConnectionClosed)
		}
		if c != nil {
			c.close(ConnectionClosed)
		}
	case c == nil:
		s.stats.Stale++
		if f.op == opProbe {
			s.sendReset(f.node, f.conn, "no such connection")
		}
	default:
		c.confirm()
		c.receive(f, len(b))
		if c.state != connUp {
			return
		}
		if due := c.stream.update(c.received, f.ack); f.op == opProbe {
			c.stream.acknowledge()
		} else if due {
			c.acknowledge()
		}
	}
}

// receive dispatches numbered frames in order, and drops duplicates.
func (c *conn) receive(f *frame, size int) {
	switch next := c.received.frames + 1; {
	case f.op == opBatch:
		f.ack = c.receiveBatch(f.payload.Data)
	case f.op == opAck, f.op == opProbe && f.number < next:
	case f.op == opProbe, f.number > next: // the other node has sent more than has arrived
		c.s.stats.Lost++
		c.reset(ConnectionClosed)
	case f.number < next:
		c.s.stats.Repeated++
	default:
		c.received = position{next, c.received.bytes + uint64(size)}
		c.dispatch(f)
	}
}

// receiveBatch handles all frames of a batch, and returns the acknowledgement from the last frame.
func (c *conn) receiveBatch(batch []byte) position {
	var f frame
	for r := (reader{rest: batch}); len(r.rest) > 0 && c.state == connUp; {
		b := r.take(r.fixed(lengthSize))
		if parseFrame(b, &f) != nil || f.op.isControl() || f.op == opBatch || f.conn != c.stream.id {
			c.s.stats.Unreadable++
			c.reset(ConnectionClosed)
			break
		}
		if len(f.payload.Data)*4 < len(batch) { // a small payload must not keep the whole batch in memory
			f.payload.Data = slices.Clone(f.payload.Data)
		}
		c.receive(&f, len(b))
		c.s.yield()
	}
	return f.ack
}

// yield briefly unlocks mu, so that a long batch of frames doesn't delay Heard, which needs mu to record
// heartbeats.
func (s *System) yield() {
	s.mu.Unlock()
	s.mu.Lock()
}

// dispatch handles a frame between processes, from another node or from this one.
func (c *conn) dispatch(f *frame) {
	f.payload.codecs = c.s.codecs
	switch f.op {
	case opSend:
		c.onSend(f)
	case opCall:
		c.onCall(f)
	case opApply, opSpawn:
		c.onScoped(f)
	case opSpawned:
		c.onSpawned(f)
	case opReply:
		c.finish(f.ref, answer{payload: f.payload})
	case opFail:
		c.finish(f.ref, answer{err: f.failure.error(cleanReason(f.text))})
	case opForget:
		if p := c.s.receiver(f); p != nil {
			delete(p.callers, returnAddress{c, f.ref})
		}
	case opMonitor:
		c.addMonitored(f.ref, c.s.receiver(f))
	case opDemonitor:
		c.removeMonitored(f.ref)
	case opDown:
		c.deliverDown(f.ref, cleanReason(f.text))
	case opLink:
		c.onLink(f)
	case opUnlink:
		if p := c.s.procs[f.to]; p != nil {
			p.removeLink(c.pid(f.from))
		}
	case opExit:
		c.onExit(f)
	case opGroup:
		c.onGroup(f)
	}
}

// acknowledge tells the sender how much has arrived. It delays that answer while a receiver's mailbox is
// more than half full. So the sender slows down to the speed of the reader before the mailbox overflows.
func (c *conn) acknowledge() {
	box := c.crowded
	if box == nil || !box.isCrowded() {
		c.crowded = nil
		c.stream.acknowledge()
		return
	}
	c.stream.hold(true)
	go func() {
		box.waitForReader(c.s.ctx, min(500*time.Millisecond, c.s.currentTickTime()/4))
		c.stream.hold(false)
		c.stream.acknowledge()
	}()
}
