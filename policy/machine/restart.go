package machine

import (
	"slices"
	"time"
)

// A restart stops an instance and starts it again on the same node. The node keeps its claim, so the
// epoch stays, and no other node can take the app meanwhile. The members of its group that need it restart with it.

func (m *Machine) commandRestart(a *app) *Refusal {
	if a.run == nil || a.run.idle || a.run.endsForGood() || a.run.goneAt != 0 {
		return refuse(RefuseNotRunning, "%s does not run on %s. See: regent why %[1]s", a.App, m.cfg.Self)
	}
	a.run.restart = "restart by command"
	return nil
}

// provenAfter is how long a restarted app must run before the restart counts as a success. Without a ready check,
// even a command that ends at once has started. The operator must learn of that before the next node does the same.
const provenAfter = time.Second

// restartResult reports whether all new instances of the app's group are up, and have not ended at once.
func (m *facts) restartResult(a *app, c *call) (bool, *Refusal) {
	members := m.groupOrSelf(a)
	if a.knowsNeeds() {
		members = append([]*app{a}, m.dependants(a)...)
	}
	for _, b := range members {
		if crashed := b.crashes.Summary(); InstanceID(crashed.LastRun) > c.lastRun {
			return true, refuse(RefuseFailed, "%s: %s", b.App, crashed.Last.Reason)
		}
	}
	switch {
	case !slices.ContainsFunc(members, func(b *app) bool { return !m.isUp(b) }):
		return m.passed(a.run.began.Add(provenAfter)), nil
	case !a.started || a.isStopped():
		return true, &Refusal{RefuseStopped, string(a.App)}
	case a.Spec != nil && a.claim == nil, a.run == nil && !m.runnable(a) && (m.unclean(a) == nil || !m.owns(a)): // the release notes a failed cleanup
		return true, refuse(RefuseOvertaken, "%s has left %s during the restart. See: regent why %[1]s", a.App, m.cfg.Self)
	}
	return false, nil
}
