package machine

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// takeover says whether this node wants to take an app over from its live owner.
type takeover struct {
	take         takeIntent
	losesData    bool            // the takeover command accepts an incomplete copy
	asked        bool            // the record has shown this node's takeover command in Next
	askedInSpec  string          // version of the specification when this node last asked for the app
	noTakeoverIn policy.Session  // the session in which Spec changed; during it, this node takes nothing over by priority
	failback     status.Failback // when this node will ask for the app; empty: it does not wait
	stalled      bool            // this node wants the app, but waits for a dependency that makes no progress
	passedOver   Instant         // when this node, after its return, found that it may not take the app; 0: never
	passOver     passOver
}

// takeIntent is this node's reason to take the app over.
type takeIntent int

const (
	takeNone    takeIntent = iota
	takeOnStart            // start or permit was called here: by priority, even if a command placed the app elsewhere
	takeCommand            // takeover was called here: regardless of priority
)

// commandTakeover handles a takeover command (OTP: application:takeover/2). If the app seems to run
// nowhere, this node reads the record from the store before it refuses. Its mirror may be behind, and the
// caller may already have learned from another node that the app runs.
func (m *Machine) commandTakeover(a *app, c *call) *Refusal {
	if o := m.runOrder(a); o.Is(policy.OrderStop) {
		return refuseStopped(a, o)
	}
	if a.Spec == nil || !a.started || m.unwritten(a) && !a.intent.before.started {
		return refuse(RefuseNotRunning, "%s is not started on %s. Run first: regent start %[1]s --on %[2]s", a.App, m.cfg.Self)
	}
	if !a.listed(m.cfg.Self) {
		return refuse(RefuseNotRunning, "%s is not in the list of %s", m.cfg.Self, a.App)
	}
	if !runsSomewhere(a) && a.damaged == "" && (m.bucket.lost == "" || !m.bucket.ready) {
		c.deferred = true
		if a.req == nil && m.bucket.lost == "" {
			m.reread(&a.record)
		}
		return nil
	}
	return m.beginTakeover(a, c)
}

func runsSomewhere(a *app) bool {
	return a.rec != nil && !a.rec.Owner.Empty() && a.rec.Want == policy.WantRun
}

func (m *Machine) beginTakeover(a *app, c *call) *Refusal {
	if home := m.trialHere(a).home; !c.Trial && !home.Empty() {
		return refuse(RefuseUnfit, "%s has %s only for a rehearsal, and the app returns to %s. Repeat the command after that", m.cfg.Self, a.App, home.Node)
	}
	earlier, take := a.trial, a.take
	a.trial, a.take = c.trialOf(a), takeCommand // a trial may lift a drain, which would hide other obstacles
	if refusal := m.refuseTakeover(a, c); refusal != nil {
		a.trial, a.take = earlier, take
		return refusal
	}
	m.intend(a, c)
	a.restartType = cmp.Or(c.Type, a.restartType)
	a.asked, a.losesData = false, c.LoseData
	a.fitness.Commanded()
	m.heartbeat.changed = true
	return nil
}

func (m *Machine) refuseTakeover(a *app, c *call) *Refusal {
	switch {
	case !m.owns(a) && m.refuseUnfit(a) != nil:
		return m.refuseUnfit(a)
	case !runsSomewhere(a) && m.heldOn(a) == "" && (a.rec == nil || a.isStopped() || m.refuseLoss(a, m.cfg.Self) == nil):
		return refuse(RefuseNotRunning, "%s runs nowhere. Run first: regent start %[1]s", a.App)
	case m.owns(a):
		return &Refusal{RefuseRunsHere, string(a.App)}
	case c.Returns && m.overrulingNode(a) != "":
		return refuse(RefuseOvertaken, "somebody has moved it to %s", m.overrulingNode(a))
	case m.unclean(a) != nil:
		return m.refuseUnclean(a)
	case !a.permitted:
		return refuse(RefuseNotRunning, "%s may not run on %s. Run first: regent permit %[1]s true --on %[2]s", a.App, m.cfg.Self)
	case m.isDrained(m.cfg.Self) && !m.trialHere(a).drained:
		return refuse(RefuseNotRunning, "%s is drained. Run first: regent undrain %[1]s", m.cfg.Self)
	case m.awaitedApp(a) != nil:
		return m.refuseEarlyTakeover(a)
	case m.lacksDisk(a):
		return &Refusal{RefuseFailed, noStateFile}
	case !c.LoseData && m.refuseLoss(a, m.cfg.Self) != nil:
		return m.refuseLoss(a, m.cfg.Self)
	}
	return m.refuseByProblem(a, c)
}

