package lease

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
)

// When may an app outlive the lease? The deadline ends the lease, but the session may go on: the lease has lapsed. The node
// freezes the apps that allow it, kills the others, and keeps renewing. A frozen app thaws after two acknowledged writes:
//
//  1. A renewal. Whoever ends a session writes its record, so nobody has ended this one.
//  2. Then the app's record, unchanged. Some waits after a loss of data end no session, but a successor writes this record.
//
// Everything else kills the app while it is frozen.

// reconnectMax is how long a node needs after a pause of the network until it can renew again.
const reconnectMax = 3 * time.Second

// regroupMax is how much longer stock NATS servers may need. TCP doubles the time between its repeats, so their routes stay
// silent for up to the length of the pause. A route closes after 90 s at most, and then the servers elect a leader.
const regroupMax = 45 * time.Second

// lapse is the latest lapse of a session.
type lapse struct {
	rev   policy.Revision // of the session's record at that time; 0: the lease has never lapsed
	cause string

	seen     policy.Revision // the latest revision of that record
	changes  int             // since the lapse
	futileAt clock.Instant
}

// Lapse ends the lease, and keeps the session. It follows RanOut. The caller must freeze or kill each app, and must
// ignore the answers to all earlier writes.
func (l *State) Lapse(now clock.Instant, cause string) {
	s := &l.session
	s.deadline, s.long, s.renewAt, s.stalledAt, s.lapse = Moment{}, Moment{}, now, 0, lapse{rev: s.rev, cause: cause, seen: s.rev}
}

// Lapsed reports whether the session waits for its first renewal after a lapse.
func (l *State) Lapsed() bool { return l.session.lapse.rev != 0 && l.session.deadline.At == 0 }

// FutileAt takes the revision of the session's record during a lapse. It returns when to give the session up, or 0.
// If renewals arrive but get no answer in time, nothing thaws, and nobody can expire the session either.
// One change proves nothing: it may be a write from before the pause.
func (l *State) FutileAt(now clock.Instant, rev policy.Revision) clock.Instant {
	if p := &l.session.lapse; rev > p.seen {
		if p.seen, p.changes = rev, p.changes+1; p.changes == 2 {
			p.futileAt = now.Add(l.terms.TTL)
		}
	}
	return l.session.lapse.futileAt
}

// LapseCause returns the argument of Lapse.
func (l *State) LapseCause() string { return l.session.lapse.cause }

// LapsedSince reports whether the lease has lapsed since the node wrote the slot in its current Session.
func (l *State) LapsedSince(s policy.Slot) bool { return l.session.lapse.rev >= max(s.SRev, 1) }

// Holder is like Session, but returns "" while the lease has lapsed. Other nodes must not count on this node then.
func (l *State) Holder() policy.Session {
	if l.Lapsed() {
		return ""
	}
	return l.session.id
}

// Frost is the freeze of one instance. The zero value belongs to an instance that runs. A kill does not change it.
type Frost struct {
	began    clock.Instant
	limit    time.Duration
	external bool // the store is on an external NATS
	still    bool // the kernel has confirmed the freeze
	proved   bool // the store has acknowledged the app's record since the latest lapse
}

// Holds reports whether the instance was told to freeze, and not to thaw.
func (f Frost) Holds() bool { return f.began != 0 }

// IsStill reports whether the instance certainly does nothing.
func (f Frost) IsStill() bool { return f.still }

// IsProved reports whether Prove was called since the latest lapse.
func (f Frost) IsProved() bool { return f.proved }

// Began returns when the instance was told to freeze.
func (f Frost) Began() clock.Instant { return f.began }

// Freeze is called at each lapse. It reports whether the instance must be told. A second lapse does not prolong a freeze.
func (f *Frost) Freeze(now clock.Instant, limit time.Duration, external bool) (begins bool) {
	if begins = !f.Holds(); begins {
		*f = Frost{began: now, limit: limit, external: external}
	}
	f.proved = false
	return begins
}

// Confirm is called when all processes of the instance stand still.
func (f *Frost) Confirm() { f.still = f.Holds() }

// Prove is called when the store has acknowledged the app's record. That write must have left after a renewal.
func (f *Frost) Prove() { f.proved = f.Holds() }

// endsAt leaves the store time to come back after a pause as long as the limit.
func (f Frost) endsAt() clock.Instant {
	at := f.began.Add(f.limit + reconnectMax)
	if f.external {
		return at.Add(min(f.limit, regroupMax))
	}
	return at
}

// stillBy returns when an instance must stand still.
func (l *State) stillBy() clock.Instant { return l.goneBy.Add(l.terms.StillWithin()) }

// KillsAt returns when a frozen instance must be killed, and why.
func (l *State) KillsAt(now clock.Instant, f Frost) (clock.Instant, string) {
	if !f.still && !l.Valid(now) {
		return l.stillBy(), "the lease ran out, and the app did not freeze in time"
	}
	return f.endsAt(), fmt.Sprintf("the lease ran out, and the app may be frozen for only %v (freeze)", f.limit)
}

// Claim is what the node knows of the claim of a frozen instance.
type Claim struct {
	InRecord bool         // the app's record has this claim
	Epoch    policy.Epoch // of the claim
	Highest  policy.Epoch // in any record or heartbeat
}

// Doom returns why a frozen instance may have a successor, or "".
func (l *State) Doom(c Claim) string {
	switch {
	case l.session.bucketGone:
		return "the store has lost records while the app was frozen"
	case !c.InRecord:
		return "its record has lost the claim while the app was frozen"
	case c.Highest > c.Epoch:
		return "it got a higher epoch while it was frozen"
	}
	return ""
}

// MayThaw reports whether an instance without a Doom may run again. The caller must first pass KillAt on to the warden and the kernel.
func (l *State) MayThaw(now clock.Instant, f Frost, h Hindrances) bool {
	return f.still && f.proved && l.Valid(now) && h == Hindrances{}
}

// Remains sums up the instances of a node without a lease.
type Remains struct {
	freezing, dying, cleaning bool
	stillUntil                clock.Instant
}

// Add adds an instance. detached says that only its cleanup is left, and that the cleanup no longer needs the node.
func (r *Remains) Add(f Frost, killed, detached bool) {
	switch {
	case f.still:
		r.stillUntil = max(r.stillUntil, f.endsAt())
	case detached:
		r.cleaning = true
	case killed:
		r.dying = true
	default:
		r.freezing = true
	}
}

// UnnoticedPause returns the longest pause of the network in which no lease runs out. TCP repeats a lost packet
// at growing intervals, so that is only a part of the time until the deadline.
func UnnoticedPause(t policy.Lease) time.Duration {
	return (t.ShortFence() * 4 / 7).Truncate(100 * time.Millisecond)
}
