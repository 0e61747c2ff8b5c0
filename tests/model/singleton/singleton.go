// Package singleton models rules 1 to 7 and 9 of docs/dev/singleton.md: two candidates share one record, and the
// bucket is lost once. Or the power fails once: the number of the bucket then stands for the term, and any record of
// the first term may remain.
//
// Time passes in ticks, and any number of steps may happen between two ticks. So a candidate may be frozen or cut
// off at any moment. The store may apply a write at any later time, also in the new bucket.
//
// Revisions are not numbers. The state only says whether a remembered revision is the latest one. The new bucket
// may reuse a remembered revision of the old bucket. Epochs are left out, so an owner replaces every doubtful record.
package singleton

import "github.com/regent/regent/tests/model"

// Flaw is a wrong version of the protocol.
type Flaw string

// The flaws that the model must detect. The number is the rule.
const (
	NoCompare      Flaw = "1: a write is no compare-and-set"
	NoBucketName   Flaw = "1: a record from another bucket is not doubtful"
	ClaimsOwned    Flaw = "2: an owned record is claimed before a lease has passed"
	ClaimsDoubtful Flaw = "2: a doubtful record without an owner is claimed at once"
	ClaimsYoung    Flaw = "3: a candidate claims in a young bucket"
	StartsUnread   Flaw = "4: the acknowledgement of a claim starts the command"
	CountsFromAck  Flaw = "5: the deadline counts from the acknowledgement"
	ReplacesLate   Flaw = "6: an owner replaces a doubtful record after its deadline, and runs again"
	FreesEarly     Flaw = "7: the owner frees the record while the command runs"
	FreesDoubtful  Flaw = "7: the owner frees a doubtful record"

	IgnoresRestart  Flaw = "9: a candidate claims in a young term"
	TrustsLateWrite Flaw = "9: a late write of the first term is claimed at once"
	StartsInNewTerm Flaw = "9: a claim of the first term starts the command"
	FreesInNewTerm  Flaw = "9: a release names the present term"
)

const (
	lease     = 2 // ticks
	oldBucket = 1 // the number of the first bucket
)

// Model is the protocol, with at most one flaw.
type Model struct {
	Flaw       Flaw
	PowerFails bool
}

type record struct {
	bucket int8 // that the writer meant; 0: there is no record
	owner  int8 // 1 + the index of a candidate; 0: free
	former bool // the owner has made another claim since
}

// revision says how a remembered revision relates to the store.
type revision int8

const (
	outdated revision = iota
	latest
	none     // the key did not exist
	reusable // from the lost bucket
)

type write struct {
	record
	expect revision
}

type phase int8

const (
	standby phase = iota
	unconfirmed
	running
	releasing
)

type request int8

const (
	idle request = iota
	sent
	applied // the acknowledgement is under way
)

type candidate struct {
	phase phase
	left  int8 // ticks until the deadline

	bucket int8 // 0: the candidate must read before it writes
	view   record
	rev    revision
	wait   int8 // ticks until it may claim

	request request
	write   write
	grants  int8 // the value of left if the write is acknowledged
}

// State is the state of the store and the candidates.
type State struct {
	bucket, age int8
	recent      int8 // ticks until a late write of the first term is one lease old
	record      record
	candidates  [2]candidate
	late        write // its writer has given up; at most one at a time; bucket 0: none
}

// First implements model.System.
func (*Model) First() State { return State{bucket: oldBucket, age: lease} }

