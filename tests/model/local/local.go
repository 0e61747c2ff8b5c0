// Package local models an app that becomes distributed while a node wants to run it as a local one.
//
// Node n1 has the local app. Node n2 writes the new specification, and then claims the app. Each node
// sees the store's writes in order, but with a delay. The store loses nothing.
package local

import (
	"slices"

	"github.com/regent/regent/tests/model"
)

// Flaw is a wrong version of the protocol.
type Flaw string

// The flaws that the model must detect.
const (
	StartsUnread Flaw = "the local app starts before the picture has its announcement"
	ClaimsUnread Flaw = "the app is claimed before the picture has the specification"
	ExpiryCounts Flaw = "an announcement ends with the lease"
)

// Model is the protocol, with at most one flaw.
type Model struct{ Flaw Flaw }

// write is a write to the store. Each happens at most once.
type write uint8

const (
	announcement write = iota
	withdrawal
	expiry
	specification
	writes
)

// State is the state of the store and both nodes.
type State struct {
	log                [writes]write
	written            int
	read               [2]int // how many writes each node has seen
	local, distributed bool   // which copies run
}

func (s *State) has(w write) bool            { return slices.Contains(s.log[:s.written], w) }
func (s *State) sees(node int, w write) bool { return slices.Contains(s.log[:s.read[node]], w) }

// First implements model.System.
func (*Model) First() State { return State{} }

// Next implements model.System.
func (m *Model) Next(s *State, steps *model.Steps[State]) {
	put := func(w write, may bool, words string) {
		if may && !s.has(w) {
			to := steps.Add(s, w == withdrawal, "%s", words)
			to.log[to.written] = w
			to.written++
		}
	}
	knows := s.sees(0, specification)
	put(announcement, !knows, "n1 announces the local app")
	put(withdrawal, knows && !s.local, "n1 withdraws the local app")
	put(expiry, true, "the session of n1 is expired")
	put(specification, true, "n2 makes the app distributed")
	for n, read := range s.read {
		if read < s.written {
			steps.Add(s, true, "n%d sees the next write", n+1).read[n]++
		}
	}
	switch {
	case knows:
		steps.Add(s, true, "n1 stops the local app").local = false
	case s.sees(0, announcement) || m.Flaw == StartsUnread && s.has(announcement):
		steps.Add(s, true, "n1 starts the local app").local = true
	}
	if m.mayClaim(s) {
		steps.Add(s, true, "n2 claims the app, and starts it").distributed = true
	}
}

func (m *Model) mayClaim(s *State) bool {
	free := !s.sees(1, announcement) || s.sees(1, withdrawal) || m.Flaw == ExpiryCounts && s.sees(1, expiry)
	return free && (s.sees(1, specification) || m.Flaw == ClaimsUnread && s.has(specification))
}

// Broken implements model.System.
func (*Model) Broken(s *State) string {
	if s.local && s.distributed {
		return "a local copy runs beside the distributed one"
	}
	return ""
}

// Settled implements model.System.
func (*Model) Settled(s *State) bool { return s.distributed == s.has(specification) }
