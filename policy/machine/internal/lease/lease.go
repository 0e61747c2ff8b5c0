// Package lease knows until when this node may run distributed apps, and when it may end the lease of another node.
//
//   - lease.go: the session begins, follows its record, and ends.
//   - deadline.go: what moves the deadline, and when the lease ends. No other file moves it.
//   - frost.go: when an app is frozen instead of killed, and when it thaws.
//   - pulse.go: who must answer this node's pulses, and when it sends them.
//   - rest.go: when a pulse replaces a renewal.
//   - short.go: how this node keeps a short lease.
//   - witness.go: the leases of other nodes.
//   - pair.go: their short leases.
//   - headstart.go: their time to return after a pause of the network.
//   - stall.go: what the operator hears of a stall. No rule of safety reads it.
//
// The durations are in policy.Lease.
package lease

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
)

// State is the lease of one node process. A copy shares nothing that the original changes in place.
type State struct {
	terms   policy.Lease
	session session

	// These fields outlast a session.
	latest     policy.Session
	writes     uint64 // of the session record
	lost       bool
	goneBy     clock.Instant // when the apps of the latest session must be gone
	troubleAt  clock.Instant
	stall      lastingStall
	longest    time.Duration
	askedAt    clock.Instant // when this node last sent a pulse
	answeredAt clock.Instant // when this node last answered a pulse

	allNew       bool // see Surroundings
	stallEndedAt clock.Instant
	headStart    headStart
}

// session is this node's own session. It becomes valid when the store acknowledges its registration or a renewal.
type session struct {
	id             policy.Session // empty: none
	began          clock.Instant
	rev            policy.Revision
	firstRev       policy.Revision
	ackedRev       policy.Revision
	deadline       Moment // zero: none yet
	long           Moment // the deadline by the long lease alone
	acked          Moment // when the last acknowledged renewal was sent
	renewAt        clock.Instant
	bucketGone     bool
	viaOtherServer bool
	pulses         pulses
	rest           rest
	short          short
	lapse          lapse
	stalledAt      clock.Instant // since when a renewal is overdue; 0: none is
}

// New returns a State without a session. longest is the longest lease that the node remembers of any node.
func New(terms policy.Lease, longest time.Duration) State {
	return State{terms: terms, longest: max(terms.TTL, longest)}
}

// Begin starts a session whose registration is in the store. It has no deadline until Renewed is called.
func (l *State) Begin(now clock.Instant, id policy.Session, rev policy.Revision) {
	l.latest = id
	l.session = session{id: id, rev: rev, firstRev: rev, began: now, pulses: l.session.pulses, short: l.session.short}
}

// Close ends the session of a node that stops.
func (l *State) Close() { l.session = session{} }

// Lose ends a session that has run out, or that others have ended. The caller must kill the apps.
func (l *State) Lose() { l.session, l.lost = session{}, true }

// BucketReplaced is called when the store has lost data. The session can't be renewed, and ends at its deadline.
func (l *State) BucketReplaced() {
	if l.session.id != "" && l.session.deadline.At == 0 && !l.Lapsed() {
		l.Close() // a session that was never renewed has no apps
	}
	l.session.bucketGone = l.session.id != ""
}

// SawRecord takes a new value of this node's session record. It reports whether others have ended the session.
func (l *State) SawRecord(rec *policy.SessionRecord, rev policy.Revision) (ended bool) {
	switch s := &l.session; {
	case s.id == "" || s.bucketGone || rec.Session == s.id && rec.State == policy.SessionClosed:
		return false // there is no session in this bucket, or this node has closed the session itself
	case rec.Session == s.id && !rec.State.Over():
		s.rev = rev
		return false
	default:
		return rev >= s.rev // equal revisions mean that the store was rolled back and reused one
	}
}

// SawDamage is called for an unusable value of that record. A renewal repairs it at once.
func (l *State) SawDamage(now clock.Instant, rev policy.Revision) {
	l.session.rev, l.session.renewAt = rev, now
}

// NextWrite returns the number for a new write of that record.
func (l *State) NextWrite() uint64 {
	l.writes++
	return l.writes
}

// SlowDown follows Renewed. The node renews less often, so that a slow store can answer all nodes in time.
func (l *State) SlowDown(took time.Duration) {
	l.session.renewAt = l.session.acked.At.Add(min(3*took, l.terms.Fence()/2))
}

// ExpectInMirror notes the revision of an acknowledged renewal. It returns that of the one before, or 0.
func (l *State) ExpectInMirror(rev policy.Revision) (before policy.Revision) {
	before, l.session.ackedRev = l.session.ackedRev, rev
	return before
}

// MirrorReturned is called when the node's copy of the records is current again.
func (l *State) MirrorReturned(now clock.Instant) { l.troubleAt = now }

// Session returns the ID of the session, or "". The session need not be Valid.
func (l *State) Session() policy.Session { return l.session.id }

// LatestSession is like Session, but also names a session that has ended.
func (l *State) LatestSession() policy.Session { return l.latest }

// Began returns when the session was registered, or renewed after a lapse.
func (l *State) Began() clock.Instant { return l.session.began }

// FirstRev returns the revision of the registration.
func (l *State) FirstRev() policy.Revision { return l.session.firstRev }

// Rev returns the revision that the next renewal expects.
func (l *State) Rev() policy.Revision { return l.session.rev }

// RenewAt returns when that renewal is due.
func (l *State) RenewAt() clock.Instant { return l.session.renewAt }

// Writes returns the last result of NextWrite.
func (l *State) Writes() uint64 { return l.writes }

// BucketGone reports whether the session is from before BucketReplaced.
func (l *State) BucketGone() bool { return l.session.bucketGone }

// EverLost reports whether this process has lost a session.
func (l *State) EverLost() bool { return l.lost }

// TroubleAt returns when this node last came back from a late renewal or a lost mirror.
func (l *State) TroubleAt() clock.Instant { return l.troubleAt }

// ViaOtherServer reports whether the last renewal went through another server than usual. All requests then do.
func (l *State) ViaOtherServer() bool { return l.session.viaOtherServer }

// Bypasses reports whether such a renewal is missing in the mirror, which the usual server feeds.
func (l *State) Bypasses(mirror policy.Revision) bool {
	return l.session.viaOtherServer && mirror < l.session.ackedRev
}
