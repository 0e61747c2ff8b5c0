package drbd

import rules "github.com/regent/regent/internal/policy/drbd"

// state is the state of a disk, in the kernel's order.
type state uint8

const (
	diskless state = iota
	inconsistent
	outdated
	unknown
	consistent
	upToDate
)

var states = [...]rules.Disk{rules.Diskless, rules.Inconsistent, rules.Outdated, rules.Unknown, rules.Consistent, rules.UpToDate}

// fresh is above the number of each generation in a normalized state.
const fresh = 7

// disk is what outlasts a power loss.
type disk struct {
	state            state
	generation, base uint8 // DRBD's current UUID and bitmap UUID
	peerOutdated     bool
	crashed          bool // it was taken from a primary
	complete         bool // it has all acknowledged writes; no rule sees this
}

type kernel struct {
	state, peer          state
	link                 rules.Link
	primary, peerPrimary bool
	suspended            bool
	copying              bool  // the resync has passed its handler
	wasAhead             bool  // when it lost its disk, as a primary
	exposed              uint8 // the generation that a primary without a disk insists on
}

// save writes the metadata.
func (me *side) save() {
	if me.state != diskless {
		me.disk.state = me.state
		me.disk.peerOutdated = me.peer == inconsistent || me.peer == outdated
	}
}

// rotate begins a new generation, unless the disk is ahead already.
func (s *State) rotate(i who) {
	if d := &s.side[i].disk; s.side[i].state == upToDate && d.base == 0 {
		d.base, d.generation = d.generation, fresh+uint8(i)
	}
}

// agreed reports whether the sides are connected, and each knows the state of the other's disk.
func (s *State) agreed() bool { return s.link && !s.news(0) && !s.news(1) }

// news reports whether the peer's disk has failed or has completed a resync, and the side does not know yet.
func (s *State) news(i who) bool {
	me, peer := &s.side[i], &s.side[1-i]
	return peer.state == diskless && me.peer != diskless || peer.state == upToDate && me.peer == inconsistent
}

func (m *Model) kernel(s *State, x *steps, i who) {
	me, peer := &s.side[i], &s.side[1-i]
	if me.link.Connected() && !s.link {
		x.Add(s, true, "%v notices that the link is lost", i).disconnect(i)
	}
	if s.link && s.news(i) {
		x.Add(s, true, "%v learns that the other disk is %s", i, states[peer.state]).learn(i)
	}
	if s.link && me.link == rules.Target && peer.copying && peer.link == rules.Source {
		to := x.Add(s, true, "%v completes the resync", i)
		t := &to.side[i]
		t.state, t.link = upToDate, rules.Established
		t.disk = disk{generation: peer.disk.generation, complete: peer.disk.complete}
		t.exposed = 0
		t.save()
	}
	if me.state == diskless && me.demotion == 0 {
		m.attach(s, x, i)
	}
	if me.primary && !me.suspended {
		m.write(s, x, i)
	}
}

func (m *Model) write(s *State, x *steps, i who) {
	me, peer := &s.side[i], &s.side[1-i]
	remote := me.peer == upToDate || me.link == rules.Source
	if remote && !s.link {
		return
	}
	if me.state != upToDate {
		known := peer.peer != upToDate || m.Limit == EarlyAck
		if me.peer != upToDate || peer.state != upToDate || !known {
			return
		}
	}
	x.Add(s, false, "%v acknowledges a write", i).acknowledge(i, remote)
}

func (s *State) acknowledge(i who, remote bool) {
	me, peer := &s.side[i], &s.side[1-i]
	read := me
	if me.state != upToDate {
		read = peer
		me.disk.complete = false
	}
	if !read.disk.complete {
		s.broken = staleWrite
	}
	if !remote || peer.state != upToDate {
		peer.disk.complete = false
	}
}

