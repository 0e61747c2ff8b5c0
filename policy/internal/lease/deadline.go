package lease

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/internal/clock"
	"github.com/regent/regent/policy/node"
)

// What moves the deadline? It lies Lease.Fence after the sending of the later of these:
//
//   - a registration or renewal that the store has acknowledged (Renewed);
//   - a pulse that all witnesses have answered (Answered), or that needs no witness (Pulse). Pulses count only for
//     Lease.PulsesFor after that renewal, and only while pulsesCount holds.
//
// The time of an answer never counts, because other nodes may have begun their wait before it.

// Moment is one time on both clocks of this host.
type Moment struct {
	At   clock.Instant
	Wall int64 // Unix milliseconds
}

func (t Moment) add(d time.Duration) Moment { return Moment{t.At.Add(d), t.Wall + d.Milliseconds()} }

// Renewal is an acknowledged registration or renewal.
type Renewal struct {
	Sent           Moment // of the first attempt
	Rev            policy.Revision
	ViaOtherServer bool
}

// Renewed takes the acknowledgement of the latest write of the present session.
func (l *State) Renewed(now clock.Instant, r Renewal) {
	s := &l.session
	if s.deadline.At == 0 || now > s.renewAt.Add(l.terms.Suspicion()) {
		l.troubleAt = now
	}
	s.rev, s.acked, s.viaOtherServer, s.renewAt = r.Rev, r.Sent, r.ViaOtherServer, r.Sent.At.Add(l.terms.Renew)
	s.pulses.noteAcknowledged()
	l.moveDeadline(r.Sent)
}

// Refused is called if the store has refused a renewal that expected this revision. It may have lost the session.
func (l *State) Refused(expected policy.Revision) { l.session.pulses.refused = expected }

// Hindrances are the facts outside the lease that keep pulses from counting.
type Hindrances struct {
	Done         bool // the node stops, and its apps are gone
	MaybeSetBack bool // the store may have been rolled back
	Unreadable   bool // the session's record can't be read
}

// pulsesCount reports whether pulses may move the deadline now. Only the store gives a session its first deadline.
func (l *State) pulsesCount(now clock.Instant, h Hindrances) bool {
	s := &l.session
	return l.Valid(now) && s.pulses.count && s.pulses.refused != s.rev && !s.bucketGone && h == Hindrances{}
}

// Pulse is called at PulseAt. It returns the witnesses to which the caller must send a pulse.
func (l *State) Pulse(now Moment, h Hindrances) (to []node.Name) {
	p := &l.session.pulses
	if p.sentAt = now.At; !l.pulsesCount(now.At, h) {
		return nil
	}
	for _, w := range p.needed {
		to = append(to, w.Name)
	}
	if l.askedAt = now.At; len(to) == 0 {
		l.countPulse(now)
	}
	return to
}

// Answer is the answer of a witness to a pulse.
type Answer struct {
	Session policy.Session
	Witness policy.DiskID
	Sent    Moment // of the pulse
}

// Answered takes any answer, also a late or repeated one.
func (l *State) Answered(now clock.Instant, a Answer, h Hindrances) {
	if s := &l.session; a.Session == s.id && s.pulses.noteAnswer(a) && l.pulsesCount(now, h) {
		l.countPulse(s.pulses.slowest().answered)
	}
}

func (l *State) countPulse(sent Moment) {
	limit := l.session.acked.add(l.terms.PulsesFor())
	l.moveDeadline(Moment{min(sent.At, limit.At), min(sent.Wall, limit.Wall)})
}

func (l *State) moveDeadline(sent Moment) {
	if to := sent.add(l.terms.Fence()); to.At >= l.session.deadline.At {
		l.session.deadline, l.goneBy = to, to.At
	}
}

// When does the lease end? At Ends, or earlier if SawRecord says so.

// Valid reports whether the node may run distributed apps. The caller must have checked Ends first.
func (l *State) Valid(now clock.Instant) bool {
	return l.session.id != "" && now < l.session.deadline.At
}

// Deadline returns the deadline of the session. It is zero if there is none.
func (l *State) Deadline() Moment { return l.session.deadline }

// DeadlineByStore returns the deadline that the session would have without pulses, or 0 if it has none.
func (l *State) DeadlineByStore() clock.Instant {
	return min(l.session.deadline.At, l.session.acked.At.Add(l.terms.Fence()))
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

// RanOut is called when Ends has passed, before Lose. It returns the cause in words.
func (l *State) RanOut(now clock.Instant, c Circumstances) string {
	l.goneBy = min(l.goneBy, now)
	l.noteStallGoesOn(now, c)
	return l.causeOfLoss(now, c)
}

// KillAt returns when the process must be killed from outside if its apps still run, or 0 if it never had a deadline.
// A node that has given its session up gets the time to kill them, or for cleanups that no longer need the node.
func (l *State) KillAt(onlyCleanupsLeft bool) clock.Instant {
	switch t := l.terms; {
	case l.goneBy == 0:
		return 0
	case l.session.id != "":
		return l.goneBy.Add(t.Late)
	case onlyCleanupsLeft:
		return l.goneBy.Add(t.Late + t.Kill + t.Cleanup)
	default:
		return l.goneBy.Add(t.Late + t.Kill + t.Launch)
	}
}
