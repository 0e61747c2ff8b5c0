package lease

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
)

// When may a node skip a renewal? While all is well, it sends a pulse shortly before each one. If all witnesses answer
// in time, the node rests: it postpones the renewal. That spares the disks, and changes no rule of safety.
// If an answer is missing, the renewal leaves Lease.Renew after the last good pulse, and so has its usual time.

// Consent says whether a node lets the others rest. Older versions give none.
type Consent string

// The values of Consent.
const (
	MayRest   Consent = "yes"
	MustRenew Consent = "no"
	SawStall  Consent = "stall" // like MustRenew; the node reports that stall
)

// Surroundings is what a node knows when a pulse is due.
type Surroundings struct {
	Hindrances
	Panel  Panel
	Idle   bool            // all nodes consent to a rest, and this node waits for no answer of the store
	AllNew bool            // every known node, up or not, is of a version that can rest
	Mirror policy.Revision // of this node
	Newest policy.Revision // of any node's mirror
}

// rest is the time since the last acknowledged renewal.
type rest struct {
	fresh clock.Instant   // when that renewal was sent, or the last pulse that has replaced one
	until clock.Instant   // no renewal is postponed beyond this
	pulse clock.Instant   // the pulse that may replace the next renewal; 0: none
	known policy.Revision // Surroundings.Newest at the previous pulse
}

// restShare is the part of Lease.Grace that a rest may use up. The remainder is for a stall.
const restShare = 8

// pulsesFor returns for how long after a renewal a pulse counts. After a loss of data, version 0.2.0 waits by its own
// Grace, which lacks the share of the rest. Such a node is refused, but nobody can keep it from claiming an app.
func (l *State) pulsesFor() time.Duration {
	d := l.terms.PulsesFor()
	if !l.allNew {
		d -= d / restShare
	}
	return d
}

func newRest(renewed clock.Instant, t policy.Lease) rest {
	return rest{fresh: renewed, until: renewed.Add(t.Grace / restShare)}
}

// pulseAt returns when to send the pulse that may replace a renewal.
func (r *rest) pulseAt(renewAt, lastPulse clock.Instant, renew time.Duration) clock.Instant {
	if at := renewAt.Add(-renew / 5); lastPulse < at && renewAt < r.until {
		return at
	}
	return clock.Never
}

// try reports whether a pulse that leaves now may replace the next renewal. A mirror that stays behind
// has missed a change, and only the next write would show the gap.
func (r *rest) try(now, renewAt clock.Instant, around Surroundings) bool {
	current := around.Mirror >= r.known
	r.known, r.pulse = around.Newest, 0
	if around.Idle && current && now < renewAt {
		r.pulse = now
	}
	return r.pulse != 0
}

// postpone takes a pulse that all witnesses have answered. It returns when the next renewal is due.
func (r *rest) postpone(now, sent, renewAt clock.Instant, renew time.Duration) clock.Instant {
	if r.pulse == 0 || sent != r.pulse || now >= renewAt {
		return renewAt
	}
	r.fresh = sent
	return max(renewAt, min(sent.Add(renew), r.until))
}

// EndRest makes a postponed renewal due. It reports whether the node has skipped one since the last acknowledged renewal.
func (l *State) EndRest(now clock.Instant) (skipped bool) {
	s := &l.session
	if skipped = s.rest.fresh > s.acked.At && now > s.acked.At.Add(l.terms.Renew); skipped {
		s.renewAt = min(s.renewAt, now)
	}
	return skipped
}

// CalmBy returns until when a node that waits for the end of all pulses must let nobody rest. Nobody becomes calm while a node rests.
func (l *State) CalmBy(from clock.Instant) clock.Instant { return from.Add(2 * l.longest) }

// Consent returns what this node's heartbeats say. well is false if it sees trouble outside the lease.
func (l *State) Consent(now clock.Instant, well bool) Consent {
	switch {
	case l.session.stalledAt != 0 || l.mayLast(l.stallEndedAt, now):
		return SawStall
	case !well:
		return MustRenew
	}
	return MayRest
}
