package drbd

import rules "github.com/regent/regent/internal/policy/drbd"

// look returns what the rules see. Reading the record and looking at the side are one step,
// because a write in between would make the request fail.
func (m *Model) look(s *State, i who) (rules.Record, rules.Side) {
	me, r := &s.side[i], s.record
	side := rules.Side{
		Primary: me.primary, PeerPrimary: me.peerPrimary, Suspended: me.suspended,
		Disk: states[me.state], PeerDisk: states[me.peer], Link: me.link,
	}
	if me.state != diskless {
		side.Ahead, side.Attachment = me.disk.base != 0, attachments[present]
	}
	switch m.Flaw {
	case NoAttachments:
		r.copies[i] = min(r.copies[i], present)
	case NoName:
		if r.copies[i] == absent && r != (record{}) && me.link.Connected() {
			r.copies[i] = former
		}
	case TrustsOldDisk:
		if me.state >= outdated {
			side.Disk = rules.UpToDate
		}
	case AlwaysAhead, NeverAhead:
		side.Ahead = m.Flaw == AlwaysAhead
	case NoResyncMark:
		r.resync = false
	case ForgetsResync:
		r.resync = r.resync && r.copies[i] != present
	case NoSecondTry:
		side.Ahead = side.Ahead && !r.resync
	case IgnoresPeerRole:
		side.PeerPrimary = false
	}
	return r.unpack(), side
}

func (m *Model) discards(s *State, i who) bool {
	r, side := m.look(s, i)
	return r.Discards(names[i], side) && m.Flaw != NeverDiscards
}

// release takes the app from a node. Its side stays primary until the node has demoted it.
func (s *State) release(i who) {
	s.holder = nobody
	s.side[i].node.abandon()
}

func (m *Model) node(s *State, x *steps, i who) {
	me := &s.side[i]
	r, side := m.look(s, i)
	m.update(s, x, i, r, side)
	m.handlers(s, x, i, r, side)
	switch {
	case me.demotion > 0, me.primary && s.holder != i:
		m.demotion(s, x, i, side)
	case me.primary:
		if _, cause := r.Claim(names[i], side); cause != rules.None {
			x.Add(s, true, "%v is not known as current, and gives the app up", i).release(i)
		}
	case s.holder == i:
		m.promotion(s, x, i)
	case s.holder == nobody:
		next, cause := r.Promote(names[i], side)
		if cause != rules.None {
			m.accept(s, x, i, r, side)
		} else if me.node.purpose == idle {
			to := x.Add(s, true, "%v takes the app, and claims the disk", i)
			to.holder, to.side[i].node = i, m.claim(s, promotion, next)
		}
	}
}

func (m *Model) claim(s *State, p purpose, next rules.Record) request {
	skips := m.Flaw == SkipsSameWrite && pack(next) == s.record ||
		m.Flaw == NoFenceWrite && p == fence ||
		m.Flaw == NoPromoteWrite && p == promotion
	if skips {
		return request{purpose: p, applied: true}
	}
	return request{purpose: p, record: pack(next)}
}

func (m *Model) update(s *State, x *steps, i who, r rules.Record, side rules.Side) {
	me := &s.side[i]
	offered := side
	if m.Flaw == OffersAlways {
		offered.Link = rules.Established
	}
	if rules.Offer(names[i], offered) == copyOf(i, present) && me.offer != present {
		x.Add(s, true, "%v offers its copy", i).side[i].offer = present
	}
	side.Primary = side.Primary || m.Flaw == StandbyUpdates
	mine := s.record.copies[i]
	if m.Flaw == FormerUpdates && me.primary && mine == absent || m.Flaw == UnprovedUpdates && mine == former && r.Second == (rules.Copy{}) {
		r.First = copyOf(i, present)
	}
	next, changed := r.Update(names[i], side, copyOf(1-i, s.side[1-i].offer))
	small := pack(next)
	if m.Flaw == NoHandOver && small.copies[i] == absent {
		return
	}
	if me.node.purpose == idle && changed && small != s.record {
		to := x.Add(s, true, "%v sends an update that names %v", i, small)
		to.side[i].node = request{purpose: update, record: small}
	}
}

