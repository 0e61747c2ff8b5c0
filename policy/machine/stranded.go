package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble"
)

// An app does not move away from state that its keys don't name. Only its owner can see such state, and writes that into
// the app's record, which outlasts all nodes. Every other node then counts as having an incomplete copy (holder.go), and
// never gives the holder up by itself.

// StateFound says what the owner has seen when it last looked at its instance. No Dirs: nothing would stay behind.
type StateFound struct {
	App   policy.App
	Dirs  []string
	Since policy.Time // see policy.Stranded
}

func (in StateFound) apply(m *Machine) {
	a := m.appOf[in.App]
	if a == nil || a.Spec == nil {
		return
	}
	a.found = &policy.Stranded{}
	if len(in.Dirs) > 0 {
		a.found = &policy.Stranded{Node: m.cfg.Self, Dirs: in.Dirs[:min(len(in.Dirs), policy.StrandedMax)], Since: in.Since}
	}
	if a.hasNewsOfState() {
		m.touch(a)
	}
}

// hasLooked reports whether this node has looked under the claim that the record names. A lapse of the lease may have ended that claim here.
func (a *app) hasLooked() bool {
	return a.found != nil && a.rec != nil && (a.claim != nil || a.rec.Owner.Nonce == a.looksUnder && !a.rec.Owner.Empty())
}

// hasNewsOfState reports whether the record lacks what this node has found under its claim.
func (a *app) hasNewsOfState() bool {
	return a.hasLooked() && !a.found.Equal(a.rec.Stranded)
}

// noteState is also part of a release, because an app may write its state only when it stops.
func (a *app) noteState(rec *policy.AppRecord) {
	if a.hasLooked() {
		rec.Stranded = *a.found
	}
}

// strandedFrom returns the node that has state of the app which node n lacks, or "".
func (a *app) strandedFrom(n node.Name) node.Name {
	if a.rec == nil || a.rec.Stranded.Node == n {
		return ""
	}
	if a.lastNode() == n && !a.rec.Stranded.Accepted { // an operator has brought the app there, and n has not looked yet
		return ""
	}
	return a.rec.Stranded.Node
}

// lacksStateOfFollower reports whether stranded state forbids the owner of a head to claim a follower. The head's claim
// has compared only the head's record, so this node may have read the follower's news after it. It then releases the group.
func (m *facts) lacksStateOfFollower(head *app) bool {
	return slices.ContainsFunc(m.later(head), func(b *app) bool {
		h := holding{app: b, holder: b.strandedFrom(m.cfg.Self), isStranded: true}
		return h.holder != "" && !m.owns(b) && !m.givesUp(h, m.cfg.Self)
	})
}

// acceptsState reports whether "regent accept" waits until the record names this node.
func (m *Machine) acceptsState(a *app) bool {
	if a.strandedFrom(m.cfg.Self) == "" || m.live(a.rec.Owner) {
		return false
	}
	return slices.ContainsFunc(m.groupOrSelf(a), func(b *app) bool {
		return slices.ContainsFunc(b.callers, func(c *call) bool { return c.Verb == VerbReset && c.AcceptData })
	})
}

func (m *Machine) acceptState(a *app) {
	m.write(a, OpMarkState, func(rec *policy.AppRecord) {
		rec.Stranded.Node = m.cfg.Self
		rec.Stranded.Accepted = true
	})
}

// wouldLose says what a start on node n costs.
func (h holding) wouldLose(n node.Name) string {
	if h.isStranded {
		return trouble.WouldLeave(h.app.App, n, h.holder, h.app.rec.Stranded.Dirs)
	}
	return trouble.WouldLose(h.app.App, n, h.holder)
}

// strandedOn returns the first holding of the group that keeps it from node n for good. It is empty for most apps.
func (m *facts) strandedOn(a *app, n node.Name) holding {
	for _, h := range m.lackedOn(a, n) {
		if h.isStranded {
			return h
		}
	}
	return holding{}
}
