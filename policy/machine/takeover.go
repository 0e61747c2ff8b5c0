package machine

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
)

// takeover says whether this node wants to take an app over from its live owner.
type takeover struct {
	take         takeIntent
	asked        bool           // the record has shown this node's takeover command in Next
	askedBy      string         // version of the specification when this node last asked for the app
	noTakeoverIn policy.Session // the node's session in which it does not take the app over by priority, since Spec was changed; empty: it may
	passedOver   Instant        // since when another node is the best one, although this node has returned; 0: it is not
}

// takeIntent is this node's reason to take the app over.
type takeIntent int

const (
	takeNone    takeIntent = iota
	takeOnStart            // start or permit was called here: by priority, even if a command placed the app elsewhere
	takeCommand            // takeover was called here: regardless of priority
)

// decideTakeover asks the live owner of an app to hand it over to this node: because this node is
// the best one, or by command.
func (m *Machine) decideTakeover(a *app) {
	rec := a.rec
	if !m.live(rec.Owner) {
		return
	}
	if a.asked && rec.Next.Command && !m.ended(rec.Next) {
		a.take, a.asked = takeNone, false // a later command has replaced this one
		m.markDirty()
		return
	}
	wants := m.wantsTake(a)
	m.expireReturn(a, wants)
	if !wants {
		if a.take == takeOnStart && m.isRunning(a) && m.candidate(a, m.cfg.Self) {
			a.take = takeNone // the start or permit here moved nothing; from now on a later command elsewhere counts
		}
		return
	}
	if a.take != takeCommand && m.awaitsBetter(a) {
		return
	}
	if m.reserveEpoch(a) {
		m.ask(a)
	}
}

// awaitsBetter reports whether this node has just returned, and has not heard a better node that
// holds a lease. Then it may only seem to be the best one. The wait ends after one lease.
func (m *Machine) awaitsBetter(a *app) bool {
	unheard := func(mb *member) bool {
		return a.Spec.Better(mb.name, m.cfg.Self) && mb.liveCell() != nil && (!mb.present() || !mb.known)
	}
	return slices.ContainsFunc(m.members, unheard) && !m.passed(m.session.began.Add(m.cfg.Lease.TTL))
}

// wantsTake reports whether this node should take the app from its live owner.
//   - By command, it takes the app whatever the priority.
//   - By priority, it takes the app only from a worse node, never from an equal one.
//     An app that a command has placed stays there, unless it was started or permitted here since.
//   - After a change of the specification, priority counts only when this node returns.
func (m *Machine) wantsTake(a *app) bool {
	rec := a.rec
	switch {
	case rec.Want != policy.WantRun || rec.First != policy.FirstNone || !m.candidate(a, m.cfg.Self):
		return false
	case a.take == takeCommand:
		return true
	case a.failed != "": // the owner may only be silent for a moment
		return false
	case a.Spec.Takeover != policy.Exclusive || !a.Spec.Better(m.cfg.Self, rec.Owner.Node):
		return false
	case a.respecified() && !m.hasReturned(a) || rec.Pinned && a.take != takeOnStart:
		return false
	}
	return m.placeAndCount(a) == m.cfg.Self
}

// respecified reports whether the specification was changed since the owner got the app.
func (a *app) respecified() bool { return a.rec.Spec != "" && a.rec.Spec != a.Spec.Version() }

// hasReturned reports whether this node has come back since the specification was changed. It has a
// new session, or the app was started or permitted here.
func (m *Machine) hasReturned(a *app) bool { return a.noTakeoverIn != m.session.id }

// expireReturn forgets a return that has moved nothing. Otherwise the app would move much later,
// when the best node goes down. It waits until equal nodes have shared the apps among them.
func (m *Machine) expireReturn(a *app, wants bool) {
	if wants || !a.respecified() || !m.hasReturned(a) || !m.candidate(a, m.cfg.Self) {
		a.passedOver = 0
		return
	}
	a.passedOver = cmp.Or(a.passedOver, m.now)
	if m.passed(a.passedOver.Add(equalsWait)) {
		a.noTakeoverIn, a.passedOver = m.session.id, 0
	}
}

// noteReturn notes that start or permit was called here.
func (a *app) noteReturn() { a.take, a.noTakeoverIn = max(a.take, takeOnStart), "" }

// yieldToCommand is called with each new record. If it shows a new takeover command, an earlier
// start or permit here no longer moves the app.
func (a *app) yieldToCommand(rec *policy.AppRecord) {
	if a.take != takeOnStart || a.rec == nil || a.order.starts() { // a start that is not written yet is later
		return
	}
	asks := rec.Next.Command && (!a.rec.Next.Command || rec.Next.Session != a.rec.Next.Session)
	claims := rec.Pinned && !rec.Owner.Empty() && rec.Owner.Session != a.rec.Owner.Session && rec.Owner.Session != a.rec.Next.Session
	if asks || claims {
		a.take = takeNone
	}
}

// relist gives the app a new specification. That alone is no reason for this node to take the app
// over. A takeover that it wanted before goes on.
func (m *Machine) relist(a *app, s *policy.Spec) {
	takes := a.rec != nil && !a.rec.Owner.Empty() && m.wantsTake(a)
	a.Spec, a.noTakeoverIn = s, m.session.id
	switch {
	case !a.listed(m.cfg.Self):
		a.take = takeNone // this node may not run it any more
	case takes:
		a.noTakeoverIn = ""
	}
}

// ask enters this node as next in the record (A4). Then this node may claim first when the app is
// free. It has no right to the app yet.
func (m *Machine) ask(a *app) {
	next, command := a.rec.Next, a.take == takeCommand
	free := !m.live(next)
	if !free && !command && (next.Command || !a.Spec.Better(m.cfg.Self, next.Node)) {
		return
	}
	a.askedBy = a.Spec.Version()
	m.write(a, OpAsk, func(rec *policy.AppRecord) {
		rec.Next = m.slot()
		rec.Next.Command = command
	})
}

// decideAsked continues a takeover that this node has asked for.
func (m *Machine) decideAsked(a *app) {
	a.asked = a.asked || a.take == takeCommand && a.rec.Next.Command
	switch {
	case a.rec.Want != policy.WantRun || a.rec.First != policy.FirstNone || !m.candidate(a, m.cfg.Self):
		m.clearNext(a)
	case a.take == takeCommand && !a.rec.Next.Command: // first asked by priority, then told by command
		m.ask(a)
	case m.mayClaim(a):
		m.sendClaim(a)
	}
}

// clearNext withdraws this node's request for the app (A5).
func (m *Machine) clearNext(a *app) {
	m.write(a, OpClearNext, func(rec *policy.AppRecord) { rec.Next = policy.Slot{} })
}
