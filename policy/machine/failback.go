package machine

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// When does an app move back to a better node? At once, unless a pause (pause.go) or the app's setting
// "failback" holds it. The better node decides, and its heartbeats tell the others how long it waits.
// judgeTakeover puts the rules of this file together.

// failbackNodes returns the nodes that have the right to take the app from its owner by priority. They are better than
// the owner, and no candidate with the owner's settings is better than they are, unless a failover has passed it over.
// All nodes come to the same result, because they use heartbeats and records.
func (m *facts) failbackNodes(a *app) []node.Name {
	nodes := a.Spec.Takers(a.rec.Owner.Node, func(n node.Name) bool {
		return m.candidate(a, n) && !m.wasPassedOver(a, n) && !m.differsOn(a, n)
	})
	return slices.DeleteFunc(nodes, func(n node.Name) bool {
		return m.failedOn(a, n) || a.staysUntilReturn() && !m.hasReturned(a, n) // a failed node is a candidate while the owner is silent
	})
}

// readyFailbackNodes returns those failbackNodes that nothing holds back. Another node counts as ready shortly before
// its wait ends. So equal nodes that have returned together still share the apps.
func (m *facts) readyFailbackNodes(a *app) []node.Name {
	if m.pauseOf(a) != nil {
		return nil
	}
	return slices.DeleteFunc(m.failbackNodes(a), func(n node.Name) bool {
		if n == m.cfg.Self {
			return m.failbackIsHeld(a)
		}
		r := m.reportOf(a, n)
		return r.Stalled || r.Failback.At != 0 && r.Failback.At.Sub(m.cfg.Wall()).Abs() > equalsWait // in the past: the clocks differ
	})
}

// chooseForFailback returns the ready node with the fewest apps, and adds the app to that node's load. If such a node
// has already asked for the app, it keeps it.
func (m *Machine) chooseForFailback(a *app) node.Name {
	ready := m.readyFailbackNodes(a)
	if asked := m.askingNode(a); slices.Contains(ready, asked) {
		return asked
	}
	if m.takeoverLoads == nil {
		m.takeoverLoads = m.countWeightsAfterTakeovers()
	}
	n := a.Spec.Choose(ready, m.takeoverLoads, "")
	m.takeoverLoads[n]++
	return n
}

// countWeightsAfterTakeovers is like countWeights, but counts an app for the node that has asked for it.
func (m *facts) countWeightsAfterTakeovers() weights {
	w := weights{}
	for _, a := range m.apps {
		if n := m.askingNode(m.head(a)); n != "" {
			w[n]++
		} else if a.rec != nil && m.live(a.rec.Owner) {
			w[a.rec.Owner.Node]++
		}
	}
	return w
}

// askingNode returns the node that has asked for the app, or "".
func (m *facts) askingNode(a *app) node.Name {
	switch {
	case a.req != nil && (a.req.op == OpAsk || a.req.op == OpClaim):
		return m.cfg.Self
	case a.rec != nil && m.live(a.rec.Next):
		return a.rec.Next.Node
	}
	return ""
}

// movingDependency returns an app that this app needs, and that is about to move back too; or nil. If both stopped
// together, this app would be down until the other one runs again.
func (m *facts) movingDependency(a *app) *app {
	return firstWhere(m.needs(a), func(needed *app) bool {
		b := m.head(needed)
		return b.Spec != nil && m.isRunning(b) && len(m.readyFailbackNodes(b)) > 0 && !m.mayWaitForEver(b)
	})
}

// movingDependant returns a moving app that needs this dependency, or nil. The dependency must not move back then,
// because that app has already begun to stop, and can't start without it.
func (m *Machine) movingDependant(dependency *app) *app {
	if m.agenda.needed == nil {
		m.agenda.needed = m.movingDependants()
	}
	return m.agenda.needed[dependency]
}

// movingDependants returns the result of movingDependant for all dependencies.
func (m *facts) movingDependants() map[*app]*app {
	needed := map[*app]*app{}
	for _, a := range m.apps {
		if len(a.After) > 0 && a.Spec != nil && m.serviceOf(a) == nil && m.isMoving(m.head(a)) {
			for _, b := range m.needs(a) {
				needed[m.head(b)] = a
			}
		}
	}
	return needed
}

// isMoving reports whether the app is on its way to another node, and makes progress. A move lasts until the start is complete.
func (m *facts) isMoving(a *app) bool {
	switch rec := a.rec; {
	case rec == nil || rec.Want != policy.WantRun:
		return false
	case a.req != nil && a.req.op == OpAsk, m.failsOverSoon(a):
		return true
	case m.live(rec.Next), rec.Owner.Empty(), rec.Phase == policy.PhaseStarting && m.live(rec.Owner):
		return !m.movesSlowly(a)
	}
	owner := m.liveOwner(a) // after a drain, for example, the owner stops the app by itself
	return m.mustLeave(a, owner) && a.stuckPID() == 0 && m.reportOf(a, owner).Stuck == 0
}

// failsOverSoon reports whether the owner is silent, and another node is expected to claim the app. The
// proof of the owner's death may need one lease, and the claim another.
func (m *facts) failsOverSoon(a *app) bool {
	return a.silence.session != "" && a.Spec.Timeout != policy.Infinite && m.anyMayRun(a) && m.heldOn(a) == "" &&
		!m.basisPassed(a.silence.since.Add(a.timeout()+2*m.cfg.Lease.TTL))
}

