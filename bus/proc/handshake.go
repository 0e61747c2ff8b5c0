package proc

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy/node"
)

// How two systems connect:
//
//  1. A sends a hello with a number that A chooses.
//  2. B answers with a welcome and the number of the connection, which B chooses.
//  3. A confirms with an acknowledgement.
//
// An old hello may arrive again, with the frames that followed it. B's new number makes this
// harmless, because nobody confirms it. If both send a hello at once, the hello of the smaller name
// counts.

// onHello answers a hello.
func (s *System) onHello(f *frame) {
	if f.node == s.self {
		return
	}
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return
	}
	if !s.isAllowed(f.node) {
		s.mu.Unlock()
		s.logDisallowed("from", f.node)
		s.refuse(f, ErrNotAllowed)
		return
	}
	p := s.peer(f.node)
	old := p.conn
	switch {
	case old != nil && old.hello == 0 && old.peerHello == f.conn:
		s.mu.Unlock()
		s.welcome(old, f) // our first answer was lost
		return
	case p.unconfirmed != nil && p.unconfirmed.peerHello == f.conn:
		unconfirmed := p.unconfirmed
		s.mu.Unlock()
		s.welcome(unconfirmed, f)
		return
	case old != nil && old.dialing() && s.self < f.node:
		s.mu.Unlock()
		return // our own hello counts; dial sends it again
	}
	var c *conn
	adopted := old != nil && old.dialing()
	if adopted {
		c = old
		delete(s.conns, c.id)
	} else {
		c = newConn(s, f.node, 0)
	}
	c.hello, c.peerHello, c.id = 0, f.conn, newID()
	c.negotiate(f, p)
	s.conns[c.id] = c
	if p.unconfirmed != nil {
		delete(s.conns, p.unconfirmed.id)
	}
	p.unconfirmed = nil
	if old == nil || adopted {
		p.conn = c
	} else {
		p.unconfirmed = c
	}
	s.mu.Unlock()
	s.welcome(c, f)
	c.open(connUnconfirmed)
}

// negotiate reads the other node's hello or welcome. The caller must hold System.mu.
func (c *conn) negotiate(f *frame, p *peer) {
	c.runID = f.runID
	c.hidden = c.s.hidden || f.flags&flagHidden != 0
	c.ticks = f.flags&flagTicks != 0 || !p.beating
	c.canBatch = c.s.pace.batchSize > 0 && f.flags&flagBatches != 0
}

// dialing reports whether we have sent a hello and wait for the answer. The caller must hold
// System.mu.
func (c *conn) dialing() bool {
	return c.is(connDialing) && c.hello != 0
}

func (c *conn) is(state connState) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state == state
}

// open sets the state and lets waiting senders continue.
func (c *conn) open(state connState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state == connBroken || c.state == connUp {
		return
	}
	if c.state == connDialing {
		close(c.ready)
	}
	c.state, c.heardAt, c.begun = state, time.Now(), time.Now()
}

func (s *System) welcome(c *conn, f *frame) {
	answer := frame{kind: kindWelcome, conn: f.conn, number: c.id, node: s.self, runID: s.runID, want: f.runID, flags: s.flags(c.ticks)}
	_ = s.t.Send(f.node, appendFrame(nil, &answer)) // if this is lost, the other node repeats its hello
}

func (s *System) refuse(f *frame, why error) {
	answer := frame{kind: kindRefuse, conn: f.conn, node: s.self, text: why.Error()}
	_ = s.t.Send(f.node, appendFrame(nil, &answer)) // if this is lost, the other node repeats its hello
}

// onWelcome completes a connection that this system has asked for.
func (s *System) onWelcome(f *frame) {
	s.mu.Lock()
	c := s.conns[f.conn]
	p := s.peers[f.node]
	if c == nil || c.node != f.node || f.want != s.runID || f.number == 0 || !c.dialing() || p == nil {
		s.mu.Unlock()
		if f.want == s.runID || f.number != 0 {
			s.reset(f.node, f.number, "no hello was sent")
		}
		return
	}
	delete(s.conns, c.id)
	c.id = f.number
	c.negotiate(f, p)
	s.conns[c.id] = c
	c.open(connUp)
	p.disconnected = false
	events := s.updatePeer(p, ConnectionClosed)
	s.mu.Unlock()
	c.sendControl(kindAck, "")
	s.deliverEvents(events)
	s.sendGroups(c)
}

