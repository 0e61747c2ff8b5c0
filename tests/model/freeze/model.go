// Package freeze models an owner that freezes its app at the deadline, and a standby that wants the app.
//
// Each request may be applied at any later time or never, and each answer may be late or lost. The owner's process may hang
// or die at any time. The standby waits until the store has applied no renewal for Expire. Then it ends the session and
// claims the app. After a loss of data it may claim the app without a write to the session's record.
package freeze

import "github.com/regent/regent/tests/model"

// Flaw is a wrong version of the protocol.
type Flaw string

// The flaws that the model must detect.
const (
	NoRenewal       Flaw = "the app's record alone thaws the app"
	NoProof         Flaw = "a renewal alone thaws the app"
	ProofIsRead     Flaw = "the owner only reads the app's record"
	ProofComesFirst Flaw = "the owner writes the app's record before the renewal"
	ProofOutlasts   Flaw = "a proof from before the latest lapse counts"
	FromAnswer      Flaw = "the new deadline counts from the answer"
	WaitsForFreeze  Flaw = "an app that does not freeze is not killed"
	TrustsOrder     Flaw = "the timers are moved before the freeze is confirmed"
	ArmsAfterThaw   Flaw = "the timers are armed after the thaw"
	OneLock         Flaw = "the app runs if somebody else thaws its cgroup"
)

// Model is the protocol, with at most one flaw. Times are in ticks after the sending of a renewal.
type Model struct {
	Fence, StillBy, Expire uint8
	Flaw                   Flaw
}

type appState uint8

const (
	runs     appState = iota
	freezing          // a system call may still be under way
	frozen
	gone
)

// progress says how far a request has come.
type progress uint8

const (
	none progress = iota
	sent
	applied // its answer is under way
)

// timer says when the warden and the kernel kill the owner and its app.
type timer uint8

const (
	atDeadline timer = iota
	atStillBy
	farAway
)

// State is the state of the store and both nodes.
type State struct {
	ended, claimed bool // in the store: the owner's session, and the app by the standby

	app           appState
	hangs, lapsed bool
	timer         timer
	age           uint8 // of the owner's last acknowledged renewal
	renewal       progress
	renewalAge    uint8
	proof         progress
	proved        bool

	staleRenewal, staleProof bool // the owner has given these requests up, and the store may still apply them

	silence       uint8 // since the store has applied a renewal
	expiry, claim bool  // the standby's requests; a write to the same record refuses them
}

// First implements model.System. The app runs.
func (*Model) First() State { return State{} }

// Next implements model.System.
func (m *Model) Next(s *State, steps *model.Steps[State]) {
	m.store(s, steps)
	m.standby(s, steps)
	if due := s.app != gone && m.owner(s, steps); !due {
		to := steps.Add(s, true, "time passes")
		to.age, to.silence = min(s.age+1, m.Expire), min(s.silence+1, m.Expire)
		if s.renewal != none {
			to.renewalAge = min(s.renewalAge+1, m.Expire)
		}
	}
}

func (m *Model) store(s *State, steps *model.Steps[State]) {
	if (s.renewal == sent || s.staleRenewal) && !s.ended {
		to := steps.Add(s, true, "the store applies a renewal")
		if to.silence, to.expiry, to.staleRenewal = 0, false, false; s.renewal == sent {
			to.renewal = applied
		}
	}
	if (s.proof == sent || s.staleProof) && !s.claimed {
		to := steps.Add(s, true, "the store applies the owner's write of the app's record")
		if to.claim, to.staleProof = s.claim && m.Flaw == ProofIsRead, false; s.proof == sent {
			to.proof = applied
		}
	}
	if s.expiry {
		to := steps.Add(s, true, "the store applies the expiry")
		to.ended, to.expiry = true, false
	}
	if s.claim {
		to := steps.Add(s, true, "the store applies the claim, and the standby starts the app")
		to.claimed, to.claim = true, false
	}
}

