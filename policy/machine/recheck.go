package machine

import (
	"errors"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Why does a saved typo stop no app? The check "eligible" may read files that regent copies, so a standby's pass says nothing
// about its next copy. After each round of a move in which the app still runs, the standby runs its check again. The owner counts
// that round as done only after a pass. A failure makes the standby unable, which ends the move before the app has stopped.

// CheckAgain asks for an attempt of the check "eligible" that begins now. That result and all later ones must name the round.
type CheckAgain struct {
	App   policy.App
	Round int64
}

func (CheckAgain) action() {}

// recheck has the IDs of rounds in which the app still ran.
type recheck struct {
	heard  int64 // the latest one. It outlasts the owner's heartbeats
	asked  int64
	passed int64
}

// note reports whether this result ends the wait. If the node can't run the check, the last result holds, as it does outside a move.
func (r *recheck) note(in EligibilityChecked) bool {
	fails := in.Err != nil && !errors.Is(in.Err, policy.ErrNotChecked)
	if fails || in.Round != r.asked || in.Round == r.passed {
		return false
	}
	r.passed = in.Round
	return true
}

// decideRecheck does not delay a shutdown, because that stops the app anyway.
func (m *Machine) decideRecheck(a *app) {
	k := m.keepingOf(a)
	if len(k.kept) == 0 || a.EligibleRetries == 0 || k.head.rec == nil || m.serviceOf(a) != nil {
		return
	}
	owner := k.head.rec.Owner.Node
	if round := k.roundOf(owner); round.ID != 0 && !round.Last && owner != m.cfg.Self && m.reportOf(a, owner).phase == PhaseUp {
		a.recheck.heard = round.ID
	}
	if m.awaitsRecheck(a) && a.recheck.asked != a.recheck.heard {
		a.recheck.asked = a.recheck.heard
		m.do(CheckAgain{a.App, a.recheck.asked})
	}
}

// awaitsRecheck reports whether this node has all copies of a round, and has not passed the app's check on them.
func (m *facts) awaitsRecheck(a *app) bool {
	round := a.recheck.heard
	if round == a.recheck.passed || a.EligibleRetries == 0 {
		return false
	}
	kept := m.keepingOf(a).kept
	hasCopy := func(b *app) bool { return b.data.Copy.Round == round }
	isPending := func(b *app) bool { return !hasCopy(b) && appdata.Works(b.data.Copy) }
	return slices.ContainsFunc(kept, hasCopy) && !slices.ContainsFunc(kept, isPending)
}

// awaitsRecheckOn reports whether the owner must let the group run on, although node n has done the round.
func (k keeping) awaitsRecheckOn(n node.Name) bool {
	rechecks := func(b *app) bool { return k.m.reportOf(b, n).Rechecks }
	return k.m.phase == PhaseUp && !k.head.move.Round().Last && slices.ContainsFunc(k.m.groupOrSelf(k.head), rechecks)
}

// failsAlone reports whether this node fails a check of the group that the owner passes. So the owner may have repaired the files.
func (k keeping) failsAlone() bool {
	m, owner := k.m, k.m.liveOwner(k.head)
	if len(k.kept) == 0 || owner == "" || owner == m.cfg.Self {
		return false
	}
	return slices.ContainsFunc(m.groupOrSelf(k.head), func(b *app) bool {
		return b.EligibleRetries > 0 && b.fitness.CheckStanding() == status.StandingIneligible && m.reportOf(b, owner).Ineligible == ""
	})
}
