package machine

import (
	"cmp"
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine/internal/lease"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

// run is one instance of the app on this node. It exists until all its processes are confirmed
// gone.
type run struct {
	id      InstanceID
	began   Instant
	nonce   policy.Nonce // nonce of the claim under which the instance started
	epoch   policy.Epoch
	claimed policy.Epoch // epoch of the latest claim; above the field epoch if a lost record was rewritten
	session policy.Session
	state   runState
	up      bool // the start is complete; may become true in any runState

	idle bool // it runs no program; see apart.go

	goneAt    Instant // since when only its cleanup is left; 0: its processes may be alive
	detached  bool    // its cleanup no longer needs this process
	restart   string  // why the instance must stop and start again; empty: no restart is due
	slow      bool    // its start has lasted longer than slowStart
	stuckPID  int     // a process that survives SIGKILL; 0: none
	condition policy.Condition
	beganWall policy.Time // began by the wall clock, for display
	pid       int         // the command's process once the start is complete, for display

	freezeBar  policy.FreezeBar // empty: it can follow a FreezeApp
	ownAddress bool             // see Started
	frost      lease.Frost
	thawedAt   Instant     // 0: it has never thawed
	frozenWall policy.Time // when the frost began, for display

	extendedTo time.Duration // see Extended
	job        jobRun
	presence   presence
}

// runState says what this node has last ordered for an instance. It only goes forward.
type runState int

const (
	runActive   runState = iota // starting or running
	runCleaning                 // it has ended by itself, and was told to clean up
	runPausing                  // it was told to stop, and starts again when the earlier members of its group are up
	runStopping                 // the node has ordered a stop
	runKilled
	runTimedOut // killed because the start took too long
)

func (r *run) stopping() bool { return r.state >= runPausing }

// endsForGood reports whether no restart can follow this instance. After a timeout, decideRestart decides.
func (r *run) endsForGood() bool { return r.state == runStopping || r.state == runKilled }

// works reports whether there is an instance on which other apps can rely.
func (r *run) works() bool { return r.isIntact() && !r.frost.Holds() }

func (r *run) isIdle() bool { return r != nil && r.idle }

// serves is like works, but false for an idle instance.
func (r *run) serves() bool { return r.works() && !r.idle }

// isIntact is like works, but the instance may be frozen.
func (r *run) isIntact() bool {
	return r != nil && r.up && r.goneAt == 0 && r.stuckPID == 0 && r.restart == "" && r.state == runActive
}

// runEnd says how an instance has ended.
type runEnd struct {
	kind        endKind
	duringStart bool // its start was not complete. That may go with any kind
	status      int  // see status.Exit
	cause       status.ExitCause
	reason      string // without the prefix trouble.CrashLoop; see text
	unfit       bool   // see Exited
	wrongData   bool   // the app has not run, so whatever its type, the next node tries
	onTrial     bool   // see endOnTrial
	reruns      bool   // see crashes.State.Finished
	afterThaw   bool   // a freeze may have caused it
	fault       fault.Fault
	followUp    followUp
	doubt       doubt
	of          *app // in the claim of a group's first app: the member that really ended; see endGroup
}

// endKind says why an instance has ended.
type endKind int

const (
	endAbnormal endKind = iota // the app exited with an error
	endNormal                  // the app exited without an error
	endStopped                 // the node had ordered a stop, or was about to
	endStartFailed
)

func (e runEnd) stopped() bool { return e.kind == endStopped }
func (e runEnd) normal() bool  { return e.kind == endNormal }

// couldNotStart reports whether the rules for a failed start apply.
func (e runEnd) couldNotStart() bool { return e.kind == endStartFailed }

// text returns the reason as users see it.
func (e runEnd) text() string {
	if e.cause.CrashLoop {
		return trouble.CrashLoop + e.reason
	}
	return e.reason
}

// followUp says what follows the end of an instance.
type followUp int

const (
	noRestart   followUp = iota // nothing starts again under this claim
	restartHere                 // after a pause
	tryNextNode                 // the app crashes again and again, or its start took too long
)

// anyRun reports whether any app process of this node may be alive.
func (m *facts) anyRun() bool { return m.allRuns > 0 }

func (m *facts) anyDistributedRuns() bool {
	return m.distributedRuns > 0
}

// touchRun puts the app of an instance on the agenda, and returns it. It returns nil if the instance is gone.
func (m *Machine) touchRun(id InstanceID) *app {
	a := m.runs[id]
	if a != nil {
		m.touch(a)
	}
	return a
}

// startOwned starts an app if this node has the right to run it. The latest claim must be
// acknowledged and belong to the current, valid session. Its epoch must be on disk.
func (m *Machine) startOwned(a *app) {
	switch c := a.claim; {
	case c == nil || a.run != nil || c.state == claimReleased || !m.lease.Valid(m.now) || c.session != m.lease.Session():
	case !m.ownsByClaim(a) || !m.runnable(a) || m.stopReason(a) != "" || a.durable < c.epoch:
	case m.whyIdle(a) != "":
		m.startIdle(a, c)
	case !m.turnToStart(a):
	case m.mayLackHalt(a):
		m.rereadHalt(a)
	case m.mountBar(a) != "":
	case c.state != claimActive && a.reasserting():
	case c.mustReread && m.bucket.lost != "":
		if a.req == nil {
			m.reread(&a.record) // others may have claimed the app since it ended here
		}
	case c.state == claimActive, c.state == claimRestarting && m.passed(c.restart):
		if c.state == claimRestarting && m.group(a) != nil {
			a.crashes.Exclude(m.now.Sub(max(c.restart, c.ended))) // otherwise members that stop slowly would hide a crash loop
		}
		if c.progress == startNotBegun {
			m.timeStart(a, c)
		}
		c.state, c.end, c.progress = claimActive, nil, max(c.progress, startBegun)
		m.start(a, c, a.Spec.StartPhases, false)
	}
}

// start starts an instance. For a local app, c has no epoch and no session.
func (m *Machine) start(a *app, c *claim, phases []policy.Phase, idle bool) {
	if !idle {
		a.crashes.Starting()
	}
	m.runSeq++
	a.run = &run{id: m.runSeq, began: m.now, beganWall: m.cfg.Wall(), nonce: c.nonce, epoch: c.epoch, claimed: c.epoch, session: c.session}
	a.run.idle = idle
	a.run.slow = a.wasIdle && !idle // the record says "running" already, so only heartbeats can tell of this start
	a.wasIdle = a.wasIdle || idle
	if a.run.job.schedule = a.schedule(); a.schedule().IsSet() {
		a.run.job.awaits = m.whyRunsWait(a)
	}
	m.runs[a.run.id] = a
	m.allRuns++
	if c.session != "" {
		m.distributedRuns++
	}
	m.heartbeat.changed = true
	m.emitRun(a, a.run, audit.AppStarting, string(c.startType))
	start := StartApp{Run: a.run.id, App: a.App, Session: c.session, Epoch: c.epoch, StartType: c.startType, From: c.from, Phases: phases, Schedule: a.schedule()}
	start.Idle = idle
	start.HoldCleanup = !idle && len(m.dependants(a))+len(m.jobsOf(a)) > 0
	start.Together, start.Awaits = names(m.reliesOn(a)), a.run.job.awaits
	start.GivenUp = a.givenUp
	if m.serviceOf(a) != nil {
		start.Together = append(start.Together, a.App)
	}
	m.do(start)
}

// supervise stops an instance that has lost its right or its reason to run.
func (m *Machine) supervise(a *app) {
	switch c := a.claim; {
	case a.run == nil:
	case c == nil || c.nonce != a.run.nonce:
		m.kill(a, "this node has lost its claim")
	case a.run.frost.Holds():
		m.superviseFrozen(a)
	case m.startOverdue(a):
		m.killAs(runTimedOut, a, a.startTooLong(a.run))
	case a.rec == nil || m.ownsByClaim(a):
		why := cmp.Or(m.groupStopReason(a), m.stopReason(a))
		if why != "" && m.keepingOf(a).holdsStop() && !m.isStoppedAlone(a) {
			why = ""
		}
		willStop := why != "" || m.placer(a).turn == turnAwaited // a new run would hold the move up
		a.run.job.steer(m, a, willStop)
		if why != "" && m.turnToStop(a) && !m.awaitsJob(a) {
			m.stop(a, why)
		}
		m.followIdleness(a)
		m.prepareRestart(a)
	default:
		m.checkNewOwner(a)
		m.kill(a, "the record names another owner")
		a.claim = nil
	}
}

// stopReason returns why this node should not run the app; empty: it should.
func (m *facts) stopReason(a *app) string {
	if why := m.urgentStopReason(a); why != "" {
		return why
	}
	if why := m.plannedStopReason(a); why != "" && m.placer(a).turn != turnAwaited {
		return why
	}
	if holder := m.returnsToHolder(a); holder != "" {
		return fmt.Sprintf("%s has newer data", holder)
	}
	return ""
}

// plannedStopReason returns only the reasons that may wait for a turn. See turn.go.
func (m *facts) plannedStopReason(a *app) string {
	switch rec := a.rec; {
	case m.isDrainedFor(a, m.cfg.Self):
		return "the node is drained"
	case rec != nil && m.live(rec.Next) && !m.mine(rec.Next):
		return fmt.Sprintf("%s takes over", rec.Next.Node)
	}
	return ""
}

// urgentStopReason returns only the reasons that don't let the run of a job finish.
func (m *facts) urgentStopReason(a *app) string {
	rec := a.rec
	switch {
	case m.phase != PhaseUp:
		return "the node stops"
	case a.isStopped() || m.isOrderedToStop(a):
		return "stopped"
	case m.isDrained(m.cfg.Self) && orderAbout(m, policy.KeyDrain, m.cfg.Self).Force:
		return "the node is drained"
	case !a.permitted:
		return "not permitted here"
	case !a.started && a.order != orderStop:
		return "not started here"
	case rec == nil:
		return ""
	case m.whyIneligible(a) != "":
		return "this node fails the check eligible: " + a.fitness.CheckError()
	case a.startedAgain():
		return "the app was stopped and then started again"
	}
	return ""
}

func (m *Machine) stop(a *app, why string) {
	if a.run.stopping() {
		return
	}
	a.run.state = runStopping
	m.heartbeat.changed = true
	m.turns.Stops(a.App, m.now)
	m.emitRun(a, a.run, audit.AppStopping, why)
	a.run.job.announceStop(m, a, why)
	m.do(StopApp{Run: a.run.id})
}

func (m *Machine) kill(a *app, why string) { m.killAs(runKilled, a, why) }

func (m *Machine) killAs(state runState, a *app, why string) {
	if a.run == nil || a.run.state >= runKilled {
		return
	}
	if !a.run.stopping() {
		m.emitRun(a, a.run, audit.AppStopping, why)
	}
	a.run.state, a.run.job.stopped = state, cmp.Or(a.run.job.stopped, m.now)
	m.heartbeat.changed = true
	m.do(KillApp{Run: a.run.id, Cause: why, TooSlow: state == runTimedOut})
}

func (in Started) apply(m *Machine) {
	a := m.touchRun(in.Run)
	if a == nil || a.run.up {
		return
	}
	a.run.up, a.run.pid, a.run.freezeBar = true, in.PID, in.bar()
	a.run.ownAddress = in.OwnAddress
	a.endFailover()
	if a.claim != nil && a.claim.nonce == a.run.nonce && (!a.run.idle || a.isKept()) { // otherwise an idle instance checks nothing
		a.claim.hadData = true
	}
	if a.run.idle {
		return
	}
	a.wasIdle = false
	a.crashes.Started()
	if a.StartLimit > 0 {
		a.crashes.Exclude(m.now.Sub(a.run.began)) // otherwise slow starts would hide a crash loop
	}
	m.heartbeat.changed = m.heartbeat.changed || a.Spec == nil || a.StartLimit > 0 || a.run.slow || in.PID != 0 // only heartbeats tell of local apps and restarts
	if a.claim != nil && a.claim.nonce == a.run.nonce {
		a.claim.progress = startCompleted
	}
	m.emitRun(a, a.run, audit.AppStarted, "")
}

func (in StartFailed) apply(m *Machine) {
	e := runEnd{kind: endStartFailed, duringStart: true, status: in.Status, cause: in.Cause, reason: in.Reason, unfit: in.Unfit}
	e.cause.NeverReady = in.NeverReady
	// An app that exits before its ready check passes is handled like any app that exits, so that adding
	// a check does not change how it is restarted. Only with Erlang's defaults is this a failed start.
	if a := m.touchRun(in.Run); a != nil && in.NeverReady && !a.hasErlangDefaults() {
		e.kind = endAbnormal
		if in.Status == 0 {
			e.kind = endNormal
		}
	}
	m.runEnded(in.Run, e.refusedIf(in.WrongData, in.Fault))
}

func (in Exited) apply(m *Machine) {
	if a := m.touchRun(in.Run); a != nil {
		a.crashes.Exclude(in.Unhealthy) // otherwise hangs would never reach the restart limit
		if in.UnitFinished && in.Cause.Kind == status.ExitStatus && a.restartsAlways() {
			in.Normal, in.Status = true, 0
		}
	}
	e := runEnd{kind: endAbnormal, status: in.Status, cause: in.Cause, reason: in.Reason, unfit: in.Unfit}
	if in.Normal {
		e.kind = endNormal
	}
	m.runEnded(in.Run, e.refusedIf(in.WrongData, in.Fault))
}

func (e runEnd) refusedIf(wrongData bool, f fault.Fault) runEnd {
	if wrongData {
		e.kind, e.followUp, e.wrongData = endStartFailed, tryNextNode, true
		e.fault = f
	}
	return e
}

// runEnded handles the end of a run. All its processes are gone.
func (m *Machine) runEnded(id InstanceID, e runEnd) {
	a := m.touchRun(id)
	if a == nil {
		return
	}
	delete(m.runs, id)
	m.allRuns--
	if a.run.session != "" {
		m.distributedRuns--
	}
	r := a.run
	if r.frost.Holds() { // the claim may have a successor
		m.dropClaim(a, "it has ended while it was frozen")
	}
	groupStops := m.groupStopReason(a) != ""
	pauses := !groupStops && (r.state == runPausing || r.state < runPausing && !r.idle && (m.missingMember(a) != nil || m.whyIdle(a) != ""))
	if r.stopping() || groupStops || pauses { // a member may end before its turn to stop
		e.kind = endStopped
	}
	a.run = nil
	a.endFailover()
	m.markChanged()
	if e.duringStart {
		a.crashes.Exclude(m.now.Sub(r.began)) // otherwise starts that fail slowly would never reach the restart limit
	} else if r.goneAt != 0 {
		a.crashes.Exclude(m.now.Sub(r.goneAt)) // otherwise slow cleanups would hide a crash loop
	}
	if r.state == runTimedOut {
		e = a.timedOut(r, e)
	}
	stays := false
	if a.Spec == nil {
		e.reruns = m.reruns(a, r, e)
		m.localEnded(a, &e)
	} else if c := a.claim; c != nil && c.nonce == r.nonce {
		c.ended, c.mustReread = m.now, m.bucket.lost != ""
		if pauses {
			e.followUp = restartHere
			c.state, c.end = claimRestarting, &e
		} else if r.idle && !e.stopped() && m.idleFailed(a, c, e) {
			m.emitRun(a, &run{id: r.id, epoch: r.epoch}, audit.AppStartFailed, e.text())
			return
		} else if c.end == nil || c.end.of == nil { // otherwise a follower has ended the claim
			e = m.endOnTrial(a, e)
			e.afterThaw = r.hasJustThawed(m.now)
			e.reruns = m.reruns(a, r, e)
			m.decideRestart(a, c, &e)
			e.doubt = m.doubtAbout(a, e)
			stays = m.endAlone(a, c, e)
			m.endGroup(a)
		}
	}
	if r.state == runTimedOut && !stays && a.StartLimit > 0 && a.onCrashLoop() == policy.CrashNextNode {
		m.head(a).fitness.StartTimedOut()
	}
	if !e.stopped() && !e.reruns {
		a.crashes.Exited(uint64(r.id), e.exit(r, m.now, m.cfg.Wall()))
	}
	if e.kind == endAbnormal { // a worker may exit with 0 on purpose, to be started anew
		a.crashes.Crashed(m.now, m.now.Sub(r.began))
	}
	switch {
	case e.stopped():
		m.emitRun(a, r, audit.AppStopped, e.text())
	case e.duringStart:
		m.emitRun(a, r, audit.AppStartFailed, e.text())
	default:
		m.emitRun(a, r, audit.AppExited, e.text())
	}
}

// emitRun emits an event about an instance.
func (m *Machine) emitRun(a *app, r *run, what audit.EventType, why string) {
	if r.idle {
		return
	}
	event := audit.Event{
		Type: what, App: a.App, Node: m.cfg.Self, Epoch: r.epoch, Detail: why,
		Session: r.session, Claim: r.nonce, Run: uint64(r.id),
	}
	event.Warning = what == audit.AppFrozen || what == audit.AppExited && !a.crashes.Rerunning() && a.crashes.Summary().Last.Status != 0
	if what == audit.AppStarting && a.claim != nil {
		event.From = a.claim.from
	}
	m.emit(event)
}
