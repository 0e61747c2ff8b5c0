package witness

// register adds the first write. Its answer is lost, so the session has no deadline yet.
func (t *turn) register() {
	for named := range t.Panel.choices(t.Panel.majority()) {
		s := t.step("n1 registers and names %v", named)
		s.Record.Named = named
		s.Session = Session{Phase: Adopted, Pulse: t.TTL}
		t.needOnly(&s.Session, named)
	}
}

// renew adds the steps in which the owner sends a renewal, or learns its outcome.
func (t *turn) renew() {
	o := &t.Session
	if o.Phase != Adopted && o.Phase != Running {
		return
	}
	if o.Outdated && !t.Record.Expired {
		next := &t.step("n1 reads its record").Session
		next.Outdated, next.Refused = false, false
	}
	switch o.Write.Stage {
	case NoWrite:
		for named := range t.Panel.choices(t.Panel.majority()) {
			t.send(&t.step("n1 sends a renewal that names %v", named).Session, named)
		}
		return
	case Accepted:
		next := &t.step("n1 gets the acknowledgement").Session
		next.Phase, next.Write, next.Outdated, next.Refused = Running, Write{}, t.Record.Expired, false
		next.Acked, next.Left = o.Write.Age, max(o.Left, t.after(o.Write.Age))
		t.needOnly(next, o.Write.Named)
	case Rejected:
		next := &t.step("n1 gets the refusal").Session
		next.Write, next.Refused = Write{}, o.Outdated
	}
	t.chance("n1 waits no longer for the store: the outcome is unknown").Session.giveUp()
}

// send notes a renewal, whose witnesses must answer from now on.
func (m *Model) send(o *Session, named Set) {
	o.Write = Write{Stage: Sent, Named: named}
	if o.Outdated {
		o.Write = Write{Stage: Rejected}
	}
	switch m.Flaw {
	case OnlyOld:
	case OnlyNew:
		o.Needed = named
	case ForgetsGivenUp:
		o.Needed = o.Base | named
	default:
		o.Needed |= named
	}
	o.Unnamed = o.Unnamed || named == 0 && m.Flaw != CountsUnnamed
}

// needOnly forgets the witnesses of all writes before the one that has named these.
func (m *Model) needOnly(o *Session, named Set) {
	o.Needed, o.Unnamed = named, named == 0
	if m.Flaw == ForgetsGivenUp {
		o.Base = named
	}
}

// giveUp makes the owner stop waiting for the store, which may still accept the renewal.
func (o *Session) giveUp() {
	if o.Write.Stage == Sent {
		o.Late = Write{Stage: Sent, Named: o.Write.Named}
	}
	o.Write = Write{}
}

// store adds the steps in which the store handles a write.
func (t *turn) store() {
	o, r := &t.Session, &t.Record
	if o.Write.Stage == Sent {
		s := t.step("the store accepts the renewal")
		t.write(s, o.Write.Named)
		s.Session.Write = Write{Accepted, o.Write.Named, o.Write.Age}
	}
	if o.Late.Stage == Sent {
		t.write(t.chance("the store accepts the renewal that was given up"), o.Late.Named)
	}
	if r.Expiring {
		s := t.step("the store accepts the expiry")
		s.Record = Record{Expired: true}
		s.Session.outdate()
	}
	if t.Flaw == LosesWrite && r.Before != 0 && r.Before != r.Named {
		t.write(t.chance("the store goes back to the write that names %v", r.Before), r.Before)
	}
}

// write gives the record a new revision. The store refuses the expiries that expect the old one.
func (m *Model) write(s *State, named Set) {
	before := s.Record.Named
	if s.Record = (Record{Named: named}); m.Flaw == LosesWrite {
		s.Record.Before = before
	}
	s.Session.outdate()
	for i := range s.Nodes {
		if s.Nodes[i].Expires = false; m.Flaw != IgnoresChange {
			s.Nodes[i].Quiet = 0
		}
	}
}

// outdate notes a new revision of the record. The store refuses the renewals that expect the old one.
func (o *Session) outdate() {
	o.Outdated, o.Late = true, Write{}
	if o.Write.Stage == Sent {
		o.Write = Write{Stage: Rejected}
	}
}
