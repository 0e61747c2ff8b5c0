package machine

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/internal/fitness"
	"github.com/regent/regent/policy/status"
)

// A node that clients can't reach counts as failing the check "eligible", which older nodes understand too. Package fitness has the rules.

// ReachProbed says what this node now knows of the networks of an app's floating addresses.
type ReachProbed struct {
	App policy.App
	policy.ReachFinding
}

func (in ReachProbed) apply(m *Machine) {
	a := m.appOf[in.App]
	if a == nil || !a.HasAddresses {
		return
	}
	before := a.fitness
	if a.fitness.Probed(in.ReachFinding); a.fitness != before {
		m.touch(a)
		m.markChanged()
	}
}

// mayClaim reports whether an app without an owner should wait for a node. It does not depend on the result of
// that node's own comparison, or two nodes could take turns for ever.
func mayClaim(said AppHeartbeat) bool {
	switch said.Unable {
	case "", status.StandingIneligible, status.StandingUnchecked:
		return true
	}
	return said.Unable == status.StandingFailed && said.Retry
}

// compareReach covers the whole group, because its head decides for all members.
func compareReach(m *Machine, member *app) {
	if member.Spec == nil || !member.HasAddresses && m.group(member) == nil {
		return
	}
	head := m.head(member)
	for _, a := range m.groupOrSelf(member) {
		if !a.HasAddresses {
			continue
		}
		var peers []fitness.Peer
		for mb, said := range m.reporters(a) {
			if a.fitness.DependsOnPeers() {
				owner := m.liveOwner(head)
				counts := head.listed(mb.name) && (owner != "" || mayClaim(head.reportBy(mb.name)))
				peers = append(peers, fitness.Peer{Reach: said.Reach, Listed: counts, Owner: owner == mb.name})
			}
		}
		if a.fitness.Compare(m.now, peers, head.claim != nil) {
			m.touch(a)
			m.markChanged()
		}
	}
}