func (s *State) learn(i who) {
	me, peer := &s.side[i], &s.side[1-i]
	if peer.state == upToDate && me.link == rules.Source {
		me.disk.base, me.disk.crashed = 0, false
	}
	if peer.state == diskless && (me.primary || me.peerPrimary) {
		s.rotate(i)
		if peer.primary && me.state == upToDate {
			peer.exposed = me.disk.generation
		}
	}
	if me.state == outdated {
		me.state = upToDate
	}
	me.peer, me.link, me.copying = peer.state, rules.Established, false
	me.endHandler(resync)
	me.save()
}

func (s *State) disconnect(i who) {
	me := &s.side[i]
	me.link, me.peerPrimary, me.copying = rules.Connecting, false, false
	me.endHandler(resync)
	if me.peer != inconsistent && me.peer != outdated {
		me.peer = unknown
		me.suspended = me.suspended || me.primary && me.state != diskless
	}
	me.save()
}

// part ends the connection in an orderly way. The side that leaves a primary becomes Outdated, and no handler runs.
func (s *State) part(i who) {
	me, peer := &s.side[i], &s.side[1-i]
	if peer.primary && me.state == upToDate && peer.state == upToDate {
		me.state, peer.peer = outdated, outdated
		s.rotate(1 - i)
	}
	s.link = false
	s.disconnect(0)
	s.disconnect(1)
}

func (s *State) detach(i who) {
	me := &s.side[i]
	if me.primary && me.state == upToDate {
		me.exposed, me.disk.crashed = me.disk.generation, true
		me.wasAhead = me.disk.base != 0
		s.lateLoss = s.lateLoss || me.link == rules.Source && s.side[1-i].state == upToDate
	}
	me.state, me.copying = diskless, false
	if me.link.Connected() {
		me.link = rules.Established
	}
	me.endHandler(resync)
	me.node.abandon()
	s.endAttachment(i)
}

// reset leaves the side without a role, a disk and a connection.
func (s *State) reset(i who) {
	s.detach(i)
	me := &s.side[i]
	me.kernel = kernel{peer: unknown, link: rules.Connecting}
	me.demotion = 0
	me.endHandler(fence)
	s.link = false
}

func (m *Model) attach(s *State, x *steps, i who) {
	me := &s.side[i]
	if me.link.Connected() && !s.agreed() {
		return
	}
	if me.primary && (m.Limit != AttachToPrimary || me.peer != upToDate) {
		return
	}
	to := x.Add(s, true, "%v attaches its disk", i)
	t := &to.side[i]
	t.state = min(t.disk.state, consistent)
	if me.link.Connected() {
		if !m.handshake(to) {
			t.state = diskless
			to.part(i)
		}
		return
	}
	if t.disk.peerOutdated {
		t.peer = outdated
		t.state = t.disk.state
	}
	t.save()
}

func (m *Model) connect(s *State, x *steps) {
	if s.side[0].link != rules.Connecting || s.side[1].link != rules.Connecting {
		return
	}
	after := *s
	if !m.handshake(&after) {
		if after.broken != 0 {
			x.Add(s, true, "the sides meet").broken = after.broken
		}
		return
	}
	for i := range nobody {
		me, peer := &s.side[i], &s.side[1-i]
		if me.suspended && me.state == upToDate && peer.state == consistent && after.side[i].link == rules.Established {
			to := x.Add(s, true, "%v meets a Consistent peer, acknowledges its waiting writes, and hangs up", i)
			to.side[1-i] = after.side[1-i]
			to.rotate(i)
			to.acknowledge(i, false)
			return
		}
	}
	*x.Add(s, true, "the sides connect") = after
	if s.faults == 0 {
		return
	}
	for i := range nobody {
		fault(s, x, "only %v completes a handshake", i).side[i] = after.side[i]
	}
}

