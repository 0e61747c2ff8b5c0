package ownership

import "github.com/regent/regent/tests/model"

// ended reports whether it is proved that a session has ended: policy.Slot.Ended. The
// record of the node says so, or it names a later session.
func (m *Model) ended(s *State, slot Slot) bool {
	cell := s.Nodes[slot.Node].Cell
	switch {
	case slot.empty():
		return false
	case m.Flaw == EndedByName && cell.Life > 1:
		return true
	case m.Flaw == ReplacedIsNotEnded && cell.Life > slot.Life:
		return false
	}
	return cell.proves(slot.Life)
}

// proves reports whether the record proves that a session has ended.
func (c *Cell) proves(life Life) bool {
	return c.Life > life || c.Life == life && c.State == Ended
}

// endSession writes the end of a session into the record of its node.
func (m *Model) endSession(s *State, id ID) {
	s.Nodes[id].Cell.State = Ended
	m.cellWritten(s, id)
}

// sessionEnded: the other nodes see that a node is gone. Those that wait for a better
// node before the first claim wait no longer for this one, even if it comes back.
func (m *Model) sessionEnded(s *State, gone ID) {
	if s.App.First != WaitForBetter {
		return
	}
	for i := range s.Nodes {
		if a := &s.Nodes[i].Agent; ID(i) != gone && a.Phase != Down && a.Started {
			a.Skips.add(gone)
		}
	}
}

// holdsCell reports whether the node holds the session that its record names.
func (n *Node) holdsCell() bool {
	return n.Agent.Session != 0 && n.Agent.Session == n.Cell.Life
}

// abandonedSession: the lease of a session that nobody renews runs out. At the deadline, the warden of
// the former node process kills its app. Only later may others expire the session: package lease shows
// why this order is certain.
func (t *turn) abandonedSession() {
	if t.Cell.State == Live && !t.holdsCell() {
		s, n := t.step("the deadline of the former session of %v passes", t.id)
		n.Cell.State = Lapsed
		if f := &n.Former; f.Life == n.Cell.Life && f.Warden {
			f.App = None
			f.Proof = max(f.Proof, Gone)
		}
		if t.Flaw == AppOutlivesBoth && s.Left.Faults > 0 && t.Former.App != None {
			_, n := t.fault("the deadline of the former session of %v passes, and its warden stands still", t.id)
			n.Cell.State = Lapsed
		}
	}
	if t.Cell.State == Lapsed && t.observed() {
		s, _ := t.step("another node sees that the lease of %v is over, and marks its session as expired", t.id)
		t.endSession(s, t.id)
	}
}

// observed reports whether some node can expire the session in this node's record. A new process of
// the same node counts, too.
func (t *turn) observed() bool {
	for i := range t.now.Nodes {
		n := &t.now.Nodes[i]
		if n.Agent.Phase != Down && (ID(i) != t.id || n.Agent.Session != n.Cell.Life) &&
			(n.Agent.Session != 0 || t.Flaw != ExpiryNeedsSession) {
			return true
		}
	}
	return false
}

// session adds what a node does about its own session.
func (t *turn) session() {
	a := &t.Agent
	if a.Session == 0 {
		mayReplace := !t.Cell.live() || a.Fenced || t.Flaw == RegistersOverLive
		if a.App == None && t.Late.Kind != CloseSession && mayReplace {
			s, n := t.step("%v registers a new session", t.id)
			n.Cell = Cell{Life: n.Cell.Life + 1, State: Live}
			n.Agent.Session, n.Agent.Fenced = n.Cell.Life, false
			t.cellWritten(s, t.id)
		}
		return
	}
	if !t.holdsCell() || !t.Cell.live() {
		_, n := t.step("%v reads that its session has ended, and kills its app", t.id)
		n.Agent.loseSession()
	}
}

// timeout: the failover timeout begins when the owner has ended.
func (m *Model) timeout(s *State, steps *model.Steps[State]) {
	if m.ended(s, s.App.Owner) && !s.TimeoutOver && !m.NoFailover {
		steps.Add(s, true, "the failover timeout passes").TimeoutOver = true
	}
}

// loseSession forgets everything that depends on the session.
func (a *Agent) loseSession() {
	a.Session, a.App, a.Claim, a.First, a.Asked = 0, None, NoClaim, false, false
	a.Request, a.Answer = Request{}, None
}
