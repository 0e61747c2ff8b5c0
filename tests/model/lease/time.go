package lease

import "github.com/regent/regent/tests/model"

// fences reports whether the node process or its warden will kill the app at the deadline.
func (m *Model) fences(n *Node) bool {
	if n.App == None || m.Flaw == NoFence {
		return false
	}
	return n.Mode == Up || m.Flaw != NoWarden && m.Flaw != HostStandsStill
}

// deadline adds the step that kills the app because the last renewal is too old.
func (t *turn) deadline() {
	if t.fences(t.Node) && t.Age >= t.Fence {
		_, n := t.step("the deadline of %v has come, and its app is killed", t.id)
		n.App, n.Age = None, t.Fence+1
		if t.Mode == Up {
			n.giveUp()
		}
	}
}

// faults adds the steps in which a node fails.
func (t *turn) faults() {
	switch {
	case t.ResetIn > 0: // the node does not start before the reset
	case t.Mode == Paused:
		_, n := t.step("the process of %v runs on", t.id)
		n.Mode = Up
	case t.Mode == Down:
		_, n := t.step("the process of %v is started again", t.id)
		n.Mode, n.App = Up, None
	case t.now.Left.Faults > 0:
		s, n := t.chance("the process of %v stands still", t.id)
		s.Left.Faults--
		n.Mode = Paused
		s, n = t.chance("the process of %v is killed", t.id)
		s.Left.Faults--
		n.giveUp()
		*n = Node{Live: n.Live, Late: n.Late, App: n.App, Cleanup: n.Cleanup, Mode: Down, Age: t.Fence + 1}
		if t.Flaw != NoWarden {
			n.App = None
		}
	}
}

// tick advances the clock. The clock can't pass a node's deadline until the node's app is killed.
func (m *Model) tick(s *State, steps *model.Steps[State]) {
	for i := range s.Nodes {
		if n := &s.Nodes[i]; m.fences(n) && n.Age >= m.Fence {
			return
		}
	}
	next := steps.Add(s, true, "time passes")
	for i := range next.Nodes {
		n := &next.Nodes[i]
		n.ResetIn = max(n.ResetIn, 1) - 1
		n.Age = min(n.Age+1, m.Fence+1)
		n.Cleanup = max(n.Cleanup, 1) - 1
		n.SentAgo = min(n.SentAgo+1, m.Fence+1)
		n.Seen.Age = min(n.Seen.Age+1, m.Expire)
		claims := n.Request == Claim || n.Answer.Kind == Claim
		if claims && n.Age > m.Fence && n.Mode == Up && m.Flaw != NoFence {
			n.giveUp() // the node's session has ended
		}
	}
}
