package proc

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy/node"
)

// NodeType selects nodes (OTP: the argument of nodes/1).
type NodeType string

// Types of nodes. A connection is hidden for both nodes if one of them is hidden, as in Erlang.
const (
	Visible   NodeType = "visible"
	Hidden    NodeType = "hidden"
	Connected NodeType = "connected" // visible or hidden
	Known     NodeType = "known"     // all nodes that this node remembers, and this node
	This      NodeType = "this"
)

// NodeDownReason says why a node counts as gone (OTP: nodedown_reason).
type NodeDownReason string

// Reasons of a NodeDown.
const (
	ConnectionClosed NodeDownReason = "connection_closed" // the node or the connection has ended
	TickTimeout      NodeDownReason = "net_tick_timeout"  // the node is silent
	Disconnect       NodeDownReason = "disconnect"        // this node has called Disconnect
)

// NodeUp tells a process that another node is up. The process must have called MonitorNodes.
type NodeUp struct {
	Node  node.Name
	RunID RunID
	Type  NodeType // Visible or Hidden
}

// NodeDown tells such a process that a node is gone.
type NodeDown struct {
	Node   node.Name
	RunID  RunID
	Type   NodeType
	Reason NodeDownReason
}

func (NodeUp) isMessage()   {}
func (NodeDown) isMessage() {}

// peersMax limits how many nodes are remembered, because other machines choose the names.
const peersMax = 4096

// peer is the state of another node. System.mu guards it.
type peer struct {
	name    node.Name
	beating bool  // we hear its heartbeats
	runID   RunID // in its latest heartbeat
	former  []RunID
	hidden  bool
	heardAt time.Time

	disconnected bool  // by Disconnect, here or there; only a message or a new run of the node brings it back
	conn         *conn // dialing, unconfirmed or up; nil: none
	unconfirmed  *conn // second connection that we answered while conn exists; the other node must still confirm it

	reconnectAt time.Time // earliest time for the next attempt, see groups.reconnect

	up      bool
	upRunID RunID
	upType  NodeType
}

const formerMax = 8 // earlier runs of a node that we remember, to ignore their late heartbeats

// peer returns the entry of a node. It makes one if necessary. The caller must hold mu.
func (s *System) peer(n node.Name) *peer {
	p := s.peers[n]
	if p == nil {
		if len(s.peers) >= peersMax {
			s.forgetPeers()
		}
		p = &peer{name: n}
		s.peers[n] = p
	}
	return p
}

// forgetPeers removes nodes that are down.
func (s *System) forgetPeers() {
	maps.DeleteFunc(s.peers, func(_ node.Name, p *peer) bool { return !p.up && !p.beating && p.conn == nil && p.unconfirmed == nil })
}

// isAllowed reports whether Allow permits n. The caller must hold mu.
func (s *System) isAllowed(n node.Name) bool { return s.allowed == nil || s.allowed[n] }

// logDisallowed logs a refused connection, at most once a second: other machines can cause many.
func (s *System) logDisallowed(what string, n node.Name) {
	now := time.Now().Unix()
	if s.disallowedAt.Swap(now) != now {
		s.log.Warn("connection attempt "+what+" disallowed node", "node", n)
	}
}

// nodeEvent is a NodeUp or NodeDown that must still be delivered.
type nodeEvent struct {
	Message
	typ NodeType
}

// updatePeer updates p.up and returns the events for the change. The caller must hold mu.
func (s *System) updatePeer(p *peer, reason NodeDownReason) (events []nodeEvent) {
	up, runID, typ := false, RunID(""), Visible
	if c := p.conn; c != nil && c.is(connUp) {
		up, runID = true, c.runID
		if c.hidden {
			typ = Hidden
		}
	}
	if !up && p.beating && !p.disconnected && !p.hidden && !s.hidden && (p.up || s.isAllowed(p.name)) {
		up, runID = true, p.runID
	}
	if p.up && (!up || runID != p.upRunID || typ != p.upType) {
		events = append(events, nodeEvent{NodeDown{p.name, p.upRunID, p.upType, reason}, p.upType})
		p.up = false
	}
	if up && !p.up {
		p.up, p.upRunID, p.upType = true, runID, typ
		events = append(events, nodeEvent{NodeUp{p.name, runID, typ}, typ})
	}
	return events
}

