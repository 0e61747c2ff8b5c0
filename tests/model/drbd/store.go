package drbd

import rules "github.com/regent/regent/internal/policy/drbd"

// age stands for an attachment. It is enough to know whether it is still the present one.
type age uint8

const (
	absent age = iota
	present
	former
)

var attachments = [...]rules.Attachment{"", "present", "former"}

// record is a small form of rules.Record.
type record struct {
	copies           [2]age
	resync, accepted bool
}

func (r record) String() string {
	if both := r.unpack(); both.Second == (rules.Copy{}) {
		return string(both.First.Node)
	}
	return "both"
}

func copyOf(i who, a age) rules.Copy {
	if a == absent {
		return rules.Copy{}
	}
	return rules.Copy{Node: names[i], Attachment: attachments[a]}
}

func (r record) unpack() rules.Record {
	first, second := copyOf(0, r.copies[0]), copyOf(1, r.copies[1])
	if r.copies[0] == absent {
		first, second = second, first
	}
	return rules.Record{First: first, Second: second, Resync: r.resync, Accepted: r.accepted}
}

func pack(r rules.Record) record {
	small := record{resync: r.Resync, accepted: r.Accepted}
	for i := range nobody {
		for _, a := range [...]age{present, former} {
			if c := copyOf(i, a); r.First == c || r.Second == c {
				small.copies[i] = a
			}
		}
	}
	return small
}

func (s *State) endAttachment(i who) {
	a, b := &s.side[0], &s.side[1]
	for _, r := range [...]*record{&s.record, &a.node.record, &a.handler.record, &b.node.record, &b.handler.record} {
		if r.copies[i] == present {
			r.copies[i] = former
		}
	}
	if s.side[i].offer == present {
		s.side[i].offer = former
	}
}

// purpose says what follows a write.
type purpose uint8

const (
	idle   purpose = iota
	update         // nothing follows; so it is with each write whose caller has gone
	promotion
	fence
	resync
)

var purposes = [...]string{"", "an update", "a promotion", "fence-peer", "before-resync-source"}

// A request is a write with the latest revision, or its answer. Each write to the record removes the other requests that wait.
type request struct {
	purpose purpose
	record  record
	applied bool
}

// abandon drops the answer. The store may still apply the write.
func (r *request) abandon() {
	if r.applied {
		*r = request{}
	} else if r.purpose != idle {
		r.purpose = update
	}
}

func (me *side) endHandler(p purpose) {
	if me.handler.purpose == p {
		me.handler.abandon()
	}
}

func (m *Model) store(s *State, x *steps, i who) {
	for slot := range 2 {
		r := s.request(i, slot)
		if r.purpose == idle || r.applied {
			continue
		}
		to := x.Add(s, true, "the store applies the write of %v for %s", i, purposes[r.purpose])
		*to.request(i, slot) = request{}
		m.apply(to, r.record)
		if r.purpose != update {
			*to.request(i, slot) = request{purpose: r.purpose, applied: true}
		}
	}
}

func (s *State) request(i who, slot int) *request {
	if slot == 0 {
		return &s.side[i].node
	}
	return &s.side[i].handler
}

func (m *Model) apply(s *State, r record) {
	s.record = r
	for i := range nobody {
		for slot := range 2 {
			if other := s.request(i, slot); !other.applied && m.Flaw != NoCompare {
				*other = request{}
			}
		}
	}
}
