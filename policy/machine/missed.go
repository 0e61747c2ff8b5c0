package machine

import (
	"maps"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/missed"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// What does a node do that has missed a "regent apply"? It takes no app whose settings have changed, as long as a node with the new
// settings has the app or can take it. Otherwise the old settings are better than an outage. The node itself decides, and tells
// the result as its standing. So all nodes agree on the next owner.

// missedApplies has the outdated keys of each node that is up. It is replaced and never changed, because a status shares it.
type missedApplies map[node.Name][]string

func (all missedApplies) has(n node.Name, app policy.App) bool {
	return len(all[n]) > 0 && (slices.Contains(all[n], "apps."+string(app)) || slices.Contains(all[n], "apps"))
}

// findMissedApplies runs when a node, or what it says about its files, has changed.
func (m *Machine) findMissedApplies() {
	var now missedApplies
	tells := func(mb *member) bool { return mb.heartbeat.Config != nil && len(mb.heartbeat.Config.Replaced) > 0 }
	if len(m.files.Files.Replaced) > 0 || m.anyMember(tells) {
		m.keepComparisonOfFiles()
		now = missed.ByNode(m.filesReports())
	}
	if !maps.EqualFunc(now, m.files.missed, slices.Equal) {
		m.files.missed, m.heartbeat.changed = now, true
		m.touchAll()
	}
}

// hasOldSettings reports whether node n has missed an apply that has changed the app, a member of its group, or a job that follows it.
func (m *facts) hasOldSettings(a *app, n node.Name) bool {
	isOld := func(b *app) bool { return m.files.missed.has(n, b.App) }
	return len(m.files.missed[n]) > 0 && (slices.ContainsFunc(m.groupOrSelf(a), isOld) || slices.ContainsFunc(m.jobsOf(a), isOld))
}

// leavesToNewerSettings reports whether this node must not take the app, because it has missed an apply.
func (m *facts) leavesToNewerSettings(a *app) bool {
	self := m.cfg.Self
	if a.Spec == nil || !m.hasOldSettings(a, self) || m.serviceOf(a) != nil { // such a job follows its app
		return false
	}
	head := m.head(a)
	if head.claim != nil || head.lent != nil { // a rehearsal ends where it began
		return false
	}
	if m.heldOn(head) == self || head.home() == self && head.Spec.Timeout == policy.Infinite { // no other node would start it
		return false
	}
	var soon []status.Standing
	if !m.lease.Valid(m.now) || !m.passed(m.lease.Began().Add(m.cfg.Lease.TTL)) { // when all nodes boot at once, this one may be the first
		soon = []status.Standing{status.StandingSyncing, status.StandingUnstarted, status.StandingNoSession, status.StandingNoRecords, status.StandingUnchecked}
	}
	return slices.ContainsFunc(head.Spec.Nodes(), func(n node.Name) bool {
		if n == self || m.hasOldSettings(head, n) || m.failedOn(head, n) {
			return false
		}
		why, _ := m.whyUnable(head, n, soon...)
		return why == "" || why == status.StandingDrained && n == m.liveOwner(head)
	})
}
