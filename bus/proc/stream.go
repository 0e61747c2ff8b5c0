package proc

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/node"
)

// position is a place in a stream: the number and the total size of the frames up to there.
type position struct{ frames, bytes uint64 }

// reaches reports whether p is ahead of base by at least the limit, either in frames or in bytes.
func (p position) reaches(base, limit position) bool {
	return p.frames-base.frames >= limit.frames || p.bytes-base.bytes >= limit.bytes
}

// window limits the unacknowledged data. Senders block at this limit.
var window = position{16384, 8 << 20}

// pace says when a stream sends frames and acknowledgements.
type pace struct {
	atOnce    uint64        // batching starts when more than this many frames are unacknowledged
	batchSize int           // bytes of a full batch
	gather    time.Duration // longest time that a frame waits for others
	inFlight  position      // limit on unacknowledged data in the NATS servers, which must also carry heartbeats
	ackAfter  position      // the receiver acknowledges when this much has arrived
}

// Reasons for these values: a server needs some hundred microseconds for 32 frames. A batch of 32 KiB makes the
// cost per NATS message small, and fits into the CPU cache. 1 Gbit/s carries 512 KiB in 4 ms.
var defaultPace = pace{
	atOnce: 32, batchSize: 32 << 10, gather: time.Millisecond,
	inFlight: position{4096, 512 << 10}, ackAfter: position{16, 64 << 10},
}

// stream is the flow control of a connection. It numbers the frames and passes them to the
// transport. If processes send faster than the other node acknowledges, it sends batches: for the
// NATS servers, one more message costs much more than a larger message.
type stream struct {
	transport  Transport
	self, peer node.Name
	id         uint64
	pace       pace
	keepAlive  bool   // the nodes don't hear each other's heartbeats, so they always probe
	onError    func() // runs on its own goroutine when the transport fails

	mu  sync.Mutex
	err error // why the stream has ended

	queued, sent, acked position
	queue               []*batch      // frames that are queued but not yet sent
	gatherTimer         *time.Timer   // fires when the last batch has waited long enough for more frames
	room                chan struct{} // closed by the next acknowledgement; nil: nobody waits

	received, ackSent position
	holding           bool // acknowledgements are delayed; see conn.acknowledge

	heard      bool // a frame has arrived since the last probe
	heardAt    time.Time
	waitsSince time.Time // when the wait for the next acknowledgement began; zero: no wait
}

// batch is one or more frames that become one message of the transport.
type batch struct {
	buf []byte
	end position // the stream's position after the last frame
	ack position // what the last frame acknowledges
	due bool     // the batch no longer waits for more frames
}

var batchPool = sync.Pool{New: func() any { return new(batch) }}

// pooledBytesMax is the size of the largest buffer that batchPool keeps.
const pooledBytesMax = 64 << 10

func (s *stream) send(ctx context.Context, f *frame) error {
	maxFrame := s.transport.MaxFrame()
	if f.maxSize() > maxFrame {
		return fmt.Errorf("%w: %d bytes, at most %d", ErrTooLarge, len(f.payload.Data), maxFrame-overhead-len(f.name))
	}
	s.mu.Lock()
	for s.err == nil && s.queued.reaches(s.acked, window) {
		if s.room == nil {
			s.room = make(chan struct{})
		}
		room := s.room
		s.mu.Unlock()
		if !async.Receive(ctx, room) {
			return context.Cause(ctx)
		}
		s.mu.Lock()
	}
	defer s.mu.Unlock()
	s.enqueue(f, maxFrame)
	return s.err
}

// sendNow sends f even if the window is full.
func (s *stream) sendNow(f *frame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.enqueue(f, s.transport.MaxFrame())
}

