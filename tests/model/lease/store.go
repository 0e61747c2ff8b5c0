package lease

// Kind is what a request asks of the store.
type Kind uint8

// Kinds of requests.
const (
	NoRequest Kind = iota
	Register
	Renew
	Expire
	Claim
)

func (k Kind) String() string {
	return [...]string{
		Register: "registers a session",
		Renew:    "renews its session",
		Expire:   "expires the session of the other node",
		Claim:    "claims the app",
	}[k]
}

// Answer is a reply of the store that has not reached the node yet.
type Answer struct {
	Kind Kind
	Rev  Revision // the revision written. None: the store has refused the request
}

// store adds the steps in which the store handles requests in flight.
func (t *turn) store() {
	if t.Request != NoRequest {
		s, n := t.step("the store accepts the slow request: %v %v", t.id, t.Request)
		n.Request = NoRequest
		n.Answer = t.write(s, t.id, t.Request)
	}
	if t.Late != NoRequest {
		s, n := t.step("the store accepts a request that was given up: %v %v", t.id, t.Late)
		n.Late = NoRequest
		t.write(s, t.id, t.Late)
		_, n = t.chance("the request that %v has given up is lost", t.id)
		n.Late = NoRequest
	}
	if t.Flaw == StoreExpires && t.Live {
		s, _ := t.step("the store ends the session of %v", t.id)
		s.expire(t.id)
	}
}

// write applies a node's accepted request to the record and returns the answer.
func (m *Model) write(s *State, id ID, k Kind) Answer {
	switch k {
	case Register, Renew:
		s.sessionWritten(id)
		s.Nodes[id].Live = true
	case Expire:
		s.expire(id.other())
		return Answer{} // the sender sees the result at its next read
	case Claim:
		if m.Flaw == StoreLosesClaim {
			return Answer{Claim, Outdated}
		}
		m.appWritten(s)
		s.Owner = id.owner()
	}
	return Answer{k, Latest}
}

// expire ends the session in the record of a node.
func (s *State) expire(id ID) {
	s.sessionWritten(id)
	s.Nodes[id].Live = false
}

// sessionWritten gives a node's session record a new revision. The store refuses the requests that
// expect the old one.
func (s *State) sessionWritten(id ID) {
	n, o := &s.Nodes[id], &s.Nodes[id.other()]
	n.Session.outdate()
	o.Seen.Session.outdate()
	if n.Answer.Kind != Claim {
		n.Answer.Rev.outdate()
	}
	if n.Request == Renew {
		n.Answer = Answer{Renew, None}
	}
	n.drop(Renew)
	o.drop(Expire)
}

// appWritten gives the app's record a new revision.
func (m *Model) appWritten(s *State) {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		n.App.outdate()
		n.Seen.OwnerRev.outdate()
		if n.Answer.Kind == Claim {
			n.Answer.Rev.outdate()
		}
		if m.Flaw != ClaimOverwrites {
			n.drop(Claim)
		}
	}
}

// drop forgets a request that the store refuses.
func (n *Node) drop(k Kind) {
	if n.Request == k {
		n.Request = NoRequest
	}
	if n.Late == k {
		n.Late = NoRequest
	}
}
