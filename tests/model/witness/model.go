package witness

import "github.com/regent/regent/tests/model"

// Model says what to explore for rules 1 to 5. Losses, delays, restarts and changes of the witnesses have no limit.
//
// Every node sees a write at once, because a node that sees it later only waits longer. But a witness may never
// see that the session is expired. One renewal that was given up, and one answer of each witness, can be under way.
type Model struct {
	Lease
	Panel Set // up to N4
	Flaw  Flaw
}

// First returns the initial state, in which the owner has no session.
func (m *Model) First() State { return State{} }

// Next adds the steps of the owner, the store, the other nodes and the clock.
func (m *Model) Next(s *State, steps *model.Steps[State]) {
	t := turn{Model: m, State: s, steps: steps}
	if s.Session.Phase == Unborn {
		t.register()
	} else {
		t.renew()
		t.store()
		t.pulses()
		t.expire()
		t.restart()
		t.tick()
	}
	for next := range steps.All {
		m.tidy(next)
	}
}

// Broken returns the broken rule, or else "".
func (m *Model) Broken(s *State) string {
	if s.Runs() && s.Record.Expired {
		return "the app runs after its session is expired"
	}
	return ""
}

// Settled reports whether the app runs, or another node may claim it.
func (m *Model) Settled(s *State) bool { return s.Runs() || s.Record.Expired }

// A turn adds the steps that can follow one state.
type turn struct {
	*Model
	*State // before the step
	steps  *model.Steps[State]
}

// step adds a fair step. It returns a copy of the state, to which the caller applies the step's effect.
func (t *turn) step(format string, args ...any) *State {
	return t.steps.Add(t.State, true, format, args...)
}

// chance adds a step that may never happen, such as a fault.
func (t *turn) chance(format string, args ...any) *State {
	return t.steps.Add(t.State, false, format, args...)
}

// tick advances the clock.
func (t *turn) tick() {
	s := t.step("time passes")
	o := &s.Session
	s.Record.Age.grow(t.TTL + t.Grace)
	o.Acked.grow(t.TTL + t.Grace)
	o.Write.Age.grow(t.TTL + t.Grace)
	o.Pulse.grow(t.TTL)
	o.Left.shrink()
	for id := range (t.Panel | N1).all {
		n := &s.Nodes[id]
		n.Quiet.grow(t.TTL)
		n.Answer.shrink()
		n.Granted.shrink()
	}
}

// tidy fences a session at its deadline, and sends a pulse if pulses count. It clears the fields that no longer
// matter, so that equivalent states compare equal.
func (m *Model) tidy(s *State) {
	o := &s.Session
	if o.Phase == Running && o.Left == 0 {
		o.Phase = Fenced
		o.giveUp()
	}
	if m.pulsesCount(o) && o.Phase != Fenced {
		o.Pulse = 0
	}
	if o.Write.Stage == NoWrite {
		o.Write = Write{}
	}
	over := o.Phase == Killed || o.Phase == Fenced && m.Flaw != Revives
	if over {
		*o = Session{Phase: o.Phase, Left: o.Left, Late: o.Late, Pulse: m.TTL}
	}
	if o.Phase != Killed {
		s.Nodes[Owner].Quiet = 0
	}
	for id := range (m.Panel | N1).all {
		n := &s.Nodes[id]
		if !o.Needed.Has(id) {
			n.Granted = 0
		}
		if over || n.Answer <= n.Granted {
			n.Answer = 0
		}
		if !s.Record.Named.Has(id) && m.Flaw != IgnoresChange {
			n.Quiet = 0
		}
	}
}
