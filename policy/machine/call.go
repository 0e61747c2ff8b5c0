package machine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// call is a command that waits for its result. No goroutine is blocked, so nothing else waits for
// it (B-3).
type call struct {
	id       CallID
	verb     Verb
	app      *app // nil: config, or load with a specification
	all      bool
	lasting  bool        // given when the node booted: it waits without limit
	owner    bool        // this node had the app when the command was given
	spec     *specChange // load and config: the change that it waits for
	at       Instant     // when the command was given, or the barrier ended
	deferred *Command    // takeover: the command, while this node reads the record before it answers
}

// commands is what this node was told about an app.
type commands struct {
	starts
	standby bool               // the latest start found this node a standby: it stays one if that start fails
	kind    policy.RestartType // from the latest start or takeover
	intent  *intent
	atBoot  bool // like lasting, but a stop does not end it (B-7)

	permitted    bool
	permitCalled bool  // permit was called since this node started: that overrides what is persisted
	persist      *bool // a permission that is not written to its cell yet
}

// starts is what the starts and stops on this node add up to.
type starts struct {
	started bool // start was called here (OTP: started)
	lasting bool // the node was told to start the app when it booted: the app stays started even if a start fails
	order   order
}

// order is a start or stop that is not in the app's record yet.
type order int

const (
	orderNone       order = iota
	orderStart            // the first start here: better nodes go first (FirstWait)
	orderStartAgain       // the app was started here before (FirstGo)
	orderStop
)

func (o order) starts() bool { return o == orderStart || o == orderStartAgain }

func (m *Machine) reply(id CallID, err *Refusal) {
	m.answers = append(m.answers, Reply{ID: id, Err: err})
}

// answer sends the replies. Step sends the heartbeat with the change first. So another node that
// the caller asks next should know of the change.
func (m *Machine) answer() {
	m.actions = append(m.actions, m.answers...)
	m.answers = nil
}

func (m *Machine) command(c Command) {
	if c.Verb == VerbShutdown {
		m.reply(c.ID, nil)
		m.beginClose(c.Code, "told to stop")
		return
	}
	a := m.appOf[c.App]
	switch {
	case m.life == lifeClosing:
		m.reply(c.ID, &Refusal{RefuseClosing, string(m.cfg.Self)})
		return
	case !c.typed():
		m.reply(c.ID, &Refusal{RefuseBadType, fmt.Sprintf("%q: permanent, transient or temporary", c.Type)})
		return
	case c.Verb == VerbConfig || c.Verb == VerbLoad && c.Spec != nil:
		m.commandSpec(c)
		return
	case a != nil && a.dropped:
		m.reply(c.ID, &Refusal{RefuseNotLoaded, fmt.Sprintf("%s was taken out of distributed. To run it as a local app, restart this node with the new file", c.App)})
		return
	case a == nil:
		m.reply(c.ID, UnknownApp(c.App))
		return
	}
	if m.cfg.Hidden && a.Spec != nil {
		c.All = false // a hidden node writes no records, so it can't stop the app on other nodes
	}
	m.markDirty()
	if refusal := m.begin(a, c); refusal != nil {
		m.reply(c.ID, refusal)
		return
	}
	m.calls = append(m.calls, &call{
		id: c.ID, verb: c.Verb, app: a, all: c.All, lasting: c.AtBoot,
		owner: a.run != nil || a.owns(m), at: m.now, deferred: m.deferredCommand(a, c),
	})
}

func (c Command) typed() bool {
	_, err := policy.ParseRestartType(string(c.Type))
	return c.Type == "" || err == nil
}

func (m *Machine) begin(a *app, c Command) *Refusal {
	switch c.Verb {
	case VerbStart:
		return m.commandStart(a, c)
	case VerbStop:
		return m.commandStop(a, c)
	case VerbTakeover:
		return m.commandTakeover(a, c)
	case VerbPermit:
		m.commandPermit(a, c)
		return nil
	case VerbLoad:
		return nil // an app in the configuration counts as loaded (B-26)
	}
	return &Refusal{RefuseNoVerb, string(c.Verb)}
}

