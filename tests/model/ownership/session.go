package ownership

import "github.com/regent/regent/tests/model"

// ended reports whether the store proves that a session has ended, like policy.Slot.Ended. The node's
// record must mark the session as ended or contain a later session.
func (m *Model) ended(s *State, slot Slot) bool {
	record := s.Nodes[slot.Node].SessionRecord
	switch {
	case slot.empty():
		return false
	case m.Flaw == EndedByName && record.Session > 1:
		return true
	case m.Flaw == ReplacedIsNotEnded && record.Session > slot.Session:
		return false
	}
	return record.proves(slot.Session)
}

// proves reports whether the record proves that a session has ended.
func (c *SessionRecord) proves(session Session) bool {
	return c.Session > session || c.Session == session && c.State == Ended
}

// endSession writes the end of a session into the record of its node.
func (m *Model) endSession(s *State, id ID) {
	s.Nodes[id].SessionRecord.State = Ended
	m.sessionWritten(s, id)
}

// sessionEnded tells the other nodes that a node is gone. They no longer delay the app's first claim for
// that node, even if it comes back.
func (m *Model) sessionEnded(s *State, gone ID) {
	if s.App.First != WaitForBetter {
		return
	}
	for i := range s.Nodes {
		if a := &s.Nodes[i].Process; ID(i) != gone && a.Phase != Down && a.Started {
			a.Skips.add(gone)
		}
	}
}

// holdsSession reports whether the node's current session is the one in its record.
func (n *Node) holdsSession() bool {
	return n.Process.Session != 0 && n.Process.Session == n.SessionRecord.Session
}

// abandonedSession adds the steps in which a lease that nobody renews runs out. At the deadline, the
// warden of the former node process kills its app. Only later may others expire the session. Package
// lease shows why this order is certain.
func (t *turn) abandonedSession() {
	if t.SessionRecord.State == Live && !t.holdsSession() {
		s, n := t.step("the deadline of the former session of %v passes", t.id)
		n.SessionRecord.State = Lapsed
		if f := &n.Former; f.Session == n.SessionRecord.Session && f.Warden {
			f.App = None
			f.Proof = max(f.Proof, Gone)
		}
		if t.Flaw == AppOutlivesBoth && s.Left.Faults > 0 && t.Former.App != None {
			_, n := t.fault("the deadline of the former session of %v passes, and its warden stands still", t.id)
			n.SessionRecord.State = Lapsed
		}
	}
	if t.SessionRecord.State == Lapsed && t.observed() {
		s, _ := t.step("another node sees that the lease of %v is over, and marks its session as expired", t.id)
		t.endSession(s, t.id)
	}
}

// observed reports whether some node can expire the session in this node's record. A new process of the
// same node can do that too.
func (t *turn) observed() bool {
	for i := range t.now.Nodes {
		n := &t.now.Nodes[i]
		if n.Process.Phase != Down && (ID(i) != t.id || n.Process.Session != n.SessionRecord.Session) &&
			(n.Process.Session != 0 || t.Flaw != ExpiryNeedsSession) {
			return true
		}
	}
	return false
}

// session adds the steps in which a node manages its own session.
func (t *turn) session() {
	a := &t.Process
	if a.Session == 0 {
		mayReplace := !t.SessionRecord.live() || a.Fenced || t.Flaw == RegistersOverLive
		if a.App == None && t.Late.Kind != CloseSession && mayReplace {
			s, n := t.step("%v registers a new session", t.id)
			n.SessionRecord = SessionRecord{Session: n.SessionRecord.Session + 1, State: Live}
			n.Process.Session, n.Process.Fenced = n.SessionRecord.Session, false
			t.sessionWritten(s, t.id)
		}
		return
	}
	if !t.holdsSession() || !t.SessionRecord.live() {
		_, n := t.step("%v reads that its session has ended, and kills its app", t.id)
		n.Process.loseSession()
	}
}

// timeout adds the step in which the failover timeout expires, after the owner's session has ended.
func (m *Model) timeout(s *State, steps *model.Steps[State]) {
	if m.ended(s, s.App.Owner) && !s.TimeoutOver && !m.NoFailover {
		steps.Add(s, true, "the failover timeout passes").TimeoutOver = true
	}
}

// loseSession forgets everything that depends on the session.
func (a *Process) loseSession() {
	a.Session, a.App, a.Claim, a.First, a.Asked = 0, None, NoClaim, false, false
	a.Request, a.Answer = Request{}, None
}
