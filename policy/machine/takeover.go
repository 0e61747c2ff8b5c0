package machine

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// takeover says whether this node wants to take an app over from its live owner.
type takeover struct {
	take         takeIntent
	asked        bool            // the record has shown this node's takeover command in Next
	askedInSpec  string          // version of the specification when this node last asked for the app
	noTakeoverIn policy.Session  // the session in which Spec changed; during it, this node takes nothing over by priority
	failback     status.Failback // when this node will ask for the app; empty: it does not wait
	passedOver   Instant         // when this node, after its return, found that another node is the best; 0: never
	leftOver     policy.Nonce    // the owner's claim, if an equal node was the best and has not taken the app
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
	if !runsSomewhere(a) && a.damaged == "" && m.bucket.lost == "" {
		c.deferred = true
		if a.req == nil {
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
	switch {
	case !runsSomewhere(a) && m.heldOn(a) == "":
		return refuse(RefuseNotRunning, "%s runs nowhere. Run first: regent start %[1]s", a.App)
	case m.owns(a):
		return &Refusal{RefuseRunsHere, string(a.App)}
	case m.unclean(a) != nil:
		return m.refuseUnclean(a)
	case !a.permitted:
		return refuse(RefuseNotRunning, "%s may not run on %s. Run first: regent permit %[1]s true --on %[2]s", a.App, m.cfg.Self)
	case m.isDrained(m.cfg.Self):
		return refuse(RefuseNotRunning, "%s is drained. Run first: regent undrain %[1]s", m.cfg.Self)
	case m.awaitedApp(a) != nil:
		return m.refuseEarlyTakeover(a)
	case m.lacksDisk(a):
		return &Refusal{RefuseFailed, noStateFile}
	}
	m.intend(a, c)
	a.restartType = cmp.Or(c.Type, a.restartType)
	a.take, a.asked, a.failed = takeCommand, false, ""
	m.heartbeat.changed = true
	return nil
}

func (m *Machine) takeoverResult(a *app, c *call) (bool, *Refusal) {
	if c.deferred {
		if a.req != nil && m.bucket.lost == "" {
			return false, nil
		}
		c.deferred = false
		if refusal := m.beginTakeover(a, c); refusal != nil {
			return true, refusal
		}
		m.markDirty()
	}
	switch {
	case a.failed != "":
		return true, &Refusal{RefuseFailed, a.failed}
	case m.lacksDisk(a):
		if a.intent != nil && m.takesOver(a) {
			m.undoIntent(a)
		}
		a.take = takeNone
		return true, &Refusal{RefuseFailed, noStateFile}
	case a.isStopped():
		a.take = takeNone // a later start must not continue this takeover
		return true, &Refusal{RefuseStopped, string(a.App)}
	case !m.owns(a) && (!a.permitted || !a.listed(m.cfg.Self) || m.isDrained(m.cfg.Self)): // that has changed since the command
		a.take = takeNone
		return true, refuse(RefuseOvertaken, "%s may no longer run on %s", a.App, m.cfg.Self)
	case !m.owns(a) && m.awaitedApp(a) != nil && m.passed(c.at.Add(commandTimeout)):
		a.take = takeNone
		return true, m.refuseEarlyTakeover(a)
	case a.take == takeNone && !m.owns(a) && m.isRunning(a):
		return true, refuse(RefuseOvertaken, "%s runs on %s", a.App, a.rec.Owner.Node)
	}
	return m.owns(a) && m.isRunning(a), nil
}

// decideTakeover asks the live owner of an app to hand it over to this node: because this node is
// the best one, or by command.
func (m *Machine) decideTakeover(a *app) {
	if a.asked && a.rec.Next.Command && !m.ended(a.rec.Next) {
		a.take, a.asked = takeNone, false // a later command has replaced this one
		m.markDirty()
		return
	}
	wants := m.wantsTakeover(a)
	m.expireReturn(a, wants)
	m.announceFailback(a, wants)
	switch {
	case !wants && a.take == takeOnStart && m.isRunning(a) && m.candidate(a, m.cfg.Self) && !(a.rec.Pinned && m.mayReturn(a)):
		a.take = takeNone // the start or permit here moved nothing, and must not override later commands
	case !wants, m.returnIsHeld(a), a.take != takeCommand && (m.awaitsBetter(a) || m.dependencyMovesFirst(a)):
	case m.awaitsHeartbeats(a): // the owner would stop the app, and this node could not claim it yet
	case m.reserveEpoch(a):
		m.ask(a)
	}
}

// takeoversMax is how many apps a node takes over by priority at once. Each app is down from its stop until this node has
// claimed it. Without a limit, the messages about all these moves could fill a narrow link, and delay the claims.
const takeoversMax = 16

// awaitsOtherTakeovers reports whether the app must wait for its turn. It need not if a person waits for it.
func (m *Machine) awaitsOtherTakeovers(a *app) bool {
	return m.agenda.takeovers >= takeoversMax && !slices.ContainsFunc(a.callers, func(c *call) bool { return !c.AtBoot })
}

// takeoverUnderWay reports whether this node has asked for the app, and has not got it yet.
func (m *Machine) takeoverUnderWay(a *app) bool {
	return a.req != nil && a.req.op == OpAsk || a.rec != nil && m.mine(a.rec.Next) && !m.stopsSlowly(a)
}

// stopsSlowly reports whether a takeover has made no progress for a lease. Other apps then don't wait for it.
func (m *Machine) stopsSlowly(a *app) bool { return m.basisPassed(a.since.Add(m.cfg.Lease.TTL)) }

// awaitsBetter reports whether this node has just returned, and has not heard a better node that holds a
// lease. This node may then wrongly take itself for the best. The wait ends after one lease.
func (m *Machine) awaitsBetter(a *app) bool {
	unheard := func(mb *member) bool {
		return a.Spec.Better(mb.name, m.cfg.Self) && mb.liveSession() != nil && (!mb.isUp() || !mb.known)
	}
	return m.anyMember(unheard) && !m.passed(m.session.began.Add(m.cfg.Lease.TTL))
}

// wantsTakeover reports whether this node should take the app from its live owner.
//   - By command, it takes the app whatever the priority.
//   - By priority, it takes the app only from a worse node, never from an equal one.
//     An app that a command has placed stays there, unless it was started or permitted here since.
//   - After a change of the specification, priority counts only when this node returns.
func (m *Machine) wantsTakeover(a *app) bool {
	rec := a.rec
	switch {
	case rec.Want != policy.WantRun || a.startedAgain() || !m.candidate(a, m.cfg.Self):
		return false
	case m.follows(a) || m.awaitedApp(a) != nil:
		return false
	case a.take == takeCommand:
		return true
	case a.failed != "": // the owner may only be silent for a moment
		return false
	case !m.ranksAboveOwner(a):
		return false
	}
	best := m.place(a, &m.takeoverLoads)
	if m.returnIsHeld(a) || m.dependencyMovesFirst(a) { // an equal node does not count the app here, and both must agree about other takeovers
		m.takeoverLoads[best]--
	}
	return best == m.cfg.Self || a.leftOver != "" && a.leftOver == rec.Owner.Nonce && !a.Spec.Better(best, m.cfg.Self)
}

func (m *Machine) takesOverNow(a *app) bool { return m.wantsTakeover(a) && !m.returnIsHeld(a) }

// respecified reports whether the specification was changed since the owner got the app.
func (a *app) respecified() bool { return a.rec.Spec != "" && a.rec.Spec != a.specVersion }

// hasReturned reports whether this node has come back since the specification was changed. It has a
// new session, or the app was started or permitted here.
func (m *Machine) hasReturned(a *app) bool { return a.noTakeoverIn != m.session.id }

// expireReturn limits how long a node that has come back may take the app over. If the node is not
// chosen within equalsWait, hasReturned becomes false. Without this limit, the node would take the app
// over much later, when the best node goes down. The wait gives nodes of equal priority time to divide
// the apps among themselves. An equal node that has not come back takes no share, so its share is left over for this node.
func (m *Machine) expireReturn(a *app, wants bool) {
	pinned := a.rec.Pinned && a.take == takeOnStart
	if wants || !m.hasReturned(a) || !m.candidate(a, m.cfg.Self) || !pinned && !a.respecified() || m.returnIsOpen(a) { // the last checks are slow
		a.passedOver = 0
		return
	}
	a.passedOver = cmp.Or(a.passedOver, m.now)
	if !m.passed(a.passedOver.Add(equalsWait)) {
		return
	}
	a.passedOver = 0
	if m.mayReturn(a) && a.leftOver != a.rec.Owner.Nonce {
		a.leftOver = a.rec.Owner.Nonce
		m.markDirty()
	} else {
		a.noTakeoverIn = m.session.id
	}
}

// mayReturn reports whether this node has the right to take the app over by priority, and no better node could run it.
func (m *Machine) mayReturn(a *app) bool {
	outranks := func(n node.Name) bool { return a.Spec.Better(n, m.cfg.Self) && m.candidate(a, n) }
	return m.ranksAboveOwner(a) && a.failed == "" && m.candidate(a, m.cfg.Self) && !slices.ContainsFunc(a.Spec.Nodes(), outranks)
}

// ranksAboveOwner reports whether this node is better than the owner, and whether that counts for this app.
func (m *Machine) ranksAboveOwner(a *app) bool {
	if a.Spec.Takeover != policy.Exclusive || !a.Spec.Better(m.cfg.Self, a.rec.Owner.Node) {
		return false
	}
	return (!a.respecified() || m.hasReturned(a)) && (!a.rec.Pinned || a.take == takeOnStart)
}

// returnIsOpen reports whether this node may still be chosen to take the app over. Other moves change the loads of equal
// nodes, and the app may wait for a dependency, a pause or its setting "failback".
func (m *Machine) returnIsOpen(a *app) bool {
	return m.mayReturn(a) && (m.agenda.moving || m.awaitedApp(a) != nil || m.returnIsHeld(a))
}

// dependencyMovesFirst reports whether an app that this app needs is about to move back too. If both stopped together,
// this app would be down until the other one runs again.
func (m *Machine) dependencyMovesFirst(a *app) bool {
	return slices.ContainsFunc(m.needs(a), func(b *app) bool {
		if b = m.head(b); b.Spec == nil || !m.isRunning(b) || !m.movesBackSoon(b) {
			return false
		}
		awaited := m.awaitedApp(b) // unless that one makes progress, b may wait for ever
		return awaited == nil || awaited.rec != nil && (m.live(awaited.rec.Owner) || m.live(awaited.rec.Next)) && !m.stopsSlowly(awaited)
	})
}

// movesBackSoon reports whether this node or another one is about to ask for the app. Only the other node knows whether
// it has a right to an app that a command has placed, or whose list has changed.
func (m *Machine) movesBackSoon(a *app) bool {
	if m.mayReturn(a) && !m.returnIsHeld(a) {
		return true
	}
	if a.Spec.Takeover != policy.Exclusive || a.rec.Pinned || a.respecified() || m.pauseOf(a) != nil {
		return false
	}
	best := m.chosen(a, nil)
	waits := m.nextFailback(a).At.Sub(m.cfg.Wall()) > time.Second
	return best != m.cfg.Self && a.Spec.Better(best, a.rec.Owner.Node) && !waits
}

// noteReturn lets this node take the app over from a worse node, as if this node had just come back. It
// is called after a start or a permit, and overrules an earlier takeover command.
func (a *app) noteReturn() { a.take, a.noTakeoverIn = max(a.take, takeOnStart), "" }

// allowReturn is like noteReturn, but an app that a command has placed stays there. It is called when a
// reset or an undrain has made this node able to run the app again.
func (a *app) allowReturn() { a.noTakeoverIn = "" }

// yieldToCommand is called with each new record. If it shows a new takeover command, an earlier
// start or permit here no longer moves the app.
func (a *app) yieldToCommand(rec *policy.AppRecord) {
	if a.take != takeOnStart || a.rec == nil || a.order.starts() { // an unwritten start counts as the later command
		return
	}
	asks := rec.Next.Command && (!a.rec.Next.Command || rec.Next.Session != a.rec.Next.Session)
	claims := rec.Pinned && !rec.Owner.Empty() && rec.Owner.Session != a.rec.Owner.Session && rec.Owner.Session != a.rec.Next.Session
	if asks || claims {
		a.take = takeNone
	}
}

// relist gives the app a new specification. That alone is no reason for this node to take the app over. A
// takeover that the node already wanted continues.
func (m *Machine) relist(a *app, s *policy.Spec) {
	takes := a.rec != nil && !a.rec.Owner.Empty() && (m.wantsTakeover(a) || m.mayReturn(a))
	wasListed := a.listed(m.cfg.Self)
	a.setSpec(s)
	a.noTakeoverIn = m.session.id
	switch {
	case !a.listed(m.cfg.Self):
		a.take = takeNone // this node may not run the app any more
	case takes:
		a.noTakeoverIn = ""
	case !wasListed:
		m.followAsNewStandby(a)
	}
}

// ask writes this node into the record's Next. This node may then claim first when the app is free, but
// has no right to the app yet.
func (m *Machine) ask(a *app) {
	next, command := a.rec.Next, a.take == takeCommand
	if !command && (m.awaitsOtherTakeovers(a) || m.live(next) && (next.Command || !a.Spec.Better(m.cfg.Self, next.Node))) {
		return
	}
	a.askedInSpec = a.specVersion
	m.agenda.takeovers += len(m.groupOrSelf(a))
	m.write(a, OpAsk, func(rec *policy.AppRecord) {
		rec.Next = m.slot()
		rec.Next.Command = command
	})
}

// decideAsked continues a takeover that this node has asked for.
func (m *Machine) decideAsked(a *app) {
	a.asked = a.asked || a.take == takeCommand && a.rec.Next.Command
	switch {
	case a.rec.Want != policy.WantRun || a.startedAgain() || !m.candidate(a, m.cfg.Self) || m.follows(a),
		a.take != takeCommand && m.awaitedApp(a) != nil:
		m.write(a, OpClearNext, func(rec *policy.AppRecord) { rec.Next = policy.Slot{} })
	case a.take == takeCommand && !a.rec.Next.Command: // a takeover command came after this node had asked by priority
		m.ask(a)
	case m.mayClaim(a):
		m.sendClaim(a)
	}
}
