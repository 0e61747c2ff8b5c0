package lease

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
)

// Who goes first after a pause of the whole network? All leases are over by then, so the first node to return could end
// the sessions of the others, and their frozen apps would die. So a node that was cut off itself gives them a head start.
// The survivors of a lost machine hear each other and keep their leases, so they don't wait. No rule of safety rests on this.

// headStart is the time in which this node expires no session that may have frozen apps.
type headStart struct {
	external   bool // the store is on an external NATS
	cutOff     bool
	cutUntil   clock.Instant // when this node was last alone, or without a lease
	alone      bool
	aloneUntil clock.Instant
	regroups   bool          // in the present cut, an external NATS has cost this node its lease
	ends       clock.Instant // after the latest return
}

// HeadStart returns the length of a head start. It is longer if external servers must find each other.
func HeadStart(t policy.Lease, regroups bool) time.Duration {
	if regroups {
		return max(reconnectMax, t.TTL)
	}
	return max(reconnectMax, t.TTL/3)
}

// Contact is what a node hears of the panel.
type Contact struct {
	Size, Heard int // Heard includes this node
	AreVoters   bool
}

// NoteContact is called before each decision about the leases of other nodes. On an external NATS, most of the panel may
// be down for good. So silence counts there only together with a silent store.
func (l *State) NoteContact(now clock.Instant, c Contact) {
	h, noLease := &l.headStart, l.Lapsed() || l.lost && !l.Valid(now)
	storeIsSilent := l.session.stalledAt != 0 || noLease // a short lease ends before a renewal is overdue
	alone := 2*c.Heard <= c.Size && (c.AreVoters || storeIsSilent)
	if noLease && !c.AreVoters { // stock servers find each other one by one, as TCP repeats their packets
		h.regroups = true
	}
	if alone || noLease {
		h.cutUntil = now
	}
	// Witnesses can save this node's lease long before the store is back, but a frozen owner needs the store.
	// Only a new renewal shows that it is back: the pause may have held up the answer to an older one.
	awaitsStore := l.Valid(now) && now >= l.session.renewAt && l.session.acked.At < h.cutUntil
	cutOff := alone || noLease || h.cutOff && awaitsStore
	if h.cutOff && !cutOff {
		h.ends, h.regroups = now.Add(HeadStart(l.terms, h.regroups)), false
	}
	if alone || h.alone {
		h.aloneUntil = now
	}
	h.cutOff, h.alone, h.external = cutOff, alone, !c.AreVoters
}

// Peer is what this node knows of another one whose lease is over.
type Peer struct {
	Renewed, Heard clock.Instant // when its record has last changed, and when its last heartbeat came
	Up             bool
	Limit          time.Duration // the longest time for which its apps may be frozen
}

// HeadStartEnds returns when this node may expire a session. A silent node gets no head start if this node has heard
// the others ever since its last renewal and its last heartbeat: then its machine is lost, even if that has cost this
// node its lease. The renewal alone would not do, because one that was sent before a pause can arrive after it.
func (l *State) HeadStartEnds(rec *policy.SessionRecord, p Peer) clock.Instant {
	if p.Limit == 0 || !p.Up && l.headStart.aloneUntil < min(p.Renewed, p.Heard) {
		return 0
	}
	since := max(p.Renewed, p.Heard) // the record of a node that rests is older than its lease
	killed := Frost{began: since.Add(l.Of(rec)), limit: p.Limit, external: l.headStart.external}.endsAt()
	if l.headStart.cutOff {
		return killed
	}
	return min(killed, l.headStart.ends)
}
