package machine

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
)

// Which apps does a round of decisions look at? Only those on the agenda. So apps at rest cost nothing.
//
// An app comes onto the agenda if something about it changes: its record, its instance, an order, a
// heartbeat, or its owner. All apps come onto the agenda if the node's own state changes (see basis).
// An app stays there until it is at rest. The simulation checks with CheckRest that no change is missed.

type agenda struct {
	apps    []*app
	decided []*app // the agenda of the present step
	sorted  bool
	basis   basis
	claims  int  // unanswered claims at the start of the round
	nodes   bool // some member has changed set
	waits   int  // counts how often a decision has waited for a time
}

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
	m.enlist(a)
	for _, b := range m.group(a) {
		m.enlist(b)
	}
}

func (m *Machine) enlist(a *app) {
	if !a.onAgenda {
		a.onAgenda, m.agenda.apps, m.agenda.sorted = true, append(m.agenda.apps, a), false
	}
}

func (m *Machine) touchAll() {
	m.markDirty()
	m.agenda.apps, m.agenda.sorted = append(m.agenda.apps[:0:0], m.apps...), true
	for _, a := range m.apps {
		a.onAgenda = true
	}
}

// touchNode notes that a node has come, gone or changed its session.
func (m *Machine) touchNode(mb *member) {
	m.markDirty()
	mb.changed, m.agenda.nodes = true, true
	m.shown.nodesChanged = true
}

// decideAgenda adds the apps that depend on a change of this node or of another one.
func (m *Machine) decideAgenda() {
	g, b := &m.agenda, &m.bucket
	now := basis{
		m.phase, m.session.id, b.identity, m.spec.rev, m.spec.adopted,
		m.session.valid(m.now), m.mayWriteApps(), b.ready, b.lost != "", b.maybeSetBack, m.cannotReadStore(), m.hasBadDisk(), m.spec.newer,
	}
	if now != g.basis {
		m.heartbeat.changed = m.heartbeat.changed || now.setBack
		g.basis, m.heartbeat.witness = now, now.setBack || m.isWitness()
		m.touchAll()
	}
	if g.nodes {
		for _, a := range m.apps {
			if !a.onAgenda && a.rec != nil && m.hasChanged(a.rec.Owner) {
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

func (m *Machine) hasChanged(s policy.Slot) bool { return !s.Empty() && m.member(s.Node).changed }

// closeAgenda takes the apps at rest off the agenda. It runs after the last round of a step.
func (m *Machine) closeAgenda() {
	m.agenda.decided = append(m.agenda.decided, m.agenda.apps...)
	busy := func(a *app) bool { return !m.atRest(a) }
	m.agenda.apps = slices.DeleteFunc(m.agenda.apps, func(a *app) bool {
		m.noteDecided(a)
		a.onAgenda = m.dirty || busy(a) || slices.ContainsFunc(m.group(a), busy)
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

// atRest reports whether nothing is left to decide about the app. In doubt, it says no.
func (m *Machine) atRest(a *app) bool {
	if a.waits || a.throttled || a.req != nil || len(a.callers) > 0 || a.intent != nil || a.order != orderNone || a.take == takeCommand ||
		a.pending != nil || m.storesPermit(a) || m.announces(a) != (a.announced > 0) {
		return false
	}
	runsToo := func(mb *member, ab *AppHeartbeat) bool { return a.isSecondInstance(mb, ab) && mb.isUp() }
	switch rec := a.rec; {
	case a.Spec == nil:
		return a.run == nil && !a.started || a.run.works()
	case rec == nil:
		return a.run == nil && a.claim == nil && (!m.bucket.ready || a.rev == 0 && a.seen == 0 && a.reported == 0)
	case m.pauseOf(a) != nil && !m.runsOnFirstChoice(a) || m.isDrained(a.home()):
		return false
	case !rec.Next.Empty() || a.reported > rec.High || m.anyReport(a, runsToo):
		return false
	case a.run != nil || a.claim != nil || m.owns(a):
		return a.run.works() && m.ownsByClaim(a) && m.isRunning(a)
	case !m.live(rec.Owner):
		return a.isStopped() || !a.listed(m.cfg.Self)
	}
	staysThere := !a.started || !a.Spec.Better(m.cfg.Self, a.rec.Owner.Node) || a.Spec.Takeover != policy.Exclusive || a.rec.Pinned && a.take == takeNone
	return !a.listed(m.cfg.Self) || m.ownerHeard(a) && staysThere
}

// runsOnFirstChoice reports whether the owner is up, and no node is better. A pause then holds nothing back.
func (m *Machine) runsOnFirstChoice(a *app) bool {
	return slices.Contains(a.Spec.Groups[0], m.liveOwner(a))
}

// CheckRest decides again about each app that is not on the agenda. It returns an error if that changes anything, or if
// the heartbeats or the status have missed a change. It is slow.
func (m *Machine) CheckRest() error {
	if m.dirty || m.phase == PhaseLeft {
		return nil
	}
	defer func(at Instant) { m.wakeAt = at }(m.wakeAt)
	for _, a := range m.apps {
		if a.onAgenda {
			continue
		}
		before := a.clone()
		m.decidePermit(a)
		m.decideAbout(a)
		if a.waits, a.throttled = false, false; len(m.actions) > 0 || m.dirty || !reflect.DeepEqual(before, a) {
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