func (m *Machine) takeoverResult(a *app, c *call) (done bool, refusal *Refusal) {
	if c.deferred {
		if !m.bucket.ready || a.req != nil && m.bucket.lost == "" { // a node that boots knows nothing yet
			return false, nil
		}
		c.deferred = false
		if refusal = m.beginTakeover(a, c); refusal != nil {
			return true, refusal
		}
		m.markDirty()
	}
	switch {
	case a.fitness.Failed():
		return true, &Refusal{RefuseFailed, a.fitness.WhyFailed()}
	case m.lacksDisk(a):
		if a.intent != nil && m.takesOver(a) {
			m.undoIntent(a)
		}
		refusal = &Refusal{RefuseFailed, noStateFile}
	case a.isStopped():
		refusal = &Refusal{RefuseStopped, string(a.App)}
	case m.owns(a):
		return m.isRunning(a), nil
	case m.refuseUnfit(a) != nil:
		refusal = m.refuseUnfit(a)
	case m.awaitsHolder(a, m.cfg.Self) && a.take == takeCommand:
		refusal = m.refuseLoss(a, m.cfg.Self)
	case !a.permitted || !a.listed(m.cfg.Self) || m.isDrained(m.cfg.Self) && !m.trialHere(a).drained: // that has changed since the command
		refusal = refuse(RefuseOvertaken, "%s may no longer run on %s", a.App, m.cfg.Self)
	case m.awaitedApp(a) != nil && m.passed(c.at.Add(commandTimeout)):
		refusal = m.refuseEarlyTakeover(a)
	case a.take == takeNone && m.isRunning(a):
		refusal = refuse(RefuseOvertaken, "%s runs on %s", a.App, a.rec.Owner.Node)
	default:
		return false, nil
	}
	a.take = takeNone // a later start must not continue this takeover
	return true, refusal
}

// takeoverVerdict says whether this node should ask for an app that has a live owner, and if not, why not.
type takeoverVerdict int

const (
	hasNoRight        takeoverVerdict = iota
	isHeldBack                        // by a pause, or by the setting "failback"
	lacksDependency                   // see awaitedApp
	followsDependency                 // see movingDependency
	awaitsDependant                   // see movingDependant
	leavesToEqual                     // a node of equal priority has fewer apps
	mayAsk
)

// judgeTakeover decides whether this node takes the app from its live owner. After a takeover command, priority does
// not count. Otherwise the rules of a failback apply (failback.go).
func (m *Machine) judgeTakeover(a *app) takeoverVerdict {
	command := a.take == takeCommand
	switch {
	case a.rec.Want != policy.WantRun || a.startedAgain() || !m.candidate(a, m.cfg.Self) || m.follows(a):
		return hasNoRight
	case !command && !slices.Contains(m.failbackNodes(a), m.cfg.Self), m.heldByRemark(a):
		return hasNoRight
	case !command && (m.failbackIsHeld(a) || m.lender(a) != ""):
		return isHeldBack
	case m.awaitedApp(a) != nil:
		return lacksDependency
	case command:
		return mayAsk
	case m.movingDependency(a) != nil:
		return followsDependency
	case m.movingDependant(a) != nil:
		return awaitsDependant
	case m.chooseForFailback(a) != m.cfg.Self:
		return leavesToEqual
	}
	return mayAsk
}

