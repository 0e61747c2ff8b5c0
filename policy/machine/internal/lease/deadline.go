package lease

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
	"github.com/regent/regent/policy/node"
)

// What moves the deadline? It lies Lease.Fence after the sending of the later of these:
//
//   - a registration or renewal that the store has acknowledged (Renewed);
//   - a pulse that all witnesses have answered (Answered), or that needs no witness (Pulse). Pulses count only for
//     Lease.PulsesFor after that renewal, and only while pulsesCount holds;
//   - a moment at which no other node could run the apps (NoteAlone).
//
// The time of an answer never counts, because other nodes may have begun their wait before it.
// That is the long lease. A short lease can only hold the deadline back (short.go).

// Moment is one time on both clocks of this host.
type Moment struct {
	At   clock.Instant
	Wall int64 // Unix milliseconds
}

func (t Moment) add(d time.Duration) Moment { return Moment{t.At.Add(d), t.Wall + d.Milliseconds()} }

func (t Moment) atMost(limit Moment) Moment {
	return Moment{min(t.At, limit.At), min(t.Wall, limit.Wall)}
}

func (t *Moment) advance(to Moment) {
	if to.At >= t.At {
		*t = to
	}
}

// Renewal is an acknowledged registration or renewal.
type Renewal struct {
	Sent           Moment // of the first attempt
	Rev            policy.Revision
	ViaOtherServer bool
}

// Renewed takes the acknowledgement of the latest write of the present session.
func (l *State) Renewed(now clock.Instant, r Renewal) {
	s := &l.session
	if l.Lapsed() {
		s.began = now
	}
	if s.deadline.At == 0 || now > s.renewAt.Add(l.terms.Suspicion()) {
		l.troubleAt = now
	}
	s.rev, s.acked, s.viaOtherServer, s.renewAt = r.Rev, r.Sent, r.ViaOtherServer, r.Sent.At.Add(l.terms.Renew)
	s.pulses.noteAcknowledged()
	s.short.noteAcknowledged()
	s.rest = newRest(r.Sent.At, l.terms)
	s.long.advance(r.Sent.add(l.terms.Fence()))
	l.moveDeadline(r.Sent.add(now.Sub(r.Sent.At)))
}

// NoteAlone moves the deadline, even if it has passed. A session that the store has lost still ends, so that a new one can begin.
func (l *State) NoteAlone(now Moment) {
	s := &l.session
	isLost := s.bucketGone || s.pulses.refused == s.rev
	if s.deadline.At != 0 && !isLost {
		s.long.advance(now.add(l.terms.Fence()))
		l.moveDeadline(now)
	}
}

// Refused is called if the store has refused a renewal that expected this revision. It may have lost the session.
func (l *State) Refused(expected policy.Revision) { l.session.pulses.refused = expected }

// Hindrances are the facts outside the lease that keep pulses from counting.
type Hindrances struct {
	Done         bool // the node stops, and its apps are gone
	MaybeSetBack bool // the store may have been rolled back
	Unreadable   bool // the session's record can't be read
}

// unhindered reports whether anything but a renewal may move the deadline. Only the store gives a session its first one.
func (l *State) unhindered(now clock.Instant, h Hindrances) bool {
	s := &l.session
	return l.Valid(now) && s.pulses.refused != s.rev && !s.bucketGone && h == Hindrances{}
}

// pulsesCount reports whether pulses may move the end of the long lease now.
func (l *State) pulsesCount(now clock.Instant, h Hindrances) bool {
	return l.session.pulses.count && l.unhindered(now, h)
}

// Pulse is called at PulseAt. It returns the witnesses to which the caller must send a pulse, and whether
// that pulse counts only for the short lease. Such a pulse keeps no node from being calm.
func (l *State) Pulse(now Moment, around Surroundings) (to []node.Name, onlyShort bool) {
	s, panel := &l.session, around.Panel.usable(l.terms)
	l.allNew = around.AllNew
	if s.pulses.sentAt = now.At; !l.unhindered(now.At, around.Hindrances) {
		return nil, false
	}
	if l.moveDeadline(now); l.shortNeedsWrite(now, panel) {
		s.renewAt = min(s.renewAt, now.At)
	}
	around.Idle = around.Idle && !s.viaOtherServer && around.Mirror >= s.ackedRev && panel.suffices() && slices.Equal(panel.Ready, s.pulses.latest)
	if rests := s.rest.try(now.At, s.renewAt, around); !s.pulses.count || !rests && now.At < l.OverdueAt() {
		return s.short.needed.names(), true
	}
	if l.askedAt = now.At; len(s.pulses.needed) == 0 {
		l.countPulse(now.At, now)
		l.moveDeadline(now)
	}
	return s.pulses.needed.names(), false
}

