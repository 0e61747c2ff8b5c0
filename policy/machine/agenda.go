package machine

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// Which apps does a round of decisions look at? Only those on the agenda. So apps at rest cost nothing.
//
// An app comes onto the agenda if something about it changes: its record, its instance, an order, a
// heartbeat, or its owner. All apps come onto the agenda if the node's own state changes (see basis).
// An app stays there until it is at rest. The simulation checks with CheckRest that no change is missed.
//
// A pause or the setting "failback" may hold an app for hours. Its move also depends on other apps and nodes. So a held
// app leaves the agenda, but comes back when anything at all changes.

type agenda struct {
	apps    []*app
	decided []*app // the agenda of the present step
	sorted  bool
	basis   basis
	claims  int  // unanswered claims at the start of the round
	nodes   bool // some member has changed set

	takeovers int           // how many apps this node is taking over: see takeoverUnderWay
	needed    map[*app]*app // see movingDependant; nil until its first use in a round
	urgent    map[*app]bool // see isAwaitedByPerson; the same

	held      []*app
	stirred   bool    // an app or a node has changed since the held apps were decided
	due       Instant // the earliest time for which an app has waited since then; 0: none
	troubleAt Instant // as it was then; it delays a failback
}

// earlier returns the earlier of two times. 0 counts as never.
func earlier(a, b Instant) Instant { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// basis is the part of the node's state on which the decisions about every app depend.
type basis struct {
	phase                                                       NodePhase
	session                                                     policy.Session
	identity                                                    policy.Identity
	spec, adopted                                               policy.Revision
	valid, mayWrite, ready, lost, setBack, cannotRead, bad, new bool
}

// touch puts the app and its group on the agenda.
func (m *Machine) touch(a *app) {
	m.markDirty()
	m.agenda.stirred = true
	m.enlist(a)
	for _, b := range m.joined(a) {
		m.enlist(b)
	}
}

func (m *Machine) enlist(a *app) {
	a.queue.skippable = false
	if !a.onAgenda {
		a.onAgenda, m.agenda.apps, m.agenda.sorted = true, append(m.agenda.apps, a), false
	}
}

func (m *Machine) touchAll() {
	m.markDirty()
	m.agenda.apps, m.agenda.sorted, m.agenda.held = append(m.agenda.apps[:0:0], m.apps...), true, nil
	for _, a := range m.apps {
		a.onAgenda, a.queue.skippable = true, false
	}
}

// touchNode notes that a node has come, gone or changed its session.
func (m *Machine) touchNode(mb *member) {
	m.markDirty()
	mb.changed, m.agenda.nodes = true, true
	m.shown.nodesChanged = true
	m.steerer.stale = true
}

// decideAgenda adds the apps that depend on a change of this node or of another one.
func (m *Machine) decideAgenda() {
	g, b := &m.agenda, &m.bucket
	now := basis{
		m.phase, m.lease.Session(), b.identity, m.spec.rev, m.spec.adopted,
		m.lease.Valid(m.now), m.mayWriteApps(), b.ready, b.lost != "", b.maybeSetBack, m.cannotReadStore(), m.hasBadDisk(), m.spec.newer,
	}
	if now != g.basis {
		m.heartbeat.changed = m.heartbeat.changed || now.setBack
		g.basis, m.firstListed = now, m.findFirstListed()
		m.heartbeat.allEpochs = now.setBack || m.isAmongFirst()
		m.touchAll()
	}
	if g.stirred || g.nodes || g.troubleAt != m.lease.TroubleAt() || len(g.held) == 0 || g.due != 0 && m.basisPassed(g.due) {
		for _, a := range g.held {
			m.enlist(a)
		}
		g.held, g.stirred, g.due, g.troubleAt = nil, false, 0, m.lease.TroubleAt()
	}
	if g.nodes {
		m.findMissedApplies()
		m.refuseOldNodes()
		for _, a := range m.apps {
			a.queue.skippable = false // the better node may have gone
			if !a.onAgenda && a.rec != nil && (m.hasChanged(a.rec.Owner) || m.followsMountBar(a)) {
				m.touch(a)
			} else if !a.onAgenda && m.anyHolder(a, func(mb *member) bool { return mb != nil && mb.changed }) {
				m.touch(a)
			}
		}
		for _, mb := range m.members {
			if mb.changed && mb.isUp() {
				m.touchInstancesOf(mb)
			}
			mb.changed = false
		}
		g.nodes, m.self.changed = false, false
	}
	if !g.sorted {
		slices.SortFunc(g.apps, func(a, b *app) int { return cmp.Compare(a.App, b.App) })
		g.sorted = true
	}
}

// touchInstancesOf touches the apps that a node says it runs. They may be second instances.
func (m *Machine) touchInstancesOf(mb *member) {
	for _, said := range mb.said {
		if a := m.appOf[said.App]; a != nil && said.Run != 0 {
			m.touch(a)
		}
	}
}

func (m *facts) hasChanged(s policy.Slot) bool { return !s.Empty() && m.knownOf(s.Node).changed }

// closeAgenda takes the apps at rest off the agenda. It runs after the last round of a step.
func (m *Machine) closeAgenda() {
	m.steerer.steer(m)
	m.agenda.decided = append(m.agenda.decided, m.agenda.apps...)
	busy := func(a *app) bool { return a.waits || !m.isSettled(a, false) }
	notHeld := func(a *app) bool { return busy(a) && !m.isHeld(a) }
	m.agenda.apps = slices.DeleteFunc(m.agenda.apps, func(a *app) bool {
		if a.queue.skippable {
			return false
		}
		m.noteDecided(a)
		a.onAgenda = m.dirty || busy(a) || slices.ContainsFunc(m.joined(a), busy)
		if a.onAgenda && !m.dirty && !notHeld(a) && !slices.ContainsFunc(m.joined(a), notHeld) {
			a.onAgenda, m.agenda.held = false, append(m.agenda.held, a)
		}
		return !a.onAgenda
	})
}

// noteDecided tells the heartbeat and the status that the app may have changed.
func (m *Machine) noteDecided(a *app) {
	if !a.untold {
		a.untold, m.heartbeat.untold = true, append(m.heartbeat.untold, a)
	}
	if !a.unshown {
		a.unshown, m.shown.stale = true, append(m.shown.stale, a)
	}
}

// isHeld reports whether only a pause or the setting "failback" keeps the app from rest. The short wait for "eligible" does not count.
func (m *Machine) isHeld(a *app) bool {
	return a.Spec != nil && (m.pauseOf(a) != nil || a.failback.At != 0) && a.failback.Setting != status.WaitsForEligible && m.isSettled(a, true)
}

// hasCommands reports whether this node still works on a command or on a reload that concerns the app.
func (m *Machine) hasCommands(a *app) bool {
	return len(a.callers) > 0 || a.intent != nil || a.order != orderNone || a.take == takeCommand ||
		a.pending != nil || m.storesPermit(a) || m.announces(a) != (a.announced > 0)
}

// isSettled reports whether nothing is left to decide about the app. In doubt, it says no.
func (m *Machine) isSettled(a *app, held bool) bool {
	if a.queue.reason == forRoom || a.req != nil || m.hasCommands(a) || a.move.Round().ID != 0 || a.hasNewsOfState() {
		return false
	}
	runsToo := func(mb *member, ab *AppHeartbeat) bool { return a.isSecondInstance(mb, ab) && mb.isUp() }
	switch rec := a.rec; {
	case a.Spec == nil:
		return a.run == nil && !a.started || a.run.works()
	case a.Setback.Why != "":
		return false
	case a.HasAddresses && a.fitness.DependsOnPeers(), m.dataDependsOnPeers(a), m.diskDependsOnPeers(a), m.hasOldSettings(a, m.cfg.Self):
		return false
	case rec == nil:
		return a.run == nil && a.claim == nil && (!m.bucket.ready || a.rev == 0 && a.seen == 0 && a.reported == 0)
	case !held && m.pauseOf(a) != nil && !m.runsOnFirstChoice(a) || m.isDrained(a.home()), a.lacksPass() && a.claim != nil:
		return false
	case !rec.Next.Empty() || a.reported > rec.High || m.anyReport(a, runsToo):
		return false
	case a.run != nil && a.schedule().IsSet() && len(m.needs(a)) > 0: // see whyRunsWait
		return false
	case a.run != nil || a.claim != nil || m.owns(a):
		return a.run.works() && m.ownsByClaim(a) && m.isRunning(a)
	case !m.live(rec.Owner):
		return a.isStopped() || !m.belongsHere(a) || held && m.heldOn(a) != "" && m.heldOn(a) != m.cfg.Self
	}
	staysThere := !a.started || m.serviceOf(a) != nil || !a.Spec.Better(m.cfg.Self, a.rec.Owner.Node) || a.Spec.Takeover != policy.Exclusive || a.rec.Pinned && a.take == takeNone || a.passOver.holds
	return !a.listed(m.cfg.Self) || m.ownerHeard(a) && (staysThere || held)
}

// runsOnFirstChoice reports whether the owner is up, and no node is better. A pause then holds nothing back.
func (m *facts) runsOnFirstChoice(a *app) bool {
	return slices.Contains(a.Spec.Groups[0], m.liveOwner(a))
}

// CheckRest decides again about each app that a round would skip. It returns an error if that changes anything, or if
// the heartbeats, the data or the status have missed a change. It is slow.
func (m *Machine) CheckRest() error {
	if m.dirty || m.phase == PhaseLeft {
		return nil
	}
	defer func(w wakeups, due Instant) { m.wakeups, m.agenda.due = w, due }(m.wakeups, m.agenda.due)
	m.collectWakeups()
	defer m.ignoreWakeups()
	for _, a := range m.apps {
		if now := m.steerer.steeringOf(m, a); !reflect.DeepEqual(now, a.steering) {
			return fmt.Errorf("%w: the data of %s has missed a change: %s", ErrInvariant, a.App, difference(a.steering, now))
		}
		if now := m.settingsSteering(a); !now.Equal(a.toldSettings) {
			return fmt.Errorf("%w: the settings of %s have missed a change: %s", ErrInvariant, a.App, difference(a.toldSettings, now))
		}
		if a.onAgenda && !m.staysQueued(a) {
			continue
		}
		before := a.clone()
		m.decidePermit(a)
		m.decideAbout(a)
		if a.waits, a.queue = before.waits, before.queue; len(m.actions) > 0 || m.dirty || !reflect.DeepEqual(before, a) {
			return fmt.Errorf("%w: %s was not at rest: actions %+v, %s", ErrInvariant, a.App, m.actions, difference(*before, *a))
		}
		if now := m.appHeartbeat(a); !a.untold && now != a.told {
			return fmt.Errorf("%w: the heartbeats have missed a change of %s: %s", ErrInvariant, a.App, difference(a.told, now))
		}
	}
	quick, slow := m.StatusFunc()(), m.Status()
	if !reflect.DeepEqual(quick.Apps, slow.Apps) {
		return fmt.Errorf("%w: the status has missed a change: %s", ErrInvariant, difference(quick.Apps, slow.Apps))
	}
	return nil
}

// difference shows the fields in which two values differ, without pointers.
func difference(before, after any) string {
	fields := func(v any) []string {
		return slices.DeleteFunc(strings.Fields(fmt.Sprintf("%+v", v)), func(f string) bool { return strings.Contains(f, ":0x") })
	}
	only := func(these, others []string) []string {
		return slices.DeleteFunc(these, func(f string) bool { return slices.Contains(others, f) })
	}
	return fmt.Sprintf("%v became %v", only(fields(before), fields(after)), only(fields(after), fields(before)))
}
