// Package stranded models an app that makes state on n1, which nobody copies.
//
// Node n1 owns the app, looks at it now and then, and once more after its end. It may be lost at any moment. Node n2 wants
// the app. Its copy of the record may be old. Both nodes change the record by compare-and-set.
//
// If the files are only a question, n2 may start the app when n1 is lost, and must not wait for ever then.
//
// If the app follows the head of a group, n2 first claims that head. This claim does not compare the app's record.
package stranded

import "github.com/regent/regent/tests/model"

// Flaw is a wrong version of the protocol.
type Flaw string

// The flaws that the model must detect.
const (
	NoLastLook      Flaw = "the owner does not look after the app's end"
	ReleasesSilent  Flaw = "the release lacks what the owner has found"
	GivesUpLost     Flaw = "a standby starts the app when the holder is lost"
	WritesBlindly   Flaw = "a standby claims the app by an old record"
	FollowsHead     Flaw = "the owner of a head claims a follower whatever its record says"
	KeepsHead       Flaw = "a node keeps a head whose follower it may not claim"
	HeedsNoQuestion Flaw = "a standby takes the app from a holder that is up, because its files are only a question"
	AwaitsQuestion  Flaw = "a standby waits for a lost holder whose files are only a question"
)

// Model is the protocol, with at most one flaw.
type Model struct {
	Flaw       Flaw
	Follows    bool // the app is a follower in a group
	IsQuestion bool // nothing proves that the app needs the files
}

type record struct{ released, stranded bool }

// State is the state of the store and both nodes.
type State struct {
	record record

	hasState, found   bool
	ended, lookedLast bool
	lost              bool

	known    record // n2's copy of the record
	ownsHead bool   // n2 has claimed the head of the group
	starts   bool   // n2 has claimed the app
}

// First implements model.System.
func (*Model) First() State { return State{} }

// Next implements model.System.
func (m *Model) Next(s *State, steps *model.Steps[State]) {
	if s.starts {
		return
	}
	if !s.lost {
		steps.Add(s, false, "n1 is lost").lost = true
	}
	if !s.lost && !s.record.released {
		m.owner(s, steps)
	}
	if s.known != s.record {
		steps.Add(s, true, "n2 reads the record").known = s.record
	}
	isFree := s.known.released || s.lost
	givesUp := s.lost && m.Flaw == GivesUpLost
	if m.IsQuestion {
		givesUp = s.lost && m.Flaw != AwaitsQuestion || m.Flaw == HeedsNoQuestion
	}
	waits := s.known.stranded && !givesUp
	if s.ownsHead && m.Flaw == FollowsHead {
		waits = false
	}
	switch {
	case waits && s.ownsHead && m.Flaw != KeepsHead:
		steps.Add(s, true, "n2 releases the head").ownsHead = false
	case waits || !isFree:
	case m.Follows && !s.ownsHead:
		steps.Add(s, true, "n2 claims the head").ownsHead = true
	case s.known == s.record || m.Flaw == WritesBlindly:
		steps.Add(s, true, "n2 claims the app, and starts it").starts = true
	}
}

func (m *Model) owner(s *State, steps *model.Steps[State]) {
	if s.found && !s.record.stranded && !s.ended {
		steps.Add(s, true, "n1 writes that it has state").record.stranded = true
	}
	switch {
	case !s.ended:
		if !s.hasState {
			steps.Add(s, false, "the app writes state").hasState = true
		} else if !s.found {
			steps.Add(s, true, "n1 looks at the app").found = true
		}
		steps.Add(s, true, "the app ends").ended = true
	case !s.lookedLast:
		to := steps.Add(s, true, "n1 looks for the last time")
		to.lookedLast = true
		to.found = s.found || s.hasState && m.Flaw != NoLastLook
	default:
		to := steps.Add(s, true, "n1 releases the app")
		to.record.released = true
		to.record.stranded = s.record.stranded || s.found && m.Flaw != ReleasesSilent
	}
}

// Broken implements model.System. State that is younger than the last write of a lost node has no protection.
func (m *Model) Broken(s *State) string {
	if m.IsQuestion && s.lost {
		return ""
	}
	if s.starts && (s.record.stranded || s.hasState && s.record.released) {
		return "the app has moved away from its state"
	}
	return ""
}

// Settled implements model.System.
func (m *Model) Settled(s *State) bool {
	if m.IsQuestion && s.lost {
		return s.starts
	}
	return s.starts || s.record.stranded && !s.ownsHead && (s.lost || s.record.released)
}
