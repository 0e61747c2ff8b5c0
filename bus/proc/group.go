package proc

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/policy/node"
)

// Process groups work like pg of OTP: a group is a named set of processes on all visible nodes.
// Each node tells the others which of its own processes are in which group: everything over a new
// connection, then every change. When a connection ends, the others forget what it told them. So
// after a partition all connected nodes see the same members again.

// Joined tells a process that monitors a group which processes have joined.
type Joined struct {
	Group   string
	Members []PID
}

// Left tells it which processes have left.
type Left struct {
	Group   string
	Members []PID
}

func (Joined) isMessage() {}
func (Left) isMessage()   {}

// groups are the groups as one system sees them. Don't hold mu while you send or deliver something.
type groups struct {
	mu       sync.Mutex
	own      map[string][]uint64            // serials of own members; a process that joined twice is listed twice
	others   map[node.Name]map[string][]PID // members on other nodes
	source   map[node.Name]*conn            // the connection over which we heard of them
	monitors map[string]map[*process]bool   // processes that monitor a group
	order    sync.Mutex                     // keeps the order of changes when they are sent
}

func (g *groups) init() {
	g.own = map[string][]uint64{}
	g.others = map[node.Name]map[string][]PID{}
	g.source = map[node.Name]*conn{}
	g.monitors = map[string]map[*process]bool{}
}

// Join adds the process to a group. A process that joins twice must leave twice. Errors wrap
// ErrName.
func (p *Self) Join(group string) error {
	if err := CheckName(group); err != nil {
		return err
	}
	s, g := p.s, &p.s.groups
	g.order.Lock()
	defer g.order.Unlock()
	if p.p.ctx.Err() != nil {
		return context.Cause(p.p.ctx)
	}
	g.mu.Lock()
	if members := g.own[group]; len(members) >= listMax {
		g.mu.Unlock()
		return fmt.Errorf("group %s: this node has %d members in it already", group, listMax)
	}
	g.own[group] = append(g.own[group], p.p.pid.Serial)
	g.mu.Unlock()
	g.broadcast(s, &frame{kind: kindGroup, name: group, list: []uint64{p.p.pid.Serial}})
	g.notify(s, group, Joined{group, []PID{p.p.pid}})
	return nil
}

// Leave removes the process from a group once. It returns false if the process was not a member.
func (p *Self) Leave(group string) bool {
	g := &p.s.groups
	g.order.Lock()
	defer g.order.Unlock()
	return g.leave(p.s, group, p.p.pid, 1) > 0
}

// leave removes at most `most` memberships of a process and tells the others.
func (g *groups) leave(s *System, group string, pid PID, most int) int {
	var gone []uint64
	g.mu.Lock()
	members := g.own[group]
	for len(gone) < most {
		i := slices.Index(members, pid.Serial)
		if i < 0 {
			break
		}
		members = slices.Delete(members, i, i+1)
		gone = append(gone, pid.Serial)
	}
	if len(members) == 0 {
		delete(g.own, group)
	} else {
		g.own[group] = members
	}
	g.mu.Unlock()
	if len(gone) > 0 {
		g.broadcast(s, &frame{kind: kindGroup, flags: flagLeave, name: group, list: gone})
		g.notify(s, group, Left{group, slices.Repeat([]PID{pid}, len(gone))})
	}
	return len(gone)
}

// processGone removes an ended process from all groups.
func (g *groups) processGone(s *System, pid PID) {
	g.order.Lock()
	defer g.order.Unlock()
	g.mu.Lock()
	var in []string
	for name, members := range g.own {
		if slices.Contains(members, pid.Serial) {
			in = append(in, name)
		}
	}
	for name, by := range g.monitors {
		for p := range by {
			if p.pid == pid {
				delete(by, p)
			}
		}
		if len(by) == 0 {
			delete(g.monitors, name)
		}
	}
	g.mu.Unlock()
	for _, name := range in {
		g.leave(s, name, pid, listMax)
	}
}

// Members returns the known members of a group on all nodes, sorted. A process that joined twice is
// listed twice (OTP: pg:get_members/1).
func (s *System) Members(group string) []PID {
	g := &s.groups
	g.mu.Lock()
	defer g.mu.Unlock()
	list := g.localMembers(s, group)
	for _, groups := range g.others {
		list = append(list, groups[group]...)
	}
	slices.SortFunc(list, comparePIDs)
	return list
}

// LocalMembers returns the members on this node (OTP: pg:get_local_members/1).
func (s *System) LocalMembers(group string) []PID {
	s.groups.mu.Lock()
	defer s.groups.mu.Unlock()
	return s.groups.localMembers(s, group)
}

func (g *groups) localMembers(s *System, group string) []PID {
	return pidsOf(s.self, s.runID, g.own[group])
}

func pidsOf(n node.Name, runID RunID, serials []uint64) []PID {
	list := make([]PID, 0, len(serials))
	for _, serial := range serials {
		list = append(list, PID{n, runID, serial})
	}
	return list
}

func comparePIDs(a, b PID) int {
	return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.RunID, b.RunID), cmp.Compare(a.Serial, b.Serial))
}