// Answer is the answer of a witness to a pulse.
type Answer struct {
	Session   policy.Session
	Witness   policy.DiskID
	Sent      Moment // of the pulse
	OnlyShort bool
}

// Answered takes any answer, also a late or repeated one.
func (l *State) Answered(now clock.Instant, a Answer, h Hindrances) {
	s := &l.session
	if a.Session != s.id || a.Sent.At > s.pulses.sentAt {
		return
	}
	// An older witness drops the mark of a short pulse, so askedAt must cover the pulse too.
	if !a.OnlyShort && a.Sent.At <= l.askedAt && s.pulses.needed.noteAnswer(a) && l.pulsesCount(now, h) {
		l.countPulse(now, s.pulses.slowest().answered)
	}
	if s.short.needed.noteAnswer(a); l.unhindered(now, h) {
		l.moveDeadline(a.Sent)
	}
}

func (l *State) countPulse(now clock.Instant, sent Moment) {
	s := &l.session
	s.long.advance(sent.atMost(s.acked.add(l.pulsesFor())).add(l.terms.Fence()))
	s.renewAt = s.rest.postpone(now, sent.At, s.renewAt, l.terms.Renew)
}

// moveDeadline moves the deadline as far as both leases allow. The given moment must not lie in the future.
func (l *State) moveDeadline(now Moment) {
	s, to := &l.session, l.session.long
	if s.short.binds() {
		to = to.atMost(s.short.from(now, s.acked).add(l.terms.ShortFence()))
	}
	s.deadline.advance(to)
	l.goneBy = s.deadline.At
}

// When does the lease end? At Ends, or earlier if SawRecord says so.

// Valid reports whether the node may run distributed apps. The caller must have checked Ends first.
func (l *State) Valid(now clock.Instant) bool {
	return l.session.id != "" && now < l.session.deadline.At
}

// Deadline returns the deadline of the session. It is zero if there is none.
func (l *State) Deadline() Moment { return l.session.deadline }

// DeadlineByStore returns when the long lease would end without the pulses of a stall, or 0 if there is none.
func (l *State) DeadlineByStore() clock.Instant {
	return min(l.session.long.At, l.session.rest.fresh.Add(l.terms.Fence()))
}

// Ends returns when the lease runs out, by the boot clock or the wall clock, whichever is sooner.
// The boot clock stops while a virtual machine is paused, and only the wall clock is corrected later.
func (l *State) Ends(now Moment) clock.Instant {
	d := l.session.deadline
	if l.session.id == "" || d.At == 0 {
		return clock.Never
	}
	return min(d.At, now.At.Add(time.Duration(d.Wall-now.Wall)*time.Millisecond))
}

// RanOut is called when Ends has passed, before Lose or Lapse. It returns the cause in words.
func (l *State) RanOut(now clock.Instant, c Circumstances) string {
	l.goneBy = min(l.goneBy, now)
	l.noteStallGoesOn(now, c)
	return l.causeOfLoss(now, c)
}

// KillAt returns when the process must be killed from outside if its apps still run, or 0 if it never had a deadline.
// A node without a lease gets the time to freeze or kill them, or for cleanups that no longer need the node.
// Frozen apps do no harm, so their time only keeps them from lasting for ever.
func (l *State) KillAt(left Remains) clock.Instant {
	switch t := l.terms; {
	case l.goneBy == 0:
		return 0
	case l.Holder() != "":
		return l.goneBy.Add(t.Late)
	case left.freezing:
		return l.stillBy().Add(t.Late)
	case left.dying:
		return l.goneBy.Add(t.Late + t.Kill + t.Launch)
	case left.cleaning:
		return l.goneBy.Add(t.Late + t.Kill + t.Cleanup)
	default:
		return max(left.stillUntil, l.goneBy).Add(t.TTL)
	}
}
