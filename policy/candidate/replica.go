package candidate

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
)

// Replica is one process of a Go program with a regent.Cluster on its own connection. It has one candidate for each function.
// These candidates read one another's state, so the caller must step only one of them at a time.
type Replica struct {
	id         ReplicaID
	self       string
	names      []policy.App // sorted
	candidates map[policy.App]*Machine
}

// ReplicaID tells replicas apart, even if they have the same name.
type ReplicaID struct {
	Began policy.Time  `json:"began"` // by its own clock. So all replicas agree on who is the youngest, even if a clock is wrong
	Nonce policy.Nonce `json:"nonce"`
}

func (id ReplicaID) isSet() bool { return id.Nonce != "" }

// youngestFirst orders replicas.
func youngestFirst(a, b ReplicaID) int {
	return cmp.Or(cmp.Compare(b.Began, a.Began), cmp.Compare(a.Nonce, b.Nonce))
}

// NewReplica returns a replica with these functions. self is the field Self of its program. Put the result into the Config of each candidate.
func NewReplica(id ReplicaID, self string, names []policy.App) *Replica {
	return &Replica{id: id, self: self, names: slices.Sorted(slices.Values(names)), candidates: map[policy.App]*Machine{}}
}

// StoreWorks reports whether the store has answered. The latest news of any candidate counts: the others may not have asked since.
func (r *Replica) StoreWorks() bool {
	var workedAt, failedAt time.Duration
	for _, name := range r.names {
		if m := r.candidates[name]; m != nil {
			workedAt = max(workedAt, m.request.workedAt)
			failedAt = max(failedAt, m.request.failedAt)
		}
	}
	return workedAt > failedAt || len(r.names) == 0
}

// HasReadAll reports whether the replica knows the record of each function.
func (r *Replica) HasReadAll() bool {
	return !slices.ContainsFunc(r.names, func(name policy.App) bool { return !r.hasRead(name) })
}

func (r *Replica) hasRead(name policy.App) bool {
	m := r.candidates[name]
	return m != nil && m.view.bucket != ""
}

// Sight is what a replica knows of one function.
type Sight struct {
	Owner string // the field Self of that program; empty: there is none, or it is no replica
	Epoch policy.Epoch
	Last  Returned
}

// Sight describes one function.
func (r *Replica) Sight(name policy.App, now time.Duration) Sight {
	m := r.candidates[name]
	if m == nil || m.view.Record == nil {
		return Sight{}
	}
	p := m.view.Record.program()
	s := Sight{Epoch: m.view.Record.Epoch, Last: p.Last}
	if m.hasOwner(now) {
		s.Owner = p.Self
	}
	return s
}

// hasOwner reports whether the owner in the record seems to run the function. This candidate knows that of itself.
func (m *Machine) hasOwner(now time.Duration) bool {
	if m.view.Record.Process == m.Process {
		return now < m.Deadline()-m.Warning()
	}
	s := m.view.current(now)
	isFormerLife := s.Record.program().Self == m.Replica.self && s.Age > now-m.born // a twin would have renewed since
	return s.Active() && !isFormerLife
}

// lookEvery returns how long the candidate waits for the announcement of a renewal, before it reads the record.
func (m *Machine) lookEvery(ownersRenew time.Duration) time.Duration {
	if m.Replica != nil && m.claim == nil { // a readiness probe must learn of an outage soon
		return m.Lease.Renew * 5 / 4
	}
	return 2 * max(m.Lease.Renew, ownersRenew)
}