// handshake connects the sides, or reports that DRBD refuses.
func (m *Model) handshake(s *State) bool {
	source, ok := m.compare(s)
	if !ok {
		return false
	}
	for i := range nobody {
		me := &s.side[i]
		me.link, me.suspended, me.peerPrimary = rules.Established, false, s.side[1-i].primary
		me.endHandler(fence)
		if me.state >= outdated {
			me.state = upToDate
		}
	}
	s.side[0].peer, s.side[1].peer = s.side[1].state, s.side[0].state
	if source != nobody {
		from, to := &s.side[source], &s.side[1-source]
		from.link, to.link = rules.Source, rules.Target
		to.state, from.peer = min(to.state, outdated), min(to.state, consistent)
	}
	for i := range nobody {
		me := &s.side[i]
		if me.peer == diskless && (me.primary || me.peerPrimary) {
			s.rotate(i)
		}
		if me.peer == diskless && me.peerPrimary {
			s.side[1-i].exposed = me.disk.generation
		}
		me.save()
	}
	s.link = true
	return true
}

// compare finds the source of the resync, if one is needed.
func (m *Model) compare(s *State) (source who, ok bool) {
	a, b := &s.side[0], &s.side[1]
	if a.primary && b.primary {
		return nobody, false
	}
	for i := range nobody {
		me, peer := &s.side[i], &s.side[1-i]
		if me.suspended && s.record.copies[i] == absent && peer.state <= inconsistent && m.Limit != FormerPrimary {
			return nobody, false
		}
		if me.primary && me.state == diskless {
			if me.wasAhead && !peer.disk.complete && m.Limit != OldPeer {
				return nobody, false
			}
			return nobody, peer.state >= outdated && peer.disk.generation == me.exposed
		}
	}
	if a.state == diskless || b.state == diskless || a.state == inconsistent && b.state == inconsistent {
		return nobody, true
	}
	source, ok = newer(a, b)
	for i := range nobody {
		if !ok && m.discards(s, 1-i) {
			source, ok = i, true
		}
	}
	if !ok && !s.record.accepted {
		s.broken = splitBrain
	}
	if source != nobody && s.side[1-source].primary && !s.link && s.side[1-source].state >= consistent {
		return nobody, false
	}
	return source, ok
}

func newer(a, b *side) (who, bool) {
	same := a.disk.generation == b.disk.generation
	switch {
	case b.state == inconsistent:
		return 0, true
	case a.state == inconsistent:
		return 1, true
	case !same && a.disk.generation == b.disk.base:
		return 1, true
	case !same && b.disk.generation == a.disk.base:
		return 0, true
	case !same:
		return nobody, false
	case a.disk.base != 0 && b.disk.base == 0:
		return 0, true
	case b.disk.base != 0 && a.disk.base == 0:
		return 1, true
	case !a.disk.crashed && !b.disk.crashed:
		return nobody, true
	case a.primary || !b.primary && a.disk.crashed:
		return 0, true
	}
	return 1, true
}

// beginResync follows the handler before-resync-source.
func (s *State) beginResync(i who) {
	me, peer := &s.side[i], &s.side[1-i]
	me.copying, me.peer = true, inconsistent
	if me.disk.base == 0 {
		me.disk.base = fresh + 2
	}
	me.save()
	if s.link && peer.link == rules.Target {
		peer.state = inconsistent
		peer.disk = disk{state: inconsistent, generation: me.disk.base}
	}
}

// fenced follows the exit code 4 of the fence-peer handler.
func (s *State) fenced(i who) {
	me := &s.side[i]
	me.peer, me.suspended = outdated, false
	s.rotate(i)
	me.save()
}

func (m *Model) promote(s *State, i who) {
	me, peer := &s.side[i], &s.side[1-i]
	if !me.disk.complete {
		destroyed := s.lateLoss && s.replaced && !peer.disk.complete
		if !destroyed || m.Limit == LastCopy {
			s.broken = stalePromotion
		}
		me.disk.complete = true
	}
	me.primary, me.state = true, upToDate
	if s.link {
		peer.peerPrimary = true
	}
	if !me.link.Connected() || me.peer == diskless {
		s.rotate(i)
	}
	me.save()
}

func (s *State) demote(i who) {
	me := &s.side[i]
	me.primary, me.wasAhead, me.exposed = false, false, 0
	me.endHandler(fence)
	if s.link {
		s.side[1-i].peerPrimary = false
	}
}
