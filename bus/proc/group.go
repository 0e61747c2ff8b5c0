package proc

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// A group is a named set of processes on all visible nodes (OTP: pg). Each node announces its own
// members: first the whole list, then every change. The receiver stores them with the
// connection, and forgets them when the connection ends. So the nodes agree again after a partition.

// Joined tells a process that monitors a group which processes have joined.
type Joined struct {
	Group   string
	Members []PID
}

// Left tells a process that monitors a group which processes have left.
type Left Joined

// Limits on the groups of one node. They also keep a hostile peer from filling this node's memory.
const (
	groupsMax  = 65_536
	membersMax = 4096 // per group; the list of members must fit into one frame
)

// Join adds the process to a group. A process that joins twice must leave twice.
func (p *Self) Join(group string) error {
	if err := CheckName(group); err != nil {
		return err
	}
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	if p.ended {
		return context.Cause(p.ctx)
	}
	if !p.s.loopback.hasRoom(group, 1) {
		return fmt.Errorf("group %s: a node can have at most %d groups, and %d members in each", group, groupsMax, membersMax)
	}
	p.groups = append(p.groups, group)
	p.announce(group, 1, 0)
	return nil
}

// Leave undoes one Join of the group. It returns false if the process was not a member.
func (p *Self) Leave(group string) bool {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	member := removeFirst(&p.groups, group)
	if member {
		p.announce(group, 1, flagLeave)
	}
	return member
}

func (p *Self) leaveAllGroups() {
	joins := map[string]int{}
	for _, group := range p.groups {
		joins[group]++
	}
	p.groups = nil
	for group, times := range joins {
		p.announce(group, times, flagLeave)
	}
}

// announce tells this node and all visible nodes that p joins a group or, with flagLeave, leaves it.
func (p *Self) announce(group string, times int, flags flags) {
	f := frame{op: opGroup, flags: flags, name: group, members: slices.Repeat([]uint64{p.pid.Serial}, times)}
	p.s.loopback.signal(f)
	for _, peer := range p.s.peers {
		if c := peer.conn; c != nil && c.state == connUp && !c.hidden {
			c.signal(f)
		}
		p.s.dialForGroups(peer)
	}
}

// dialForGroups connects to a visible peer that has not yet received this node's group members. It
// reports whether a connection was needed.
func (s *System) dialForGroups(p *peer) bool {
	needed := len(s.loopback.groups) > 0 && p.up.Type == Visible && p.conn == nil && s.isAllowed(p.name) && !s.closed
	if needed {
		s.dial(p)
	}
	return needed
}

// announceAll sends this node's group members over a new connection.
func (c *conn) announceAll() {
	c.signal(frame{op: opGroup, flags: flagAllGroups})
	for group, members := range c.s.loopback.groups {
		c.signal(frame{op: opGroup, name: group, members: members})
	}
}

func (c *conn) onGroup(f *frame) {
	switch {
	case f.flags&flagAllGroups != 0:
		c.forgetGroups()
	case f.flags&flagLeave != 0:
		c.removeMembers(f.name, f.members)
	case CheckName(f.name) == nil && len(f.members) > 0 && c.hasRoom(f.name, len(f.members)):
		c.groups[f.name] = append(c.groups[f.name], f.members...)
		c.s.publish(topic{group: f.name}, Joined{f.name, c.pids(f.members)})
	}
}

func (c *conn) hasRoom(group string, more int) bool {
	members, exists := c.groups[group]
	return (exists || len(c.groups) < groupsMax) && len(members)+more <= membersMax
}

func (c *conn) removeMembers(group string, serials []uint64) {
	var left []PID
	members := c.groups[group]
	for _, serial := range serials {
		if removeFirst(&members, serial) {
			left = append(left, c.pid(serial))
		}
	}
	c.groups[group] = members
	if len(members) == 0 {
		delete(c.groups, group)
	}
	if len(left) > 0 {
		c.s.publish(topic{group: group}, Left{group, left})
	}
}

func (c *conn) forgetGroups() {
	for group, members := range c.groups {
		c.s.publish(topic{group: group}, Left{group, c.pids(members)})
	}
	clear(c.groups)
}

func (c *conn) pids(serials []uint64) []PID {
	list := make([]PID, len(serials))
	for i, serial := range serials {
		list[i] = c.pid(serial)
	}
	return list
}

// Members returns the known members of a group on all nodes, sorted. A process that joined twice is
// listed twice (OTP: pg:get_members/1).
func (s *System) Members(group string) []PID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.members(group)
}

func (s *System) members(group string) []PID {
	list := s.loopback.pids(s.loopback.groups[group])
	for _, c := range s.conns {
		list = append(list, c.pids(c.groups[group])...)
	}
	slices.SortFunc(list, func(a, b PID) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Serial, b.Serial)) })
	return list
}

// LocalMembers returns the members on this node (OTP: pg:get_local_members/1).
func (s *System) LocalMembers(group string) []PID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.loopback.pids(s.loopback.groups[group])
}

// MonitorGroup returns the members of a group. From now on the process gets Joined and Left for
// each change (OTP: pg:monitor/1).
func (p *Self) MonitorGroup(group string) []PID {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	p.subscribe(topic{group: group}, 1)
	return p.s.members(group)
}

// DemonitorGroup ends MonitorGroup (OTP: pg:demonitor/1).
func (p *Self) DemonitorGroup(group string) {
	p.s.locked(func() { p.subscribe(topic{group: group}, 0) })
}
