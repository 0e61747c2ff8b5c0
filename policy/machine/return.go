package machine

import (
	"cmp"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Two kinds of apps stay on a worse node: those that a takeover command has placed, and those whose specification was
// changed while they ran. Such an app moves back only when a better node returns. Only that node knows whether it has
// returned, so its heartbeats say it.

// respecified reports whether the specification was changed since the owner got the app.
func (a *app) respecified() bool { return a.rec.Spec != "" && a.rec.Spec != a.specVersion }

func (a *app) staysUntilReturn() bool { return a.rec.Pinned || a.respecified() }

// hasReturned reports whether node n has returned for an app that stays until then. After a changed specification,
// a new session is enough. After a takeover command, the app must have been started or permitted on n.
func (m *facts) hasReturned(a *app, n node.Name) bool {
	if n != m.cfg.Self {
		return m.reportOf(a, n).Returned
	}
	return (!a.respecified() || a.noTakeoverIn != m.lease.Session()) && (!a.rec.Pinned || a.take == takeOnStart)
}

// tellsReturn reports whether the heartbeats say that this node has returned. They say it only if it matters.
func (m *facts) tellsReturn(a *app) bool {
	return a.Spec != nil && a.rec != nil && a.staysUntilReturn() && a.listed(m.cfg.Self) && !a.rec.Owner.Empty() &&
		a.Spec.Better(m.cfg.Self, a.rec.Owner.Node) && m.hasReturned(a, m.cfg.Self)
}

// expireReturn ends a return when this node has had no right to the app for equalsWait. Otherwise the
// node would take the app much later, when a still better node goes down.
func (m *Machine) expireReturn(a *app, noRight bool) {
	if !noRight || !a.respecified() || a.noTakeoverIn == m.lease.Session() || !m.candidate(a, m.cfg.Self) {
		a.passedOver = 0
		return
	}
	a.passedOver = cmp.Or(a.passedOver, m.now)
	if m.passed(a.passedOver.Add(equalsWait)) {
		a.passedOver, a.noTakeoverIn = 0, m.lease.Session()
	}
}

// noteReturn lets this node take the app over from a worse node, as if this node had just come back. It
// is called after a start or a permit, and overrules an earlier takeover command.
func (a *app) noteReturn() {
	a.take = max(a.take, takeOnStart)
	a.allowReturn()
}

// allowReturn is like noteReturn, but an app that a command has placed stays there. It is called when a
// reset or an undrain has made this node able to run the app again.
func (a *app) allowReturn() {
	a.noTakeoverIn, a.passOver = "", passOver{}
	a.fitness.StepForward()
}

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
	takes := a.rec != nil && !a.rec.Owner.Empty() && m.judgeTakeover(a) != hasNoRight
	wasListed := a.listed(m.cfg.Self)
	a.setSpec(s)
	a.noTakeoverIn = m.lease.Session()
	switch {
	case !a.listed(m.cfg.Self):
		a.take = takeNone // this node may not run the app any more
	case takes:
		a.noTakeoverIn = ""
	case !wasListed:
		m.followAsNewStandby(a)
	}
}