func (m *Model) handlers(s *State, x *steps, i who, r rules.Record, side rules.Side) {
	me := &s.side[i]
	want := idle
	switch {
	case me.link == rules.Source && !me.copying:
		want = resync
	case me.suspended && me.state >= consistent:
		want = fence
	case me.node.applied && !me.link.Connected() && me.peer == unknown && me.state >= consistent:
		want = fence // for a promotion
	}
	switch {
	case want == resync && m.Flaw == NoResyncHandler:
		x.Add(s, true, "%v begins the resync", i).beginResync(i)
	case me.handler.applied:
		x.Add(s, false, "the handler of %v gets no answer", i).side[i].handler = request{}
		to := x.Add(s, true, "%s succeeds on %v", purposes[me.handler.purpose], i)
		to.side[i].handler = request{}
		switch {
		case me.handler.purpose == resync:
			to.beginResync(i)
		case me.primary:
			to.fenced(i)
		case want == fence:
			to.side[i].peer = outdated
			to.side[i].node = request{}
			m.promote(to, i)
		}
	case want != idle && me.handler.purpose == idle:
		if next, cause := r.Claim(names[i], side); cause == rules.None {
			x.Add(s, true, "%s on %v claims the disk", purposes[want], i).side[i].handler = m.claim(s, want, next)
		} else if want == resync && s.link {
			to := x.Add(s, true, "before-resync-source on %v refuses", i)
			to.link = false
			to.disconnect(i)
		}
	}
}

func (m *Model) promotion(s *State, x *steps, i who) {
	me := &s.side[i]
	x.Add(s, true, "%v gives the promotion up", i).release(i)
	if !me.node.applied || me.state != upToDate {
		return
	}
	alone := !me.link.Connected() && me.peer <= outdated
	if alone || s.link && !s.side[1-i].primary {
		to := x.Add(s, true, "%v is promoted", i)
		to.side[i].node = request{}
		m.promote(to, i)
	}
}

// accept is a fault, unless a disk was replaced. So no other faults may leave the cluster in need of a human.
func (m *Model) accept(s *State, x *steps, i who, r rules.Record, side rules.Side) {
	next, cause := r.Accept(names[i], side)
	if cause != rules.None || s.side[1-i].primary || !s.replaced && s.faults == 0 {
		return
	}
	to := x.Add(s, s.replaced, "the user accepts the data of %v", i)
	if !s.replaced {
		to.faults--
	}
	m.apply(to, pack(next))
	me := &to.side[i]
	to.holder, me.disk.complete = i, true
	to.side[1-i].disk.complete = false
	to.link = false
	to.disconnect(i)
	me.peer = outdated
	me.disk.base, me.disk.generation = me.disk.generation, fresh+uint8(i)
	m.promote(to, i)
}

func (m *Model) demotion(s *State, x *steps, i who, side rules.Side) {
	me := &s.side[i]
	side.Suspended = side.Suspended || me.demotion > 0
	plan := rules.Demotion(side)
	if !side.Suspended {
		// An unmount writes, so it waits until the side has noticed what has happened to its peer.
		if s.agreed() || !me.link.Connected() {
			x.Add(s, true, "%v is demoted", i).demote(i)
		}
		return
	}
	if m.Flaw == ResumesFirst {
		plan[1], plan[2] = plan[2], plan[1]
	}
	if m.Flaw == StaysConnected {
		plan = plan[1:]
	}
	step := plan[me.demotion]
	to := x.Add(s, true, "%v: %s", i, step)
	switch step {
	case rules.Disconnect:
		to.link = false
		to.disconnect(i)
		to.side[i].link = rules.StandAlone
	case rules.ForceDetach:
		to.detach(i)
	case rules.ResumeIO:
		if me.suspended && me.state == diskless {
			to.side[i].exposed = 0
		}
		if me.suspended && me.state == upToDate {
			to.rotate(i)
			to.acknowledge(i, false)
		}
		to.side[i].suspended = false
	case rules.Secondary:
		to.demote(i)
	case rules.Down:
		to.reset(i)
	}
	to.side[i].demotion = (me.demotion + 1) % uint8(len(plan))
}
