package witness

// expire adds the steps in which a node decides that the lease is over. The store may accept the expiry much later.
func (t *turn) expire() {
	r := &t.Record
	if r.Expired {
		return
	}
	ttl := t.TTL
	if r.Named != 0 && t.Flaw != ShortTTL && t.Flaw != StrangerExpires {
		ttl += t.Grace
	}
	if r.Age >= ttl {
		t.step("a node that is no witness, or runs 0.1.0, sends an expiry").Record.Expiring = true
	}
	for id := range r.Named.all {
		quiet := t.Nodes[id].Quiet
		if t.Flaw == IgnoresAnswers && id != Owner {
			quiet = r.Age
		}
		if quiet >= t.TTL {
			s := t.step("the witness %v sends an expiry", id)
			s.Record.Expiring, s.Nodes[id].Expires = true, id != Owner
		}
		if r.Age >= t.TTL && t.Flaw == either(id, TwinOwner, TwinWitness) {
			t.chance("the twin of %v sends an expiry", id).Record.Expiring = true
		}
	}
}

// restart adds the steps in which a process is killed, and the next one starts with the same ID.
func (t *turn) restart() {
	for id := range (t.Panel | N1).all {
		s := t.chance("%v is killed and starts again", id)
		n := &s.Nodes[id]
		if n.Quiet, n.Expires = 0, false; t.Flaw == either(id, HeirIsSilent, RestartIsSilent) {
			n.Quiet = min(t.Record.Age, t.TTL)
		}
		if id == Owner {
			s.Session.Phase = Killed
			s.Session.giveUp()
		}
	}
}

// either returns the form of a flaw that is about the given node.
func either(id ID, ofOwner, ofOther Flaw) Flaw {
	if id == Owner {
		return ofOwner
	}
	return ofOther
}