// confirm handles the first frame on a connection that this system has answered. The other node
// knows the new number, so its hello was not an old one.
func (s *System) confirm(c *conn) {
	c.open(connUp)
	s.mu.Lock()
	p := s.peers[c.node]
	if p == nil || c.is(connBroken) {
		s.mu.Unlock()
		return
	}
	old := p.conn
	if p.unconfirmed == c {
		p.unconfirmed, p.conn = nil, c
	}
	p.disconnected = false
	events := s.updatePeer(p, ConnectionClosed)
	s.mu.Unlock()
	if old != nil && old != c {
		s.breakConn(old, ConnectionClosed, false)
	}
	s.deliverEvents(events)
	s.sendGroups(c)
}

// onRefuse ends an attempt to connect.
func (s *System) onRefuse(f *frame) {
	s.mu.RLock()
	c := s.conns[f.conn]
	ours := c != nil && c.node == f.node && c.hello == f.conn
	s.mu.RUnlock()
	if !ours {
		return
	}
	why := fmt.Errorf("%w: %s refuses: %s", ErrNoConnection, f.node, clip(f.text))
	for _, known := range []error{ErrNotAllowed, ErrNewer} {
		if f.text == known.Error() {
			why = fmt.Errorf("%w: %s refuses: %w", ErrNoConnection, f.node, known)
		}
	}
	s.breakConnFor(c, ConnectionClosed, false, why)
}

// reset tells a node that a connection has ended.
func (s *System) reset(n node.Name, id uint64, why string) {
	f := frame{kind: kindReset, conn: id, node: s.self, text: why}
	_ = s.t.Send(n, appendFrame(nil, &f)) // if this is lost, the next probe of the other node gets the same answer
}

// onReset ends a connection that the other node has ended.
func (s *System) onReset(f *frame) {
	if c := s.conn(f.conn); c != nil && c.node == f.node {
		s.breakConn(c, ConnectionClosed, false)
	}
}

// breakConn ends a connection. All links, monitors and calls over it end with NoConnection. tell:
// also inform the other node.
func (s *System) breakConn(c *conn, reason NodeDownReason, tell bool) {
	s.breakConnFor(c, reason, tell, fmt.Errorf("%w: %s: %s", ErrNoConnection, c.node, reason))
}

func (s *System) breakConnFor(c *conn, reason NodeDownReason, tell bool, err error) {
	if c == s.local {
		return
	}
	if tell {
		c.flush() // frames from before the end must arrive before the reset
	}
	if !c.fail(err) {
		return
	}
	s.mu.Lock()
	id := c.id
	delete(s.conns, id)
	p := s.peers[c.node]
	var events []nodeEvent
	if p != nil {
		if p.unconfirmed == c {
			p.unconfirmed = nil
		}
		if p.conn == c {
			p.conn = nil
			events = s.updatePeer(p, reason)
		}
	}
	exits, downs := s.unbind(c)
	s.mu.Unlock()
	if tell {
		s.reset(c.node, id, string(reason))
	}
	for _, e := range exits {
		s.exitSignal(e.to, e.from, NoConnection, false)
	}
	for _, m := range downs {
		m.fire(NoConnection)
	}
	s.groups.nodeGone(s, c.node, c)
	s.deliverEvents(events)
}

type exitSignal struct {
	to   *process
	from PID
}

// unbind removes all links and monitors of a connection. The caller must hold mu.
func (s *System) unbind(c *conn) (exits []exitSignal, downs []*monitor) {
	for l := range c.links {
		if p := s.procs[l.here]; p != nil {
			from := PID{c.node, c.runID, l.there}
			delete(p.links, from)
			exits = append(exits, exitSignal{p, from})
		}
	}
	for ref, p := range c.monitored {
		delete(p.monitoredBy, callKey{c, ref})
	}
	for ref := range c.monitors {
		if m := s.monitors[ref]; m != nil {
			delete(s.monitors, ref)
			delete(m.by.monitors, ref)
			downs = append(downs, m)
		}
	}
	c.links, c.monitored, c.monitors = nil, nil, nil
	return exits, downs
}
