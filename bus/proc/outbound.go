package proc

import (
	"encoding/binary"
	"time"
)

// How frames get from a connection to the transport.
//
// While few frames are unacknowledged, the sender passes each frame to the transport at once. If
// processes send faster than the other node acknowledges, frames are collected and sent as one
// batch. This saves work: a single message costs two servers and two clients more than its content.
//
// The other node acknowledges a batch when it arrives. So a slow network leads to larger batches.
// At most pace.network bytes between two nodes are in the NATS servers at a time, because
// heartbeats need the servers too. Other frames wait here. Beyond windowFrames and windowBytes the
// sender waits.
//
// Batches are sent only to nodes that have set flagBatches in the handshake.

// pace limits how much is sent before it is acknowledged.
type pace struct {
	atOnce    uint64        // with at most this many unacknowledged frames, the next frame is sent at once
	batchSize int           // size in bytes at which a batch is complete
	network   uint64        // most unacknowledged bytes in the transport
	frames    uint64        // most unacknowledged frames in the transport
	gather    time.Duration // longest time that a frame waits for others, unless the network limit is reached
	ackAt     uint64        // after this many frames the receiver acknowledges at once
	ackSize   uint64        // after this many bytes the receiver acknowledges at once
}

// defaultPace: a server needs some hundred microseconds for 32 frames. A batch of 32 KiB is large
// enough that its fixed cost doesn't matter, and small enough for the CPU cache. A link of 1 Gbit/s
// carries 512 KiB in 4 ms. An answer over a real network takes about a millisecond anyway.
var defaultPace = pace{atOnce: 32, batchSize: 32 << 10, network: 512 << 10, frames: 4096, gather: time.Millisecond, ackAt: 16, ackSize: 64 << 10}

// outbound holds the frames that wait. conn.mu guards it.
type outbound struct {
	sent      uint64 // number of the last frame that the transport got
	sentBytes uint64 // size of all frames up to it

	open  batch   // still collects frames
	full  []batch // complete; wait for the network, oldest first
	free  [][]byte
	timer *time.Timer // completes the open batch
}

// batch is several frames that are sent as one message.
type batch struct {
	buf    []byte // includes batchHead; nil: no batch
	frames int
	number uint64 // number of the last frame
	bytes  uint64 // size of all frames of the connection up to it
}

// batchHead is the size of version, kind and connection. batchItem is the size of the length before
// each frame.
const (
	batchHead = 2 + 8
	batchItem = 4
)

// sendOrBatch passes a numbered frame to the transport, or adds it to a batch of at most `most`
// bytes.
func (c *conn) sendOrBatch(f *frame, most int) error {
	o := &c.out
	if !c.canBatch || o.open.buf == nil && len(o.full) == 0 && c.quiet() {
		c.addAck(f)
		c.buf = appendFrame(c.buf[:0], f)
		c.bytes += uint64(len(c.buf))
		o.sent, o.sentBytes = f.number, c.bytes
		err := c.s.t.Send(c.node, c.buf)
		if cap(c.buf) > 64<<10 {
			c.buf = nil
		}
		return err
	}
	if o.open.buf != nil && len(o.open.buf)+batchItem+f.sizeMax() > most {
		c.closeBatch()
	}
	b := &o.open
	if b.buf == nil {
		b.buf = c.buffer(f)
		c.closeBatchAfter(c.s.pace.gather)
	}
	at := len(b.buf)
	// This frame may wait for the network. So don't store its ack as sent: addAck would.
	f.ack, f.ackBytes = c.ackable()
	b.buf = appendFrame(append(b.buf, make([]byte, batchItem)...), f)
	n := len(b.buf) - at - batchItem
	binary.BigEndian.PutUint32(b.buf[at:], uint32(n))
	c.bytes += uint64(n)
	b.frames++
	b.number, b.bytes = f.number, c.bytes
	if len(b.buf)+overhead >= most {
		c.closeBatch()
	}
	return c.sendBatches()
}

// sizeMax returns an upper limit for the encoded size of f.
func (f *frame) sizeMax() int {
	return overhead + len(f.name) + len(f.text) + len(f.payload.Data) + len(f.payload.Codec) + 10*len(f.list)
}

// quiet reports whether so few frames are unacknowledged that the next one can be sent alone.
func (c *conn) quiet() bool { return c.out.sent-c.acked <= c.s.pace.atOnce && c.networkOpen() }

func (c *conn) networkOpen() bool {
	return c.out.sentBytes-c.ackedBytes <= c.s.pace.network && c.out.sent-c.acked <= c.s.pace.frames
}