// takesOverSoon reports whether a start or permit command should wait until the app runs here.
func (m *Machine) takesOverSoon(a *app) bool {
	verdict := m.judgeTakeover(a)
	return verdict == mayAsk || verdict == followsDependency || verdict == awaitsDependant || verdict == lacksDependency && !m.mayWaitForEver(a)
}

// decideTakeover asks the live owner of an app to hand it over to this node: because this node is
// the best one, or by command.
func (m *Machine) decideTakeover(a *app) {
	if a.asked && a.rec.Next.Command && !m.ended(a.rec.Next) {
		a.take, a.asked = takeNone, false // a later command has replaced this one
		m.markDirty()
		return
	}
	verdict := m.judgeTakeover(a)
	m.expireReturn(a, verdict == hasNoRight)
	m.announceFailback(a, verdict)
	switch {
	case verdict == hasNoRight && a.take == takeOnStart && m.isRunning(a) && m.candidate(a, m.cfg.Self):
		a.take = takeNone // the start or permit here moved nothing, and must not override later commands
	case verdict != mayAsk:
	case a.take != takeCommand && m.awaitsBetter(a):
	case a.take != takeCommand && m.mayMissChanges(): // the owner would stop the app, and this node would not notice that
	case a.take != takeCommand && !m.isRunning(a) && len(m.keepingOf(a).kept) > 0: // the app would be down while this node catches up
	case m.awaitsHeartbeats(a): // the owner would stop the app, and this node could not claim it yet
	case m.reserveEpoch(a):
		m.ask(a)
	}
}

// ask writes this node into the record's Next. This node may then claim first when the app is free, but
// has no right to the app yet.
func (m *Machine) ask(a *app) {
	next, command := a.rec.Next, a.take == takeCommand
	if !command && (m.awaitsOtherTakeovers(a) || m.live(next) && (next.Command || !a.Spec.Better(m.cfg.Self, next.Node))) {
		return
	}
	isAwaited := !command && m.isAwaitedByPerson(a)
	a.askedInSpec = a.specVersion
	m.agenda.takeovers += len(m.groupOrSelf(a))
	m.write(a, OpAsk, func(rec *policy.AppRecord) {
		rec.Next = m.slot()
		rec.Next.Command = command
		rec.Next.Awaited = isAwaited
	})
}

// decideAsked continues a takeover that this node has asked for.
func (m *Machine) decideAsked(a *app) {
	a.asked = a.asked || a.take == takeCommand && a.rec.Next.Command
	switch {
	case a.rec.Want != policy.WantRun || a.startedAgain() || !m.candidate(a, m.cfg.Self) || m.follows(a),
		a.take != takeCommand && m.awaitedApp(a) != nil, m.withdrawsFailback(a):
		m.write(a, OpClearNext, func(rec *policy.AppRecord) { rec.Next = policy.Slot{} })
	case a.take == takeCommand && !a.rec.Next.Command: // a takeover command came after this node had asked by priority
		m.ask(a)
	case m.mayClaim(a):
		m.sendClaim(a)
	}
}

// betterNodeWillAsk reports whether the chosen node is better than the app's owner, and nothing keeps it from taking over.
func (m *facts) betterNodeWillAsk(a *app, chosenNode node.Name) bool {
	owner := a.rec.Owner.Node
	if chosenNode == "" || !a.Spec.Better(chosenNode, owner) || !a.listed(owner) || m.nextFailback(a).At != 0 {
		return false
	}
	return a.Spec.Takeover == policy.Exclusive && !m.staysDespiteBetterNode(a) && m.pauseOf(a) == nil
}

func (m *facts) staysDespiteBetterNode(a *app) bool {
	return a.staysUntilReturn() && len(m.failbackNodes(a)) == 0 || m.staysAfterFailover(a)
}
