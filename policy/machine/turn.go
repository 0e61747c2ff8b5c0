package machine

import (
	"cmp"

	"github.com/regent/regent/policy"
)

// When does a drain or a failback stop an app? When its turn has come: see package turns. Until then it runs on as if
// nothing were planned. Nothing else waits for a turn, so a shutdown and a failover move all apps at once.

// movesAtOnce lets one planned move work while another waits for the store or for a copy.
const movesAtOnce = 3

// turn is only set in the app that places a group.
type turn int

const (
	turnNeedless turn = iota // no planned move takes the group from this node
	turnAwaited
	turnGiven
)

// decideTurn is called for each member, so that all of them see the same turn in a round.
func (m *Machine) decideTurn(a *app) {
	head := m.placer(a)
	switch {
	case !m.leavesAsPlanned(head):
		head.turn = turnNeedless
	case head.turn == turnGiven:
	case m.gainsNothingByWaiting(head) || m.hasFreeTurn():
		head.turn = turnGiven
		m.turns.Begin(head.App, m.now)
		m.touch(head) // other members may have been decided already
	default:
		head.turn = turnAwaited
	}
}

func (m *facts) leavesAsPlanned(head *app) bool {
	return head.claim != nil && head.claim.state != claimReleased && m.plannedStopReason(head) != ""
}

// gainsNothingByWaiting reports whether a part of the group is down anyway, or a person waits for this very move.
func (m *facts) gainsNothingByWaiting(head *app) bool {
	if m.urgentStopReason(head) != "" || head.rec == nil || head.rec.Next.Command {
		return true
	}
	for _, b := range m.groupOrSelf(head) {
		if !b.run.works() {
			return true
		}
	}
	return false
}

func (m *Machine) hasFreeTurn() bool {
	m.turns.End(m.now, m.hasMoved)
	at := m.turns.NextAt(m.now, cmp.Or(m.cfg.MovesAtOnce, movesAtOnce))
	return at <= m.now || m.passed(at)
}

// hasMoved reports whether a group runs on another node, or its move has been called off.
func (m *facts) hasMoved(name policy.App) bool {
	head := m.findApp(name)
	switch {
	case head == nil || head.rec == nil || head.isStopped():
		return true
	case m.owns(head):
		return head.run != nil && head.turn != turnGiven
	}
	return m.isRunning(head)
}
