package ownership

// Rule is an invariant that must be true in every state.
type Rule uint8

// Rules.
const (
	NoRule        Rule = iota
	AtMostOne          // at most one instance of the app runs
	StartsByClaim      // a node starts the app only under the claim that is in the record
	EpochsGrow         // each start has a higher epoch than all before, except restarts by the same claim
	EndedIsGone        // no app of a session runs after the proof that the session has ended
	ExitIsFinal        // an app that has ended by itself runs only after somebody has started it again
	StartsAreKept      // the end of an app does not cancel a newer start
)

var ruleWords = [...]string{
	NoRule:        "",
	AtMostOne:     "two instances of the app run",
	StartsByClaim: "the app was started without the claim in the record",
	EpochsGrow:    "the app was started with an epoch that is too low",
	EndedIsGone:   "the app runs although its session has ended",
	ExitIsFinal:   "the app was claimed after it has ended by itself",
	StartsAreKept: "the end of an app has cancelled a newer start",
}

func (r Rule) String() string { return ruleWords[r] }

// watches reports whether the model checks a rule.
func (m *Model) watches(r Rule) bool { return m.Only == NoRule || m.Only == r }

// breach remembers that a step has broken a rule.
func (m *Model) breach(s *State, r Rule) {
	if m.watches(r) {
		s.Broken = r
	}
}

// Broken names the rule that is broken in a state.
func (m *Model) Broken(s *State) string {
	broken := s.Broken
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Process.App != None && n.SessionRecord.proves(n.Process.Session) || n.Former.App != None && n.SessionRecord.proves(n.Former.Session) {
			if m.watches(EndedIsGone) {
				broken = EndedIsGone
			}
		}
	}
	if s.running() > 1 && m.watches(AtMostOne) {
		broken = AtMostOne
	}
	return broken.String()
}

// running counts the instances of the app.
func (s *State) running() (count int) {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Process.App != None {
			count++
		}
		if n.Former.App != None {
			count++
		}
	}
	return count
}

// Settled reports whether the app runs on the best node, or runs nowhere for a valid reason.
func (m *Model) Settled(s *State) bool {
	best, up := ID(maxNodes), false
	for i := range s.Nodes {
		a := &s.Nodes[i].Process
		if a.Phase == Closing || a.Start != NoCall || a.Stop {
			return false
		}
		up = up || a.Phase == Up
		if a.mayRun() {
			best = min(best, ID(i))
		}
	}
	app := &s.App
	switch {
	case s.running() > 0:
		return s.running() == 1 && best < maxNodes && s.runsOn(best)
	case !up:
		return true
	case !app.Owner.empty() && !m.ended(s, app.Owner):
		return false
	case app.Want == Stopped:
		return app.Next.empty() || m.ended(s, app.Next)
	case best == maxNodes, m.NoFailover && app.First == Claimed && !app.Owner.empty():
		return true
	}
	return m.awaits(s, best, NoFlaw) && !m.MustRun && s.Nodes[best].Process.Session != 0
}

// runsOn reports whether a node runs the app as the record says, and nobody wants to
// change that.
func (s *State) runsOn(id ID) bool {
	a, app := &s.Nodes[id].Process, &s.App
	return a.App == Current && a.Claim == Owns && s.owns(id) && app.Want == Run && app.First == Claimed && app.Next.empty()
}
