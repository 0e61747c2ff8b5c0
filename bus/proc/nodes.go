package proc

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy/machine"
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

// NodeDownReason says why a node is considered down (OTP: nodedown_reason).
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

// NodeDown tells a process that another node is down.
type NodeDown struct {
	Node   node.Name
	RunID  RunID
	Type   NodeType
	Reason NodeDownReason
}

// MonitorNodes asks for a NodeUp or NodeDown at each change of a node. t is Visible, Hidden or, for both,
// Connected. Calls add up: after two calls every message comes twice, and each call with on=false cancels
// one earlier call (OTP: net_kernel:monitor_nodes/2).
func (p *Self) MonitorNodes(t NodeType, on bool) {
	change := 1
	if !on {
		change = -1
	}
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	for _, topic := range []topic{{nodes: Visible}, {nodes: Hidden}} {
		if t == topic.nodes || t == Connected {
			p.subscribe(topic, p.s.subscribers[topic][p]+change)
		}
	}
}

// Nodes returns the nodes of type t, sorted by name (OTP: nodes/1).
func (s *System) Nodes(t NodeType) []node.Name {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := []node.Name{}
	if t == This || t == Known {
		list = append(list, s.Node())
	}
	for n, p := range s.peers {
		if t == Known || p.isUp() && (t == Connected || t == p.up.Type) {
			list = append(list, n)
		}
	}
	slices.Sort(list)
	return list
}

// peer is another node.
type peer struct {
	name node.Name
	up   NodeUp // last reported to the processes; zero: the node is down

	heard       bool  // the node's heartbeats arrive
	runID       RunID // from its latest heartbeat
	hidden      bool  // from its latest heartbeat
	heardAt     time.Time
	earlierRuns []RunID // late heartbeats of these runs are ignored

	conn         *conn
	nextConn     *conn     // replaces conn when the other node confirms it
	disconnected bool      // either node has called Disconnect, so the peer is down despite its heartbeats
	redialAt     time.Time // when tick may dial again
}

const (
	peersMax       = 4096 // limits memory, because other machines can invent node names
	earlierRunsMax = 8
	redialEvery    = 5 * time.Second // a long interval, because the peer may keep refusing
)

func (p *peer) isUp() bool { return p.up != NodeUp{} }

func (p *peer) conns() []*conn {
	return slices.DeleteFunc([]*conn{p.conn, p.nextConn}, func(c *conn) bool { return c == nil })
}

func (s *System) peer(n node.Name) *peer {
	if s.peers[n] == nil {
		if len(s.peers) >= peersMax {
			maps.DeleteFunc(s.peers, func(_ node.Name, p *peer) bool { return !p.heard && p.conn == nil && p.nextConn == nil })
		}
		s.peers[n] = &peer{name: n}
	}
	return s.peers[n]
}

// updatePeer decides whether a node is up, and tells the processes about a change.
func (s *System) updatePeer(p *peer, reason NodeDownReason) {
	var up NodeUp
	switch connected := p.conn != nil && p.conn.state == connUp; {
	case connected && p.conn.hidden:
		up = NodeUp{p.name, p.conn.runID, Hidden}
	case connected:
		up = NodeUp{p.name, p.conn.runID, Visible}
	case !p.heard || p.disconnected || p.hidden || s.opts.Hidden:
	case p.isUp() || s.isAllowed(p.name):
		up = NodeUp{p.name, p.runID, Visible}
	}
	if up == p.up {
		return
	}
	if p.isUp() {
		s.opts.Logger.Debug("node down", "node", p.name, "type", p.up.Type, "cause", reason)
		s.publish(topic{nodes: p.up.Type}, NodeDown{p.name, p.up.RunID, p.up.Type, reason})
	}
	p.up = up
	if p.isUp() {
		s.opts.Logger.Debug("node up", "node", p.name, "type", up.Type)
		s.publish(topic{nodes: up.Type}, up)
		s.dialForGroups(p)
	}
}

