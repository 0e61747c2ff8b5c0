package machine

import (
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// whyUnable returns why node n can't run the app now, or "" if it can. The second result is the error of
// a failed start. Claims, first starts, takeovers and the commands status, why and doctor all use this
// function. The local node is judged like any other, by what its heartbeat would say now.
//
// A caller can list reasons to ignore, to ask whether the node could run the app without them.
func (m *Machine) whyUnable(a *app, n node.Name, ignore ...status.Standing) (status.Standing, string) {
	a = m.head(a)
	counts := func(s status.Standing) bool { return !slices.Contains(ignore, s) }
	r := m.reportOf(a, n)
	takesPart := m.phase == PhaseUp && !m.cfg.Hidden && (a.started || !a.Defined || m.group(a) != nil)
	if n == m.cfg.Self && (takesPart || !counts(status.StandingUnstarted)) { // obstacle sets timers, so call it only if it matters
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

func (m *Machine) reportOf(a *app, n node.Name) (r report) {
	if n == m.cfg.Self {
		r = report{AppHeartbeat{Started: a.started}, m.phase, m.cfg.Hidden, m.session.valid(m.now)}
		if a.run != nil {
			r.Began, r.PID = a.run.beganWall, a.run.pid
		}
	} else if mb := m.memberOf[n]; mb.isUp() {
		r = report{a.reportBy(n), mb.heartbeat.Phase, mb.heartbeat.Hidden, mb.heartbeat.Session != ""}
	}
	return r
}

// obstacle returns why this node could not run the app even after a start command. Only this node can
// know that, so its heartbeats carry the result.
func (m *Machine) obstacle(a *app) (status.Standing, string) {
	switch {
	case !a.permitted:
		return status.StandingDenied, ""
	case !a.Defined:
		return status.StandingUndefined, ""
	case m.isDrainedFor(a, m.cfg.Self):
		return status.StandingDrained, ""
	case a.CleanupError != "" && a.run == nil:
		return status.StandingCleanup, a.CleanupError
	case a.newer && a.claim == nil || m.needsNewerSpec(a):
		return status.StandingNewer, ""
	case m.lacksDisk(a):
		return status.StandingDisk, ""
	case a.Spec != nil && a.claim == nil && m.cannotReadStore():
		return status.StandingNoRecords, ""
	case m.whyIneligible(a) != "":
		return m.whyIneligible(a), a.eligibility.problem
	case a.failed != "": // checked last: this reason is ignored on a retry, and must not hide others
		return status.StandingFailed, a.failed
	}
	return "", ""
}

// isAble reports whether node n could run the app now, if the given reasons were ignored.
func (m *Machine) isAble(a *app, n node.Name, ignore ...status.Standing) bool {
	why, _ := m.whyUnable(a, n, ignore...)
	return why == ""
}

// candidate reports whether a node is in the app's list and could run the app now.
func (m *Machine) candidate(a *app, n node.Name) bool { return m.isAble(a, n) && a.listed(n) }

// anyCandidate reports whether some node of the app's list could run it, if the given reasons were ignored.
func (m *Machine) anyCandidate(a *app, ignore ...status.Standing) bool {
	return slices.ContainsFunc(a.Spec.Nodes(), func(n node.Name) bool { return m.isAble(a, n, ignore...) })
}

// runnable reports whether this node may run the app, with or without a session.
func (m *Machine) runnable(a *app) bool { return m.isAble(a, m.cfg.Self, status.StandingNoSession) }

func (a *app) listed(n node.Name) bool {
	if a.Spec == nil {
		return false
	}
	_, listed := a.Spec.Priority(n)
	return listed
}

const noStateFile = "the data directory: its state file can't be written"

// diskPatience is how long writes of the state file may fail before this node reports that it can't start
// distributed apps.
const diskPatience = time.Second

// lacksDisk reports whether a broken or hanging disk keeps the app from starting here. A distributed app
// starts only after its epoch is saved in the state file. A running app is not affected.
func (m *Machine) lacksDisk(a *app) bool {
	if a.Spec == nil || a.run != nil || a.claim != nil && a.durable >= a.claim.epoch {
		return false
	}
	return m.hasBadDisk()
}

func (m *Machine) hasBadDisk() bool {
	return m.diskStuck() || m.disk.broken && m.basisPassed(m.disk.since.Add(diskPatience))
}

// failure describes the app's last failed start or crash loop on this node. After a failure, the node is
// not chosen to run the app until a pause is over.
type failure struct {
	failed   string        // why the app failed here; empty: it may start
	kind     failureKind   // valid while failed is set
	culprit  policy.App    // the app that has failed; in a group, that may be a follower
	tryAgain Instant       // when this node may be chosen again
	pause    time.Duration // current backoff after a failure
	retries  bool          // the pause is over, and heartbeats say so
	recalled bool          // the record was checked for failures from before this process started
}

// failureKind says how an app has failed. Only failedStart undoes the start command that waits for the app.
type failureKind int

const (
	failedStart   failureKind = iota
	failedTimeout             // start_timeout, with next_node
	failedLoop                // a crash loop, with next_node
)

// The pause after a failed start doubles each time.
const (
	failurePause    = 10 * time.Second
	failurePauseMax = 10 * time.Minute
)

// failedHere notes that the app has failed on this node, and begins the pause before the node may retry.
func (m *Machine) failedHere(a *app, why string) {
	m.head(a).culprit = a.App
	if m.follows(a) {
		a, why = m.head(a), a.blame(why)
	}
	if m.now.Sub(a.tryAgain) > failurePauseMax {
		a.pause = 0 // the app has run well since, or was not needed here
	}
	a.pause = min(max(2*a.pause, failurePause), failurePauseMax)
	a.failed, a.kind, a.take = why, failedStart, takeNone
	a.tryAgain, a.retries = m.now.Add(m.withJitter(a, a.pause)), false
	m.heartbeat.changed = true
}

// shortenPause cuts the pause after a failed start down to failurePause. It is called when the app has
// started elsewhere: the cause may be gone, and a failover may need this node. The pause after a crash
// loop stays, because a crashing app starts successfully too (see forgetCrashes).
func (f *failure) shortenPause(now Instant) {
	if f.failed != "" && !f.isCrashLoop() {
		f.pause, f.tryAgain = 0, min(f.tryAgain, now.Add(failurePause))
	}
}

// failedOn reports whether the app's last start on node n has failed.
func (m *Machine) failedOn(a *app, n node.Name) bool {
	if n == m.cfg.Self {
		return a.failed != ""
	}
	return m.reportOf(a, n).Unable == status.StandingFailed
}

// clearFailure lets this node start the app again, and tells the other nodes.
func (m *Machine) clearFailure(a *app) {
	if a.failed != "" {
		a.failed, m.heartbeat.changed = "", true
	}
}

// mayTryAgain reports whether a node may run an app that has failed there: its pause is over, and
// nobody else runs the app. A running app is never moved to a node where it failed.
func (m *Machine) mayTryAgain(a *app, n node.Name) bool {
	owner := m.liveOwner(a)
	if n == m.cfg.Self {
		return m.retryIsDue(a, n) && (owner == "" || owner == n)
	}
	return a.startedAgain() || m.retryIsDue(a, n) && owner == ""
}

// retryIsDue reports whether the pause after the app's failure on node n is over.
func (m *Machine) retryIsDue(a *app, n node.Name) bool {
	if n == m.cfg.Self {
		return m.passed(a.tryAgain)
	}
	return m.reportOf(a, n).Retry
}

// decideFailure notes failures from before this node was up, and tells the others when a pause is over.
func (m *Machine) decideFailure(a *app) {
	m.noteBroken(a)
	m.recallFailure(a)
	if a.failed != "" && !a.retries && m.passed(a.tryAgain) {
		a.retries, m.heartbeat.changed = true, true
	}
}

// noteBroken records a failed start if the app's command is unusable and another node now owns
// the app. Otherwise this node would take the app over, and then fail to start it.
func (m *Machine) noteBroken(a *app) {
	switch {
	case a.intent != nil || a.run != nil: // a real start shows whether the command works
		a.Broken = ""
	case a.Broken != "" && a.rec != nil && m.live(a.rec.Owner) && a.rec.Owner.Node != m.cfg.Self && a.listed(m.cfg.Self):
		m.failedHere(a, a.Broken)
		m.emit(audit.Event{Type: audit.AppStartFailed, App: a.App, Node: m.cfg.Self, Warning: true, Detail: a.Broken})
		if a.Rechecked {
			a.vanished = a.Broken
		}
		a.Broken = ""
	}
}

// ProgramsChecked names the apps for which this node stands by, but whose commands could not start now. The values say why.
type ProgramsChecked struct {
	Broken map[policy.App]string
	Began  Instant // when the node began to look; 0: now
}

// A program may vanish long after the boot. The node then counts as failed for that app until the program is back, so that
// the status shows the problem, and no drain relies on this node.
func (in ProgramsChecked) apply(m *Machine) {
	for _, a := range m.apps {
		head := m.head(a)
		switch why := in.Broken[a.App]; {
		case why != "" && head.failed == "" && a.run == nil && a.claim == nil:
			a.Broken, a.vanished = why, why
		case why != "" && strings.HasSuffix(head.failed, why): // a start has found it first
			a.vanished = why
		case why == "" && a.vanished != "":
			if strings.HasSuffix(head.failed, a.vanished) {
				head.failure, m.heartbeat.changed = failure{recalled: true}, true
			}
			a.Broken, a.vanished = "", ""
		default:
			continue
		}
		m.touch(a)
		m.touch(head)
	}
}

// recallFailure checks once, before the first claim, whether the app's record says that a failed start or
// repeated crashes recently made this node exit. If so, the app is marked as failed here. Otherwise a
// node that is restarted within the failover timeout would get the app back each time, and no other node
// could try.
func (m *Machine) recallFailure(a *app) {
	rec := a.rec
	if a.recalled || rec == nil || !m.spec.settled() {
		return
	}
	a.recalled = true
	exits, failed := 0, false
	for _, e := range rec.Ended {
		if e.Node == m.cfg.Self && recent(e, m.cfg.Wall()) {
			exits, failed = exits+1, e.Failed
		}
	}
	awaited := a.Spec.Timeout == policy.Infinite && rec.Owner.Node == m.cfg.Self // no other node would try
	if !failed && exits < 2 || awaited || a.intent != nil {
		return
	}
	m.failedHere(a, "the app has made this node exit")
	if a.Spec.Timeout != policy.Infinite && rec.Owner.Node == m.cfg.Self { // the others wait for the failover timeout first
		a.tryAgain = a.tryAgain.Add(a.timeout())
	}
}