// deliverEvents delivers events to the processes that have called MonitorNodes, once for each call,
// and to the groups.
func (s *System) deliverEvents(events []nodeEvent) {
	for _, e := range events {
		s.mu.RLock()
		var to []*process
		for p, counts := range s.observers {
			for range counts[e.typ] {
				to = append(to, p)
			}
		}
		s.mu.RUnlock()
		for _, p := range to {
			s.deliver(p, e.Message)
		}
		switch m := e.Message.(type) {
		case NodeUp:
			s.log.Debug("node up", "node", m.Node, "type", m.Type)
			s.groups.nodeUp(s, m)
		case NodeDown:
			s.log.Debug("node down", "node", m.Node, "type", m.Type, "cause", m.Reason)
		}
	}
}

// Heartbeat contains the parts of a heartbeat that a System needs.
type Heartbeat struct {
	Node    node.Name
	RunID   RunID
	Hidden  bool
	Leaving bool // the last heartbeat of this run
}

// Heard must be called for every heartbeat of other nodes.
func (s *System) Heard(b Heartbeat) {
	if b.Node == s.self {
		return
	}
	s.mu.Lock()
	p := s.peer(b.Node)
	if slices.Contains(p.former, b.RunID) || s.closed {
		s.mu.Unlock()
		return
	}
	if b.Leaving {
		s.mu.Unlock()
		s.lost(b.Node, b.RunID, ConnectionClosed)
		return
	}
	var stale []*conn
	if p.runID != b.RunID {
		if p.runID != "" {
			p.former = append(p.former, p.runID)
			p.former = p.former[max(0, len(p.former)-formerMax):]
		}
		p.disconnected = false
		for _, c := range []*conn{p.conn, p.unconfirmed} {
			if c != nil && slices.Contains(p.former, c.runID) {
				stale = append(stale, c)
			}
		}
	}
	p.beating, p.runID, p.hidden, p.heardAt = true, b.RunID, b.Hidden, time.Now()
	events := s.updatePeer(p, ConnectionClosed)
	s.mu.Unlock()
	for _, c := range stale {
		s.breakConn(c, ConnectionClosed, false)
	}
	s.deliverEvents(events)
}

// Lost reports that a node seems to be gone, before its heartbeats are missing. Lost checks this
// first.
func (s *System) Lost(n node.Name) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.peers[n]
	if p == nil || s.closed {
		return
	}
	runID := p.runID
	s.work.Go(func() {
		ctx, cancel := context.WithTimeout(s.ctx, s.suspicion)
		defer cancel()
		if s.t.Absent(ctx, n) {
			s.lost(n, runID, ConnectionClosed)
		}
	})
}

// lost ends all connections to one run of a node.
func (s *System) lost(n node.Name, runID RunID, reason NodeDownReason) {
	s.mu.Lock()
	p := s.peers[n]
	if p == nil || p.runID != runID {
		s.mu.Unlock()
		return
	}
	p.beating = false
	var conns []*conn
	for _, c := range []*conn{p.conn, p.unconfirmed} {
		if c != nil && c.runID == runID {
			conns = append(conns, c)
		}
	}
	events := s.updatePeer(p, reason)
	s.mu.Unlock()
	for _, c := range conns {
		s.breakConn(c, reason, true)
	}
	s.deliverEvents(events)
}

