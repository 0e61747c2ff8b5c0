package proc

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/policy/node"
)

// connState is the state of a connection.
type connState byte

const (
	connDialing     connState = iota // hello sent
	connUnconfirmed                  // answered a hello; the other node has not confirmed yet
	connUp
	connBroken
)

// Limits of unacknowledged frames and bytes on one connection. At the limit senders wait. So when
// the receiver is slow, messages queue at the sender.
const (
	windowFrames = 16384
	windowBytes  = 8 << 20
	ackFrames    = windowFrames / 8
	ackBytes     = windowBytes / 8
)

// conn is a connection between this run of this node and one run of another node. Any error ends
// it. It never reconnects: a new conn replaces it.
type conn struct {
	s     *System
	node  node.Name
	ready chan struct{} // closed when the connection can be used or is broken

	// System.mu guards these.
	hello     uint64 // number of the hello that we sent; 0: we answered the other node's hello
	peerHello uint64 // number of the other node's hello

	// These are set before ready is closed.
	id       uint64 // in every frame; chosen by the node that answered the hello
	runID    RunID
	hidden   bool // one of the two nodes is hidden
	ticks    bool // the nodes don't hear each other's heartbeats, so they must send probes
	canBatch bool // both nodes can read batches

	in, inBytes atomic.Uint64 // number and size of numbered frames that have arrived
	ackSent     atomic.Uint64
	ackBytes    atomic.Uint64
	crowdedBox  *mailbox // crowded mailbox that a recent message went to; only Receive uses this field
	holding     atomic.Bool
	heldIn      atomic.Uint64 // acknowledged while holding is set
	heldBytes   atomic.Uint64
	ackedCopy   atomic.Uint64 // copy of acked that can be read without mu
	heard       atomic.Bool   // a frame has arrived since the last tick
	confirmed   atomic.Bool

	groupsSent atomic.Bool // the other node was told all groups

	mu         sync.Mutex
	state      connState
	err        error  // why the connection is broken
	number     uint64 // number of the last numbered frame
	bytes      uint64 // size of all numbered frames
	acked      uint64 // number of the last frame that the other node has acknowledged
	ackedBytes uint64
	room       chan struct{} // closed by the next acknowledgement; nil: nobody waits
	buf        []byte
	out        outbound
	calls      map[uint64]*pending
	owedAt     time.Time // since when the other node has acknowledged nothing new; zero: it owes nothing
	owed       uint64    // value of acked at owedAt
	heardAt    time.Time
	begun      time.Time

	// System.mu guards these.
	links     map[link]struct{}
	monitored map[uint64]*process // processes here that the other node monitors, by its ref
	monitors  map[uint64]struct{} // our monitors of its processes, by our ref
}

// link is a pair of linked processes.
type link struct{ here, there uint64 }

// pending is a call without an answer yet.
type pending struct {
	done    chan answer
	spawned func(serial uint64) // only for a spawn; runs before any other frame about the new process is handled
}

type answer struct {
	payload Payload
	pid     uint64 // serial of a spawned process
	err     error
	conn    *conn
}

func newConn(s *System, n node.Name, hello uint64) *conn {
	return &conn{
		s: s, node: n, hello: hello, ready: make(chan struct{}), begun: time.Now(),
		calls: map[uint64]*pending{}, links: map[link]struct{}{}, monitored: map[uint64]*process{}, monitors: map[uint64]struct{}{},
	}
}

func newID() uint64 {
	for {
		if id := rand.Uint64(); id != 0 {
			return id
		}
	}
}

// send is for messages of processes. If the connection is full, it waits until ctx ends at the
// latest. The caller must hold no lock.
func (c *conn) send(ctx context.Context, f *frame) error { return c.transmit(ctx, f, true) }

// push is for messages of the system itself. It never waits. It returns no error, because an error
// ends the connection, and everybody concerned is told that.
//
// push may be called with groups.order held.
func (c *conn) push(f *frame) { _ = c.transmit(context.Background(), f, false) }

// transmit gives f a number and sends it.
func (c *conn) transmit(ctx context.Context, f *frame, wait bool) error {
	most := c.s.t.MaxFrame()
	if f.sizeMax() > most {
		return fmt.Errorf("%w: %d bytes, at most %d", ErrTooLarge, len(f.payload.Data), most-overhead-len(f.name))
	}
	c.mu.Lock()
	for wait && c.full() {
		if err := c.await(ctx); err != nil {
			c.mu.Unlock()
			return err
		}
	}
	if c.state == connBroken {
		err := c.err
		c.mu.Unlock()
		return err
	}
	c.number++
	f.conn, f.number = c.id, c.number
	err := c.sendOrBatch(f, min(c.s.pace.batchSize, most))
	c.mu.Unlock()
	if err == nil {
		return nil
	}
	if wait {
		c.s.breakConn(c, ConnectionClosed, false)
	} else {
		go c.s.breakConn(c, ConnectionClosed, false)
	}
	return fmt.Errorf("%w: %w", ErrNoConnection, err)
}

// full reports whether a sender must wait.
func (c *conn) full() bool {
	return c.state == connUp && (c.number-c.acked >= windowFrames || c.bytes-c.ackedBytes >= windowBytes)
}

