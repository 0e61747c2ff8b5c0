package machine

import (
	"slices"

	"github.com/regent/regent/internal/policy/appdata"
	"github.com/regent/regent/internal/policy/trouble"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// When does the end of a pause or of a drain need the operator's consent? Either can keep an app from a failover that
// loses data. If the wait for the holder is over, the command would start that failover at once, so it is refused.
//
// While the app still waits for its holder, the command loses nothing, and the usual waits decide (holder.go). They also
// decide when a pause or a drain ends by itself: nobody could be asked then, and the operator has chosen that time.

// refuseResume refuses to end a pause if an app would then start on an incomplete copy.
func (m *Machine) refuseResume(c *call) *Refusal {
	if c.LoseData {
		return nil
	}
	for _, a := range m.apps {
		if !m.awaitsStartSomewhere(a) || !m.endsLastPause(c, a) {
			continue
		}
		able := m.ableButForData(a)
		if slices.ContainsFunc(able, m.keepsAllData(a)) {
			continue
		}
		for _, n := range able {
			if h := m.lostAtOnce(false, a, n); h.app != nil {
				return m.refuseToRelease(h, n, status.ResumeCommand(&c.order))
			}
		}
	}
	return nil
}

// refuseUndrain refuses to end a drain if an app would then start on the node's incomplete copy.
func (m *Machine) refuseUndrain(c *call) *Refusal {
	n := c.Node
	if c.LoseData || !m.isDrained(n) {
		return nil
	}
	for _, a := range m.apps {
		if !m.awaitsStartSomewhere(a) || !m.mayTakeAfterDrain(a, n) || slices.ContainsFunc(m.ableButForData(a), m.keepsAllData(a)) {
			continue
		}
		if h := m.lostAtOnce(m.pauseOf(a) != nil, a, n); h.app != nil {
			return m.refuseToRelease(h, n, "regent undrain "+string(n))
		}
	}
	return nil
}

func (m *Machine) refuseToRelease(h holding, n node.Name, command string) *Refusal {
	return refuse(RefuseLosesData, "nothing has changed, because %s would start at once: %s. "+
		"To keep them, bring %s back with its data, or first run: regent stop %[1]s. To accept the loss, run: %[4]s --lose-data",
		m.placer(h.app).App, trouble.WouldLose(h.app.App, n, h.holder), h.holder, command)
}

// awaitsStartSomewhere reports whether the app should run, has no owner, and decides for itself where it starts.
func (m *Machine) awaitsStartSomewhere(a *app) bool {
	if a.Spec == nil || a.rec == nil || m.follows(a) {
		return false
	}
	return !a.isStopped() && !m.isOrderedToStop(a) && !m.live(a.rec.Owner)
}

// endsLastPause reports whether the app is paused, and would not be after this resume.
func (m *Machine) endsLastPause(c *call, a *app) bool {
	all := orderAbout(m, policy.KeyPause, "").Is(policy.OrderPause)
	own := m.groupOrder(a, policy.KeyPause).Is(policy.OrderPause)
	if c.app == nil {
		return all && !own
	}
	return own && !all && m.head(c.app) == a
}

// mayTakeAfterDrain errs towards yes: the report of a drained node hides most of its other obstacles.
func (m *Machine) mayTakeAfterDrain(a *app, n node.Name) bool {
	if held := m.heldOn(a); held != "" && held != n || !a.listed(n) {
		return false
	}
	if why, _ := m.whyUnable(a, n); why != status.StandingDrained {
		return false
	}
	return !slices.ContainsFunc(m.groupOrSelf(a), func(b *app) bool { return m.dataOn(b, n).State == appdata.Unfit })
}

// ableButForData returns the nodes that could run the app now, or in a moment, if any copy were good enough.
func (m *Machine) ableButForData(a *app) []node.Name {
	return slices.DeleteFunc(slices.Clone(a.Spec.Nodes()), func(n node.Name) bool {
		return !m.isAble(a, n, status.StandingIncomplete, status.StandingNoSession, status.StandingUnchecked)
	})
}

// keepsAllData returns the test for a node that starts the app without a loss. Such a node goes first: see hasBetterStandby.
func (m *Machine) keepsAllData(a *app) func(node.Name) bool {
	return func(n node.Name) bool { return len(m.lostByMove(a, n)) == 0 && !m.failedOn(a, n) }
}

// lostAtOnce returns data that node n lacks, if that node need not wait for any holder. Otherwise the result is empty.
func (m *Machine) lostAtOnce(paused bool, a *app, n node.Name) (lost holding) {
	for _, h := range m.lostByMove(a, n) {
		if ends := m.waitEndsIf(paused, h, n); ends == never || ends > m.now {
			return holding{}
		}
		if !m.isDrainedWithLoss(h.holder) { // otherwise an operator has agreed already
			lost = h
		}
	}
	return lost
}
