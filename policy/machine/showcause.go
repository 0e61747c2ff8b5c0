package machine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// explain says why an app runs where it does, and why each other node of its list does not run it.
// It calls the same functions as the decisions. policy/explain/why.go puts the result into words.
func (m *display) explain(a *app, load weights) (status.Cause, []status.Candidate) {
	if a.Spec == nil {
		return status.CauseLocal, nil
	}
	chosenNode := m.chosen(a, load)
	cause := m.cause(a, chosenNode)
	var vs []status.Candidate
	for _, n := range a.Spec.Nodes() {
		v := status.Candidate{Node: n, Weight: load[n]}
		v.Standing, v.Error = m.standing(a, n, chosenNode, cause, load)
		v.Fault = m.faultOn(a, n, v.Standing, v.Error)
		v.Differs = m.differsOn(a, n)
		v.Retry = v.Standing == status.StandingFailed && m.retryIsDue(m.head(a), n)
		v.FailedAt = m.failedAt(m.head(a), n)
		vs = append(vs, v)
	}
	return cause, vs
}

// cause returns the main reason for the app's current state. chosenNode is the node that should run the
// app now.
func (m *facts) cause(a *app, chosenNode node.Name) status.Cause {
	rec := a.rec
	switch owner := m.liveOwner(a); {
	case !m.bucket.ready || m.bucket.lost != "":
		return status.CauseStore
	case a.newer || m.spec.newer && !m.spec.settled():
		return status.CauseNewer
	case owner == "" && (m.localCopy(a) != "" || m.heldByRemark(a) && a.rec != nil && !a.isStopped()):
		return status.CauseProof
	case rec == nil && m.mayRunUnseen(a):
		return status.CauseDamaged
	case rec == nil && len(m.startedOn(a)) == 0:
		return status.CauseUnstarted
	case rec == nil && chosenNode == "":
		return status.CauseNobody
	case rec == nil && m.othersAwaitStart(a, chosenNode):
		return status.CauseAwaited
	case rec == nil && (a.damaged != "" || a.rev > 0 || a.seen > 0):
		return status.CauseDamaged
	case rec == nil:
		return status.CauseStore
	case owner != "" && (rec.Want == policy.WantStopped || a.order == orderStop):
		return status.CauseStopping
	case rec.Want == policy.WantStopped:
		return status.CauseStopped
	case owner != "":
		return m.causeOwned(a, owner, chosenNode)
	case m.live(rec.Owner) && m.knownOf(rec.Owner.Node).newer:
		return status.CauseNewer
	case m.live(rec.Owner):
		return status.CauseProof
	}
	return m.causeFree(a, chosenNode)
}

// causeOwned returns the reason for the state of an app whose owner is up.
func (m *facts) causeOwned(a *app, owner, chosenNode node.Name) status.Cause {
	rec := a.rec
	better := chosenNode != "" && a.Spec.Better(chosenNode, owner)
	stays := better && m.staysDespiteBetterNode(a)
	switch {
	case a.startedAgain():
		return status.CauseRestarted
	case m.mustLeave(a, owner):
		return status.CauseLeaving
	case m.live(rec.Next):
		return status.CauseHandOver
	case rec.Phase == policy.PhaseStarting:
		return status.CauseStarting
	case !a.listed(owner):
		return status.CauseChanged // the owner was in the list when it claimed the app
	case better && m.nextFailback(a).At != 0: // before the pause: its end would not move the app
		return status.CauseFailback
	case better && a.Spec.Takeover == policy.Never:
		return status.CauseNever
	case better && a.Spec.Takeover != policy.Exclusive:
		return status.CauseNewer
	case stays && rec.Pinned:
		return status.CausePinned
	case m.staysAfterFailover(a) && !a.respecified():
		return status.CausePassedOver
	case stays:
		return status.CauseChanged
	case m.betterNodeWillAsk(a, chosenNode):
		return status.CauseHandOver
	case better:
		return status.CausePaused
	case m.staysForSettings(a, owner):
		return status.CauseOtherSettings
	case m.bestIncomplete(a) != "" && (m.isDrained(owner) || a.Spec.Better(m.bestIncomplete(a), owner)):
		return status.CauseStaysWithData
	case m.hasEqual(a, owner):
		return status.CauseEqual
	}
	return status.CauseBest
}

