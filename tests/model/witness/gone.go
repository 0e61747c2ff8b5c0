package witness

import "github.com/regent/regent/tests/model"

// Gone says what to explore for rules 7 and 8, by which a node that is no witness expires a session without waiting for Grace.
//
// The record does not change, or else the store would refuse the expiry. It may name any nodes, because the voters may have
// changed since it was written. Pulses count without a limit, and answers arrive at once.
type Gone struct {
	Lease
	Nodes  Set
	Voters Set
	Flaw   Flaw
}

// GoneState is a snapshot of one session and of the data directories.
type GoneState struct {
	Named   Set   // the witnesses; nobody until the session begins
	Left    Ticks // time until the deadline. The app runs while this is above zero
	Off     Set   // no process runs on the original directories of these nodes
	Lost    Set   // a recovery has given these voters up
	Copied  Set   // a process has started on a copy of these voters' directories
	Waited  Ticks // time since the recovery, or since the latest start on a copy
	Expired bool
}

// First returns the initial state, in which the owner has no session.
func (m *Gone) First() GoneState { return GoneState{} }

// Broken returns the broken rule, or else "".
func (m *Gone) Broken(s *GoneState) string {
	if s.Expired && s.Left > 0 {
		return "the app runs after its session is expired"
	}
	return ""
}

// Settled reports whether the session is expired, or has to wait for Grace.
func (m *Gone) Settled(s *GoneState) bool { return s.Expired || !m.endsEarly(s) }

// Next adds the steps of the owner, the operator, the waiting node and the clock.
func (m *Gone) Next(s *GoneState, steps *model.Steps[GoneState]) {
	if s.Expired {
		return
	}
	if s.Named == 0 {
		for named := range m.Nodes.choices(0) {
			if named != 0 {
				next := steps.Add(s, true, "n1 renews its session and names %v", named)
				next.Named, next.Left = named, m.TTL
			}
		}
		return
	}
	if s.Left > 0 && s.Named&s.Off == 0 {
		steps.Add(s, false, "n1 sends a pulse, and all its witnesses answer").Left = m.TTL
	}
	m.operate(s, steps)
	if m.endsEarly(s) && (s.Waited == m.TTL || m.Flaw == GoneAtOnce) {
		steps.Add(s, true, "a node that is no witness expires the session").Expired = true
	}
	next := steps.Add(s, true, "time passes")
	next.Left.shrink()
	next.Waited.grow(m.TTL)
}

// operate adds all that the operator may do: a lost voter stays off, and most voters never run twice.
func (m *Gone) operate(s *GoneState, steps *model.Steps[GoneState]) {
	allowed := func(off, copied Set) bool {
		return (copied&^off).Len() < m.Voters.majority() || m.Flaw == SecondCluster
	}
	for id := range m.Nodes.all {
		n := Set(1) << id
		if !s.Off.Has(id) {
			steps.Add(s, false, "%v stops", id).Off |= n
		} else if allowed(s.Off&^n, s.Copied) && (!s.Lost.Has(id) || m.Flaw == LostVoterRuns) {
			steps.Add(s, false, "%v starts on its original directory", id).Off &^= n
		}
		if m.Voters.Has(id) && !s.Copied.Has(id) && allowed(s.Off, s.Copied|n) {
			next := steps.Add(s, false, "%v starts on a copy", id)
			next.Copied, next.Waited = s.Copied|n, 0
		}
	}
	if lost := s.Off & m.Voters; s.Lost == 0 && lost != 0 {
		next := steps.Add(s, false, "a recovery gives %v up", lost)
		next.Lost, next.Waited = lost, 0
	}
}

// endsEarly reports whether rule 7 or rule 8 applies.
func (m *Gone) endsEarly(s *GoneState) bool {
	lost, copied, enough := s.Lost&s.Named, s.Copied&s.Named, m.Voters.majority()
	switch m.Flaw {
	case AnyLostVoter:
		lost = s.Lost
	case AnyCopy:
		copied = s.Copied
	case FewCopies:
		enough--
	}
	return lost != 0 || copied.Len() >= enough
}