func (m *Machine) cancel(id CallID) {
	m.calls = slices.DeleteFunc(m.calls, func(c *call) bool { return c.id == id })
}

func (m *Machine) pending(a *app, v Verb) bool {
	return slices.ContainsFunc(m.calls, func(c *call) bool { return c.app == a && c.verb == v })
}

// commandStart is application:start/2. A second call waits together with the first.
// Later calls are refused, unless the app was stopped or has failed here since (B-16).
func (m *Machine) commandStart(a *app, c Command) *Refusal {
	if refusal := m.undefined(a); refusal != nil {
		return refusal
	}
	switch {
	case m.pending(a, VerbStart):
		return nil
	case a.started && a.failed == "" && !a.isStopped() && !m.overHere(a) && m.bucket.lost == "":
		return &Refusal{RefuseAlreadyStarted, string(a.App)}
	case a.Spec == nil && m.cutOff() && !c.AtBoot:
		return &Refusal{RefuseGivenUp, fmt.Sprintf("%s can't read the records, and the cluster may have made %s a distributed app", m.cfg.Self, a.App)}
	}
	m.intend(a, c)
	a.noteOwnerDown()
	a.lasting = c.AtBoot || a.started && a.lasting
	a.atBoot = a.atBoot || c.AtBoot
	a.standby = a.started && a.Spec != nil && !a.isStopped()
	if !c.AtBoot || a.Spec == nil {
		a.failed = "" // only a person overrules a failure
	}
	m.beginStart(a, c.Type)
	return nil
}

// undefined refuses a start if the app would have to run here but has no command. A node outside
// the app's list only waits.
func (m *Machine) undefined(a *app) *Refusal {
	if a.Defined || a.Spec != nil && !a.listed(m.cfg.Self) {
		return nil
	}
	return &Refusal{RefuseUndefined, fmt.Sprintf("%s has no command on this node. Write it under apps into the configuration of this node, then restart the node", a.App)}
}

// overHere reports whether the app has ended on this node, and the record still names this node as
// the owner.
func (m *Machine) overHere(a *app) bool {
	return a.run == nil && a.ownsByClaim(m) && a.claim.over != nil && a.claim.over.followUp != restartHere
}

func (m *Machine) beginStart(a *app, t policy.RestartType) {
	if t == "" {
		t = a.Type
	}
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
	a.kind, a.started = t, true
	a.noteReturn()
	m.beats.changed = true
	m.markDirty()
}

// commandStop is application:stop/1. On the owner it stops the app everywhere. On another
// node, only that node no longer takes part.
func (m *Machine) commandStop(a *app, c Command) *Refusal {
	owner := a.owns(m) || a.run != nil && !m.elsewhere(a)
	blocked := m.pending(a, VerbStart)
	if !owner && !c.All && (!a.started || blocked) {
		return &Refusal{RefuseNotStarted, string(a.App)}
	}
	m.refuseCalls(a, VerbStart, &Refusal{RefuseStopped, string(a.App)})
	m.refuseCalls(a, VerbTakeover, &Refusal{RefuseStopped, string(a.App)})
	m.intend(a, c)
	a.started, a.order, a.take = false, orderNone, takeNone
	if a.Spec != nil && (owner || c.All) {
		a.order = orderStop
	}
	m.beats.changed = true
	return nil
}

// elsewhere reports whether the record names another node as the owner. An instance that still runs
// here is then about to end, and a stop here does not stop the app in the cluster.
func (m *Machine) elsewhere(a *app) bool {
	return a.rec != nil && !a.rec.Owner.Empty() && a.rec.Owner.Node != m.cfg.Self
}

func (m *Machine) refuseCalls(a *app, v Verb, why *Refusal) {
	m.calls = slices.DeleteFunc(m.calls, func(c *call) bool {
		if c.app != a || c.verb != v {
			return false
		}
		m.reply(c.id, why)
		return true
	})
}

