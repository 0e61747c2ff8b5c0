package machine

import (
	"slices"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// whyUnable returns why node n can't run the app now, or "" if it can. The second result is the error of
// a failed start. Claims, first starts, takeovers and the commands status, why and doctor all use this
// function. The local node is judged like any other, by what its heartbeat would say now.
//
// A caller can list reasons to ignore, to ask whether the node could run the app without them.
func (m *facts) whyUnable(a *app, n node.Name, ignore ...status.Standing) (status.Standing, string) {
	a = m.head(a)
	counts := func(s status.Standing) bool { return !slices.Contains(ignore, s) }
	r := m.reportOf(a, n)
	takesPart := m.phase == PhaseUp && !m.cfg.Hidden && (a.started || !a.Defined || m.group(a) != nil)
	if n == m.cfg.Self && (takesPart || !counts(status.StandingUnstarted)) { // obstacle may ask for wakeups, so call it only if it matters
		r.Unable, r.Error = m.groupObstacle(a)
	}
	switch {
	case r.phase == "":
		return status.StandingAbsent, ""
	case r.hidden:
		return status.StandingHidden, ""
	case r.phase == PhaseSyncing && counts(status.StandingSyncing):
		return status.StandingSyncing, ""
	case r.phase != PhaseSyncing && r.phase != PhaseUp:
		return status.StandingClosing, ""
	case !r.Started && r.Unable != status.StandingUndefined && counts(status.StandingUnstarted):
		return status.StandingUnstarted, ""
	case n != m.cfg.Self && r.Unable == "" && m.isDrainedFor(a, n): // its heartbeat may be late
		return status.StandingDrained, ""
	case r.Unable != "" && counts(r.Unable) && !(r.Unable == status.StandingFailed && m.mayTryAgain(a, n)):
		return r.Unable, r.Error
	case a.rec.IsBlocked():
		return status.StandingBlocked, ""
	case !r.hasSession && counts(status.StandingNoSession):
		return status.StandingNoSession, ""
	case counts(status.StandingIncomplete) && m.awaitsHolder(a, n):
		return status.StandingIncomplete, ""
	}
	return "", ""
}

// report is what a node says about itself and one app. It is empty if the node is down. For the local
// node, reportOf leaves Unable and Error empty, and whyUnable fills them in.
type report struct {
	AppHeartbeat
	phase      NodePhase
	hidden     bool
	hasSession bool
}

func (m *facts) reportOf(a *app, n node.Name) (r report) {
	if n == m.cfg.Self {
		r = report{AppHeartbeat{Started: a.started}, m.phase, m.cfg.Hidden, m.lease.Valid(m.now)}
		if a.run != nil {
			r.Began, r.PID = a.run.beganWall, a.run.pid
		}
	} else if mb := m.memberOf[n]; mb.isUp() {
		r = report{a.reportBy(n), mb.heartbeat.Phase, mb.heartbeat.Hidden, mb.heartbeat.Session != ""}
		if mb.isTooOld() {
			r.Unable = status.StandingTooOld
		}
	}
	return r
}

// obstacle returns why this node could not run the app even after a start command. Only this node can
// know that, so its heartbeats carry the result.
func (m *facts) obstacle(a *app) (status.Standing, string) {
	noData, whyNoData := m.lacksData(a)
	if why := m.wrongDisk(a); why != "" {
		noData, whyNoData = status.StandingNoData, why
	}
	switch {
	case !a.permitted:
		return status.StandingDenied, ""
	case !a.Defined:
		return status.StandingUndefined, ""
	case m.isDrainedFor(a, m.cfg.Self):
		return status.StandingDrained, ""
	case a.fitness.CleanupError() != "" && a.run == nil:
		return status.StandingCleanup, a.fitness.CleanupError()
	case a.newer && a.claim == nil || m.needsNewerSpec(a):
		return status.StandingNewer, ""
	case m.lacksDisk(a):
		return status.StandingDisk, ""
	case a.Spec != nil && a.claim == nil && m.cannotReadStore():
		return status.StandingNoRecords, ""
	case m.stillBoots(a): // comes before the data, which may be on a mount that the boot brings
		return status.StandingUnchecked, a.fitness.Awaited()
	case noData == status.StandingNoData:
		return noData, whyNoData
	case m.whyIneligible(a) != "":
		return m.whyIneligible(a), a.fitness.CheckError()
	case noData != "":
		return noData, whyNoData
	case m.leavesToNewerSettings(a):
		return status.StandingOutdated, ""
	case a.fitness.IsUntried(): // failures come last: they are ignored on a retry, and must not hide other reasons
		return status.StandingFailed, trouble.Untried + a.fitness.WhyFailed()
	case a.fitness.Failed():
		return status.StandingFailed, a.fitness.WhyFailed()
	}
	return "", ""
}

// isLack reports whether the node lacks the app's data, or fails its check eligible.
func isLack(s status.Standing) bool {
	return s == status.StandingNoData || s == status.StandingIneligible
}

// furtherLacks continues the error of an obstacle with what else this node lacks.
func (a *app) furtherLacks(first status.Standing) (text string) {
	if first == status.StandingNoData && a.lacksPass() && a.fitness.CheckStanding() == status.StandingIneligible {
		text += ". It also fails the check eligible: " + a.fitness.CheckError()
	}
	if isLack(first) && a.fitness.IsUntried() {
		text += ". Also, " + trouble.Untried + a.fitness.WhyFailed()
	}
	return text
}

// isAble reports whether node n could run the app now, if the given reasons were ignored.
func (m *facts) isAble(a *app, n node.Name, ignore ...status.Standing) bool {
	why, _ := m.whyUnable(a, n, ignore...)
	return why == ""
}

// candidate reports whether a node is in the app's list and could run the app now.
func (m *facts) candidate(a *app, n node.Name) bool { return m.isAble(a, n) && a.listed(n) }

// anyCandidate reports whether some node of the app's list could run it, if the given reasons were ignored.
func (m *facts) anyCandidate(a *app, ignore ...status.Standing) bool {
	return slices.ContainsFunc(a.Spec.Nodes(), func(n node.Name) bool { return m.isAble(a, n, ignore...) })
}

// runnable reports whether this node may run the app, with or without a session.
func (m *facts) runnable(a *app) bool { return m.isAble(a, m.cfg.Self, status.StandingNoSession) }

func (a *app) listed(n node.Name) bool {
	if a.Spec == nil {
		return false
	}
	_, listed := a.Spec.Priority(n)
	return listed
}

const noStateFile = "the data directory: its state file can't be written"

// lacksDisk reports whether a broken or hanging disk keeps the app from starting here. A distributed app
// starts only after its epoch is saved in the state file. A running app is not affected.
func (m *facts) lacksDisk(a *app) bool {
	if a.Spec == nil || a.run != nil || a.claim != nil && a.durable >= a.claim.epoch {
		return false
	}
	return m.hasBadDisk()
}

func (m *facts) hasBadDisk() bool {
	return m.basisPassed(m.disk.StuckAt()) || m.basisPassed(m.disk.GiveUpAt())
}
