package machine

import (
	"slices"
	"time"

	"github.com/regent/regent/policy/machine/internal/crashes"
	"github.com/regent/regent/policy/node"
)

// When does a node forget that an app has crashed or failed there? After a minute in which the app has run well, on
// any node. The pauses before restarts stay long until "restart.within" has passed too, so that a slow crash loop can't hide.
// Package fitness says which marks stay, and why an expiry never moves an app.

// forgetCrashes clears the counters of one app.
func (m *Machine) forgetCrashes(a *app) {
	c := &a.crashes
	if c.Summary().Recurs && m.passed(c.SeriesEnds()) {
		c.EndSeries()
		m.markChanged()
	}
	if m.isBetweenRuns(a) {
		return
	}
	if !c.CountsRestarts() && !c.BacksOff() && a.setback.pause == 0 || !m.isHealthy(a) {
		c.EndWait()
		return
	}
	c.Healthy(m.now)
	if c.CountsRestarts() && m.passed(c.WellAt()) {
		c.RanWell()
		m.markChanged()
	}
	if m.passed(c.ForgiveAt(a.Restart)) {
		c.Forgive()
		a.setback.pause = 0
		c.EndWait()
	}
}

// expireFailure ends the mark "failed here" and its pause. The head of a group holds both for all members.
func (m *Machine) expireFailure(a *app) {
	f := &a.fitness
	waits := f.MayExpire() || f.BacksOff() || f.FailedLately()
	if !waits || !m.runsWell(a) {
		f.EndWait()
		return
	}
	if f.MayExpire() && m.passed(f.Well(m.now, crashes.HealthyMin)) && !m.ownerWouldLeave(a) {
		f.Expire()
		m.markChanged()
	}
	if f.BacksOff() && m.passed(f.Well(m.now, crashes.ForgivenAfter(a.Restart))) {
		f.RanWell(m.now)
		m.markChanged()
	}
}

// ownerWouldLeave reports whether the owner fails its check "eligible", and so gives the app up as soon as another node seems able.
// If that node is still broken, the app comes back. An expiry would then interrupt it each minute.
func (m *facts) ownerWouldLeave(a *app) bool {
	owner := m.liveOwner(a)
	if a.Spec == nil || owner == "" {
		return false
	}
	failsCheck := func(b *app) bool { return m.reportOf(b, owner).Ineligible != "" }
	return slices.ContainsFunc(m.groupOrSelf(a), failsCheck)
}

// latelyMin is how long an app must run well until its next failure counts as a new one.
const latelyMin = time.Hour

// endLately lets this node count as untried again.
func (m *Machine) endLately(a *app) {
	f := &a.fitness
	if !f.FailedLately() {
		return
	}
	long := latelyMin
	for _, b := range m.groupOrSelf(a) {
		long = max(long, b.Restart.Within)
	}
	if m.runsWell(a) && m.passed(f.Well(m.now, long)) {
		f.EndLately()
		m.markChanged()
	}
}

// wasTriedOn is like failedOn, but also holds for a while after the mark has expired.
func (m *facts) wasTriedOn(a *app, n node.Name) bool {
	if n == m.cfg.Self {
		return a.fitness.Failed() || a.fitness.FailedLately()
	}
	return m.failedOn(a, n) || m.reportOf(a, n).Crashes.FailedLately
}

// runsWell reports whether all of the app's group works that should. A member that is stopped can fail nowhere.
func (m *facts) runsWell(a *app) bool {
	works := func(b *app) bool { return m.isHealthy(b) || m.isBetweenRuns(b) }
	isMissing := func(b *app) bool { return !works(b) && !m.isHalted(b) }
	group := m.groupOrSelf(a)
	return slices.ContainsFunc(group, works) && !slices.ContainsFunc(group, isMissing)
}

// isHealthy reports whether an instance of the app has completed its start and still runs, and its health check does not fail.
func (m *facts) isHealthy(a *app) bool {
	switch r := a.run; {
	case r != nil:
		return r.up && !r.idle && r.goneAt == 0 && r.condition.Check == ""
	case !m.isRunning(a):
		return false
	}
	owner := m.reportOf(a, a.rec.Owner.Node)
	return owner.Run != 0 && !owner.Idle && !owner.Unready && owner.Check == ""
}

// isBetweenRuns reports whether an app with "restart: always" is between two runs on its owner, which may be another node.
func (m *facts) isBetweenRuns(a *app) bool {
	return a.isBetweenRunsHere() || m.isRunning(a) && m.reportOf(a, a.rec.Owner.Node).Crashes.Reruns
}

// isBetweenRunsHere reports whether an app with "restart: always" is ending, or starts again after a clean end.
// If that end turns out to be a crash, crashes.State.Exited ends the healthy time.
func (a *app) isBetweenRunsHere() bool {
	if a.run != nil && a.run.goneAt != 0 {
		return a.restartsAlways()
	}
	staysHere := a.Spec == nil || a.claim != nil && a.claim.allowsStart()
	return a.crashes.Rerunning() && staysHere
}

// beginAnew is called for a stop or a start of the app's whole group. Earlier crashes then no longer count as a trouble.
func (m *Machine) beginAnew(a *app) {
	a.crashes.Commanded()
	for _, b := range m.later(a) {
		b.crashes.BeginAnew()
	}
}