// Next implements model.System.
func (m *Model) Next(s *State, steps *model.Steps[State]) {
	to := steps.Add(s, true, "a tick passes")
	to.age, to.recent = min(to.age+1, lease), max(to.recent-1, 0)
	for i := range to.candidates {
		c := &to.candidates[i]
		c.left, c.wait, c.grants = max(c.left-1, 0), max(c.wait-1, 0), max(c.grants-1, 0)
	}
	if s.bucket == oldBucket {
		for _, r := range m.remains() {
			to := steps.Add(s, false, "the store loses its writes, and has owner %d of bucket %d", r.owner, r.bucket)
			to.bucket, to.age, to.record = oldBucket+1, 0, r
			for _, rev := range to.revisions() {
				if *rev == latest {
					*rev = reusable
				}
			}
		}
	}
	for i, rev := range s.revisions() {
		if *rev == reusable && s.record.bucket != 0 {
			*steps.Add(s, false, "the record has a revision that the old bucket had too").revisions()[i] = latest
		}
	}
	if s.late.bucket != 0 && m.accepts(s, s.late) {
		to := steps.Add(s, false, "the store applies a late write")
		m.store(to, s.late.record)
		to.late = write{}
	}
	for i := range s.candidates {
		m.act(s, int8(i), steps)
	}
	if m.Flaw != NoCompare {
		for to := range steps.All {
			to.forget()
		}
	}
}

// remains returns the records that the store may have after its loss.
func (m *Model) remains() []record {
	if !m.PowerFails {
		return []record{{}}
	}
	return []record{{}, {oldBucket, 0, false}, {oldBucket, 1, false}, {oldBucket, 1, true}, {oldBucket, 2, false}, {oldBucket, 2, true}}
}

// forget clears what has no effect any more. That merges many states.
func (s *State) forget() {
	if s.late.expect == outdated {
		s.late = write{}
	}
	for i := range s.candidates {
		c := &s.candidates[i]
		if c.request == sent && c.write.expect == outdated {
			c.request, c.write = idle, write{}
		}
		if c.request != idle {
			c.rev = outdated
		}
		if c.request == idle || c.phase != running {
			c.grants = 0
		}
		if c.rev == outdated {
			c.view, c.wait = record{}, 0
		}
		if c.rev == outdated && c.phase != unconfirmed && c.request == idle {
			c.bucket = 0
		}
	}
}

func (s *State) revisions() [5]*revision {
	a, b := &s.candidates[0], &s.candidates[1]
	return [...]*revision{&a.rev, &a.write.expect, &b.rev, &b.write.expect, &s.late.expect}
}

func (m *Model) accepts(s *State, w write) bool {
	return w.expect == latest || w.expect == none && s.record.bucket == 0 || m.Flaw == NoCompare
}

func (m *Model) store(s *State, r record) {
	if s.record, s.recent = r, 0; m.PowerFails && r.bucket != s.bucket && m.Flaw != TrustsLateWrite {
		s.recent = lease
	}
	for _, rev := range s.revisions() {
		if *rev == latest {
			*rev = outdated
		}
	}
}

func (m *Model) doubtful(c *candidate) bool {
	if c.view.bucket == 0 {
		return c.phase != standby // the record has vanished
	}
	return c.view.bucket != c.bucket && m.Flaw != NoBucketName
}

func (m *Model) act(s *State, i int8, steps *model.Steps[State]) {
	c, self := &s.candidates[i], i+1
	step := func(fair bool, words string) (*State, *candidate) {
		to := steps.Add(s, fair, "c%d %s", self, words)
		return to, &to.candidates[i]
	}
	send := func(words string, owner int8) (*State, *candidate) {
		to, n := step(true, words)
		n.request, n.write, n.grants = sent, write{record{bucket: c.bucket, owner: owner}, c.rev}, lease
		return to, n
	}
	if c.phase == running {
		_, n := step(c.left == 0, "learns that its command is gone")
		n.phase, n.left = releasing, 0
	}
	if c.request != idle {
		m.exchange(s, c, step)
		return
	}
	_, n := step(true, "reads the record and the identity")
	m.read(s, n, self)
	owns, doubtful := c.view == record{bucket: c.view.bucket, owner: self}, m.doubtful(c)
	switch {
	case c.rev == outdated && m.Flaw != NoCompare: // the store would refuse each write
	case c.phase == standby && c.bucket != 0 && c.wait == 0:
		to, n := send("claims", self)
		for _, r := range [...]*record{&to.record, &to.late.record, &to.candidates[0].view, &to.candidates[1].view} {
			r.former = r.former || r.owner == self
		}
		n.phase, n.left = unconfirmed, lease
	case c.phase == running && (owns || doubtful) && (c.left > 0 || doubtful && m.Flaw == ReplacesLate):
		send("renews", self)
		if m.Flaw == FreesEarly {
			send("frees the record", 0)
		}
	case c.phase == releasing && owns && (!doubtful || m.Flaw == FreesDoubtful || m.Flaw == FreesInNewTerm):
		send("frees the record", 0)
	case c.phase == releasing && owns && m.PowerFails:
		_, n := send("frees the record of the first term", 0)
		n.write.bucket = c.view.bucket
	}
	if c.phase == releasing {
		_, n := step(true, "stands by again")
		n.phase, n.rev = standby, outdated
	}
}

