package machine

import (
	"cmp"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/fitness"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// A rehearsal is two takeovers: to a standby, and back. The node that had the app gives both commands, and package rehearsal
// has its rules. The rules here keep a failure cheap, and give no right to run an app:
//
//   - On the standby the app is on trial. Any end there is a failed start, so it neither stops the app nor ends the node.
//   - The standby's release names the old owner in Next, so no third node tries first.
//   - The old owner goes first for a free app, and claims it with the placement that it had. No better node asks meanwhile.
//   - The jobs that follow the app stay away from the standby, because nobody has looked at their data there.
//   - If an operator moves the app to a third node meanwhile, it does not return.

// trial is the standby's part of a rehearsal. It ends with the claim, or when the old owner no longer leads the rehearsal.
type trial struct {
	home    policy.Slot // the old owner; empty: the takeover is no rehearsal
	drained bool        // a drain of this node does not count
}

// loan is the old owner's part of a rehearsal.
type loan struct {
	to     node.Name
	pinned bool // these two decide whether the app moves back to a better node
	spec   string
}

// Lent says that this node, the owner, begins or has ended a rehearsal of the app.
type Lent struct {
	App  policy.App
	To   node.Name // the standby
	Ends bool
}

func (in Lent) apply(m *Machine) {
	a := m.appOf[in.App]
	if a == nil {
		return
	}
	if a.lent, a.trial = nil, (trial{}); !in.Ends && a.claim != nil {
		a.lent = &loan{in.To, a.claim.pinned, a.claim.spec}
	}
	m.touch(a)
	m.markChanged()
}

// lender returns the node that leads a rehearsal of the app, or "".
func (m *facts) lender(a *app) node.Name {
	if a.lent != nil {
		return m.cfg.Self
	}
	for mb, ab := range m.reporters(a) {
		if ab.Rehearses {
			return mb.name
		}
	}
	return ""
}

// goesToLender reports whether a free app must return to the leader of its rehearsal. Any other node may have only a copy of the data.
func (m *facts) goesToLender(a *app) bool {
	n := m.lender(a)
	return n != "" && (m.candidate(a, n) || m.copiesFromHere(a, n)) && !m.failedOn(a, n)
}

// copiesFromHere reports whether a node lacks only this node's last copy of a free app, and may still get it. That happens
// if the old owner has withdrawn its request while the app stopped. The wait is limited, because the app is down meanwhile.
func (m *facts) copiesFromHere(a *app, n node.Name) bool {
	const waitMax = 30 * time.Second
	lacksOnlyThat := a.listed(n) && m.isAble(a, n, status.StandingIncomplete) && m.awaitedHolding(a, n).holder == m.cfg.Self
	return lacksOnlyThat && !m.passed(a.since.Add(waitMax))
}

// TrialFailed marks the app as failed here, after a trial in which it did start. Otherwise it would move back to this node by priority.
type TrialFailed struct {
	App policy.App
	Why string
}

func (in TrialFailed) apply(m *Machine) {
	if a := m.appOf[in.App]; a != nil && a.claim == nil && !a.fitness.Failed() {
		m.failedHere(a, fitness.Failure{Why: in.Why, OnTrial: true})
		m.touch(a)
	}
}

func (c *call) trialOf(a *app) trial {
	if !c.Trial || a.rec == nil {
		return trial{}
	}
	o := a.rec.Owner
	return trial{policy.Slot{Node: o.Node, Session: o.Session, SRev: o.SRev, Command: true}, c.DespiteDrain}
}

// trialHere returns the trial of the app's group on this node, from the command on. It is empty if there is none.
func (m *facts) trialHere(a *app) (t trial) {
	switch a = m.head(a); {
	case a.claim != nil:
		t = a.claim.trial
	case a.take == takeCommand, a.rec != nil && m.mine(a.rec.Next) && a.rec.Next.Command:
		t = a.trial
	}
	if t.home.Empty() || !m.live(t.home) || !a.reportBy(t.home.Node).Rehearses {
		return trial{}
	}
	return t
}

// placeForRehearsal completes a claim of the standby, or of the old owner.
func (m *Machine) placeForRehearsal(a *app, c *claim) {
	if c.trial = m.trialHere(a); a.lent != nil {
		c.pinned, c.spec = a.lent.pinned, a.lent.spec
	}
}

// endOnTrial turns the end of an instance on trial into a failed start.
func (m *facts) endOnTrial(a *app, e runEnd) runEnd {
	if !e.stopped() && !m.trialHere(a).home.Empty() {
		e.kind, e.followUp, e.onTrial, e.reason = endStartFailed, tryNextNode, true, cmp.Or(e.reason, "it has ended by itself")
	}
	return e
}

// handBack lets the old owner go first, when this node releases an app that was on trial.
func (m *Machine) handBack(a *app, rec *policy.AppRecord) {
	if home := m.trialHere(a).home; !home.Empty() && !m.follows(a) && !m.live(rec.Next) && rec.Want == policy.WantRun && rec.First == policy.FirstNone {
		rec.Next = home
	}
}

// overrulingNode returns the third node to which a command has moved or is moving an app that this node has lent, or "".
func (m *Machine) overrulingNode(a *app) node.Name {
	isThird := func(s policy.Slot) bool { return m.live(s) && s.Node != m.cfg.Self && s.Node != a.lent.to }
	switch {
	case a.lent == nil:
	case a.rec.Next.Command && isThird(a.rec.Next):
		return a.rec.Next.Node
	case a.rec.Pinned && isThird(a.rec.Owner):
		return a.rec.Owner.Node
	}
	return ""
}

// refuseByProblem keeps a takeover from stopping an app for a start that would fail. An app without an owner is tried all the same.
func (m *facts) refuseByProblem(a *app, c *call) *Refusal {
	problem := c.Problem
	for _, r := range m.remarks {
		if r.Kind == trouble.PortTaken && m.isAboutGroup(r, a) && !c.Trial && !c.Returns {
			problem = cmp.Or(problem, r.Text)
		}
	}
	if owner := m.liveOwner(a); problem != "" && owner != "" {
		return refuse(RefuseUnfit, "%s stays on %s, because %s is not ready to take over: %s", a.App, owner, m.cfg.Self, problem)
	}
	return nil
}
