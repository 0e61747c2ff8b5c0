package machine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine/internal/fitness"
)

// commanded is the combined effect of all start and stop commands on this node.
type commanded struct {
	started     bool // this node runs the app, or is a standby (OTP: started)
	boot        bootState
	order       order
	stoppedBy   string             // the operator who gave the latest stop
	restartType policy.RestartType // from the latest start or takeover
}

// bootState tracks a start that came from --start. No operator watches such a start, so a failure must
// not cancel it.
type bootState int

const (
	bootNone       bootState = iota // the app is not in --start
	bootDeferred                    // the specification lacks the app; the app starts when it is added again
	bootHolds                       // the app stays started here, even if a start fails or is given up
	bootSuperseded                  // the app was stopped and started by hand since; the next node still tries after a failure
)

// order is a start or stop that is not in the app's record yet.
type order int

const (
	orderNone       order = iota
	orderStart            // the first start here: better nodes go first (FirstWait)
	orderStartAgain       // the app was started here before (FirstGo)
	orderStop
)

func (o order) starts() bool { return o == orderStart || o == orderStartAgain }

// startAsToldAtBoot carries out --start.
func (m *Machine) startAsToldAtBoot(a *app) {
	if refusal := m.undefined(a); refusal != nil {
		m.emit(audit.Event{Type: audit.AppStartFailed, App: a.App, Node: m.cfg.Self, Detail: refusal.Error()})
		return
	}
	m.beginStart(a, a.Type)
	a.boot = bootHolds
	if a.intent != nil {
		before := &a.intent.before // keep this start even if an earlier command is undone
		before.started, before.boot, before.order = true, a.boot, a.order
	}
}

// commandStart handles a start command (OTP: application:start/2). If another start is still waiting,
// both get the same result. A start of an app that is already started here is refused, unless the app has
// stopped or failed since, or belongs to a group.
func (m *Machine) commandStart(a *app, c *call) *Refusal {
	if refusal := cmp.Or(m.undefined(a), m.refuseEarlyStart(a)); refusal != nil {
		return refusal
	}
	switch {
	case a.caller(VerbStart) != nil:
		c.wasStandby = a.caller(VerbStart).wasStandby
		return nil
	case a.started && !a.hasFailedHere() && !a.isStopped() && !m.endedHere(a) && m.bucket.lost == "":
		if m.group(a) != nil && a.order == orderNone { // a script may start each member in turn
			c.wasStandby = true
			return nil
		}
		return &Refusal{RefuseAlreadyStarted, string(a.App)}
	case a.Spec == nil && m.cutOff() && !c.AtBoot:
		return refuse(RefuseGivenUp, "%s can't read the records, and the cluster may have made %s a distributed app", m.cfg.Self, a.App)
	}
	m.intend(a, c)
	a.noteOwnerDown()
	if c.AtBoot {
		a.boot = bootHolds
	} else if a.boot == bootHolds && !a.started {
		a.boot = bootSuperseded
	}
	c.wasStandby = a.started && a.Spec != nil && !a.isStopped()
	if !c.AtBoot || a.Spec == nil {
		a.fitness.Commanded() // only an operator's command clears a failure
	}
	m.beginStart(a, c.Type)
	return nil
}

// undefined refuses a start if the app, or a member of its group, has no command on this node. A node
// outside the app's list needs no command, because it never runs the app.
func (m *facts) undefined(a *app) *Refusal {
	for _, b := range m.group(a) {
		if !b.Defined {
			a = b
		}
	}
	if a.Defined || a.Spec != nil && !a.listed(m.cfg.Self) {
		return nil
	}
	return refuse(RefuseUndefined, "%s has no command on this node. Add the command under apps in the configuration of this node, then run: regent apply", a.App)
}

// endedHere reports whether the app has ended on this node, and the record still names this node as
// the owner.
func (m *facts) endedHere(a *app) bool {
	return a.run == nil && m.ownsByClaim(a) && a.claim.end != nil && a.claim.end.followUp != restartHere
}

func (m *Machine) beginStart(a *app, t policy.RestartType) {
	if a.order == orderStop || a.Spec == nil {
		m.refuseCalls(a, VerbStop, &Refusal{RefuseOvertaken, "started again"})
	}
	switch {
	case a.Spec == nil || m.cfg.Hidden: // a hidden node writes nothing, it only waits
		a.order = orderNone
	case a.started:
		a.order = orderStartAgain
	default:
		a.order = orderStart
	}
	a.restartType, a.started = cmp.Or(t, a.Type), true
	a.restartAt = 0
	m.beginAnew(a)
	a.noteReturn()
	m.markChanged()
}

