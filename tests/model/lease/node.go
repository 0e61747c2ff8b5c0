package lease

// idle reports whether the node has no request in flight. A node sends one request at a time.
func (n *Node) idle() bool { return n.Request == NoRequest && n.Answer.Kind == NoRequest }

// giveUp makes the node stop waiting for an answer. The store may still accept the request.
func (n *Node) giveUp() {
	if n.Request != NoRequest {
		n.Late = n.Request
	}
	n.Request, n.Answer = NoRequest, Answer{}
}

// loseSession ends everything that the session allowed.
func (m *Model) loseSession(n *Node) {
	n.giveUp()
	n.App, n.Session, n.Age = None, None, m.Fence+1
}

// answer adds the steps in which an answer arrives or the request times out.
func (t *turn) answer() {
	if !t.idle() && t.now.Left.Slow > 0 {
		s, n := t.chance("%v waits no longer for an answer: the outcome is unknown", t.id)
		s.Left.Slow--
		n.giveUp()
		if t.Flaw == UnknownCounts && t.Request == Claim && t.Age < t.Fence {
			n.App = Outdated
		}
	}
	a := t.Answer
	switch {
	case a.Kind == NoRequest:
	case a.Rev == None:
		_, n := t.step("%v learns that its session has ended", t.id)
		t.loseSession(n)
	case a.Kind != Claim:
		_, n := t.step("%v learns that its session is valid", t.id)
		n.Answer, n.Session = Answer{}, a.Rev
		n.Age = min(n.Age, n.SentAgo) // the lease begins when the request was sent
		if t.Flaw == FenceFromAnswer {
			n.Age = 0
		}
	case t.Age < t.Fence || t.Flaw == NoFence:
		_, n := t.step("%v learns that it owns the app, and starts it", t.id)
		n.Answer, n.App = Answer{}, a.Rev
		n.Seen.Owner, n.Seen.OwnerRev = t.id.owner(), a.Rev
	default:
		_, n := t.step("%v learns too late that it owns the app", t.id)
		n.Answer = Answer{}
	}
}

// look adds the step in which the node reads the records. The node sees no changes between two reads.
func (t *turn) look() {
	s, n := t.step("%v reads the records", t.id)
	other := s.Nodes[t.id.other()].Live
	if n.Seen.Live != other || other && n.Seen.Session != Latest {
		n.Seen.Live, n.Seen.Session, n.Seen.Age = other, Latest, 0
	}
	n.Seen.Owner, n.Seen.OwnerRev = s.Owner, Latest
	if n.App != None && (s.Owner != t.id.owner() || n.App != Latest) {
		n.App = None
	}
	if t.idle() && n.Session != None {
		n.Session = Latest // update only the revision, because a read never extends the lease
		if !n.Live {
			t.loseSession(n)
		}
	}
}

// ask adds the requests that a node sends.
func (t *turn) ask() {
	if !t.idle() {
		return
	}
	t.expireOther()
	switch {
	case t.Session == None && t.App == None:
		t.send(Register)
	case t.Session == Latest:
		t.send(Renew)
	case t.Session == Outdated:
		_, n := t.step("%v renews its session, and the store refuses it", t.id)
		n.Answer = Answer{Renew, None}
	}
	seen := &t.Seen
	mine := seen.Owner == t.id.owner()
	if t.Session == None || t.Age >= t.Fence || t.App != None {
		return
	}
	if (seen.Owner == Nobody || mine || !seen.Live) && (seen.OwnerRev == Latest || t.Flaw == ClaimOverwrites) {
		t.send(Claim)
	}
	if mine && t.Flaw == OldClaimCounts {
		_, n := t.step("%v starts the app by its old claim", t.id)
		n.App = seen.OwnerRev
	}
}

// expireOther ends the session of the other node, if its record has not changed for
// long enough.
func (t *turn) expireOther() {
	switch {
	case !t.Seen.Live || t.Seen.Age < t.Expire:
	case t.Seen.Session == Latest || t.Flaw == ExpireOverwrites:
		t.send(Expire)
	case t.Flaw == RefusalCounts:
		_, n := t.step("%v expires the session of the other node, and the store refuses it", t.id)
		n.Seen.Live = false
	}
}

// send adds the steps for sending a request. The store accepts the request at once, or the request is
// delayed.
func (t *turn) send(k Kind) {
	s, n := t.step("%v %v", t.id, k)
	n.SentAgo = 0
	n.Answer = t.write(s, t.id, k)
	if t.now.Left.Slow > 0 && k != Register {
		s, n := t.chance("%v %v, but the request is slow", t.id, k)
		s.Left.Slow--
		n.SentAgo, n.Request = 0, k
	}
}
