package lease

import (
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
)

// When do two witnesses end the short lease of another node? One has been silent for that lease, asks the others, and is
// still silent when one of them agrees. That one has been silent for the lease before its reply.
// So one whole lease lacks the answers of both, and the node's deadline has passed.

// Pair is the search of a witness for a second one, about one other node.
type Pair struct {
	askAt  clock.Instant
	agreed clock.Instant // when the latest question was sent to which another witness has agreed
}

// PairLease returns for how long this node must be silent before it asks. It is never shorter than this node's own short
// lease. The result is 0 if this node must not ask.
func (l *State) PairLease(rec *policy.SessionRecord, own policy.DiskID) time.Duration {
	if rec.Pair <= 0 || l.terms.Short == 0 || !MayPair(rec, own) {
		return 0
	}
	return max(l.terms.Short, time.Duration(rec.Pair))
}

// MayPair reports whether the record names this witness, and not as the data directory of its own node.
func MayPair(rec *policy.SessionRecord, id policy.DiskID) bool {
	return slices.Index(strings.Fields(rec.Witnesses), string(id)) > 0
}

// Ask reports whether a question is due, and when the next one is.
func (p *Pair) Ask(now clock.Instant, t policy.Lease) (due bool, next clock.Instant) {
	if due = now >= p.askAt; due {
		p.askAt = now.Add(shortInterval(t) / 2)
	}
	return due, p.askAt
}

// Agreed takes the reply of another witness to the question that this process has sent at the given time.
func (p *Pair) Agreed(rec *policy.SessionRecord, witness policy.DiskID, asked clock.Instant) {
	if rec != nil && MayPair(rec, witness) {
		p.agreed = max(p.agreed, asked)
	}
}

// Ended reports whether the session may be expired. over is when this node's own silence has reached the PairLease.
// Each answer to a pulse and each renewal moves that time, and so cancels all earlier questions.
func (p *Pair) Ended(over clock.Instant) bool { return p.agreed >= over }
