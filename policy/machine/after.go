package machine

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// Which apps must run before an app starts? The key "after" names them. It delays claims, takeovers and
// the first start of a local app. It never stops an app, and never delays a restart on the same node.

// needs returns the apps that must run before this app starts. For a member of a group (see together.go),
// the result includes the dependencies of all later members.
func (m *facts) needs(a *app) (needed []*app) {
	names := a.After
	for _, b := range m.later(a) {
		names = slices.Concat(names, b.After)
	}
	for _, name := range names {
		if b := m.findApp(name); b != nil && !b.dropped && m.head(b) != m.head(a) {
			needed = append(needed, b)
		}
	}
	return needed
}

// awaitedApp returns a dependency of the app that runs nowhere, stops, or is about to move. If there is
// none, it returns nil.
func (m *facts) awaitedApp(a *app) *app {
	for _, b := range m.needs(a) {
		if m.runsOnUnheardNode(m.head(b)) {
			continue
		}
		stays := func(n node.Name) bool { return !m.groupIsStoppingOn(b, n) }
		if m.isAskedFor(m.head(b)) || !slices.ContainsFunc(m.readyOn(b), stays) {
			return b
		}
	}
	return nil
}

// isAskedFor reports whether a live node has asked to take the app over.
func (m *facts) isAskedFor(a *app) bool { return a.Spec != nil && a.rec != nil && m.live(a.rec.Next) }

// waited names the dependency that the app has last waited for, while its record had this revision.
type waited struct {
	dependency policy.App
	rev        policy.Revision
}

// runsOnUnheardNode reports whether the record says that the app runs and stays on a node whose heartbeats
// don't arrive here. That node must have renewed its lease since, so only the link to it is broken. Other
// nodes may hear that node, and would wait for ever if this node did not trust the record.
func (m *facts) runsOnUnheardNode(a *app) bool {
	if !m.isRunning(a) || a.isStopped() || a.startedAgain() || m.live(a.rec.Next) || a.silence.session != a.rec.Owner.Session {
		return false
	}
	return m.knownOf(a.rec.Owner.Node).unchangedSince > a.silence.since.Add(m.cfg.Lease.Renew) // a dead node's last renewal may arrive late
}

// groupIsStoppingOn reports whether node n is stopping the app, or another member of the app's group.
func (m *facts) groupIsStoppingOn(a *app, n node.Name) bool {
	return slices.ContainsFunc(m.groupOrSelf(a), func(b *app) bool { return m.isStoppingOn(b, n) })
}

func (m *facts) isStoppingOn(a *app, n node.Name) bool {
	if n == m.cfg.Self {
		return a.run != nil && a.run.stopping() || a.run.isFrozen() || a.hasDoubtfulEnd()
	}
	return m.reportOf(a, n).Ending
}

// refuseEarlyStart refuses a start if a dependency could be started on this node but has not been, or if
// a dependency is stopped in the whole cluster.
func (m *facts) refuseEarlyStart(a *app) *Refusal {
	for _, b := range m.needs(a) {
		started := func(b *app) bool { return b.Start && m.phase == PhaseSyncing || b.started }
		if !started(b) && !slices.ContainsFunc(m.group(b), started) && m.undefined(b) == nil && (b.Spec == nil || b.listed(m.cfg.Self)) {
			return needsStart(a, b)
		}
	}
	return m.refuseStoppedDependency(a)
}

// refuseStoppedDependency returns nil unless a dependency is stopped in the whole cluster. A standby of
// that dependency still counts as started, so only the record shows the stop.
func (m *facts) refuseStoppedDependency(a *app) *Refusal {
	if m.phase != PhaseUp || m.bucket.lost != "" { // --start is still to come, or the mirror may be outdated
		return nil
	}
	for _, b := range m.needs(a) {
		if m.head(b).isStopped() && !slices.ContainsFunc(m.groupOrSelf(b), func(b *app) bool { return b.order.starts() }) || m.localAppIsStopped(b) || m.isHalted(b) {
			return needsStart(a, b)
		}
	}
	return nil
}

// refuseNeverStartedDependency refuses a start in the whole cluster if nobody has ever started a dependency.
func (m *facts) refuseNeverStartedDependency(a *app) *Refusal {
	for _, b := range m.needs(a) {
		if head := m.head(b); b.Spec != nil && head.rec == nil && len(m.startedOn(head)) == 0 && !m.runOrder(b).Is(policy.OrderStart) {
			return needsStart(a, b)
		}
	}
	return nil
}

// refuseWaitForDependency ends the wait of a start in the whole cluster if a dependency is stopped or can't run now.
func (m *facts) refuseWaitForDependency(a *app) *Refusal {
	refusal := m.refuseStoppedDependency(a)
	b := m.awaitedApp(a)
	if refusal != nil || b == nil || b.Spec == nil {
		return refusal
	}
	if b = m.head(b); b.rec != nil && !m.live(b.rec.Owner) && (!m.anyMayRun(b) || m.awaitsReturn(b)) {
		return refuse(RefuseNowhere, "%s is started, and runs as soon as %s runs. See: regent why %[2]s", a.App, b.App)
	}
	return nil
}

// localAppIsStopped reports whether the app is local, has a command on this node, and is started on no node.
func (m *facts) localAppIsStopped(a *app) bool {
	return a.Spec == nil && a.Defined && !a.started && len(m.startedOn(a)) == 0
}

func needsStart(a, dependency *app) *Refusal {
	return refuse(RefuseNeedsApp, "%s, which must run before %s. Run first: regent start %[1]s", dependency.App, a.App)
}

// refuseEarlyTakeover returns the refusal for the takeover of an app whose dependency does not run. Call
// it only if awaitedApp is not nil.
func (m *facts) refuseEarlyTakeover(a *app) *Refusal {
	b := m.awaitedApp(a)
	return refuse(RefuseNotRunning, "%s. See: regent why %s", m.startsOnlyAfter(a, b, "does not run"), b.App)
}

// startsOnlyAfter says that the app needs a dependency, and what is wrong with it. If the dependency
// is neither stopped nor on its way, the sentence ends with otherwise.
func (m *facts) startsOnlyAfter(a, dependency *app, otherwise string) string {
	state := otherwise
	switch b := m.head(dependency); {
	case b.Spec == nil || b.rec == nil:
	case b.isStopped():
		state = "is stopped. Run first: regent start " + string(dependency.App)
	case m.live(b.rec.Next) || m.live(b.rec.Owner) && (b.rec.Phase == policy.PhaseStarting || m.isMoving(b)):
		state = "is starting or moving. Try again when it runs"
	}
	return fmt.Sprintf("%s starts only after %s, which %s", a.App, dependency.App, state)
}

// warnOfEarlyStarts warns of each app in --start whose dependency is not started. Unlike a start command,
// such a start is not refused: it waits for the dependency.
func (m *Machine) warnOfEarlyStarts() {
	for _, a := range m.apps {
		if refusal := m.refuseEarlyStart(a); a.Start && refusal != nil {
			m.emit(audit.Event{Type: audit.AppStartFailed, App: a.App, Node: m.cfg.Self, Warning: true, Detail: refusal.Error()})
		}
	}
}