// buffer returns a buffer with the head of a batch.
func (c *conn) buffer(f *frame) []byte {
	var b []byte
	if n := len(c.out.free); n > 0 {
		b, c.out.free = c.out.free[n-1], c.out.free[:n-1]
	} else {
		b = make([]byte, 0, c.s.pace.batchSize+batchItem)
	}
	b = append(b[:0], version, byte(kindBatch))
	return binary.BigEndian.AppendUint64(b, f.conn)
}

const freeMax = 2 // buffers kept for later batches

func (c *conn) recycle(b []byte) {
	if len(c.out.free) < freeMax && cap(b) <= 2*c.s.pace.batchSize {
		c.out.free = append(c.out.free, b)
	}
}

func (c *conn) closeBatch() {
	c.out.full = append(c.out.full, c.out.open)
	c.out.open = batch{}
}

// closeBatchAfter completes the open batch after d at the latest.
func (c *conn) closeBatchAfter(d time.Duration) {
	if c.out.timer == nil {
		c.out.timer = time.AfterFunc(d, c.gatherTimeout)
		return
	}
	c.out.timer.Reset(d)
}

// gatherTimeout completes the open batch.
func (c *conn) gatherTimeout() {
	c.mu.Lock()
	if c.state == connBroken || c.out.open.buf == nil {
		c.mu.Unlock()
		return
	}
	c.closeBatch()
	err := c.sendBatches()
	c.mu.Unlock()
	if err != nil {
		c.s.breakConn(c, ConnectionClosed, false)
	}
}

// sendBatches sends as many batches as the network limit allows.
func (c *conn) sendBatches() error {
	o := &c.out
	for len(o.full) > 0 && c.networkOpen() {
		b := o.full[0]
		if len(o.full) == 1 {
			o.full = o.full[:0]
		} else {
			o.full = o.full[1:]
		}
		if err := c.sendBatch(b); err != nil {
			return err
		}
	}
	if o.open.buf != nil && len(o.full) == 0 && c.quiet() {
		b := o.open
		o.open = batch{}
		return c.sendBatch(b)
	}
	return nil
}

// flush sends all batches, because no more acknowledgements will come.
func (c *conn) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state != connUp && c.state != connUnconfirmed {
		return
	}
	if c.out.open.buf != nil {
		c.closeBatch()
	}
	for _, b := range c.out.full {
		if c.sendBatch(b) != nil {
			break // the connection ends anyway
		}
	}
	c.out.full = nil
}

func (c *conn) sendBatch(b batch) error {
	c.out.sent, c.out.sentBytes = b.number, b.bytes
	data := b.buf
	if b.frames == 1 {
		data = data[batchHead+batchItem:] // send a single frame without the batch around it
	}
	err := c.s.t.Send(c.node, data)
	c.recycle(b.buf)
	return err
}

// isBatch reports whether b is a batch.
func isBatch(b []byte) bool { return len(b) >= batchHead && b[0] == version && kind(b[1]) == kindBatch }

// receiveBatch handles the frames in a batch. An unreadable frame ends the connection.
func (s *System) receiveBatch(b []byte) {
	id := binary.BigEndian.Uint64(b[2:])
	c := s.conn(id)
	if c == nil {
		s.counts.stale.Add(1)
		return
	}
	size := len(b)
	var f frame
	for b = b[batchHead:]; len(b) > 0; {
		r := reader{b: b}
		part := r.take(uint64(r.uint32()))
		b = r.b
		if r.bad || parseFrame(part, &f) != nil || !f.kind.numbered() || f.conn != id {
			s.counts.unreadable.Add(1)
			s.breakConn(c, ConnectionClosed, true)
			return
		}
		// Copy a small payload. Otherwise it would keep the whole batch in memory.
		if len(f.payload.Data)*4 < size {
			f.payload = f.payload.clone()
		}
		if !s.receiveNext(c, &f, len(part)) {
			return
		}
	}
	s.acknowledge(c)
}

// holdMax is the longest time for which acknowledgements wait for a reader. A short tick time
// shortens it.
const holdMax = 500 * time.Millisecond

// hold delays acknowledgements while a mailbox is crowded and its reader reads. So the sender slows
// down, and no message is dropped only because messages arrive faster than the process reads. hold
// doesn't wait for a process that reads nothing, because the connection also carries the messages
// of all other processes.
func (c *conn) hold(box *mailbox) {
	s := c.s
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed {
		return
	}
	c.heldIn.Store(c.ackSent.Load())
	c.heldBytes.Store(c.ackBytes.Load())
	c.holding.Store(true)
	s.work.Go(func() {
		box.waitUncrowded(s.ctx, min(holdMax, s.TickTime()/4))
		c.holding.Store(false)
		c.sendControl(kindAck, "")
	})
}

// ackable returns what may be acknowledged now.
func (c *conn) ackable() (frames, bytes uint64) {
	if c.holding.Load() {
		return c.heldIn.Load(), c.heldBytes.Load()
	}
	return c.in.Load(), c.inBytes.Load()
}
