package machine

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/internal/fitness"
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
				peers = append(peers, fitness.Peer{Reach: said.Reach, Listed: head.listed(mb.name), Owner: m.liveOwner(head) == mb.name})
			}
		}
		if a.fitness.Compare(m.now, peers, head.claim != nil) {
			m.touch(a)
			m.markChanged()
		}
	}
}
