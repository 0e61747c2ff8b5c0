package proc

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/node"
)

// How two nodes connect:
//
//  1. A sends a hello with an id that A chooses.
//  2. B answers with a welcome. It has the id of the connection, which B chooses.
//  3. A confirms with an acknowledgement.
//
// The network may repeat an old hello, and the frames that followed it. That is harmless: B chooses a
// new id, and nobody confirms that id. If both nodes send a hello at once, the hello of the node with
// the smaller name wins.

const (
	handshakeTimeout = 3 * time.Second
	helloEvery       = 250 * time.Millisecond
)

// Connect connects to n if there is no connection (OTP: net_kernel:connect_node/1). Sending a
// message does the same. Errors: ErrNoConnection, ErrNotAllowed, ErrNewer, ErrClosed.
func (s *System) Connect(ctx context.Context, n node.Name) error {
	_, err := s.connect(ctx, n)
	return err
}

func (s *System) connect(ctx context.Context, n node.Name) (*conn, error) {
	if n == s.Node() || n == "" {
		return s.loopback, nil
	}
	s.mu.Lock()
	c, err := s.findOrDial(n)
	dialing := err == nil && c.state == connDialing
	s.mu.Unlock()
	if !dialing {
		return c, err
	}
	if !async.Receive(ctx, c.dialed) {
		return nil, fmt.Errorf("%w: %s: %w", ErrNoConnection, n, context.Cause(ctx))
	}
	s.locked(func() { err = c.err })
	return c, err
}

func (s *System) findOrDial(n node.Name) (*conn, error) {
	if p := s.peers[n]; p != nil && p.conn != nil {
		return p.conn, nil
	}
	switch _, err := node.Parse(string(n)); {
	case err != nil:
		return nil, err
	case s.closed:
		return nil, ErrClosed
	case !s.isAllowed(n):
		s.warnDisallowed("with", n)
		return nil, fmt.Errorf("%w: %s", ErrNotAllowed, n)
	}
	return s.dial(s.peer(n)), nil
}

// newID never returns 0.
func newID() uint64 { return 1 + rand.Uint64N(math.MaxUint64) }

// dial begins a handshake in the background.
func (s *System) dial(p *peer) *conn {
	c := s.newConn(p)
	p.conn, c.hello = c, newID()
	hello := s.greeting(opHello, c.hello, !p.heard)
	s.work.Go(func() {
		err := c.repeatHello(s.ctx, hello)
		s.mu.Lock()
		defer s.mu.Unlock()
		if c.state == connDialing { // otherwise the node has answered, and an error is out of date
			c.fail(ConnectionClosed, err)
		}
	})
	return c
}

func (c *conn) repeatHello(ctx context.Context, hello frame) error {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	transport, n := c.s.opts.Transport, c.peer.name
	for {
		if err := transport.Send(n, appendFrame(nil, &hello)); err != nil {
			return err
		}
		if transport.Absent(ctx, n) {
			return fmt.Errorf("%s is down, or the name is wrong", n)
		}
		if async.ReceiveWithin(ctx, c.dialed, helloEvery) {
			return nil
		} else if ctx.Err() != nil {
			return fmt.Errorf("%s does not answer", n)
		}
	}
}

// greeting returns a hello or a welcome.
func (s *System) greeting(op op, hello uint64, keepAlive bool) frame {
	f := frame{op: op, conn: hello, node: s.Node(), runID: s.RunID()}
	if s.opts.Hidden {
		f.flags |= flagHidden
	}
	if keepAlive {
		f.flags |= flagKeepAlive
	}
	return f
}

func (s *System) onHello(f *frame) {
	if !s.isAllowed(f.node) {
		s.warnDisallowed("from", f.node)
		s.refuse(f, ErrNotAllowed)
		return
	}
	p := s.peer(f.node)
	for _, c := range p.conns() {
		if c.state != connDialing && c.hello == f.conn {
			c.welcome() // the first welcome was lost
			return
		}
	}
	dialing := p.conn != nil && p.conn.state == connDialing
	if dialing && s.Node() < f.node {
		return
	}
	if p.nextConn != nil {
		p.nextConn.close(ConnectionClosed)
	}
	c := s.newConn(p)
	switch {
	case dialing:
		c = p.conn // reuse the connection that senders are waiting for
	case p.conn == nil:
		p.conn = c
	default:
		p.nextConn = c
	}
	c.open(newID(), f)
	c.welcome()
}

// open gives the connection its stream, after the other node's hello or welcome has arrived.
func (c *conn) open(id uint64, greeting *frame) {
	s := c.s
	c.hello, c.runID, c.openedAt = greeting.conn, greeting.runID, time.Now()
	c.hidden = s.opts.Hidden || greeting.flags&flagHidden != 0
	c.stream = &stream{
		transport: s.opts.Transport, self: s.Node(), peer: c.peer.name, id: id,
		pace:      *s.opts.pace,
		keepAlive: greeting.flags&flagKeepAlive != 0 || !c.peer.heard,
		onError:   func() { s.locked(func() { c.close(ConnectionClosed) }) },
		heardAt:   c.openedAt,
	}
	s.conns[id] = c
	c.setState(connUnconfirmed)
}

func (c *conn) welcome() {
	f := c.s.greeting(opWelcome, c.hello, c.stream.keepAlive)
	f.number, f.peerRunID = c.stream.id, c.runID
	c.s.sendControl(c.peer.name, f)
}

func (s *System) onWelcome(f *frame) {
	switch c := s.dialing(f); {
	case f.number == 0 || s.conns[f.number] != nil: // invalid, or the answer to a repeated hello
	case c == nil || f.peerRunID != s.RunID():
		s.sendReset(f.node, f.number, "no hello was sent")
	default:
		c.open(f.number, f)
		c.stream.acknowledge()
		c.confirm()
	}
}

// dialing returns the connection that waits for this welcome or refusal, or nil.
func (s *System) dialing(f *frame) *conn {
	if p := s.peers[f.node]; p != nil && p.conn != nil && p.conn.state == connDialing && p.conn.hello == f.conn {
		return p.conn
	}
	return nil
}

// confirm completes the handshake. Call it when a frame with this connection's id arrives from the other
// node.
func (c *conn) confirm() {
	if c.state != connUnconfirmed {
		return
	}
	p := c.peer
	if old := p.conn; old != c {
		p.conn, p.nextConn = c, nil
		if old != nil {
			old.close(ConnectionClosed)
		}
	}
	c.setState(connUp)
	p.disconnected = false
	c.s.updatePeer(p, ConnectionClosed)
	if !c.hidden {
		c.announceAll()
	}
}

func (s *System) refuse(hello *frame, why error) {
	s.sendControl(hello.node, frame{op: opRefuse, conn: hello.conn, text: why.Error()})
}

func (s *System) onRefuse(f *frame) {
	why := fmt.Errorf("%.80s", f.text)
	for _, known := range []error{ErrNotAllowed, ErrNewer} {
		if f.text == known.Error() {
			why = known
		}
	}
	if c := s.dialing(f); c != nil {
		c.fail(ConnectionClosed, fmt.Errorf("%s refuses: %w", f.node, why))
	}
}

func (s *System) sendReset(n node.Name, id uint64, why string) {
	s.sendControl(n, frame{op: opReset, conn: id, text: why})
}

// sendControl ignores errors: if f is lost, the other node repeats its hello or its probe.
func (s *System) sendControl(n node.Name, f frame) {
	f.node = s.Node()
	_ = s.opts.Transport.Send(n, appendFrame(nil, &f))
}
