package audit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// deathWriter begins the Process of the events that report a death. Many nodes report the same death,
// so the events are numbered within the dead session and not within the process of a reporter.
const deathWriter = "death/"

// ReportDeath returns the events that report the death of node n: node_down, and certified if somebody saw
// that the processes are gone. The events and their IDs are the same for every reporter.
func ReportDeath(n node.Name, d policy.Death) []Event {
	down := Event{
		Time: d.At.UTC(), Type: NodeDown, Node: n, Session: d.Session, Dead: d.Process, Proof: d.Proof,
		By: d.By, Process: policy.Nonce(deathWriter + d.Session), N: 1, Clock: d.Clock, Mono: d.Mono,
	}
	gone := down
	gone.Type, gone.N, gone.Detail = Certified, 2, "its processes are gone"
	switch d.Proof {
	case policy.ProofLease:
		down.Detail = "its lease ran out: the node is dead, frozen or cut off"
		return []Event{down}
	case policy.ProofWarden:
		down.Detail, gone.Detail = "proved by its warden", "its warden killed its processes"
		if d.Shortage != "" {
			down.Detail = "its warden killed it at the end of its lease: " + d.Shortage.Explain()
		}
	case policy.ProofSameHost:
		down.Detail = fmt.Sprintf("proved by %s on the same host", d.By)
	case policy.ProofNextRun:
		down.Detail = "proved by its own next run"
	default: // from an older or a newer version
		down.Detail = "proved by its warden or by a node on the same host"
		return []Event{down}
	}
	return []Event{down, gone}
}

// ReportLoss returns the event that a singleton runs nowhere since the end of a claim. Its ID is the same for every reporter.
// It names no clock, so Check does not take it for a proof.
func ReportLoss(name policy.App, claim policy.Nonce) Event {
	return Event{Type: SingletonLost, App: name, Singleton: true, Session: policy.Session(claim), Process: deathWriter + claim, N: 3}
}

// ReportsDeath reports whether the event is from ReportDeath or ReportLoss. Such an event already has its time, writer
// and number.
func (e *Event) ReportsDeath() bool { return strings.HasPrefix(string(e.Process), deathWriter) }

// Seen remembers the events that a reader has shown.
type Seen map[string]bool

// First reports whether e is new to the reader, and remembers e.
func (s Seen) First(e Event) bool {
	id, isDeath := e.idOfDeath()
	if !isDeath {
		if e.Process == "" {
			return true
		}
		id = e.ID()
	}
	seen := s[id]
	s[id] = true
	return !seen
}

// Timeline returns the events as people should read them: each one once, and sorted by time. Nodes write
// the events of an outage late, so the order in the store is different.
//
//   - The proof of a death comes before the claims that it allowed, even if two clocks disagree.
//   - A node that stops without a quorum can't close its session, so other nodes end the session later.
//     That is no death.
//   - A death that was proved after the node's next start says so. The node is not down then.
func Timeline(unsorted []Event) []Event {
	events := make([]*Event, len(unsorted)) // an event is too large to be moved often
	for i := range unsorted {
		events[i] = &unsorted[i]
	}
	unstoredLast := func(a, b *Event) int { return cmp.Compare(a.Seq-1, b.Seq-1) } // Seq 0 wraps around
	slices.SortStableFunc(events, unstoredLast)
	seen := Seen{}
	events = slices.DeleteFunc(events, func(e *Event) bool { return !seen.First(*e) })
	slices.SortStableFunc(events, func(a, b *Event) int { return a.Time.Compare(b.Time) })

	left, proofs := map[policy.Session]bool{}, map[policy.Session][]Event{}
	isProof := func(e *Event) bool { return e.Session != "" && (e.Type == NodeDown || e.Type == Certified) }
	latestRun := map[node.Name]policy.Nonce{}
	for _, e := range events {
		switch {
		case e.Type == NodeSyncing, e.Type == NodeUp:
			latestRun[e.Node] = e.Process
		case e.Type == NodeLeft:
			left[e.Session] = true
		case isProof(e) && !left[e.Session]:
			proof := *e
			if run := latestRun[e.Node]; e.Type == NodeDown && run != "" && e.Dead != "" && run != e.Dead {
				const earlier = " (an earlier run: the node has started again)"
				proof.Detail = strings.TrimSuffix(e.Detail, earlier) + earlier // the events may be from a timeline
			}
			proofs[e.Session] = append(proofs[e.Session], proof)
		}
	}
	out := make([]Event, 0, len(events))
	for _, e := range events {
		session := e.Replaces
		if isProof(e) {
			session = e.Session
		}
		out = append(out, proofs[session]...)
		delete(proofs, session)
		if !isProof(e) {
			out = append(out, *e)
		}
	}
	return out
}