// commandTakeover is application:takeover/2. The caller may have learned from another
// node that the app runs, before this node knows it. So if the app seems to run nowhere, this node
// reads the record from the leader once before it answers.
func (m *Machine) commandTakeover(a *app, c Command) *Refusal {
	if a.Spec == nil || !a.started || m.unwritten(a) && !a.intent.before.started {
		return &Refusal{RefuseNotRunning, fmt.Sprintf("%s is not started on %s. Run first: regent start %[1]s --on %[2]s", a.App, m.cfg.Self)}
	}
	if !a.listed(m.cfg.Self) {
		return &Refusal{RefuseNotRunning, fmt.Sprintf("%s is not in the list of %s", m.cfg.Self, a.App)}
	}
	if m.deferredCommand(a, c) != nil {
		if a.req == nil {
			m.confirm(&a.cellState)
		}
		return nil
	}
	return m.takeover(a, c)
}

// deferredCommand returns the command if this node must read the record before it answers;
// otherwise nil.
func (m *Machine) deferredCommand(a *app, c Command) *Command {
	if c.Verb != VerbTakeover || runsSomewhere(a) || a.damaged != "" || m.bucket.lost != "" {
		return nil
	}
	return &c
}

func runsSomewhere(a *app) bool {
	return a.rec != nil && !a.rec.Owner.Empty() && a.rec.Want == policy.WantRun
}

func (m *Machine) takeover(a *app, c Command) *Refusal {
	switch {
	case !runsSomewhere(a):
		return &Refusal{RefuseNotRunning, fmt.Sprintf("%s runs nowhere", a.App)}
	case a.owns(m):
		return &Refusal{RefuseRunsHere, string(a.App)}
	case !a.permitted:
		return &Refusal{RefuseNotRunning, fmt.Sprintf("%s may not run on %s. Run first: regent permit %[1]s true --on %[2]s", a.App, m.cfg.Self)}
	case m.lacksDisk(a):
		return &Refusal{RefuseFailed, noStateFile}
	}
	m.intend(a, c)
	a.kind = cmp.Or(c.Type, a.kind)
	a.take, a.asked, a.failed = takeCommand, false, ""
	m.beats.changed = true
	return nil
}

// commandPermit is application:permit/2.
func (m *Machine) commandPermit(a *app, c Command) {
	detail := fmt.Sprint(c.Permitted)
	if c.Persist {
		detail += ", over restarts"
	}
	if a.permitted != c.Permitted || c.Persist {
		m.emit(audit.Event{Type: audit.Permit, App: a.App, Node: m.cfg.Self, Detail: detail})
	}
	if c.Permitted && !a.permitted {
		a.noteOwnerDown()
	}
	m.setPermitted(a, c.Permitted)
	a.permitCalled = true
	if c.Persist {
		a.persist = new(c.Permitted)
	}
	if c.Permitted {
		a.noteReturn()
	}
	m.beats.changed = true
}

func (m *Machine) decideCalls() {
	for _, c := range slices.Clone(m.calls) {
		if done, err := m.settled(c); done {
			m.cancel(c.id)
			m.reply(c.id, err)
		} else if m.missesResult(c) {
			m.cancel(c.id)
			m.reply(c.id, &Refusal{RefuseGivenUp, "the records could not be read in time, so the result is unknown"})
		}
	}
}

// missesResult reports whether a caller has waited long enough for a result that this node can't
// see. Only a start waits without limit.
func (m *Machine) missesResult(c *call) bool {
	if c.app == nil || c.app.Spec == nil || c.verb == VerbStart || c.lasting || m.life != lifeUp || m.unwritten(c.app) {
		return false
	}
	return m.bucket.lost != "" && m.passed(max(c.at, m.bucket.lostAt).Add(intentMax))
}

