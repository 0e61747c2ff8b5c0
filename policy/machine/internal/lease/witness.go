package lease

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
)

// When is the lease of another node over? Only its witnesses may expire a session after the usual lease: a witness
// knows that it has answered nothing. All other nodes wait Lease.Grace longer.

// Of returns the usual lease of another node's session. It is never shorter than this node's own.
func (l *State) Of(rec *policy.SessionRecord) time.Duration { return max(l.terms.TTL, rec.Lease()) }

// ExpiresAt returns when this node may expire a session whose record has not changed since the given time. answered is
// the last time at which a process with this node's data directory may have answered a pulse of that session.
// It is enough that one of the results has passed. They are equal if this node is no witness.
func (l *State) ExpiresAt(rec *policy.SessionRecord, own policy.DiskID, since, answered clock.Instant) (asWitness, asAnyNode clock.Instant) {
	at := since.Add(max(l.Of(rec), time.Duration(rec.TTL)))
	if rec.HasWitness(own) {
		return max(since, answered).Add(l.Of(rec)), at
	}
	return at, at
}

// Copy is a voter that runs on a copy of its data directory.
type Copy struct {
	Of    policy.DiskID
	Since clock.Instant // its process has run at least since then
}

// ExpiresByCopies is like ExpiresAt for a session whose witnesses have moved to copies of their directories. It returns clock.Never
// unless that is true of most voters. A pulse would need the answers of all their originals, and those would be a second cluster.
func (l *State) ExpiresByCopies(rec *policy.SessionRecord, since clock.Instant, copies []Copy, voters int) clock.Instant {
	moved := 0
	for _, c := range copies {
		if rec.HasWitness(c.Of) {
			moved, since = moved+1, max(since, c.Since)
		}
	}
	if 2*moved <= voters {
		return clock.Never
	}
	return since.Add(l.Of(rec))
}

// SawLease notes the lease of some node, without Lease.Grace.
func (l *State) SawLease(ttl time.Duration) { l.longest = max(l.longest, ttl) }

// Longest returns the longest lease of any node, this one's included.
func (l *State) Longest() time.Duration { return l.longest }

// Quarantine returns how long to wait after a bucket or record is lost. After that time, every instance
// that ran under the lost data has ended, unless pulses keep it alive.
func (l *State) Quarantine() time.Duration { return l.longest + l.terms.LongestFence() }

// Witnessed is called when this node answers a pulse.
func (l *State) Witnessed(now clock.Instant) { l.answeredAt = now }

// Asks reports whether a lease may still rest on a pulse that this node has sent.
func (l *State) Asks(now clock.Instant) bool { return l.mayLast(l.askedAt, now) }

// Answers reports whether a lease may still rest on an answer of this node.
func (l *State) Answers(now clock.Instant) bool { return l.mayLast(l.answeredAt, now) }

func (l *State) mayLast(from, now clock.Instant) bool { return from != 0 && now.Sub(from) < l.longest }
