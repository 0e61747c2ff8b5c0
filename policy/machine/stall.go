package machine

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// What does the operator hear of a stalled store, and of a lost lease? No decision reads this file.

// noteStall notes when a stall begins, and reports its end. An election is too short to count.
func (m *Machine) noteStall() {
	s := &m.session
	if !s.valid(m.now) || s.bucketGone {
		return
	}
	switch overdue := m.passed(s.renewAt.Add(m.cfg.Lease.Request + slack)); {
	case overdue && s.stalledAt == 0:
		s.stalledAt = s.renewAt
	case !overdue && s.stalledAt != 0:
		// All nodes may have seen the stall. The first by name writes the event.
		if !m.anyMember(func(mb *member) bool { return mb.name < m.cfg.Self && mb.isUp() && mb.heartbeat.Overdue }) {
			detail := fmt.Sprintf("the store has not answered for %v. The apps ran on", m.now.Sub(s.stalledAt).Round(100*time.Millisecond))
			m.emit(audit.Event{Type: audit.StoreStalled, Node: m.cfg.Self, Warning: true, Detail: detail})
		}
		s.stalledAt = 0
	}
}

// lastingStall is a stall that has outlasted a session. It is over when the mirror moves on.
type lastingStall struct {
	since Instant
	seq   policy.Revision
}

// noteStallGoesOn is called when the lease runs out. A node that has lost its network knows nothing of the store.
func (m *Machine) noteStallGoesOn() {
	if s := &m.session; s.deadline > m.FenceByStore() && (m.silentWitness() == "" || m.anyMember((*member).isUp)) {
		m.past.stall = lastingStall{s.stalledAt, m.bucket.seq}
	}
}

// silentWitness returns a witness whose answers are missing, or "".
func (m *Machine) silentWitness() string {
	s, l := &m.session, m.cfg.Lease
	if len(s.pulses.needed) == 0 {
		return ""
	}
	if w := s.pulses.slowest(); m.now.Sub(max(w.answered.at, s.acked.at.Add(l.Fence()/3))) > l.Suspicion() {
		return string(w.name)
	}
	return ""
}

// causeOfLoss says why the lease has run out. It begins with the word for the cause.
func (m *Machine) causeOfLoss() string {
	s, l := &m.session, m.cfg.Lease
	waited, frozen := m.now.Sub(s.acked.at).Round(100*time.Millisecond), m.freeze.to.Sub(m.freeze.from)
	silent, heard := m.silentWitness(), m.anyMember((*member).isUp)
	switch {
	case m.now.Add(l.Late) < s.deadline:
		return "the machine was suspended, or its clock was set ahead"
	case s.bucketGone || m.bucket.maybeSetBack || s.pulses.refused == s.rev:
		return "the store has lost records"
	case m.freeze.to > s.deadline.Add(-l.Fence()/2) && frozen > l.Fence()/4:
		return m.cfg.Shortage().Explain()
	case s.pulses.count && silent == "":
		return fmt.Sprintf("disk: the store has not answered for %v, although the network works. Check the disks of its servers", waited)
	case m.cfg.Shortage() == policy.ShortOfMemory:
		return policy.ShortOfMemory.Explain()
	case !heard:
		return fmt.Sprintf("network: neither the store nor another node answers. The last renewal was %v ago", waited)
	case silent != "" && s.deadline > s.acked.at.Add(l.Fence()):
		return fmt.Sprintf("disk and network: the store has not answered for %v, and then %s was stopped or fell silent", waited, silent)
	case silent != "":
		return fmt.Sprintf("network: neither the store nor %s has answered for %v", silent, waited)
	}
	return fmt.Sprintf("disk or network: the store has not answered for %v, and this node had no witnesses", waited)
}
