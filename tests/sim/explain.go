package sim

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/sim/checkers"
)

// When a cluster has settled, every node must give the true reason why an app runs where it runs,
// or runs nowhere.

// causesOfRest are the explanations that a settled cluster may give for an app. The key is true if the
// app runs. All other causes are temporary.
var causesOfRest = map[bool][]status.Cause{
	true:  {status.CauseBest, status.CauseEqual, status.CausePinned, status.CauseChanged, status.CauseNever},
	false: {status.CauseStopped, status.CauseEnded, status.CauseUnstarted, status.CauseInfinite, status.CauseAwaited, status.CauseFailed, status.CauseNobody},
}

// wrongExplanation returns the first wrong explanation that a node gives for an app, or "" if all are
// correct.
func (w *World) wrongExplanation(how rest) string {
	index, runs := map[policy.App]int{}, map[policy.App]*run{}
	for i, s := range w.Knobs.Specs {
		index[s.App] = i
	}
	for _, r := range slices.Backward(w.allRuns()) {
		runs[r.app] = r
	}
	for _, a := range w.nodes {
		if a.pid == 0 || a.heartbeat.Phase != machine.PhaseUp || a.heartbeat.Session == "" {
			continue
		}
		var head status.App
		for _, said := range a.m.Status().Apps {
			i, distributed := index[said.Name]
			if !distributed || w.Knobs.isJob(said.Name) {
				continue // see checkSwitcher
			}
			why := wrongAboutFollower(&said, &head)
			if w.hasMemberOut(said.Name) {
				why = w.wrongAboutMember(&said)
			} else if w.Knobs.head(i) == i {
				head, why = said, w.contradicts(&said, runs[said.Name], w.standing(how, i), i)
			}
			if why != "" {
				return fmt.Sprintf("%s says of %s: %s: %s", a.name, said.Name, said.Cause, why)
			}
		}
	}
	return ""
}

// onlyOrderSaysStop reports whether the app's record has lost a stop, or was destroyed before any node could carry it out.
func (w *World) onlyOrderSaysStop(app policy.App) bool {
	order := w.store.register(policy.Key{Kind: policy.KeyRun, Name: string(w.Knobs.headOf(app))}).asOf(w.now).Order
	rec := w.store.register(policy.AppKey(app)).asOf(w.now).App
	return (rec == nil || w.Knobs.Corruption && (rec.High.Impossible(1) || w.check.Overwritten(app))) && order.Is(policy.OrderStop)
}

func (w *World) contradicts(said *status.App, r *run, st checkers.Standing, i int) string {
	switch {
	case (r != nil) != (said.State == status.AppRunning):
		return fmt.Sprintf("it is %s", said.State)
	case r != nil && r.node.name != said.Node:
		return fmt.Sprintf("it runs at %s, not at %s", r.node.name, said.Node)
	case r != nil && r.epoch != said.Epoch:
		return fmt.Sprintf("it runs with epoch %d, not %d", r.epoch, said.Epoch)
	case said.Cause == status.CauseAfter && w.awaits(i):
	case r != nil && said.Cause == status.CauseOtherSettings && slices.ContainsFunc(st.Differing, func(n node.Name) bool { return st.Spec.Better(n, said.Node) }):
	case r != nil && said.Cause == status.CausePassedOver && slices.ContainsFunc(st.PassedOver, func(n node.Name) bool { return st.Spec.Better(n, said.Node) }):
	case (w.Knobs.Copies || w.Knobs.Stranded) && r != nil && said.Cause == status.CauseStaysWithData:
	case (w.Knobs.Copies || w.Knobs.Stranded) && r == nil && said.Cause == status.CauseAwaitsData:
	case !slices.Contains(causesOfRest[r != nil], said.Cause):
		return "that would pass"
	case (said.Cause == status.CauseStopped || said.Cause == status.CauseEnded) && w.check.Wanted(said.Name) && !w.onlyOrderSaysStop(said.Name):
		return "it was not stopped"
	case said.Cause == status.CauseNobody && len(st.Candidates) > 0:
		return fmt.Sprintf("%v could", st.Candidates)
	}
	for _, v := range said.Candidates {
		a := w.nodeOf(v.Node)
		if appHeartbeat(&a.heartbeat, said.Name).Retry {
			continue // after a failed start, the node may run an app that runs nowhere, but takes no app over
		}
		if v.Standing == status.StandingUnstarted && w.Knobs.lacks(v.Node, i) && appHeartbeat(&a.heartbeat, said.Name).Unable != status.StandingDenied {
			return fmt.Sprintf("%s has no command, and is %s", v.Node, v.Standing)
		}
		if v.Incomplete && r != nil {
			continue // it is shown as a standby, because it takes over if the owner is lost
		}
		could := slices.Contains(st.Candidates, v.Node)
		switch v.Standing {
		case status.StandingAbsent:
			if a.pid != 0 {
				return fmt.Sprintf("%s is there", v.Node)
			}
		case status.StandingUndefined:
			if !w.Knobs.lacks(v.Node, i) {
				return fmt.Sprintf("%s has a command", v.Node)
			}
			w.Stats.NoCommand++
		case status.StandingDisk:
			if w.Knobs.BadDisk != v.Node {
				return fmt.Sprintf("%s has a good disk", v.Node)
			}
		case status.StandingRuns, status.StandingChosen, status.StandingPriority, status.StandingOwner, status.StandingWeight, status.StandingName, status.StandingBetter:
			if !could {
				return fmt.Sprintf("%s can't run it, and is %s", v.Node, v.Standing)
			}
		default:
			if could {
				return fmt.Sprintf("%s could run it, and is %s", v.Node, v.Standing)
			}
		}
	}
	return ""
}
