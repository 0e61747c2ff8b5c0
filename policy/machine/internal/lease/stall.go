package lease

import (
	"cmp"
	"fmt"
	"time"

	"github.com/regent/regent/internal/slew"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// What does the operator hear of a stalled store, and of a lost lease?

// Circumstances help to explain why a lease has run out.
type Circumstances struct {
	Mirror       policy.Revision
	MaybeSetBack bool
	HearsOthers  bool
	ThawedAt     clock.Instant // when the last freeze of this process ended
	FrozenFor    time.Duration
	Shortage     func() policy.Shortage
}

// lastingStall is a stall that has outlasted a session. It is over when the mirror moves on.
type lastingStall struct {
	since  clock.Instant
	mirror policy.Revision
}

// Stalls is called while a renewal takes longer than an election.
func (l *State) Stalls() { l.session.stalledAt = cmp.Or(l.session.stalledAt, l.session.renewAt) }

// EndStall returns when the stall began, or 0 if there was none.
func (l *State) EndStall(now clock.Instant) (since clock.Instant) {
	if since, l.session.stalledAt = l.session.stalledAt, 0; since != 0 {
		l.stallEndedAt = now
	}
	return since
}

// Stall returns nil unless this node's renewals are overdue.
func (l *State) Stall(now clock.Instant, mirror policy.Revision, h Hindrances) *status.Stall {
	s := &l.session
	if l.Holder() == "" && l.stall.since != 0 && l.stall.mirror == mirror {
		return &status.Stall{ForMS: now.Sub(l.stall.since).Milliseconds()}
	}
	if s.stalledAt == 0 {
		return nil
	}
	end := s.long.At
	if l.pulsesCount(now, h) && l.silentWitness(now) == "" {
		end = s.acked.At.Add(l.pulsesFor() + l.terms.Fence())
	}
	return &status.Stall{ForMS: now.Sub(s.stalledAt).Milliseconds(), LeftMS: max(end.Sub(now), 0).Milliseconds()}
}

// noteStallGoesOn is called when the lease runs out. A node that has lost its network knows nothing of the store.
func (l *State) noteStallGoesOn(now clock.Instant, c Circumstances) {
	if l.Deadline().At > l.DeadlineByStore() && (l.silentWitness(now) == "" || c.HearsOthers) {
		l.stall = lastingStall{l.session.stalledAt, c.Mirror}
	}
}

// silentWitness returns a witness whose answers are missing, or "".
func (l *State) silentWitness(now clock.Instant) node.Name {
	p := &l.session.pulses
	if len(p.needed) == 0 {
		return ""
	}
	if w := p.slowest(); now.Sub(max(w.answered.At, l.OverdueAt())) > l.terms.Suspicion() {
		return w.Name
	}
	return ""
}

// causeOfLoss says why the lease has run out. It begins with the word for the cause.
func (l *State) causeOfLoss(now clock.Instant, c Circumstances) string {
	s, t := &l.session, l.terms
	waited, silent := now.Sub(s.rest.fresh).Round(100*time.Millisecond), l.silentWitness(now)
	switch {
	case now.Add(t.Late+now.Sub(s.rest.fresh)/100*slew.MaxPercent) < s.deadline.At: // more than a time service can gain by slewing
		return "the machine was suspended, or its clock was set ahead"
	case s.bucketGone || c.MaybeSetBack || s.pulses.refused == s.rev:
		return "the store has lost records"
	case c.ThawedAt > s.deadline.At.Add(-t.Fence()/2) && c.FrozenFor > t.Fence()/4:
		return c.Shortage().Explain()
	case s.deadline.At < s.long.At && now.Sub(s.pulses.sentAt) > t.ShortFence()/2: // the node has not even sent its pulses
		return c.Shortage().Explain()
	case s.deadline.At < s.long.At:
		return fmt.Sprintf("network: neither the store nor enough other nodes have answered within the short lease of %v", t.Short-t.Reset)
	case s.pulses.count && silent == "":
		return fmt.Sprintf("disk: the store has not answered for %v, although the network works. Check the disks of its servers", waited)
	case c.Shortage() == policy.ShortOfMemory:
		return policy.ShortOfMemory.Explain()
	case !c.HearsOthers:
		return fmt.Sprintf("network: neither the store nor another node answers. The last renewal was %v ago", waited)
	case silent != "" && s.deadline.At > l.DeadlineByStore():
		return fmt.Sprintf("disk and network: the store has not answered for %v, and then %s was stopped or fell silent", waited, silent)
	case silent != "":
		return fmt.Sprintf("network: neither the store nor %s has answered for %v", silent, waited)
	}
	return fmt.Sprintf("disk or network: the store has not answered for %v, and this node had no witnesses", waited)
}