func (m *Machine) settled(c *call) (bool, *Refusal) {
	if m.life != lifeUp && m.life != lifeSyncing {
		return true, &Refusal{RefuseClosing, string(m.cfg.Self)}
	}
	switch c.verb {
	case VerbConfig, VerbLoad:
		return m.specSettled(c)
	case VerbStart:
		return m.startSettled(c)
	case VerbStop:
		return m.stopSettled(c)
	case VerbTakeover:
		return m.takeoverSettled(c)
	default:
		return m.permitSettled(c)
	}
}

func (m *Machine) startSettled(c *call) (bool, *Refusal) {
	a := c.app
	switch {
	case m.life == lifeSyncing:
		return false, nil
	case a.failed != "":
		a.started = a.lasting || a.standby || a.atBoot && a.Spec != nil
		m.beats.changed = true
		return true, &Refusal{RefuseFailed, a.failed}
	case a.permitted && m.notAdmittedInTime(c):
		a.started, m.beats.changed = a.lasting, true
		return true, notWritten(noQuorum, false)
	case a.Spec == nil:
		return a.run != nil && a.run.up || !a.permitted, nil
	case a.order.starts() || a.rec == nil || a.req != nil:
		return false, nil
	case a.rec.Want == policy.WantStopped:
		a.started = a.lasting || a.standby || a.atBoot
		m.beats.changed = true
		if a.rec.Error != "" {
			return true, &Refusal{RefuseFailed, a.rec.Error}
		}
		return true, &Refusal{RefuseStopped, string(a.App)}
	case m.isRunning(a):
		return a.owns(m) || !m.wantsTake(a), nil
	case m.nobodyPermitted(a) || m.awaitsReturn(a):
		return true, nil
	case m.awaitsDisk(a) && m.passed(c.at.Add(intentMax)):
		a.started, m.beats.changed = a.lasting || a.standby, true
		return true, &Refusal{RefuseFailed, noStateFile}
	}
	return false, nil
}

// awaitsDisk reports whether this node can't start the app because of its disk, and no other node can.
func (m *Machine) awaitsDisk(a *app) bool {
	candidate := func(n node.Name) bool { return m.candidate(a, n) }
	return m.lacksDisk(a) && a.listed(m.cfg.Self) && !m.live(a.rec.Owner) && !slices.ContainsFunc(a.Spec.Nodes(), candidate)
}

// awaitsReturn reports whether the app waits without limit until its dead owner comes back.
// This node is not back while it can't run the app.
func (m *Machine) awaitsReturn(a *app) bool {
	return m.cause(a, "") == status.CauseInfinite && (a.rec.Owner.Node != m.cfg.Self || !m.runnable(a))
}

func (m *Machine) isRunning(a *app) bool {
	return a.rec != nil && !a.rec.Owner.Empty() && a.rec.Phase == policy.PhaseRunning && !m.ended(a.rec.Owner)
}

// nobodyPermitted: then a start returns at once, and nothing runs.
func (m *Machine) nobodyPermitted(a *app) bool {
	for _, n := range a.Spec.Nodes() {
		if n == m.cfg.Self {
			if a.permitted {
				return false
			}
			continue
		}
		if mb := m.memberOf[n]; mb != nil && mb.present() && mb.apps[a.App].Unable != status.StandingDenied {
			return false
		}
	}
	return true
}

func (m *Machine) stopSettled(c *call) (bool, *Refusal) {
	a := c.app
	if a.Spec == nil {
		return a.run == nil, nil
	}
	here := a.run == nil && a.order != orderStop && !a.owns(m)
	if !c.all {
		return here, nil
	}
	// With WantRun, the app was stopped and has been started again since.
	return here && (a.rec == nil || !m.live(a.rec.Owner) || a.rec.Want == policy.WantRun), nil
}

