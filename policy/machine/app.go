package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine/internal/crashes"
	"github.com/regent/regent/policy/machine/internal/fitness"
	"github.com/regent/regent/policy/machine/internal/sorted"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
)

// app is everything that this node knows about one app. Each part is declared in the file that
// works with it.
type app struct {
	AppConfig // its Broken, Rechecked, Awaited and CleanupError are only the first values of fitness

	announceFails bool // see noteAnnounce

	specVersion string // of Spec; kept because it takes long to compute
	dropped     bool   // removed from the specification, and treated as not loaded
	awaitsApply bool   // dropped, because only this node's reloaded files have the app in distributed

	appRecord // what the store says
	epochs

	commanded // what commands have asked of this node
	intent    *intent
	followed  int64 // the serial of the last start or stop in the whole cluster that this node has followed
	permission
	takeover
	trial trial // of the last takeover command
	lent  *loan // set while this node leads a rehearsal

	claim        *claim // the right to run the app; nil: none
	wasIdle      bool   // no start has been completed here since an idle instance
	hasClaimed   bool   // this process has owned the app
	firstAttempt bool   // this node makes the first start after a start command, and has not completed it
	run          *run   // the processes; nil: none
	crashes      crashes.State
	attempt      attempt
	haltCheck    haltCheck
	setback
	fitness      fitness.State
	lacks        bool            // the last look found that this very app could not start here; only for display
	data         appdata.Report  // see DataChecked
	found        *stateLook      // see StateFound; nil: this node has not looked under its claim
	escaped      *policy.Escaped // see EscapeFound; nil: this node has had no news under its claim
	finder       node.Name       // this node, once found or escaped is set
	looksUnder   policy.Nonce    // the claim to which found belongs
	differs      bool            // see SettingsCompared
	recheck      recheck
	holderData   appdata.Report  // the last report of another node that had the data; it outlasts that node
	chosenAt     Instant         // when this node has learned that an operator has accepted the data of a node
	sawCopy      bool            // some report has depended on a holder; without one, anyHolder need not search them
	releasedAt   policy.Time     // when this node learned that the app is free; 0: another node has it
	givenUp      appdata.Parting // see noteGivenUp
	move         appdata.Move    // only in the head of a group
	turn         turn
	compared     appdata.Comparison
	steering     appdata.Steering // as last sent
	toldSettings standby.Steering // as last sent
	about        About            // without What
	local

	silence    silence // how long the owner has been silent
	failover   failoverTimes
	waited     waited
	firstStart firstStart
	yielding   yielding
	alarms     alarms

	reports reports
	told    AppHeartbeat // the app's part of the present edition

	onAgenda        bool
	waits           bool // its last decision has waited for a time
	queue           queue
	untold, unshown bool // it was decided since the last heartbeat; since the last status
}

// clone returns a copy that shares nothing that the machine changes in place.
func (a *app) clone() *app {
	c := *a
	if a.run != nil {
		c.run = new(*a.run)
	}
	if a.claim != nil {
		c.claim = new(*a.claim)
	}
	return &c
}

func (a *app) setSpec(s *policy.Spec) {
	if a.Spec, a.specVersion = s, ""; s != nil {
		a.specVersion = s.Version()
	}
}

// addApp adds an app, with its epochs and permission from the state file.
func (m *Machine) addApp(ac AppConfig) *app {
	a := &app{AppConfig: ac}
	a.setSpec(ac.Spec)
	a.fitness.FoundAtBoot(ac.Broken, ac.Rechecked)
	a.lacks = ac.Broken != ""
	a.fitness.Await(ac.Awaited)
	a.fitness.InheritCleanup(ac.CleanupError, ac.CleanupFault)
	a.key, a.restartType, a.permitted = policy.AppKey(ac.App), ac.Type, m.disk.Permitted(ac.App, !ac.Denied)
	sorted.Put(&m.apps, a, func(a *app) policy.App { return a.App })
	m.appOf[ac.App] = a
	a.told.App, m.shown.apps = ac.App, nil
	for _, mb := range m.members {
		if i, found := mb.findSaid(a.App); found {
			a.setReport(mb.name, mb.said[i])
		}
	}
	m.enlist(a)
	known := m.disk.Epochs(a.App)
	a.seen, a.allotted, a.durable = known.Seen, known.Allotted, known.Allotted
	return a
}

