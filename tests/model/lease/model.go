// Package lease is a model of a node's lease. It shows why one app never runs on two nodes,
// although requests are late and the nodes can rely only on their clocks. See package model.
package lease

import "github.com/regent/regent/tests/model"

// Model says what to explore: two nodes that may both run one app.
type Model struct {
	Fence   Ticks // a node kills its app when its last renewal is this old
	Expire  Ticks // a session that has not changed for this long may be expired
	Reset   Ticks // a watchdog resets the machine this long after the deadline; 0: every kill works
	Cleanup Ticks // the cleanup after an instance takes this long
	Budget  Budget
	Flaw    Flaw
}

// Flaw is one way to get the lease wrong, or an assumption that does not hold. Each
// must lead to two running instances.
type Flaw string

// Flaws.
const (
	NoFlaw           Flaw = ""
	FenceFromAnswer  Flaw = "the deadline counts from the answer to a renewal, not from its sending"
	NoFence          Flaw = "an app runs until its node reads that it must not"
	NoWarden         Flaw = "nobody kills the app of a node process that is dead or stands still"
	HostStandsStill  Flaw = "node process, warden and app of a node stand still, and then run on"
	ExpireOverwrites Flaw = "a session is expired without comparing revisions"
	RefusalCounts    Flaw = "a refused expiry counts as done"
	StoreExpires     Flaw = "the store ends sessions by its own clock, which may jump"
	ClaimOverwrites  Flaw = "the app is claimed without comparing revisions"
	UnknownCounts    Flaw = "a claim without an answer counts as accepted"
	OldClaimCounts   Flaw = "a node with a new session starts the app by its old claim"
	RestartFeeds     Flaw = "a restarted node feeds the watchdog although its old app is stuck"
	StoreLosesClaim  Flaw = "the store accepts a claim and loses it"
)

// First returns the initial state, in which neither node has a session.
func (m *Model) First() State {
	s := State{Left: m.Budget}
	for i := range s.Nodes {
		s.Nodes[i].Age = m.Fence + 1
	}
	return s
}

// Next adds the steps of both nodes and of the clock.
func (m *Model) Next(s *State, steps *model.Steps[State]) {
	for i := range s.Nodes {
		t := turn{Model: m, Node: &s.Nodes[i], now: s, id: ID(i), steps: steps}
		t.store()
		t.deadline()
		t.faults()
		t.stuck()
		if t.Mode == Up {
			t.answer()
			t.look()
			t.ask()
		}
	}
	m.tick(s, steps)
	for next := range steps.All {
		for i := range next.Nodes {
			if s.Nodes[i].App != None && next.Nodes[i].App == None {
				next.Nodes[i].Cleanup = m.Cleanup
			}
		}
		next.tidy()
	}
}

// Broken returns the broken rule if two instances run, or else "".
func (m *Model) Broken(s *State) string {
	if m.runs(&s.Nodes[0]) && m.runs(&s.Nodes[1]) {
		return "two instances of the app run"
	}
	for i := range s.Nodes {
		if s.Nodes[i].Cleanup > 0 && m.runs(&s.Nodes[1-i]) {
			return "the app runs before the other node has cleaned up"
		}
	}
	return ""
}

// Settled reports whether the app runs.
func (m *Model) Settled(s *State) bool { return m.runs(&s.Nodes[0]) || m.runs(&s.Nodes[1]) }

func (m *Model) runs(n *Node) bool {
	return n.ResetIn > 0 || n.App != None && (n.Mode != Paused || m.Flaw != HostStandsStill)
}

// A turn adds the steps that one node can take, or that can happen to it.
type turn struct {
	*Model
	*Node // the node before the step
	now   *State
	id    ID
	steps *model.Steps[State]
}

// step adds a fair step, which will happen if nothing goes wrong. It returns a copy of the state, to
// which the caller applies the step's effect.
func (t *turn) step(format string, args ...any) (*State, *Node) {
	s := t.steps.Add(t.now, true, format, args...)
	return s, &s.Nodes[t.id]
}

// chance adds a step that may never happen, such as a fault.
func (t *turn) chance(format string, args ...any) (*State, *Node) {
	s := t.steps.Add(t.now, false, format, args...)
	return s, &s.Nodes[t.id]
}
