package witness

// pulsesCount reports whether a pulse may move the deadline.
func (m *Model) pulsesCount(o *Session) bool {
	valid := o.Phase == Running || o.Phase == Fenced && m.Flaw == Revives || o.Phase == Adopted && m.Flaw == FirstByPulse
	return valid && !o.Unnamed && (!o.Refused || m.Flaw == CountsRefused)
}

// pulses adds the steps in which a witness answers, or the owner gets an answer. A witness may answer any pulse,
// however late. An answer that is lost is one that never arrives.
func (t *turn) pulses() {
	o := &t.Session
	if o.Needed == N1 && t.pulsesCount(o) && o.Pulse == 0 {
		t.count(&t.step("n1 counts a pulse that needs no answer").Session, t.TTL)
	}
	for id := range (t.Panel &^ N1).all {
		n := &t.Nodes[id]
		for age := o.Pulse; age < t.TTL && (!n.Expires || t.Flaw == AnswersEnded); age++ {
			next := &t.step("%v answers a pulse of age %d", id, age).Nodes[id]
			next.Quiet, next.Answer = 0, t.after(age)
		}
		if n.Answer > 0 && o.Needed.Has(id) {
			t.receive(t.step("n1 gets the answer of %v", id), id)
		}
	}
}

// receive takes the answer of a witness. The oldest answer of all witnesses counts.
func (m *Model) receive(s *State, from ID) {
	n := &s.Nodes[from]
	if n.Granted, n.Answer = n.Answer, 0; m.Flaw == FromArrival {
		n.Granted = m.TTL
	}
	granted := n.Granted
	for id := range (s.Session.Needed &^ N1).all {
		if m.Flaw != OneAnswer {
			granted = min(granted, s.Nodes[id].Granted)
		}
	}
	if m.pulsesCount(&s.Session) {
		m.count(&s.Session, granted)
	}
}

// count moves the deadline for a pulse that all witnesses have answered.
func (m *Model) count(o *Session, granted Ticks) {
	if m.Flaw != NoCap {
		granted = m.after(m.capped(m.TTL-granted, o.Acked))
	}
	if granted > o.Left {
		o.Phase, o.Left = Running, granted
	}
	if m.Flaw == RestRenews && o.Write.Stage == NoWrite {
		o.Acked = min(o.Acked, m.TTL-granted)
	}
}