// decideApps makes the decisions for the apps on the agenda, in name order. The order matters: an app that is
// placed on a node adds to that node's load when later apps are placed.
func (m *Machine) decideApps() {
	m.agenda.claims, m.agenda.takeovers, m.agenda.needed, m.agenda.urgent = 0, 0, nil, nil
	for _, a := range m.agenda.apps {
		if a.req != nil && a.req.op == OpClaim {
			m.agenda.claims++
		}
		if m.takeoverUnderWay(a) {
			m.agenda.takeovers += len(m.groupOrSelf(a))
		}
	}
	for _, a := range m.agenda.apps {
		if m.staysQueued(a) {
			if a.queue.reason == forBetterNode { // a decision would add the app to that node's load too
				m.roundLoads()[a.queue.node]++
			}
			continue
		}
		dirty := m.dirty // find out whether this decision changes anything
		m.dirty = false
		m.decideAbout(a)
		m.noteDecided(a)
		a.queue.skippable, m.dirty = !m.dirty && m.onlyQueues(a), m.dirty || dirty
	}
}

func (m *Machine) decideAbout(a *app) {
	m.wakeups.forApp = 0
	a.queue = queue{}
	m.compareReach(a)
	m.forgetCrashes(a)
	m.expireFailure(a)
	m.endLately(a)
	m.reportEarlierCleanupFailure(a)
	m.leaveHalt(a)
	m.followOrder(a)
	if a.Spec == nil {
		m.decideLocal(a) // may make the app distributed
	}
	if a.Spec != nil {
		m.decideApp(a)
	}
	a.attempt = m.nextAttempt(a)
	a.waits, m.agenda.due = m.wakeups.forApp != 0, earlier(m.agenda.due, m.wakeups.forApp)
}

func (m *Machine) decideApp(a *app) {
	a.firstStart.waits, a.firstStart.node = false, "" // mayClaim may set them again
	m.followHead(a)
	m.reconsider(a)
	m.noteSlowStart(a)
	m.compareFirstData(a)
	m.decideTurn(a)
	m.keepingOf(a).decide(m)
	m.decideRecheck(a)
	m.decideSetback(a)
	m.supervise(a)
	m.releaseRestart(a)
	m.watchOwner(a)
	m.doubtSecondInstances(a)
	m.endLostSession(a)
	m.decideFailure(a)
	m.decideIntent(a)
	m.continueRequest(&a.record)
	if a.run == nil && a.req == nil && a.rec != nil && !m.ownsByClaim(a) {
		a.claim = nil // the answer to the write that ended the claim may have been lost
	}
	if a.rec == nil || !m.live(a.rec.Owner) || m.owns(a) {
		m.announceFailback(a, hasNoRight)
	}
	m.startOwned(a)
	if a.req == nil && m.passed(a.notBefore) {
		m.decideWrite(a)
	}
	if a.req != nil && !a.req.resolving {
		a.queue.reason = forAnswer
	}
}

// decideWrite sends at most one write of the app's record.
func (m *Machine) decideWrite(a *app) {
	switch rec := a.rec; {
	case m.unrecorded(a):
		m.reassert(a)
	case !m.mayWriteApps():
	case m.throttle.full() && !m.onlyWatches(a):
		a.queue.reason = forRoom
	case a.run != nil && a.run.frost.Holds():
		m.proveClaim(a)
	case m.orderIsDue(a):
		m.carryOutOrder(a)
	case rec == nil:
		m.decideMissing(a)
	case a.order == orderStop:
		m.requestStop(a)
	case a.order.starts() && !m.endedHere(a) && !(a.isStopped() && m.mayRemoveNote(a)): // a start may wait for minutes, a reset must not
		m.requestStart(a)
	case m.outdated(a):
		m.reassert(a)
	case m.mayRemoveNote(a):
		m.write(a, OpMarkClean, func(rec *policy.AppRecord) { rec.Unclean = policy.Unclean{} })
	case m.acceptsState(a):
		m.acceptState(a)
	case a.hasNewsOfState() && a.run != nil && m.ownsByClaim(a):
		m.write(a, OpMarkState, a.noteState)
	case m.mine(rec.Owner):
		m.decideOwned(a)
	case m.mine(rec.Next):
		m.decideAsked(a)
	case m.mayClaim(a):
		m.sendClaim(a)
	case m.live(rec.Owner):
		m.decideTakeover(a)
	}
}