// Groups returns the names of all groups with members, sorted (OTP: pg:which_groups/0).
func (s *System) Groups() []string {
	g := &s.groups
	g.mu.Lock()
	defer g.mu.Unlock()
	var list []string
	for name := range g.own {
		list = append(list, name)
	}
	for _, groups := range g.others {
		for name := range groups {
			list = append(list, name)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// MonitorGroup returns the members of a group. From now on the process gets Joined and Left for
// each change (OTP: pg:monitor/1).
func (p *Self) MonitorGroup(group string) []PID {
	g := &p.s.groups
	g.order.Lock()
	defer g.order.Unlock()
	g.mu.Lock()
	if g.monitors[group] == nil {
		g.monitors[group] = map[*process]bool{}
	}
	g.monitors[group][p.p] = true
	g.mu.Unlock()
	return p.s.Members(group)
}

// notify delivers an event to the processes that monitor the group. The caller must hold order, so
// that the events arrive in the right order.
func (g *groups) notify(s *System, group string, m Message) {
	g.mu.Lock()
	var to []*process
	for p := range g.monitors[group] {
		to = append(to, p)
	}
	g.mu.Unlock()
	for _, p := range to {
		s.deliver(p, m)
	}
}

// broadcast tells all visible nodes about a change. Nodes without a connection get one, and then
// hear of all groups.
func (g *groups) broadcast(s *System, f *frame) {
	s.mu.RLock()
	var conns []*conn
	var unconnected []node.Name
	for n, p := range s.peers {
		switch {
		case !p.up || p.upType != Visible:
		case p.conn == nil:
			unconnected = append(unconnected, n)
		case p.conn.groupsSent.Load():
			conns = append(conns, p.conn)
		}
	}
	s.mu.RUnlock()
	for _, c := range conns {
		again := *f
		c.push(&again)
	}
	for _, n := range unconnected {
		_, _ = s.startDial(n) // an error is no problem: reconnect tries again
	}
}

// hasOwn reports whether a process of this node is in a group.
func (g *groups) hasOwn() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.own) > 0
}

// nodeUp connects to a new visible node, so that it hears of the groups here.
func (g *groups) nodeUp(s *System, m NodeUp) {
	if m.Type == Visible && g.hasOwn() {
		_, _ = s.startDial(m.Node) // an error is no problem: reconnect tries again
	}
}

// reconnectEvery is the time between two attempts to connect to a node that we know only by its
// heartbeats. That node may refuse to talk to us.
const reconnectEvery = 5 * time.Second

// reconnect reconnects to nodes that still send heartbeats but have lost their connection. They
// must hear of the groups.
func (g *groups) reconnect(s *System, now time.Time) {
	if !g.hasOwn() {
		return
	}
	s.mu.Lock()
	var unconnected []node.Name
	for n, p := range s.peers {
		if p.up && p.upType == Visible && p.conn == nil && s.isAllowed(n) && !now.Before(p.reconnectAt) {
			p.reconnectAt = now.Add(reconnectEvery)
			unconnected = append(unconnected, n)
		}
	}
	s.mu.Unlock()
	for _, n := range unconnected {
		_, _ = s.startDial(n) // an error is no problem: the next call tries again
	}
}

// sendGroups sends all groups over a new connection.
func (s *System) sendGroups(c *conn) {
	s.mu.RLock()
	hidden := c.hidden
	s.mu.RUnlock()
	if hidden {
		return
	}
	g := &s.groups
	g.order.Lock()
	defer g.order.Unlock()
	if c.groupsSent.Swap(true) {
		return
	}
	g.mu.Lock()
	frames := []*frame{{kind: kindGroup, flags: flagWhole}}
	for name, members := range g.own {
		frames = append(frames, &frame{kind: kindGroup, name: name, list: slices.Clone(members)})
	}
	g.mu.Unlock()
	for _, f := range frames {
		c.push(f)
	}
}

// onFrame handles group members of another node.
func (g *groups) onFrame(s *System, c *conn, f *frame) {
	g.order.Lock()
	defer g.order.Unlock()
	switch {
	case f.flags&flagWhole != 0:
		g.forget(s, c.node)
		g.mu.Lock()
		g.source[c.node], g.others[c.node] = c, map[string][]PID{}
		g.mu.Unlock()
	case CheckName(f.name) != nil:
	case f.flags&flagLeave != 0:
		g.remove(s, c, f)
	default:
		g.add(s, c, f)
	}
}

// groupsMax limits the groups of one other node, because other machines choose the names.
const groupsMax = 65_536

func (g *groups) add(s *System, c *conn, f *frame) {
	pids := pidsOf(c.node, c.runID, f.list)
	g.mu.Lock()
	of := g.others[c.node]
	known := g.source[c.node] == c && (len(of) < groupsMax || of[f.name] != nil) && len(of[f.name])+len(pids) <= 16*listMax
	if known {
		of[f.name] = append(of[f.name], pids...)
	}
	g.mu.Unlock()
	if known && len(pids) > 0 {
		g.notify(s, f.name, Joined{f.name, pids})
	}
}

func (g *groups) remove(s *System, c *conn, f *frame) {
	var gone []PID
	g.mu.Lock()
	if of := g.others[c.node]; g.source[c.node] == c {
		for _, pid := range pidsOf(c.node, c.runID, f.list) {
			if i := slices.Index(of[f.name], pid); i >= 0 {
				of[f.name] = slices.Delete(of[f.name], i, i+1)
				gone = append(gone, pid)
			}
		}
		if len(of[f.name]) == 0 {
			delete(of, f.name)
		}
	}
	g.mu.Unlock()
	if len(gone) > 0 {
		g.notify(s, f.name, Left{f.name, gone})
	}
}

// nodeGone forgets the members that were received over an ended connection.
func (g *groups) nodeGone(s *System, n node.Name, c *conn) {
	g.order.Lock()
	defer g.order.Unlock()
	g.mu.Lock()
	ours := g.source[n] == c
	g.mu.Unlock()
	if ours {
		g.forget(s, n)
	}
}

func (g *groups) forget(s *System, n node.Name) {
	g.mu.Lock()
	of := g.others[n]
	delete(g.others, n)
	delete(g.source, n)
	g.mu.Unlock()
	for name, pids := range of {
		g.notify(s, name, Left{name, pids})
	}
}