// mustLeave reports whether the owner is in the app's list, but can't run the app any longer.
func (m *facts) mustLeave(a *app, owner node.Name) bool {
	return a.listed(owner) && !m.candidate(a, owner)
}

// mayWaitForEver reports whether the app waits for a dependency that makes no progress.
func (m *facts) mayWaitForEver(a *app) bool {
	b := m.awaitedApp(a)
	if b == nil {
		return false
	}
	b = m.head(b)
	return b.rec == nil || !m.live(b.rec.Owner) && !m.live(b.rec.Next) || m.movesSlowly(b)
}

// takeoversMax is how many apps a node takes over by priority at once. Each app is down from its stop until this node has
// claimed it. Without a limit, the messages about all these moves could fill a narrow link, and delay the claims.
const takeoversMax = 16

// awaitsOtherTakeovers reports whether the app must wait for its turn. It need not if a person waits for it.
func (m *Machine) awaitsOtherTakeovers(a *app) bool {
	return m.agenda.takeovers >= takeoversMax && !m.isAwaitedByPerson(a)
}

// isAwaitedByPerson reports whether a command waits for the app, or for an app that can move only after it.
func (m *Machine) isAwaitedByPerson(a *app) bool {
	if m.agenda.urgent == nil {
		m.agenda.urgent = map[*app]bool{}
		for _, b := range m.agenda.apps {
			if slices.ContainsFunc(b.callers, func(c *call) bool { return !c.AtBoot }) {
				m.markUrgent(b)
			}
		}
	}
	return m.agenda.urgent[a]
}

func (m *Machine) markUrgent(a *app) {
	if !m.agenda.urgent[a] {
		m.agenda.urgent[a] = true
		for _, b := range m.needs(a) {
			m.markUrgent(m.head(b))
		}
	}
}

// takeoverUnderWay reports whether this node has asked for the app, and has not got it yet.
func (m *facts) takeoverUnderWay(a *app) bool {
	return a.req != nil && a.req.op == OpAsk || a.rec != nil && m.mine(a.rec.Next) && !m.movesSlowly(a)
}

// movesSlowly reports whether a move has made no progress for a lease. Other apps then don't wait for it.
func (m *facts) movesSlowly(a *app) bool { return m.basisPassed(a.since.Add(m.cfg.Lease.TTL)) }

// awaitsBetter reports whether this node has just returned, and has not heard a better node that holds a
// lease. This node may then wrongly take itself for the best. The wait ends after one lease.
func (m *facts) awaitsBetter(a *app) bool {
	unheard := func(mb *member) bool {
		return a.Spec.Better(mb.name, m.cfg.Self) && mb.liveSession() != nil && (!mb.isUp() || !mb.known)
	}
	return m.anyMember(unheard) && !m.passed(m.lease.Began().Add(m.cfg.Lease.TTL))
}

// failbackIsHeld reports whether a pause or the setting "failback" keeps this node from asking for the app.
func (m *facts) failbackIsHeld(a *app) bool {
	wait, _ := m.failbackWait(a)
	return !m.passed(m.now.Add(wait)) || m.pauseOf(a) != nil
}

func (m *facts) failbackWait(a *app) (time.Duration, string) {
	wait, setting := a.Spec.Failback.Wait(m.cfg.Wall(), m.now.Sub(m.lease.Began()), m.now.Sub(m.lease.TroubleAt()), a.rec.Failbacks)
	if longer := m.untilCalm(a); longer > max(wait, 0) {
		wait, setting = longer, status.WaitsForCalm
	}
	for _, b := range m.groupOrSelf(a) {
		if longer := b.fitness.ReturnAt().Sub(m.now); longer > max(wait, 0) {
			wait, setting = longer, status.WaitsForEligible
		}
	}
	return wait, setting
}

// announceFailback tells the other nodes when this node will ask for the app, or that it may never do so. Their files
// may not name the app's dependencies.
func (m *Machine) announceFailback(a *app, verdict takeoverVerdict) {
	if stalled := verdict == lacksDependency && m.mayWaitForEver(a); stalled != a.stalled {
		a.stalled, m.heartbeat.changed = stalled, true
	}
	var next status.Failback
	if verdict == isHeldBack {
		if wait, setting := m.failbackWait(a); wait > 0 {
			next = status.Failback{Node: m.cfg.Self, At: m.cfg.Wall().Add(wait), Setting: setting}
		}
	}
	if next.Setting != a.failback.Setting || next.At.Sub(a.failback.At).Abs() > time.Second/2 {
		a.failback, m.heartbeat.changed = next, true
	}
}

// nextFailback returns the earliest return that a node has announced. It is empty if there is none.
func (m *facts) nextFailback(a *app) status.Failback {
	next := a.failback
	for _, ab := range m.reporters(a) {
		if f := ab.Failback; f.At != 0 && (next.At == 0 || f.At < next.At) {
			next = f
		}
	}
	return next
}

// countFailback notes in a new claim that it moves the app back by priority.
func (m *Machine) countFailback(a *app, rec *policy.AppRecord) {
	if m.mine(rec.Next) && !rec.Next.Command {
		rec.Failbacks = a.Spec.Failback.Count(rec.Failbacks, m.cfg.Wall())
	}
}