// onlyWatches reports whether this node is outside the app's list, and has no reason to write its record.
func (m *facts) onlyWatches(a *app) bool {
	return a.rec != nil && !m.belongsHere(a) && a.order == orderNone && !m.orderIsDue(a) && !m.outdated(a) && !m.owns(a) && !m.mine(a.rec.Next)
}

// mayWriteApps reports whether this node may change the records of apps.
func (m *facts) mayWriteApps() bool {
	return m.active() && !m.lease.BucketGone() && m.mayWrite() && m.spec.settled()
}

// write sends a new value of the app's record. The callback edits a copy of the current value.
func (m *Machine) write(a *app, op Op, change func(*policy.AppRecord)) *request {
	rec := policy.AppRecord{App: a.App, Want: policy.WantRun, High: m.bucket.floor}
	if a.rec != nil {
		rec = *a.rec
		rec.Ended = slices.Clone(rec.Ended)
	} else if a.last != nil {
		rec.Order = a.last.Order // the order must not be carried out again
		rec.Stranded = a.last.Stranded
		rec.Unfiled = a.last.Unfiled
		rec.Escaped = a.last.Escaped
	}
	old := rec
	if m.follows(a) { // the member must not carry the order out again when it leaves the group
		rec.Order = max(m.carriedOut(a), m.carriedOut(m.head(a)))
	}
	change(&rec)
	r := m.put(&a.record, op, policy.Record{App: &rec}, a.rev)
	r.old = old
	return r
}

func (m *facts) slot() policy.Slot {
	return policy.Slot{Node: m.cfg.Self, Session: m.lease.Session(), SRev: m.lease.Rev()}
}

// appWriteAccepted handles an acknowledged write to an app's record.
func (m *Machine) appWriteAccepted(r *request, value policy.Record) {
	a, old := m.appOf[policy.App(value.Key.Name)], r.old
	switch r.op {
	case OpClaim:
		a.claim, a.failover.confirmed, a.hasClaimed = r.claim, m.now, true
		a.take, a.asked = takeNone, false
		a.found, a.looksUnder = nil, r.claim.nonce
		a.escaped = nil
		m.heartbeat.changed = a.fitness.Retrying() || m.heartbeat.changed
		if r.claim.trial.home.Empty() { // a rehearsal moves no app for good
			a.fitness.StepForward()
		}
		if old.First != policy.FirstNone {
			a.crashes.ClaimedAfterStart()
			if !m.follows(a) {
				for _, b := range m.group(a) {
					m.forgetEnd(b)
				}
			}
		}
		a.haltCheck = haltCheck{claimedAt: value.Rev}
		a.firstAttempt = old.First != policy.FirstNone || a.firstAttempt && m.mine(old.Owner)
		m.emitClaim(a, r)
	case OpRelease, OpClearNext:
		if a.run == nil {
			a.claim = nil
		}
		a.firstAttempt = false
	case OpCreate, OpStartWant, OpStopWant, OpRecreate:
		if stopped := value.App.Want == policy.WantStopped; stopped == (a.order == orderStop) { // otherwise a later command has changed the order
			a.order = orderNone
		}
	case OpThaw:
		if a.run != nil {
			a.run.frost.Prove()
			m.touch(a)
		}
	case OpReassert:
		m.reasserted(a, r)
	case OpMarkEnded:
		m.appEndsNode(a)
	}
	m.learnApp(value)
}