// exchange adds the steps of a write that is under way.
func (m *Model) exchange(s *State, c *candidate, step func(bool, string) (*State, *candidate)) {
	finish := func(n *candidate) { n.request, n.write, n.grants = idle, write{}, 0 }
	_, n := step(true, "gets a refusal, or no answer")
	finish(n)
	n.rev = outdated
	if c.request == sent {
		if m.accepts(s, c.write) {
			to, n := step(true, "has its write applied")
			m.store(to, c.write.record)
			n.request, n.write.expect = applied, latest
		}
		if s.late.bucket == 0 && c.write.expect != outdated {
			to, n := step(false, "gives up a write that is still under way")
			to.late, n.rev = c.write, outdated
			finish(n)
		}
		return
	}
	_, n = step(true, "gets the acknowledgement")
	n.view, n.rev = c.write.record, c.write.expect
	switch {
	case c.phase == unconfirmed && m.Flaw == StartsUnread:
		n.phase = running
	case c.phase != running || c.write.owner == 0 || c.left == 0 && m.Flaw != ReplacesLate:
	case m.Flaw == CountsFromAck:
		n.left = lease
	case m.Flaw == ReplacesLate:
		n.left = max(c.grants, c.left)
	default:
		n.left = c.grants
	}
	finish(n)
}

// read updates the view. The worst case is a new candidate, so a standby remembers nothing of the lost bucket.
func (m *Model) read(s *State, c *candidate, self int8) {
	unchanged := c.bucket == s.bucket && c.view == s.record && (c.rev == latest || c.rev == none)
	claimedIn := c.bucket
	c.bucket, c.view, c.rev = s.bucket, s.record, latest
	if s.record.bucket == 0 {
		c.rev = none
	}
	owns, doubtful := c.view == record{bucket: c.view.bucket, owner: self}, m.doubtful(c)
	switch {
	case c.phase == unconfirmed && owns && (!doubtful && claimedIn == s.bucket || m.Flaw == StartsInNewTerm):
		c.phase = running
	case c.phase == unconfirmed, c.phase == running && !owns && !doubtful:
		c.phase, c.left = releasing, 0
	case c.phase != standby || unchanged:
	case c.view.owner != 0 && m.Flaw == ClaimsOwned:
		c.wait = lease - 1
	case c.view.owner != 0, doubtful && m.Flaw != ClaimsDoubtful && !m.PowerFails:
		c.wait = lease
	case m.Flaw == ClaimsYoung, m.Flaw == IgnoresRestart, m.PowerFails && c.view.bucket == s.bucket:
		c.wait = 0
	default:
		c.wait = max(lease-s.age, s.recent)
	}
}

func (c *candidate) runs() bool { return c.phase == running && c.left > 0 }

// Broken implements model.System.
func (*Model) Broken(s *State) string {
	if s.candidates[0].runs() && s.candidates[1].runs() {
		return "two copies run"
	}
	return ""
}

// Settled implements model.System.
func (*Model) Settled(s *State) bool { return s.candidates[0].runs() || s.candidates[1].runs() }