// othersAwaitStart reports whether a record that this node rejects for its epoch makes the other nodes wait for a start command.
// After a loss of the bucket, a node without a memory may have written it. This node repairs it only when it gets that command.
func (m *facts) othersAwaitStart(a *app, chosenNode node.Name) bool {
	lacksCommand := func(n node.Name) bool {
		return a.Spec.Better(n, chosenNode) && !m.reportOf(a, n).Started && m.isAble(a, n, status.StandingUnstarted)
	}
	rec := a.implausible()
	return rec != nil && rec.First == policy.FirstWait && !a.started && slices.ContainsFunc(a.Spec.Nodes(), lacksCommand)
}

// hasEqual reports whether another node with the owner's priority could run the app.
func (m *facts) hasEqual(a *app, owner node.Name) bool {
	return slices.ContainsFunc(a.Spec.Nodes(), func(n node.Name) bool {
		return n != owner && !a.Spec.Better(n, owner) && !a.Spec.Better(owner, n) && m.candidate(a, n)
	})
}

// causeFree returns the reason for the state of an app that has no owner, or a dead one.
func (m *facts) causeFree(a *app, chosenNode node.Name) status.Cause {
	rec := a.rec
	awaited := func(n node.Name) bool {
		return (chosenNode == "" || a.Spec.Better(n, chosenNode)) && m.mayStillBeStarted(a, n, cmp.Or(chosenNode, m.cfg.Self))
	}
	switch {
	case len(m.startedOn(a)) == 0:
		return status.CauseUnstarted
	case m.allFailed(a):
		return status.CauseFailed
	case m.isHeldForAbsentHome(a):
		return status.CausePaused
	case m.awaitsDeadOwner(a) && a.Spec.Timeout == policy.Infinite:
		return status.CauseInfinite
	case m.awaitsDeadOwner(a):
		return status.CauseTimeout
	case rec.First == policy.FirstWait && slices.ContainsFunc(a.Spec.Nodes(), awaited):
		return status.CauseAwaited
	case chosenNode == "":
		return status.CauseNobody
	case m.live(rec.Next) && rec.Next.Node != chosenNode:
		return status.CauseReserved
	}
	return status.CauseClaiming
}

// standing returns why node n does or does not run the app, and any error message. chosenNode is the node
// that should run the app.
func (m *display) standing(a *app, n, chosenNode node.Name, cause status.Cause, load weights) (status.Standing, string) {
	owner := m.liveOwner(a)
	if n == owner {
		return status.StandingRuns, ""
	}
	s, why := m.whyUnable(a, n)
	standsBy := s == status.StandingIncomplete && a.rec != nil && m.live(a.rec.Owner) // it takes over if the owner is lost
	var stranded holding
	if s == status.StandingIncomplete {
		stranded = m.strandedOn(a, n)
	}
	switch {
	case stranded.escaped().IsSet():
		return s, trouble.MayStillRun(stranded.escaped())
	case stranded.isProven(), stranded.isQuestion && !standsBy:
		return s, trouble.Lacks(stranded.holder, stranded.dirs())
	case standsBy && owner == "":
		return status.StandingWaits, ""
	case s != "" && !standsBy:
		return s, why
	}
	if cause == status.CauseLeaving {
		owner = "" // the owner gives the app up: compare with chosenNode
	}
	switch {
	case owner != "" && a.Spec.Better(n, owner):
		return status.StandingBetter, ""
	case owner != "" && !a.Spec.Better(owner, n):
		return status.StandingOwner, ""
	case owner != "" || a.Spec.Better(chosenNode, n), m.differsOn(a, n) && !m.differsOn(a, chosenNode):
		return status.StandingPriority, ""
	case n == chosenNode:
		return status.StandingChosen, ""
	case load[chosenNode] < load[n]:
		return status.StandingWeight, ""
	}
	return status.StandingName, ""
}

// noteHeldMoves remembers what would have moved without a pause.
func (m *Machine) noteHeldMoves() {
	var load weights
	for _, a := range m.agenda.apps {
		home := m.heldOn(a)
		if home == "" || m.follows(a) {
			continue
		}
		if load == nil {
			load = m.countWeights()
		}
		to, what := m.chosen(a, load), "return"
		if to == "" || m.cause(a, to) != status.CausePaused {
			continue
		}
		if m.liveOwner(a) == "" {
			if what = "failover"; !a.rec.Owner.Empty() && !m.timeoutOver(a) {
				continue
			}
		}
		m.pauseOf(a).noteHeld(fmt.Sprintf("the %s of %s from %s to %s", what, a.App, home, to))
	}
}