// requestStart writes that the app is to be run.
func (m *Machine) requestStart(a *app) {
	if a.rec.Want == policy.WantRun && m.skipWrite(a) || !m.mayWant(a) {
		return
	}
	if a.intent == nil && m.hasEndedAllItsNodes(a) {
		return
	}
	// Starting a stopped app normally clears its error and the list of nodes that it made exit. But if
	// the app was stopped because of such exits, --start keeps the list, so that other nodes try first.
	afresh := a.isStopped() && (a.intent != nil || !a.hasEndedNodes())
	m.write(a, OpStartWant, func(rec *policy.AppRecord) {
		rec.Want, rec.Since = policy.WantRun, m.cfg.Wall()
		if afresh && a.order == orderStartAgain {
			startAfresh(rec, policy.FirstGo)
		} else if afresh {
			startAfresh(rec, policy.FirstWait)
		}
	})
}

// startAfresh removes from rec what is left of the app's runs before its stop.
func startAfresh(rec *policy.AppRecord, first policy.First) {
	rec.First, rec.Error, rec.Ended, rec.StoppedBy = first, "", nil, ""
	rec.StartType, rec.StartFrom, rec.Pinned = policy.StartNormal, "", false
}

// skipWrite is called when the record already says what a start or stop asks for. It reports whether the
// write can be skipped. It can't if an earlier, unanswered write may still change the record: only a new
// write prevents that. If the mirror may be outdated, skipWrite first has the record read again.
func (m *Machine) skipWrite(a *app) bool {
	switch {
	case len(a.open) > 0:
		return false
	case a.intent != nil && !a.intent.reread && m.bucket.lost != "":
		a.intent.reread = true
		m.reread(&a.record)
	default:
		a.order = orderNone
		m.markDirty()
	}
	return true
}

// startResult reports whether a start command is done: the app runs, or waiting longer is pointless. A
// start that fails is undone, unless this node has another reason to stay a standby.
func (m *Machine) startResult(a *app, c *call) (bool, *Refusal) {
	fail := func(staysStandby bool, why *Refusal) (bool, *Refusal) {
		a.started, m.heartbeat.changed = staysStandby || a.boot == bootHolds, true
		return true, why
	}
	standby := c.wasStandby || a.boot == bootSuperseded && a.Spec != nil
	switch {
	case m.phase == PhaseSyncing:
		return false, nil
	case m.awaitsReset(a) && !c.AtBoot:
		return fail(true, m.refuseUnclean(a))
	case a.fitness.Failed():
		return fail(standby || !a.fitness.FailedBy(fitness.FailedStart), &Refusal{RefuseFailed, a.fitness.WhyFailed()})
	case a.permitted && !m.isDrained(m.cfg.Self) && m.notAdmittedInTime(c):
		return fail(false, notWritten(noQuorum, false))
	case !c.AtBoot && a.run == nil && a.order == orderNone && m.liveOwner(a) == "" && m.refuseStoppedDependency(a) != nil:
		return fail(true, m.refuseStoppedDependency(a)) // the dependency was stopped while this start waited
	case a.Spec == nil:
		return a.run != nil && a.run.up || !a.permitted || m.isDrained(m.cfg.Self), nil
	case a.order.starts() && a.intent == nil && !c.AtBoot && m.hasBadDisk() && m.passed(c.at.Add(commandTimeout)):
		return fail(true, &Refusal{RefuseFailed, noStateFile}) // the call has joined the start from the boot, which is never given up
	case a.order.starts() || a.rec == nil || a.req != nil:
		return false, nil
	case a.isStopped() && a.rec.Error != "":
		return fail(standby, &Refusal{RefuseFailed, a.rec.Error})
	case a.isStopped():
		return fail(standby, &Refusal{RefuseStopped, string(a.App)})
	case m.isRunning(a):
		return m.owns(a) || !m.takesOverSoon(a), nil
	case !c.AtBoot && !m.live(a.rec.Owner) && !m.anyMayRun(a) && m.refuseUnfit(a) != nil:
		return fail(true, m.refuseUnfit(a))
	case !c.AtBoot && m.onlyCopiesCouldRun(a):
		return m.startOnCopyResult(a, c)
	case m.nobodyPermitted(a) || m.awaitsReturn(a):
		return true, nil
	case !c.AtBoot && !(a.listed(m.cfg.Self) && m.runnable(a)) && m.failedEverywhere(a, c):
		return fail(true, &Refusal{RefuseFailed, a.rec.Error})
	case m.awaitsDisk(a) && m.passed(c.at.Add(commandTimeout)):
		return fail(c.wasStandby, &Refusal{RefuseFailed, noStateFile})
	}
	return false, nil
}

