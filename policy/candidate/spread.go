package candidate

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
)

// Which replica claims a free function? Each replica makes the same plan from what it knows, and claims its own share.
// The plan gives no right to run. If two plans differ, a function starts a little later, or the spread is less even.

const (
	// gatherFor is how long a new replica waits for others that were started with it. Otherwise the first one would take all functions.
	gatherFor = 2 * time.Second

	silentAfter  = 2 * turn // the plan leaves out a rival that has neither claimed nor said hello for this long
	anybodyAfter = 8 * turn // the plan no longer counts
	replanEvery  = turn / 2 // the plan also changes with the inputs of the replica's other candidates
)

// myShare is myTurn for the candidate of a replica.
func (m *Machine) myShare() bool {
	if !m.reached(m.plannedAt()) {
		return false
	}
	due := m.claimDue()
	if m.Replica.plan(m.now.Boot)[m.Name] == m.Replica.id || m.reached(due+anybodyAfter) {
		return true
	}
	if m.reached(due+turn) && m.rivals.saidAt < due+turn { // the others must not take this replica for dead
		m.rivals.helloAt = 0
	}
	m.reached(m.now.Boot + replanEvery)
	return false
}

// plannedAt returns the time from which the plan hands the function out, unless the record changes.
func (m *Machine) plannedAt() time.Duration {
	if m.view.sawOwner || len(m.Replica.names) == 1 {
		return m.view.freeAt()
	}
	return max(m.view.freeAt(), m.born+gatherFor)
}

// claimDue returns when a planned rival should claim. After an owner, all replicas find the record free at the same moment.
// At a cold start they don't: a later replica gathers for longer, and allows for more slew of the server's clock.
func (m *Machine) claimDue() time.Duration {
	if m.view.sawOwner {
		return m.plannedAt()
	}
	return m.plannedAt() + gatherFor + m.Lease.TTL/4
}

// plan hands out the free functions in the order of their names. Each goes to the replica with the fewest functions.
// Among those the youngest gets it, because a rolling deploy stops that replica last.
func (r *Replica) plan(now time.Duration) map[policy.App]ReplicaID {
	load := map[ReplicaID]int{}
	var free []*Machine
	for _, name := range r.names {
		switch m := r.candidates[name]; {
		case !r.hasRead(name):
		case m.claim != nil && m.claim.state != releasing:
			load[r.id]++
		case now >= m.plannedAt():
			free = append(free, m)
		case m.view.Record != nil && m.view.Record.Owner != "":
			load[m.view.Record.program().Replica]++
		}
	}
	planned := map[policy.App]ReplicaID{}
	for _, m := range free {
		best := slices.MinFunc(m.takers(now), func(a, b ReplicaID) int {
			if load[a] != load[b] {
				return load[a] - load[b]
			}
			return youngestFirst(a, b)
		})
		planned[m.Name] = best
		load[best]++
	}
	return planned
}

// takers returns the replicas that could claim the free function. The last owner has stopped, crashed or lost its lease,
// so it counts only if there is no other.
func (m *Machine) takers(now time.Duration) (all []ReplicaID) {
	var lastOwner policy.Nonce
	if r := m.view.Record; r != nil && !r.startedNothing() {
		lastOwner = r.Process
	}
	due := m.claimDue()
	for _, r := range m.rivals.known {
		isSilent := now >= due+silentAfter && r.heardAt < due
		if r.Replica.isSet() && r.Process != lastOwner && !isSilent {
			all = append(all, r.Replica)
		}
	}
	if m.Process != lastOwner || len(all) == 0 {
		all = append(all, m.Replica.id)
	}
	return all
}

// startedNothing reports whether the last claim was given up before its start.
func (r *Record) startedNothing() bool { return r.Owner == "" && r.Last.Node == "" }