// await releases mu and waits for the next acknowledgement.
func (c *conn) await(ctx context.Context) error {
	if c.room == nil {
		c.room = make(chan struct{})
	}
	room := c.room
	c.mu.Unlock()
	defer c.mu.Lock()
	select {
	case <-room:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// addAck adds an acknowledgement to f.
func (c *conn) addAck(f *frame) {
	f.ack, f.ackBytes = c.ackable()
	c.ackSent.Store(f.ack)
	c.ackBytes.Store(f.ackBytes)
}

// sendControl sends a frame about the connection itself. Such a frame may get lost.
func (c *conn) sendControl(k kind, text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// Don't use c.number here: frames that still wait in a batch are not missing at the other node.
	f := frame{kind: k, conn: c.id, node: c.s.self, number: c.out.sent, text: text}
	c.addAck(&f)
	_ = c.s.t.Send(c.node, appendFrame(nil, &f))
}

// acknowledged handles an acknowledgement and sends frames that waited for it.
func (c *conn) acknowledged(ack, ackBytes uint64) {
	if ack <= c.ackedCopy.Load() {
		return // usual for all but the first frame of a batch
	}
	c.mu.Lock()
	if ack <= c.acked || ack > c.out.sent || ackBytes > c.out.sentBytes {
		c.mu.Unlock()
		return
	}
	c.acked, c.ackedBytes = ack, ackBytes
	c.ackedCopy.Store(ack)
	if c.room != nil {
		close(c.room)
		c.room = nil
	}
	var err error
	if c.state != connBroken {
		err = c.sendBatches()
	}
	c.mu.Unlock()
	if err != nil {
		c.s.breakConn(c, ConnectionClosed, false)
	}
}

// expect registers a call before it is sent.
func (c *conn) expect(ref uint64) (*pending, error) {
	p := &pending{done: make(chan answer, 1)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state == connBroken {
		return nil, c.err
	}
	c.calls[ref] = p
	return p, nil
}

// answer ends a call.
func (c *conn) answer(ref uint64, a answer) {
	c.mu.Lock()
	p := c.calls[ref]
	delete(c.calls, ref)
	c.mu.Unlock()
	if p == nil {
		return
	}
	if a.pid != 0 && p.spawned != nil {
		p.spawned(a.pid)
	}
	p.done <- a
}

// forget removes a call. It returns false if the call was already answered.
func (c *conn) forget(ref uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, open := c.calls[ref]
	delete(c.calls, ref)
	return open
}

// fail ends the connection and all its calls. It returns false if the connection was already
// broken.
func (c *conn) fail(err error) bool {
	c.mu.Lock()
	if c.state == connBroken {
		c.mu.Unlock()
		return false
	}
	if c.state == connDialing {
		close(c.ready)
	}
	c.state, c.err = connBroken, err
	calls := c.calls
	c.calls = nil
	if c.out.timer != nil {
		c.out.timer.Stop()
	}
	c.out = outbound{sent: c.out.sent, sentBytes: c.out.sentBytes}
	if c.room != nil {
		close(c.room)
		c.room = nil
	}
	c.mu.Unlock()
	for _, p := range calls {
		p.done <- answer{err: err}
	}
	return true
}

// connect returns the connection to n. It makes one if necessary.
func (s *System) connect(ctx context.Context, n node.Name) (*conn, error) {
	if n == s.self || n == "" {
		return s.local, nil
	}
	s.mu.RLock()
	p := s.peers[n]
	if p != nil && p.conn != nil && !s.closed {
		c := p.conn
		s.mu.RUnlock()
		return c.wait(ctx)
	}
	s.mu.RUnlock()
	c, err := s.startDial(n)
	if err != nil {
		return nil, err
	}
	return c.wait(ctx)
}

func (s *System) startDial(n node.Name) (*conn, error) {
	if _, err := node.Parse(string(n)); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch p := s.peer(n); {
	case s.closed:
		return nil, ErrClosed
	case p.conn != nil:
		return p.conn, nil
	case !s.isAllowed(n):
		s.logDisallowed("with", n)
		return nil, fmt.Errorf("%w: %s", ErrNotAllowed, n)
	default:
		c := newConn(s, n, newID())
		c.id = c.hello
		p.conn, s.conns[c.id] = c, c
		hello := frame{kind: kindHello, conn: c.hello, node: s.self, runID: s.runID, flags: s.flags(!p.beating)}
		s.work.Go(func() { s.dial(c, &hello) })
		return c, nil
	}
}

func (c *conn) wait(ctx context.Context) (*conn, error) {
	select {
	case <-c.ready:
	default:
		select {
		case <-c.ready:
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: %s: %w", ErrNoConnection, c.node, context.Cause(ctx))
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state == connBroken {
		return nil, c.err
	}
	return c, nil
}

// dial repeats the hello until the other node answers.
func (s *System) dial(c *conn, hello *frame) {
	ctx, cancel := context.WithTimeout(s.ctx, dialMax)
	defer cancel()
	for {
		err := s.t.Send(c.node, appendFrame(nil, hello))
		absent := err == nil && s.t.Absent(ctx, c.node)
		select {
		case <-c.ready: // answered meanwhile, so Absent's result is out of date
			return
		default:
		}
		if absent {
			err = fmt.Errorf("%w: %s is not there", ErrNoConnection, c.node)
		}
		if err != nil {
			s.breakConnFor(c, ConnectionClosed, false, fmt.Errorf("%w: %w", ErrNoConnection, err))
			return
		}
		select {
		case <-c.ready:
			return
		case <-ctx.Done():
			s.breakConnFor(c, ConnectionClosed, false, fmt.Errorf("%w: %s does not answer", ErrNoConnection, c.node))
			return
		case <-time.After(dialEvery):
		}
	}
}

func (s *System) flags(ticks bool) flags {
	var f flags
	if s.pace.batchSize > 0 {
		f |= flagBatches
	}
	if s.hidden {
		f |= flagHidden
	}
	if ticks {
		f |= flagTicks
	}
	return f
}
