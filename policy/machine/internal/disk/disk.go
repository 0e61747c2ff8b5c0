// Package disk knows what a node must remember over restarts (memory.go), and how much of that is on disk. It decides when
// the state file is written, and whether the disk works. It does no I/O.
package disk

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
)

// State is the disk memory of one node. Only one write is unanswered at a time, and each has the whole memory.
type State struct {
	ttl     time.Duration // this node's lease; a write that takes longer is slow
	wanted  Memory        // what should be on disk
	durable Memory        // what is on disk

	due        bool          // a write is needed
	deferredTo clock.Instant // not 0: there are changes that can wait until this time
	notBefore  clock.Instant
	open       write

	slow     bool          // the last write took longer than a lease
	broken   bool          // the last write has failed
	brokenAt clock.Instant // if broken: when the first write failed
}

// write is a write without an answer.
type write struct {
	id      uint64 // 0: there is none
	sent    clock.Instant
	content Memory
}

// Pauses after a failed write, and after a slow one. The next write then shows whether the disk works again.
const (
	RetryAfterFailure = 500 * time.Millisecond
	retryAfterSlow    = 10 * time.Second
)

// patience is how long writes may fail before the node reports that it can't start distributed apps.
const patience = time.Second

// New takes what the node has read from its disk, and the length of its lease.
func New(read Memory, ttl time.Duration) State {
	return State{ttl: ttl, wanted: read.clone(), durable: read}
}

// FlushAt returns when Flush must be called for changes that could wait, or clock.Never.
func (s *State) FlushAt() clock.Instant {
	if s.due || s.deferredTo == 0 {
		return clock.Never
	}
	return s.deferredTo
}

// Flush asks for a write, even if nothing has changed.
func (s *State) Flush() { s.due = true }

// WriteAt returns when BeginWrite must be called, or clock.Never.
func (s *State) WriteAt() clock.Instant {
	if !s.due || s.open.id != 0 {
		return clock.Never
	}
	return s.notBefore
}

// BeginWrite returns the content for the write with the given id. seq is the highest revision seen in the bucket.
func (s *State) BeginWrite(now clock.Instant, id uint64, seq policy.Revision) Memory {
	s.due, s.deferredTo, s.open = false, 0, write{id, now, s.wanted.clone()}
	s.open.content.Seq = seq
	return s.open.content
}

// Awaits reports whether this is the id of the unanswered write.
func (s *State) Awaits(id uint64) bool { return id != 0 && id == s.open.id }

// EndWrite takes the answer to that write. It reports whether the health of the disk has changed.
func (s *State) EndWrite(now clock.Instant, ok bool) (changed bool) {
	slow := ok && now.Sub(s.open.sent) > s.ttl
	changed = slow != s.slow || ok == s.broken
	if ok {
		s.durable = s.open.content
	} else if !s.broken {
		s.brokenAt = now
	}
	s.open, s.slow, s.broken = write{}, slow, !ok
	if s.broken {
		s.due, s.notBefore = true, now.Add(RetryAfterFailure)
	} else if s.slow {
		s.due, s.notBefore = true, now.Add(retryAfterSlow)
	}
	return changed
}

// Broken reports whether the last write has failed.
func (s *State) Broken() bool { return s.broken }

// GiveUpAt returns when writes will have failed for too long, or clock.Never.
func (s *State) GiveUpAt() clock.Instant {
	if !s.broken {
		return clock.Never
	}
	return s.brokenAt.Add(patience)
}

// StuckAt returns from when on the present or the last write has taken longer than a lease, or clock.Never.
func (s *State) StuckAt() clock.Instant {
	switch {
	case s.slow:
		return 0
	case s.open.id != 0:
		return s.open.sent.Add(s.ttl)
	}
	return clock.Never
}
