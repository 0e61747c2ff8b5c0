// Package cleanup models a node that loses its lease while it runs a group of three apps.
//
// Time 0 is the node's deadline. The node kills all members at once, and starts a process for each
// cleanup. These detached cleanups run one after the other, in reverse order, and don't need the node.
// When all cleanups are detached, the node moves its kill deadline (Machine.KillDeadline).
// If the node hangs until that deadline, the warden kills the node and starts the remaining cleanups.
// All cleanups must end before the lease does.
//
// Killing the node and starting a cleanup take no time here.
package cleanup

import (
	"slices"

	"github.com/regent/regent/tests/model"
)

// Flaw is a wrong version of the protocol.
type Flaw string

// The flaws that the model must detect.
const (
	LongestOnly  Flaw = "the lease has time only for the longest cleanup"
	MovesEarly   Flaw = "the kill deadline moves before the cleanups are detached"
	NodeOrders   Flaw = "the node starts each cleanup in its turn, and moves the kill deadline with the clock"
	NeverMoves   Flaw = "the kill deadline does not move"
	DiesWithNode Flaw = "a cleanup dies with the node, and the warden repeats it"
)

// The rules that can be broken.
const (
	TooLate      = "the lease ends before the last cleanup"
	NeedlessKill = "the warden kills a node that works"
)

const members = 3

// Model is the protocol, with at most one flaw. All times are in ticks.
type Model struct {
	Late, Kill int          // see policy.Lease
	Timeouts   [members]int // of the cleanups, in the order in which the members start
	Hangs      int          // how often the node may hang
	Flaw       Flaw
}

type nodeState uint8

const (
	works nodeState = iota
	hangs
	dead // the warden does the node's work
)

type memberState uint8

const (
	running memberState = iota
	killed
	gone
	detached // the cleanup waits for its turn
	cleaning
	clean
)

const notYet = -1

// State is the state of the node, its warden and the group.
type State struct {
	now          int
	node         nodeState
	hung         int // how often the node has hung
	member       [members]memberState
	limit        [members]int // when the member's state killed or cleaning ends at the latest
	goneAt       int          // when the node saw that all processes are gone; only for NodeOrders
	killDeadline int          // as the warden knows it
}

// First implements model.System.
func (m *Model) First() State { return State{goneAt: notYet, killDeadline: m.Late} }

// reserved returns policy.Lease.Cleanup.
func (m *Model) reserved() int {
	if m.Flaw == LongestOnly {
		return slices.Max(m.Timeouts[:])
	}
	return m.Timeouts[0] + m.Timeouts[1] + m.Timeouts[2]
}

// Next implements model.System. Time passes only while no step is due.
func (m *Model) Next(s *State, steps *model.Steps[State]) {
	if m.Settled(s) {
		return
	}
	due := m.nodeSteps(s, steps)
	for i := range members {
		due = m.memberSteps(s, i, steps) || due
	}
	if !due {
		steps.Add(s, true, "time %d", s.now+1).now++
	}
	for to := range steps.All {
		m.moveKillDeadline(to)
	}
}

func (m *Model) nodeSteps(s *State, steps *model.Steps[State]) (due bool) {
	if s.node == hangs {
		steps.Add(s, false, "the node continues").node = works
		if s.now < s.killDeadline {
			return false
		}
		m.killNode(steps.Add(s, true, "the warden kills the node"))
		return true
	}
	if s.node == works {
		m.killNode(steps.Add(s, false, "the node crashes"))
	}
	if s.node == works && s.hung < m.Hangs {
		to := steps.Add(s, false, "the node hangs")
		to.node, to.hung = hangs, s.hung+1
	}
	if s.member[0] != running {
		return false
	}
	to := steps.Add(s, true, "all members get SIGKILL")
	for i := range members {
		to.member[i], to.limit[i] = killed, s.now+m.Kill
	}
	return s.now >= m.Late
}

func (m *Model) killNode(s *State) {
	s.node = dead
	if i := slices.Index(s.member[:], cleaning); i >= 0 && m.Flaw == DiesWithNode {
		s.member[i] = gone
	}
}

func (m *Model) memberSteps(s *State, i int, steps *model.Steps[State]) (due bool) {
	step := func(words string, state memberState, limit int) {
		to := steps.Add(s, true, words, i+1)
		to.member[i], to.limit[i] = state, limit
	}
	hasTurn := i == members-1 || s.member[i+1] == clean
	switch state := s.member[i]; {
	case state == killed:
		step("the processes of member %d are gone", gone, 0)
	case state == gone && s.node != hangs && (hasTurn || m.Flaw != NodeOrders):
		step("the cleanup of member %d is detached", detached, 0)
		return true
	case state == detached && hasTurn:
		step("the cleanup of member %d begins", cleaning, s.now+m.Timeouts[i])
		return true
	case state == cleaning:
		step("the cleanup of member %d ends", clean, 0)
	default:
		return false
	}
	return s.now >= s.limit[i]
}

// moveKillDeadline follows each step, unless the node hangs or is dead.
func (m *Model) moveKillDeadline(s *State) {
	if s.node != works || s.member[0] == running {
		return
	}
	s.killDeadline = m.Late + m.Kill
	if slices.Contains(s.member[:], killed) {
		return
	}
	switch {
	case m.Flaw == NeverMoves:
	case m.Flaw == NodeOrders:
		if s.goneAt == notYet {
			s.goneAt = s.now
		}
		s.killDeadline += min(s.now-s.goneAt, m.reserved())
	case m.Flaw == MovesEarly || !slices.Contains(s.member[:], gone):
		s.killDeadline += m.reserved()
	}
}

// Broken implements model.System.
func (m *Model) Broken(s *State) string {
	switch {
	case s.now > m.Late+m.Kill+m.reserved(): // time stops after the last cleanup
		return TooLate
	case s.node == works && s.now > s.killDeadline:
		return NeedlessKill
	}
	return ""
}

// Settled implements model.System.
func (*Model) Settled(s *State) bool { return s.member[0] == clean }
