// Package evidence models the rule runsElsewhere of package machine: nobody claims an app while another
// node holds its lease and last said that it runs the app.
//
// Node n1 owns and runs the app. Node n2 wants it. The record may lose its owner once, and n1 may see
// that late or never. Heartbeats are late or lost, but n2 ignores those that are out of order. As an
// alternative fault, the session record of n1 may be rolled back, so that its session seems to have
// ended. There is one epoch. The lease model shows that a session expires only after its app is gone.
package evidence

import "github.com/regent/regent/tests/model"

// Flaw is a wrong version of the protocol.
type Flaw string

// The flaws that the model must detect.
const (
	TrustsRecord   Flaw = "a record without an owner is always free"
	TrustsSession  Flaw = "another session in the record ends the lease at once"
	SilenceCounts  Flaw = "a heartbeat counts only until its node is suspected"
	OutlivesLease  Flaw = "a heartbeat still counts after the lease"
	IgnoresRelease Flaw = "a heartbeat still counts after a release"
)

// Model is the protocol, with at most one flaw.
type Model struct {
	Flaw    Flaw
	Unheard bool // n2 has not heard yet that n1 runs the app; the rule can't help then
}

type record uint8

const (
	owned record = iota
	damaged
	setBack // the session record of n1 was rolled back
	released
	claimed // n2 runs the app
)

// State is the state of the store and both nodes.
type State struct {
	record              record
	runs, dead, expired bool // the state of n1
	sent, heard         bool // whether n1 runs the app, according to its last heartbeat sent and the last that n2 heard
	suspected           bool
}

// First implements model.System.
func (m *Model) First() State { return State{runs: true, sent: true, heard: !m.Unheard} }

// Next implements model.System.
func (m *Model) Next(s *State, steps *model.Steps[State]) {
	if s.record == owned {
		steps.Add(s, false, "the record loses its owner").record = damaged
		steps.Add(s, false, "the session record of n1 is set back").record = setBack
	}
	if s.dead {
		steps.Add(s, true, "the lease of n1 is over").expired = true
	} else {
		ownerSteps(s, steps)
	}
	steps.Add(s, false, "n2 suspects n1").suspected = true
	// After a release, the app must move even if no heartbeat arrives.
	to := steps.Add(s, s.record != released, "n2 hears n1")
	to.heard, to.suspected = s.sent, false
	if (s.record != owned || s.expired) && !m.runsElsewhere(s) {
		steps.Add(s, true, "n2 claims the app, and starts it").record = claimed
	}
}

func ownerSteps(s *State, steps *model.Steps[State]) {
	steps.Add(s, true, "n1 sends a heartbeat").sent = s.runs
	to := steps.Add(s, false, "n1 dies with its app")
	to.runs, to.dead = false, true
	switch {
	case s.record != owned:
		steps.Add(s, true, "n1 sees that it is not the owner, and kills the app").runs = false
	case s.runs:
		steps.Add(s, false, "n1 stops the app").runs = false
	default:
		steps.Add(s, true, "n1 releases the app").record = released
	}
}

func (m *Model) runsElsewhere(s *State) bool {
	if m.Flaw == TrustsRecord || m.Flaw == SilenceCounts && s.suspected || m.Flaw == TrustsSession && s.record == setBack {
		return false
	}
	return s.heard && (!s.expired || m.Flaw == OutlivesLease) && (s.record != released || m.Flaw == IgnoresRelease)
}

// Broken implements model.System.
func (*Model) Broken(s *State) string {
	if s.runs && s.record == claimed {
		return "two instances of the app run"
	}
	return ""
}

// Settled implements model.System.
func (*Model) Settled(s *State) bool { return s.record == claimed || s.record == owned && s.runs }