func (s *stream) enqueue(f *frame, maxFrame int) {
	if s.err != nil {
		return
	}
	full := min(s.pace.batchSize, maxFrame)
	b := s.lastBatch()
	isNew := b == nil || len(b.buf)+f.maxSize() > full
	if isNew {
		b = batchPool.Get().(*batch)
		*b = batch{buf: appendHead(b.buf[:0], opBatch, s.id)}
		s.queue = append(s.queue, b)
	}
	s.queued.frames++
	f.conn, f.number, f.ack = s.id, s.queued.frames, s.ackable()
	var size int
	b.buf, size = appendToBatch(b.buf, f)
	s.queued.bytes += uint64(size)
	b.end, b.ack = s.queued, f.ack
	b.due = b.due || len(b.buf)+overhead >= full
	s.sendDue()

	switch {
	case !isNew || len(s.queue) == 0:
	case s.gatherTimer == nil:
		s.gatherTimer = time.AfterFunc(s.pace.gather, s.endGathering)
	default:
		s.gatherTimer.Reset(s.pace.gather)
	}
}

func (s *stream) lastBatch() *batch {
	if len(s.queue) == 0 {
		return nil
	}
	return s.queue[len(s.queue)-1]
}

func (s *stream) endGathering() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.lastBatch(); b != nil {
		b.due = true
		s.sendDue()
	}
}

// busy reports whether new frames should gather in a batch.
func (s *stream) busy() bool { return s.sent.frames-s.acked.frames > s.pace.atOnce }

// sendDue sends as many batches as the pace allows.
func (s *stream) sendDue() {
	for len(s.queue) > 0 && !s.sent.reaches(s.acked, s.pace.inFlight) {
		if s.busy() && len(s.queue) == 1 && !s.queue[0].due {
			return
		}
		s.sendOldest()
	}
}

// flush sends all batches, so that they arrive before a reset.
func (s *stream) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.queue) > 0 {
		s.sendOldest()
	}
}

func (s *stream) sendOldest() {
	b := s.queue[0]
	if cap(b.buf) <= pooledBytesMax {
		defer batchPool.Put(b)
	}
	s.queue = slices.Delete(s.queue, 0, 1)
	data := b.buf
	if b.end.frames == s.sent.frames+1 {
		data = data[headSize+lengthSize:] // a single frame needs no batch around it
	}
	s.sent = b.end
	if b.ack.frames > s.ackSent.frames {
		s.ackSent = b.ack
	}
	if err := s.transport.Send(s.peer, data); err != nil {
		s.err, s.queue = fmt.Errorf("%w: %w", ErrNoConnection, err), nil
		go s.onError()
	}
}

func (s *stream) close(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err, s.queue = err, nil
	s.wakeSenders()
}

func (s *stream) wakeSenders() {
	if s.room != nil {
		close(s.room)
		s.room = nil
	}
}

// update notes how much has arrived here (received) and at the other node (acked). It reports
// whether an acknowledgement is due.
func (s *stream) update(received, acked position) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heard, s.received = true, received
	if acked.frames > s.acked.frames && acked.frames <= s.sent.frames && acked.bytes <= s.sent.bytes {
		s.acked, s.waitsSince = acked, time.Time{}
		s.wakeSenders()
		s.sendDue()
	}
	return s.ackable().reaches(s.ackSent, s.pace.ackAfter)
}

func (s *stream) ackable() position {
	if s.holding {
		return s.ackSent
	}
	return s.received
}

func (s *stream) hold(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holding = on
}

func (s *stream) acknowledge() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sendPositions(opAck)
}

// sendPositions tells the other node how much was sent and received here. The frame may get lost.
func (s *stream) sendPositions(op op) {
	s.ackSent = s.ackable()
	f := frame{op: op, conn: s.id, node: s.self, number: s.sent.frames, ack: s.ackSent}
	_ = s.transport.Send(s.peer, appendFrame(nil, &f))
}

// probe asks for an acknowledgement if one is missing. Otherwise nobody would notice the loss of
// the last frame. It returns false if the other node has not answered within the timeout.
func (s *stream) probe(now time.Time, timeout time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.heard {
		s.heard, s.heardAt = false, now
	}
	waits := s.acked.frames < s.queued.frames
	if waits && s.waitsSince.IsZero() {
		s.waitsSince = now
	}
	if waits && now.Sub(s.waitsSince) > timeout || s.keepAlive && now.Sub(s.heardAt) > timeout {
		return false
	}
	if waits || s.keepAlive {
		s.sendPositions(opProbe)
	}
	return true
}