// Heard must be called for every heartbeat of another node.
func (s *System) Heard(h machine.Heartbeat) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.Node == s.Node() || s.closed {
		return
	}
	p := s.peer(h.Node)
	switch last := p.runID; {
	case slices.Contains(p.earlierRuns, h.Process):
		return
	case h.Phase == machine.PhaseLeft:
		s.markDown(p, h.Process, ConnectionClosed)
		return
	case last != h.Process:
		p.disconnected = false
		if last != "" {
			p.earlierRuns = append(p.earlierRuns, last)
			p.earlierRuns = p.earlierRuns[max(0, len(p.earlierRuns)-earlierRunsMax):]
		}
	}
	p.heard, p.heardAt = true, time.Now()
	p.runID, p.hidden = h.Process, h.Hidden
	for _, c := range p.conns() {
		if slices.Contains(p.earlierRuns, c.runID) {
			c.close(ConnectionClosed)
		}
	}
	s.updatePeer(p, ConnectionClosed)
}

// Lost reports a hint that node n may be down. The System then checks with the transport at once, instead
// of waiting for missing heartbeats.
func (s *System) Lost(n node.Name) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.peers[n]
	if p == nil || s.closed {
		return
	}
	runID := p.runID
	s.work.Go(func() {
		ctx, cancel := context.WithTimeout(s.ctx, s.opts.Suspicion)
		defer cancel()
		if s.opts.Transport.Absent(ctx, n) {
			s.locked(func() { s.markDown(p, runID, ConnectionClosed) })
		}
	})
}

// markDown ends all connections to one run of a node.
func (s *System) markDown(p *peer, runID RunID, reason NodeDownReason) {
	if p.runID != runID {
		return
	}
	p.heard = false
	for _, c := range p.conns() {
		if c.runID == runID {
			c.reset(reason)
		}
	}
	s.updatePeer(p, reason)
}

// tick finds the nodes and connections that were silent for too long. It locks System.mu.
func (s *System) tick(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.peers {
		if p.heard && now.Sub(p.heardAt) > s.opts.Suspicion {
			s.markDown(p, p.runID, TickTimeout)
		}
		if now.After(p.redialAt) && s.dialForGroups(p) {
			p.redialAt = now.Add(redialEvery)
		}
	}
	for _, c := range s.conns {
		neverConfirmed := c.state == connUnconfirmed && now.Sub(c.openedAt) > handshakeTimeout
		if neverConfirmed || !c.stream.probe(now, s.currentTickTime()) {
			c.reset(TickTimeout)
		}
	}
}

// Disconnect ends the connection with n. It returns false if n was not up (OTP: disconnect_node/1).
// n then counts as down until it restarts, or until the next message makes a new connection.
func (s *System) Disconnect(n node.Name) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.markDisconnected(n, Disconnect) {
		return false
	}
	c := s.peers[n].conn
	if c == nil || c.state == connDialing { // the peer sees this node as up even without a connection
		s.sendReset(n, 0, string(Disconnect))
	}
	if c != nil {
		c.reset(Disconnect)
	}
	return true
}

func (s *System) markDisconnected(n node.Name, reason NodeDownReason) (wasUp bool) {
	p := s.peers[n]
	if p == nil || !p.isUp() {
		return false
	}
	p.disconnected = true
	s.updatePeer(p, reason)
	return true
}

// Allow adds nodes to the allow list. After the first call this node connects only to allowed nodes (OTP:
// net_kernel:allow/1). A node can't be removed again. Existing connections stay open.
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
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.allowed)), s.allowed != nil
}

func (s *System) isAllowed(n node.Name) bool { return s.allowed == nil || s.allowed[n] }

// warnDisallowed logs at most once a second, because other machines can cause many attempts.
func (s *System) warnDisallowed(direction string, n node.Name) {
	if time.Since(s.warnedAt) >= time.Second {
		s.warnedAt = time.Now()
		s.opts.Logger.Warn("connection attempt "+direction+" disallowed node", "node", n)
	}
}
