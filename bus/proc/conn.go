package proc

import (
	"context"
	"fmt"
	"slices"
	"time"
)

type connState byte

const (
	connDialing     connState = iota // this node waits for a welcome
	connUnconfirmed                  // this node has sent a welcome, and waits for the first frame
	connUp
	connClosed
)

// conn is a connection to one run of another node. Any error closes it permanently. The next message
// opens a new conn.
type conn struct {
	s      *System
	peer   *peer
	state  connState
	err    error         // why the connection is closed
	hello  uint64        // id of the hello that began the connection
	dialed chan struct{} // closed when the state is no longer connDialing

	// The handshake sets these fields once. After that they can be read without a lock.
	stream   *stream // nil for the loopback
	runID    RunID   // of the other node
	hidden   bool    // one of the two nodes is hidden
	openedAt time.Time

	signals  []frame // loopback only: frames not yet dispatched
	received position
	crowded  *mailbox // a recent receiver's mailbox that is filling up; see mailbox.crowded

	calls     map[Ref]*call
	links     map[link]bool
	monitors  map[Ref]monitor     // monitors that watch processes on the other node
	monitored map[Ref]*Self       // local processes that the other node monitors
	groups    map[string][]uint64 // serials of the members on the other node

	scopes     map[uint64]*System // for the processes that scopes of the other node have started here
	spawnedFor map[uint64]bool    // the scopes that have started processes on the other node
}

func (s *System) newConn(p *peer) *conn {
	return &conn{
		s: s.root, peer: p, dialed: make(chan struct{}),
		calls: map[Ref]*call{}, links: map[link]bool{}, groups: map[string][]uint64{},
		monitors: map[Ref]monitor{}, monitored: map[Ref]*Self{}, scopes: map[uint64]*System{}, spawnedFor: map[uint64]bool{},
	}
}

func (c *conn) setState(state connState) {
	if c.state == connDialing {
		close(c.dialed)
	}
	c.state = state
}

// pid returns the PID of a process on the other side. Serial 0 means no process.
func (c *conn) pid(serial uint64) PID {
	if serial == 0 {
		return PID{}
	}
	return PID{c.peer.name, c.runID, serial}
}

// send sends a frame for a process. It blocks while too many frames are unacknowledged.
func (c *conn) send(ctx context.Context, f *frame) error {
	if c != c.s.loopback {
		return c.stream.send(ctx, f)
	}
	f.payload.Data = slices.Clone(f.payload.Data) // the sender may change its own copy
	c.s.locked(func() { c.dispatch(f) })
	return nil
}

// signal sends a small frame without blocking, even if the send window is full. It returns no error: a
// failure ends the connection with all its calls, links and monitors.
func (c *conn) signal(f frame) {
	if c != c.s.loopback {
		c.stream.sendNow(&f)
		return
	}
	// Queue local signals and handle them in a loop. One signal can cause the next, so recursion would
	// overflow the stack in a long chain of linked processes.
	c.signals = append(c.signals, f)
	if len(c.signals) > 1 {
		return // the loop below is running already
	}
	for ; len(c.signals) > 0; c.signals = c.signals[1:] {
		c.dispatch(&c.signals[0])
	}
}

// reset closes the connection and tells the other node.
func (c *conn) reset(reason NodeDownReason) {
	if c.state == connUp || c.state == connUnconfirmed {
		c.stream.flush()
		c.s.sendReset(c.peer.name, c.stream.id, string(reason))
	}
	c.close(reason)
}

func (c *conn) close(reason NodeDownReason) {
	c.fail(reason, fmt.Errorf("%s: %s", c.peer.name, reason))
}

// fail closes the connection. Its calls, links and monitors end with NoConnection.
func (c *conn) fail(reason NodeDownReason, cause error) {
	if c.state == connClosed {
		return
	}
	c.setState(connClosed)
	c.err = fmt.Errorf("%w: %w", ErrNoConnection, cause)
	if c.stream != nil {
		c.stream.close(c.err)
		delete(c.s.conns, c.stream.id)
	}
	for ref := range c.calls {
		c.finish(ref, answer{err: c.err})
	}
	for l := range c.links {
		l.here.removeLink(l.other)
		l.here.exitSignal(l.other, NoConnection)
	}
	for ref := range c.monitors {
		c.deliverDown(ref, NoConnection)
	}
	for ref := range c.monitored {
		c.removeMonitored(ref)
	}
	for _, s := range c.scopes {
		s.end()
	}
	c.forgetGroups()
	switch c {
	case c.peer.conn:
		c.peer.conn = nil
		c.s.updatePeer(c.peer, reason)
	case c.peer.nextConn:
		c.peer.nextConn = nil
	}
}