func (m *Machine) takeoverSettled(c *call) (bool, *Refusal) {
	a := c.app
	if c.deferred != nil {
		if a.req != nil && m.bucket.lost == "" {
			return false, nil
		}
		command := *c.deferred
		c.deferred = nil
		if refusal := m.takeover(a, command); refusal != nil {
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
	case !a.owns(m) && (!a.permitted || !a.listed(m.cfg.Self)): // that has changed since the command
		a.take = takeNone
		return true, &Refusal{RefuseOvertaken, fmt.Sprintf("%s may no longer run on %s", a.App, m.cfg.Self)}
	case a.take == takeNone && !a.owns(m) && m.isRunning(a):
		return true, &Refusal{RefuseOvertaken, fmt.Sprintf("%s runs on %s", a.App, a.rec.Owner.Node)}
	}
	return a.owns(m) && m.isRunning(a), nil
}

// permitSettled reports whether a permit command is done. After "permit false" the app must be gone
// from here. If it was here, it must run on another node if one can run it. After "permit true"
// everything that this starts here must be done.
func (m *Machine) permitSettled(c *call) (bool, *Refusal) {
	a := c.app
	switch {
	case a.persist != nil && m.life == lifeUp && m.passed(c.at.Add(intentMax)):
		a.persist = nil
		return true, &Refusal{RefuseGivenUp, noQuorum + ". The permission lasts until this node restarts"}
	case a.persist != nil && m.permits[a.App] != nil && m.permits[a.App].newer:
		a.persist = nil
		return true, &Refusal{RefuseGivenUp, "its permissions were " + policy.ByNewer + ". The permission lasts until this node restarts"}
	case a.persist != nil:
		return false, nil
	case !a.started:
		return true, nil
	case a.Spec == nil:
		return (a.run != nil) == a.permitted || a.failed != "" || m.notAdmittedInTime(c), nil
	case a.rec == nil || a.rec.Want == policy.WantStopped:
		return a.run == nil, nil
	case a.permitted && a.owns(m):
		return m.isRunning(a), nil
	case a.permitted:
		return !m.candidate(a, m.cfg.Self) || m.isRunning(a) && !m.wantsTake(a) || m.awaitsReturn(a), nil
	case a.run != nil || a.owns(m):
		return false, nil
	}
	return !c.owner || m.isRunning(a) || m.placeAndCount(a) == "" || m.awaitsReturn(a), nil
}

// requestStop writes that the app is to be stopped (A11). The owner does this when told to stop,
// and any node for a stop everywhere. If a start of this node had no answer, the record is written
// even if it already says stopped: the start could still be applied.
func (m *Machine) requestStop(a *app) {
	if a.rec.Want == policy.WantStopped && a.rec.First == policy.FirstNone && len(a.open) == 0 {
		if m.looksAgain(a) {
			return
		}
		a.order = orderNone
		m.markDirty()
		return
	}
	m.write(a, OpStopWant, func(rec *policy.AppRecord) {
		rec.Want, rec.First, rec.Since = policy.WantStopped, policy.FirstNone, m.cfg.Wall()
		rec.Next = policy.Slot{}
		m.raiseHigh(a, rec)
	})
}

// requestStart writes that the app is to be run (A11). If the record already says so, nothing is
// written, unless a stop of this node had no answer and could still be applied.
func (m *Machine) requestStart(a *app) {
	if a.rec.Want == policy.WantRun && len(a.open) == 0 {
		if m.looksAgain(a) {
			return
		}
		a.order = orderNone
		m.markDirty()
		return
	}
	// If the app has made nodes exit (B-6), only a person wipes that out. After --start, the other
	// nodes try first.
	afresh := a.isStopped() && (a.intent != nil || len(a.rec.Ended) < 2 || a.rec.Error == "")
	m.write(a, OpStartWant, func(rec *policy.AppRecord) {
		rec.Want, rec.Since = policy.WantRun, m.cfg.Wall()
		if afresh {
			rec.First, rec.Error, rec.Ended = policy.FirstWait, "", nil
			if a.order == orderStartAgain {
				rec.First = policy.FirstGo
			}
			rec.StartKind, rec.StartFrom, rec.Pinned = policy.StartNormal, "", false
		}
	})
}
