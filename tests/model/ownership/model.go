// Package ownership is a model of who may run an app: how nodes claim it, hand it over and prove that
// another node is gone. See package model.
package ownership

import "github.com/regent/regent/tests/model"

// Model says what to explore.
type Model struct {
	Nodes  int
	Budget Budget

	Fresh          bool // the app has no record yet, and was not started anywhere
	Temporary      bool // the node keeps running when the app ends; if false, the node shuts down too
	AnyTakeover    bool // a command may tell any node to take over; else only better nodes do
	StopEverywhere bool // a stop on any node stops the app; else only a stop on its owner
	NoFailover     bool // the failover timeout is infinity
	MustRun        bool // a started app must run; a cluster that waits for a better node is not settled

	Flaw Flaw
	Only Rule // the only rule to check; 0 means all rules
}

// First returns the initial state, in which all nodes are up. The app has no owner. It is started on all
// nodes unless Model.Fresh is set.
func (m *Model) First() State {
	s := State{Left: m.Budget}
	for i := range m.Nodes {
		s.Nodes[i] = Node{
			SessionRecord: SessionRecord{Session: 1, State: Live},
			Process:       Process{Phase: Up, Session: 1, Warden: true, Started: !m.Fresh},
		}
	}
	if !m.Fresh {
		s.App.Want = Run
	}
	return s
}

// Next adds the steps of each node.
func (m *Model) Next(s *State, steps *model.Steps[State]) {
	for i := range m.Nodes {
		t := turn{Model: m, now: s, id: ID(i), Node: &s.Nodes[i], steps: steps}
		t.network()
		t.abandonedSession()
		t.warden()
		if t.Process.Phase == Down {
			t.restart()
			continue
		}
		t.commands()
		t.faults()
		t.newWarden()
		t.forgetFailure()
		t.session()
		t.answer()
		if t.Process.Session != 0 {
			t.obey()
			t.wrongStarts()
			t.ask()
		}
	}
	m.timeout(s, steps)
	for next := range steps.All {
		m.tidy(next)
	}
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

// chance adds a step that may never happen, such as a fault or a command.
func (t *turn) chance(format string, args ...any) (*State, *Node) {
	s := t.steps.Add(t.now, false, format, args...)
	return s, &s.Nodes[t.id]
}

// fault adds a step in which something fails, and subtracts it from the budget.
func (t *turn) fault(format string, args ...any) (*State, *Node) {
	s, n := t.chance(format, args...)
	s.Left.Faults--
	return s, n
}
