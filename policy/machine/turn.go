package machine

import (
	"cmp"
	"slices"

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
	case m.mayLeaveNow(head):
		head.turn = turnGiven
		m.turns.Begin(head.App, m.now)
		m.touch(head) // other members may have been decided already
	default:
		head.turn = turnAwaited
	}
}

func (m *Machine) mayLeaveNow(head *app) bool {
	if m.gainsNothingByWaiting(head) || m.holdsUpAStart(head) {
		return true
	}
	return !m.leavesAfterDependency(head) && m.hasFreeTurn()
}

func (m *facts) leavesAsPlanned(head *app) bool {
	return head.claim != nil && head.claim.state != claimReleased && m.plannedStopReason(head) != ""
}

// gainsNothingByWaiting reports whether a part of the group is down anyway, or a person waits for this very move.
func (m *facts) gainsNothingByWaiting(head *app) bool {
	if m.urgentStopReason(head) != "" || head.rec == nil || head.rec.Next.Command || head.rec.Next.Awaited {
		return true
	}
	for _, b := range m.groupOrSelf(head) {
		if !b.run.works() {
			return true
		}
	}
	return false
}

// holdsUpAStart reports whether another app is down, and can't start while this group is asked for. See awaitedApp.
func (m *facts) holdsUpAStart(head *app) bool {
	if !m.isAskedFor(head) {
		return false
	}
	isMember := func(b *app) bool { return m.head(b) == head }
	return slices.ContainsFunc(m.apps, func(b *app) bool {
		isDown := b.rec != nil && !b.isStopped() && !m.isRunning(b)
		return len(b.After) > 0 && isDown && slices.ContainsFunc(m.needs(b), isMember)
	})
}

// leavesAfterDependency keeps a dependency from stopping in the middle of the group's start on the next node.
func (m *facts) leavesAfterDependency(head *app) bool {
	return slices.ContainsFunc(m.needs(head), func(b *app) bool { return m.leavesAsPlanned(m.placer(b)) })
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