// failedEverywhere reports whether the app has failed on every node that can run it. The call collects
// those nodes, because a node may try again before the last one has failed.
func (m *Machine) failedEverywhere(a *app, c *call) bool {
	if a.startedAgain() || a.rec.Error == "" {
		return false
	}
	untried := false
	for _, n := range a.Spec.Nodes() {
		switch {
		case slices.Contains(c.failedOn, n):
		case m.failedOn(a, n) && m.liveOwner(a) != n:
			c.failedOn = append(c.failedOn, n)
		case m.candidate(a, n) || m.liveOwner(a) == n:
			untried = true
		}
	}
	return len(c.failedOn) > 0 && !untried
}

// awaitsDisk reports whether this node can't start the app because of its disk, and no other node can.
func (m *facts) awaitsDisk(a *app) bool {
	return m.lacksDisk(a) && a.listed(m.cfg.Self) && !m.live(a.rec.Owner) && !m.anyCandidate(a)
}

// awaitsReturn reports whether the app waits until its dead owner comes back, or a pause ends. If this node
// was the owner, it has come back only once it can run the app.
func (m *facts) awaitsReturn(a *app) bool {
	if !m.knowsRecordOf(a) || a.isStopped() || m.live(a.rec.Owner) || m.localCopy(a) != "" || m.allFailed(a) {
		return false
	}
	return m.isHeldForAbsentHome(a) || m.awaitsDeadOwner(a) && a.Spec.Timeout == policy.Infinite && (a.rec.Owner.Node != m.cfg.Self || !m.runnable(a))
}

func (m *facts) isHeldForAbsentHome(a *app) bool {
	return m.heldOn(a) != "" && !m.candidate(a, a.home())
}

// awaitsDeadOwner reports whether the failover timeout of an app without a live owner still runs.
func (m *facts) awaitsDeadOwner(a *app) bool {
	return !a.rec.Owner.Empty() && a.rec.First == policy.FirstNone && !m.timeoutOver(a)
}

// commandStop handles a stop command (OTP: application:stop/1). On the owner, or with --all, it stops the
// app in the whole cluster. Otherwise this node only stops being a standby.
func (m *Machine) commandStop(a *app, c *call) *Refusal {
	if m.cfg.Hidden && a.Spec != nil {
		c.All = false // a hidden node writes no records, so it can't stop the app on other nodes
	}
	// If the record names another node, an instance here is about to end and is ignored.
	elsewhere := a.rec != nil && !a.rec.Owner.Empty() && a.rec.Owner.Node != m.cfg.Self
	owner := m.owns(a) || a.run != nil && !elsewhere
	if !owner && !c.All && (!a.started || a.caller(VerbStart) != nil) {
		return &Refusal{RefuseNotStarted, string(a.App)}
	}
	m.intend(a, c)
	m.stopHere(a, &Refusal{RefuseStopped, string(a.App)})
	if a.Spec != nil && (owner || c.All) {
		a.order, a.stoppedBy = orderStop, c.By
	}
	return nil
}

// stopHere undoes the start of the app on this node. Starts and takeovers that still wait get the refusal.
func (m *Machine) stopHere(a *app, refusal *Refusal) {
	m.refuseCalls(a, VerbStart, refusal)
	m.refuseCalls(a, VerbTakeover, refusal)
	a.started, a.order, a.take = false, orderNone, takeNone
	m.beginAnew(a)
	if a.Spec == nil {
		a.fitness.StoppedLocally()
	}
	m.markChanged()
}

// requestStop marks the app as stopped in its record. The owner does this for any stop command, and other
// nodes only for "stop --all".
func (m *Machine) requestStop(a *app) {
	if a.rec.Want == policy.WantStopped && a.rec.First == policy.FirstNone && m.skipWrite(a) {
		return
	}
	m.write(a, OpStopWant, func(rec *policy.AppRecord) {
		m.stopInto(a, rec)
		if a.order == orderStop && a.stoppedBy != "" {
			rec.StoppedBy = fmt.Sprintf("on %s by %s", m.cfg.Self, a.stoppedBy)
		}
	})
}

func (m *Machine) stopInto(a *app, rec *policy.AppRecord) {
	rec.Want, rec.First, rec.Since = policy.WantStopped, policy.FirstNone, m.cfg.Wall()
	rec.Next = policy.Slot{}
	rec.High = max(rec.High, m.heardEpoch(a)) // nodes treat an epoch below one they have seen as damage
}

func (m *facts) stopResult(a *app, c *call) (bool, *Refusal) {
	if a.Spec == nil {
		return a.run == nil, nil
	}
	here := a.run == nil && a.order != orderStop && !m.owns(a)
	if !c.All {
		return here, nil
	}
	// With WantRun, the app was stopped and has been started again since.
	return here && (a.rec == nil || !m.live(a.rec.Owner) || a.rec.Want == policy.WantRun), nil
}
