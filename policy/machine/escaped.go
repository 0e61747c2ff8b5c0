package machine

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// An app does not move away from work that it has handed to a daemon, because that work would then run twice. The hold is
// that of stranded state (stranded.go), with the same ways to overrule it. The record's field Escaped names the cause.

// EscapeFound says what the owner knows of such work. An empty finding lifts the hold.
type EscapeFound struct {
	App  policy.App
	Work policy.Escaped // without the node
}

func (in EscapeFound) apply(m *Machine) {
	a := m.appOf[in.App]
	if a == nil || a.Spec == nil {
		return
	}
	if in.Work.IsSet() {
		in.Work.Node = m.cfg.Self
	}
	a.escaped, a.finder = &in.Work, m.cfg.Self
	if a.hasNewsOfState() {
		m.touch(a)
	}
}

// findings joins the looks for state and for escaped work. Until one of them has reported, the record keeps what it says
// about this node. What it says about another node has been overruled, or this node would not own the app.
func (a *app) findings() (state policy.Stranded, work policy.Escaped) {
	if a.rec.Stranded.Node == a.finder && !a.rec.Stranded.Accepted {
		work = a.rec.EscapedWork()
		if len(a.rec.Stranded.Dirs) > 0 {
			state = a.rec.Stranded
		}
	}
	if a.found != nil {
		state = a.found.stranded
	}
	if a.escaped != nil {
		work = *a.escaped
	}
	if work.IsSet() {
		state.Node = work.Node
	}
	return state, work
}

// escapedOn returns the work that an earlier instance has left on node n, unless an operator has overruled the hold.
func (a *app) escapedOn(n node.Name) policy.Escaped {
	if a.rec == nil || a.rec.Escaped.Node != n || a.rec.Stranded.Accepted {
		return policy.Escaped{}
	}
	return a.rec.EscapedWork()
}

// escaped returns the work for which the holding keeps the app. It is empty if the holding is only about data.
func (h holding) escaped() policy.Escaped {
	if !h.isStranded {
		return policy.Escaped{}
	}
	return h.app.rec.EscapedWork()
}

// escapedFrom returns the first work of the group that keeps it from node n.
func (m *facts) escapedFrom(a *app, n node.Name) status.Escaped {
	for _, h := range m.lackedOn(a, n) {
		if work := h.escaped(); work.IsSet() {
			return status.Escaped{App: h.app.App, Escaped: work}
		}
	}
	return status.Escaped{}
}

// refuseSecondRun is refuseLoss for escaped work. A takeover needs an owner, and "regent accept" needs none.
func (m *facts) refuseSecondRun(a *app, n node.Name, cause string) *Refusal {
	if m.liveOwner(a) == "" {
		return refuse(RefuseLosesData, "%s. %s", cause, trouble.ToAcceptEscape(a.App, n))
	}
	return refuse(RefuseLosesData, "%s. %s", cause, trouble.ToMoveEscaped(a.App, n))
}