// appRecord is what this node knows of an app's record.
type appRecord struct {
	record
	rec     *policy.AppRecord // the newest value; nil: absent or unusable
	damaged string            // why the newest value can't be used
	missing Instant           // since when the record is absent or damaged
	last    *policy.AppRecord // the last usable record
}

func (r *appRecord) isStopped() bool { return r.rec != nil && r.rec.Want == policy.WantStopped }

// startedAgain reports whether the app got a start command while it was new or stopped, and no node has
// claimed it since. Failures from before that command are then ignored.
func (r *appRecord) startedAgain() bool { return r.rec != nil && r.rec.First != policy.FirstNone }

// owns reports whether the record names this node's current session as the owner.
func (m *facts) owns(a *app) bool { return a.rec != nil && m.mine(a.rec.Owner) }

// ownsByClaim reports whether the record names this node's acknowledged claim, and not only its
// session.
func (m *facts) ownsByClaim(a *app) bool {
	return m.owns(a) && a.claim != nil && a.claim.nonce == a.rec.Owner.Nonce
}

// isRunning reports whether the record says that the app runs, in a session that has not ended.
func (m *facts) isRunning(a *app) bool {
	return a.rec != nil && a.rec.Phase == policy.PhaseRunning && m.live(a.rec.Owner)
}

// learnApp stores a new value of an app's record, and updates everything that depends on the record.
func (m *Machine) learnApp(c policy.Record) {
	a := m.appOf[policy.App(c.Key.Name)]
	if a == nil || a.Spec == nil {
		m.keepUndistributed(c)
		return
	}
	if why := impossibleOwner(c); why != "" {
		if a.unusable(c) == "" {
			m.noteEpoch(a, c.App.High) // the epoch may be genuine, because a rolled-back store has such records
		}
		c.App, c.Damaged = nil, why
	}
	wasNewer := a.newer
	if !a.update(c, m.now) {
		return
	}
	m.touch(a)
	if c.App != nil {
		m.checkClaim(a, c.App.Owner)
	}
	if c.Newer && !wasNewer {
		m.emit(audit.Event{Type: audit.Config, App: a.App, Node: m.cfg.Self, Detail: "its record was " + policy.ByNewer})
	}
	m.heartbeat.changed = m.heartbeat.changed || wasNewer != c.Newer
	a.damaged = a.unusable(c)
	if a.damaged != "" {
		// Each unusable value restarts the wait before the record may be recreated (see decideMissing).
		// This node may have missed a usable value in between, which let another node start the app.
		a.rec, a.missing = nil, m.now
		return
	}
	if c.App.Phase == policy.PhaseRunning && !c.App.Owner.Empty() && (a.rec == nil || a.rec.Phase != policy.PhaseRunning) {
		a.fitness.StartedElsewhere(m.now)
	}
	if owner := c.App.Owner; owner.Empty() && (a.last == nil || !a.last.Owner.Empty() || a.last.High != c.App.High) {
		a.releasedAt = m.cfg.Wall()
	} else if !owner.Empty() && owner.Node != m.cfg.Self {
		a.releasedAt = 0
	}
	a.yieldToCommand(c.App)
	a.rec, a.last, a.missing = c.App, c.App, 0
	m.addNodesOf(c.App)
	m.noteEpoch(a, c.App.High)
	if c.App.First != policy.FirstNone && !m.owns(a) && !m.mine(c.App.Next) && a.started {
		m.heartbeat.changed = a.fitness.Commanded() || m.heartbeat.changed // the app was started again, so this node may try again
	}
	if c.App.First != policy.FirstWait {
		a.firstStart.ended = nil
	}
	if m.owns(a) && c.App.Phase == policy.PhaseRunning {
		a.firstAttempt = false // also if the answer to the write of PhaseRunning was lost
	}
	if a.req != nil && a.req.op == OpReassert && m.owns(a) && a.rec.Owner.Nonce == a.req.claim.nonce {
		m.reasserted(a, a.req) // the mirror showed the write before its answer came
	}
}
