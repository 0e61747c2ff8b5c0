package machine

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble"
)

// An app does not move away from files that its keys don't name. Only its owner can see them, and writes that into
// the app's record, which outlasts all nodes. Every other node then counts as having an incomplete copy (holder.go).
// If the files are proven state, no node gives the holder up by itself. If they are only a question, a lost holder is
// given up as with any other incomplete copy.

// StateFound says what the owner has seen when it last looked at its instance.
type StateFound struct {
	App   policy.App
	Dirs  []string    // have proven state
	Since policy.Time // see policy.Stranded

	Places policy.Unfiled // proven or not
	Filed  []string       // the directories that the keys name now
}

func (in StateFound) apply(m *Machine) {
	a := m.appOf[in.App]
	if a == nil || a.Spec == nil {
		return
	}
	a.finder = m.cfg.Self
	a.found = &stateLook{node: m.cfg.Self, places: in.Places[:min(len(in.Places), policy.StrandedMax)], filed: in.Filed}
	if len(in.Dirs) > 0 {
		a.found.stranded = policy.Stranded{Node: m.cfg.Self, Dirs: in.Dirs[:min(len(in.Dirs), policy.StrandedMax)], Since: in.Since}
	}
	if a.hasNewsOfState() {
		m.touch(a)
	}
}

// stateLook is a StateFound in the form that the record needs.
type stateLook struct {
	node     node.Name
	stranded policy.Stranded
	places   policy.Unfiled
	filed    []string
}

// after returns what a record with these places must have after the look.
func (l *stateLook) after(old policy.Unfiled) policy.Unfiled {
	isFiled := func(dir string) bool {
		return slices.ContainsFunc(l.filed, func(named string) bool { return appdata.Contains(named, dir) })
	}
	return old.With(l.node, l.places, isFiled)
}

// hasLooked reports whether this node has looked under the claim that the record names. A lapse of the lease may have ended that claim here.
func (a *app) hasLooked() bool {
	hasFindings := a.found != nil || a.escaped != nil
	return hasFindings && a.rec != nil && (a.claim != nil || a.rec.Owner.Nonce == a.looksUnder && !a.rec.Owner.Empty())
}

// hasNewsOfState reports whether the record lacks what this node has found under its claim.
func (a *app) hasNewsOfState() bool {
	if !a.hasLooked() {
		return false
	}
	state, work := a.findings()
	if !state.Equal(a.rec.Stranded) || !work.Equal(a.rec.Escaped) {
		return true
	}
	return a.found != nil && !slices.Equal(a.found.after(a.rec.Unfiled), a.rec.Unfiled)
}

// noteState is also part of a release, because an app may write its state only when it stops.
func (a *app) noteState(rec *policy.AppRecord) {
	if a.hasLooked() {
		rec.Stranded, rec.Escaped = a.findings()
		if a.found != nil {
			rec.Unfiled = a.found.after(rec.Unfiled)
		}
	}
}

// strandedFrom returns the files of the app that node n lacks, and that nobody copies. Its holder is "" if there are none.
func (a *app) strandedFrom(n node.Name) holding {
	holder := a.strandedHolder()
	if holder == "" || holder == n {
		return holding{}
	}
	if a.lastNode() == n && !a.rec.Stranded.Accepted { // an operator has brought the app there, and n has not looked yet
		return holding{}
	}
	return holding{app: a, holder: holder, isStranded: true, isQuestion: a.rec.Stranded.Node == ""}
}

// strandedHolder returns the node whose files keep the app from all other nodes, or "".
func (a *app) strandedHolder() node.Name {
	switch {
	case a.rec == nil:
		return ""
	case a.rec.Stranded.Node != "":
		return a.rec.Stranded.Node
	case a.rec.Unfiled.Has(a.lastNode()): // the files of an earlier owner have stayed behind already
		return a.lastNode()
	}
	return ""
}

// dirs returns where a stranded holding has its files.
func (h holding) dirs() []string {
	if h.isQuestion {
		return h.app.rec.Unfiled.On(h.holder).Dirs()
	}
	return h.app.rec.Stranded.Dirs
}

// lacksStateOfFollower reports whether stranded state forbids the owner of a head to claim a follower. The head's claim
// has compared only the head's record, so this node may have read the follower's news after it. It then releases the group.
func (m *facts) lacksStateOfFollower(head *app) bool {
	return slices.ContainsFunc(m.later(head), func(b *app) bool {
		h := b.strandedFrom(m.cfg.Self)
		return h.holder != "" && !m.owns(b) && !m.givesUp(h, m.cfg.Self)
	})
}

// acceptsState reports whether "regent accept" waits until the record names this node.
func (m *Machine) acceptsState(a *app) bool {
	if a.strandedFrom(m.cfg.Self).holder == "" || m.live(a.rec.Owner) {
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
	if h.escaped().IsSet() {
		return trouble.WouldRunTwice(h.app.App, n, h.escaped())
	}
	if h.isStranded {
		return trouble.WouldLeave(h.app.App, n, h.holder, h.dirs())
	}
	return trouble.WouldLose(h.app.App, n, h.holder)
}

// strandedOn returns the first stranded holding of the group that keeps it from node n. A proof comes before a question.
// It is empty for most apps.
func (m *facts) strandedOn(a *app, n node.Name) (first holding) {
	for _, h := range m.lackedOn(a, n) {
		if h.isProven() {
			return h
		}
		if h.isStranded && !first.isStranded {
			first = h
		}
	}
	return first
}

func (h holding) isProven() bool { return h.isStranded && !h.isQuestion }

// emitLeftBehind says which files an acknowledged claim leaves on the last owner.
func (m *Machine) emitLeftBehind(a *app, r *request) {
	last := cmp.Or(r.old.Owner.Node, r.old.From)
	if last == m.cfg.Self || !r.old.Unfiled.Has(last) {
		return
	}
	detail := trouble.StayedBehind(last, r.old.Unfiled.On(last).Dirs())
	m.emit(audit.Event{Type: audit.DataLost, App: a.App, Node: m.cfg.Self, From: last, Epoch: r.claim.epoch, Detail: detail, Warning: true})
}
