package machine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// When does the end of a pause or of a drain need the operator's consent? Whenever it lets an app come to start on an
// incomplete copy. It does not matter how much of the wait for the holder is left: each node counts that time for itself.
//
// When a pause or a drain ends by itself, the usual waits decide (holder.go). Nobody could be asked then, and the operator
// has chosen that time.

// refuseResume refuses to end a pause if an app would then start on an incomplete copy.
func (m *facts) refuseResume(c *call) *Refusal {
	if c.LoseData {
		return nil
	}
	var losses []dataLoss
	for _, a := range m.apps {
		if !m.awaitsStartSomewhere(a) || !m.endsLastPause(c, a) {
			continue
		}
		able := m.ableButForData(a)
		if slices.ContainsFunc(able, func(n node.Name) bool { return m.isFitOn(a, n) && len(m.lostByMove(a, n)) == 0 }) {
			continue // such a node goes first: see hasBetterStandby
		}
		for _, n := range able {
			if lost := m.lostInTheEnd(false, a, n); len(lost) > 0 {
				losses = append(losses, lost...)
				break
			}
		}
	}
	return m.refuseToRelease(losses, status.ResumeCommand(&c.order))
}

// refuseUndrain refuses to end a drain if an app would then start on the node's incomplete copy.
func (m *facts) refuseUndrain(c *call) *Refusal {
	n := c.Node
	if c.LoseData || !m.isDrained(n) {
		return nil
	}
	var losses []dataLoss
	for _, a := range m.apps {
		if !m.awaitsStartSomewhere(a) || !m.mayTakeAfterDrain(a, n) {
			continue
		}
		if slices.ContainsFunc(m.ableButForData(a), func(other node.Name) bool { return m.isFitOn(a, other) }) {
			continue // the app does not depend on this drain
		}
		losses = append(losses, m.lostInTheEnd(m.pauseOf(a) != nil, a, n)...)
	}
	return m.refuseToRelease(losses, "regent undrain "+string(n))
}

// dataLoss is a holding that a start on another node would give up.
type dataLoss struct {
	holding
	on node.Name
}

// refuseToRelease names every app, because --lose-data accepts all of the losses at once.
func (m *facts) refuseToRelease(losses []dataLoss, command string) *Refusal {
	if len(losses) == 0 {
		return nil
	}
	if len(losses) == 1 {
		return m.refuseOneLoss(losses[0].holding, losses[0].on, command)
	}
	apps := map[node.Name][]policy.App{}
	for _, l := range losses {
		if !slices.Contains(apps[l.holder], l.app.App) {
			apps[l.holder] = append(apps[l.holder], l.app.App)
		}
	}
	holders := slices.Sorted(maps.Keys(apps))
	var lists []string
	for _, holder := range holders {
		lists = append(lists, fmt.Sprintf("on %s: %s", holder, status.Join(apps[holder], ", ")))
	}
	return refuse(RefuseLosesData, "nothing has changed, because these apps would fail over to copies that may be incomplete, and lose their latest writes %s. "+
		"To keep the writes, bring %s back with the data, or first run for each app: regent stop APP. To accept the loss for all of them, run: %s --lose-data",
		status.Join(lists, "; "), status.Join(holders, " and "), command)
}

func (m *facts) refuseOneLoss(h holding, n node.Name, command string) *Refusal {
	loss := h.wouldLose(n)
	if h.escaped().IsSet() {
		return refuse(RefuseLosesData, "nothing has changed, because %s. %s", loss, trouble.ToOverruleEscape(command+" --lose-data"))
	}
	if m.dataOn(h.app, n).State == appdata.Pending {
		loss = fmt.Sprintf("%s has not checked its data yet, so %s may lose its latest writes on %s", n, h.app.App, h.holder)
	}
	return refuse(RefuseLosesData, "nothing has changed, because %s would fail over: %s. "+
		"To keep them, bring %s back with its data, or first run: regent stop %[1]s. To accept the loss, run: %[4]s --lose-data",
		m.placer(h.app).App, loss, h.holder, command)
}

// awaitsStartSomewhere reports whether the app should run, has no owner that is heard, and decides for itself where it starts.
func (m *facts) awaitsStartSomewhere(a *app) bool {
	if a.Spec == nil || a.rec == nil || m.follows(a) {
		return false
	}
	return !a.isStopped() && !m.isOrderedToStop(a) && m.liveOwner(a) == ""
}

// endsLastPause reports whether the app is paused, and would not be after this resume.
func (m *facts) endsLastPause(c *call, a *app) bool {
	all := orderAbout(m, policy.KeyPause, "").Is(policy.OrderPause)
	own := m.groupOrder(a, policy.KeyPause).Is(policy.OrderPause)
	if c.app == nil {
		return all && !own
	}
	return own && !all && m.head(c.app) == a
}

// mayTakeAfterDrain errs towards yes: the report of a drained node hides most of its other obstacles.
func (m *facts) mayTakeAfterDrain(a *app, n node.Name) bool {
	if held := m.heldOn(a); held != "" && held != n || !a.listed(n) {
		return false
	}
	if why, _ := m.whyUnable(a, n); why != status.StandingDrained {
		return false
	}
	return !slices.ContainsFunc(m.groupOrSelf(a), func(b *app) bool { return m.dataOn(b, n).State == appdata.Unfit })
}

// ableButForData returns the nodes that could run the app now, or in a moment, if any copy were good enough.
func (m *facts) ableButForData(a *app) []node.Name {
	return slices.DeleteFunc(slices.Clone(a.Spec.Nodes()), func(n node.Name) bool {
		return !m.isAble(a, n, status.StandingIncomplete, status.StandingNoSession, status.StandingUnchecked)
	})
}

// isFitOn reports whether node n has found data that the app's group can start on, and has not failed to run it.
func (m *facts) isFitOn(a *app, n node.Name) bool {
	return !m.failedOn(a, n) && !slices.ContainsFunc(m.groupOrSelf(a), func(b *app) bool {
		state := m.dataOn(b, n).State
		return state != appdata.Fit && (b.HasData || state != "")
	})
}

// mayLack is like lostByMove, but also counts the data at which node n has not looked yet, unless the app was last there.
func (m *facts) mayLack(a *app, n node.Name) []holding {
	lacked, last := m.lostByMove(a, n), a.lastNode()
	for _, b := range m.groupOrSelf(a) {
		if m.dataOn(b, n).State == appdata.Pending && last != "" && last != n {
			lacked = append(lacked, holding{app: b, holder: last})
		}
	}
	return lacked
}

// lostInTheEnd returns data that node n would give up sooner or later, unless a holder returns. Otherwise the result is empty.
func (m *facts) lostInTheEnd(paused bool, a *app, n node.Name) (lost []dataLoss) {
	for _, h := range m.mayLack(a, n) {
		fate := m.fateOf(h, n)
		if fate == appdata.Present && m.reportOf(h.app, h.holder).phase == "" { // its lease may be about to end
			fate = appdata.Lost
		}
		if m.patience(paused, h, n).Wait(fate) == appdata.Forever {
			return nil
		}
		if !m.isDrainedWithLoss(h.holder) { // otherwise an operator has agreed already
			lost = append(lost, dataLoss{h, n})
		}
	}
	return lost
}