// tick sends probes, and ends connections and nodes that were silent for too long.
func (s *System) tick(now time.Time) {
	type silent struct {
		name  node.Name
		runID RunID
	}
	var gone []silent
	s.mu.RLock()
	for _, p := range s.peers {
		if p.beating && now.Sub(p.heardAt) > s.suspicion {
			gone = append(gone, silent{p.name, p.runID})
		}
	}
	conns := slices.Collect(maps.Values(s.conns))
	s.mu.RUnlock()
	for _, g := range gone {
		s.lost(g.name, g.runID, TickTimeout)
	}
	s.groups.reconnect(s, now)
	for _, c := range conns {
		probe, dead := c.tick(now, s.TickTime())
		if dead {
			s.breakConn(c, TickTimeout, true)
		} else if probe {
			c.sendControl(kindProbe, "")
		}
	}
}

// tick reports whether a probe is due, and whether the other node was silent for too long.
func (c *conn) tick(now time.Time, most time.Duration) (probe, dead bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state != connUp && c.state != connUnconfirmed {
		return false, false
	}
	if c.heard.Swap(false) {
		c.heardAt = now
	}
	owes := c.acked < c.number
	switch {
	case !owes:
		c.owedAt = time.Time{}
	case c.owedAt.IsZero() || c.owed != c.acked:
		c.owedAt, c.owed = now, c.acked
	}
	dead = owes && now.Sub(c.owedAt) > most ||
		c.ticks && now.Sub(c.heardAt) > most ||
		c.state == connUnconfirmed && now.Sub(c.begun) > dialMax
	return owes || c.ticks, dead
}

// Nodes returns the nodes of type t, sorted by name (OTP: nodes/1).
func (s *System) Nodes(t NodeType) []node.Name {
	s.mu.RLock()
	defer s.mu.RUnlock()
	list := []node.Name{}
	if t == This || t == Known {
		list = append(list, s.self)
	}
	for n, p := range s.peers {
		if t == Known || p.up && (t == Connected || t == p.upType) {
			list = append(list, n)
		}
	}
	slices.Sort(list)
	return list
}

// Connect connects to n if there is no connection (OTP: net_kernel:connect_node/1). Sending a
// message does the same.
//
// Errors: ErrNoConnection, ErrNotAllowed, ErrNewer, ErrClosed, the cause of ctx.
func (s *System) Connect(ctx context.Context, n node.Name) error {
	_, err := s.connect(ctx, n)
	return err
}

// Disconnect ends the connection with n. It returns false if n was not up (OTP: disconnect_node/1).
// The next message makes a new connection.
func (s *System) Disconnect(n node.Name) bool {
	s.mu.Lock()
	p := s.peers[n]
	if p == nil || !p.up {
		s.mu.Unlock()
		return false
	}
	p.disconnected = true
	c := p.conn
	events := []nodeEvent(nil)
	if c == nil {
		events = s.updatePeer(p, Disconnect)
	}
	s.mu.Unlock()
	if c != nil {
		s.breakConn(c, Disconnect, true)
	} else {
		s.reset(n, 0, string(Disconnect))
	}
	s.deliverEvents(events)
	return true
}

// onDisconnect handles a Disconnect of the other node. After it, heartbeats alone don't bring that
// node back.
func (s *System) onDisconnect(f *frame) {
	s.mu.Lock()
	p := s.peers[f.node]
	if p == nil || !p.up {
		s.mu.Unlock()
		return
	}
	p.disconnected = true
	var events []nodeEvent
	if p.conn == nil {
		events = s.updatePeer(p, ConnectionClosed)
	}
	s.mu.Unlock()
	s.deliverEvents(events)
}

// Allow adds nodes to the allowed ones. After the first call this node connects only to allowed
// nodes (OTP: net_kernel:allow/1). A node can't be removed again. Existing connections stay.
func (s *System) Allow(nodes ...node.Name) error {
	for _, n := range nodes {
		if _, err := node.Parse(string(n)); err != nil {
			return fmt.Errorf("allow: %w", err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.allowed == nil {
		s.allowed = map[node.Name]bool{}
	}
	for _, n := range nodes {
		s.allowed[n] = true
	}
	return nil
}

// Allowed returns the allowed nodes. ok is false if all nodes are allowed (OTP:
// net_kernel:allowed/0).
func (s *System) Allowed() (nodes []node.Name, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Sorted(maps.Keys(s.allowed)), s.allowed != nil
}