func (m *Model) standby(s *State, steps *model.Steps[State]) {
	switch {
	case s.claimed:
	case s.ended:
		steps.Add(s, true, "the standby claims the app").claim = true
	case s.silence >= m.Expire:
		steps.Add(s, true, "the standby expires the session").expiry = true
		steps.Add(s, false, "the standby claims the app after a loss of data").claim = true
	}
}

// owner reports whether a step must come before the next tick.
func (m *Model) owner(s *State, steps *model.Steps[State]) (due bool) {
	kill := func(fair bool, words string) {
		to := steps.Add(s, fair, "%s", words)
		to.giveUpRequests()
		to.app, to.hangs, to.lapsed, to.timer, to.proved = gone, false, false, farAway, false
	}
	kill(false, "the owner dies, or kills the app for another reason, such as a cut")
	if s.app == frozen && m.Flaw == OneLock {
		steps.Add(s, false, "somebody else thaws the cgroup").app = runs
	}
	if s.hangs {
		steps.Add(s, true, "the owner continues").hangs = false
		if due = s.timer == atDeadline && s.age >= m.Fence || s.timer == atStillBy && s.age >= m.StillBy; due {
			kill(true, "the timer kills the owner and its app")
		}
		return due
	}
	steps.Add(s, false, "the owner hangs").hangs = true
	if !s.lapsed && s.age >= m.Fence { // the owner checks its deadline before each input
		m.lapse(steps.Add(s, true, "the lease lapses"))
		return true
	}
	if s.app == freezing {
		to := steps.Add(s, true, "the app stands still")
		if to.app = frozen; s.lapsed {
			to.timer = farAway
		}
		if due = s.age >= m.StillBy && m.Flaw != WaitsForFreeze; due {
			kill(true, "the owner kills the app, which has not frozen in time")
		}
	}
	m.renew(s, steps)
	m.thaw(s, steps)
	return due
}

func (m *Model) lapse(s *State) {
	if s.giveUpRequests(); m.Flaw != ProofOutlasts {
		s.proved = false
	}
	if s.lapsed, s.timer = true, farAway; s.app != frozen {
		if s.app = freezing; m.Flaw != TrustsOrder {
			s.timer = atStillBy
		}
	}
}

func (s *State) giveUpRequests() {
	s.staleRenewal, s.staleProof = s.staleRenewal || s.renewal == sent, s.staleProof || s.proof == sent
	s.renewal, s.renewalAge, s.proof = none, 0, none
}

func (m *Model) renew(s *State, steps *model.Steps[State]) {
	switch s.renewal {
	case none:
		steps.Add(s, true, "the owner sends a renewal").renewal = sent
	case applied:
		to := steps.Add(s, true, "the owner learns that its renewal was applied")
		if to.age, to.lapsed, to.renewal, to.renewalAge = s.renewalAge, false, none, 0; m.Flaw == FromAnswer {
			to.age = 0
		}
		if m.Flaw != ArmsAfterThaw || s.app == runs {
			to.timer = atDeadline
		}
	}
}

func (m *Model) thaw(s *State, steps *model.Steps[State]) {
	hasLease := !s.lapsed || m.Flaw == NoRenewal
	switch {
	case s.app == runs:
	case s.proof == applied:
		to := steps.Add(s, true, "the owner learns that the record has its claim")
		to.proof, to.proved = none, true
	case s.app == frozen && hasLease && (s.proved || m.Flaw == NoProof):
		to := steps.Add(s, true, "the owner thaws the app")
		to.app, to.proved = runs, false
	case s.proof == none && !s.proved && (hasLease || m.Flaw == ProofComesFirst):
		steps.Add(s, true, "the owner writes the app's record unchanged").proof = sent
	}
}

// Broken implements model.System.
func (*Model) Broken(s *State) string {
	if s.claimed && s.app < frozen {
		return "the old copy runs after its successor has started"
	}
	return ""
}

// Settled implements model.System.
func (*Model) Settled(s *State) bool { return s.claimed || s.app == runs }
