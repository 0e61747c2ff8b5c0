package machine

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/fitness"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// A node that clients can't reach counts as failing the check "eligible". Package fitness has the rules.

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

// followStartMax is how long the other nodes get to say that they have followed a start.
const followStartMax = 2 * time.Second

// waitsFor reports whether an app without an owner should wait for node n.
func (m *facts) waitsFor(head *app, n node.Name) bool {
	ignore := []status.Standing{status.StandingFailed, status.StandingUnchecked}
	if o := m.runOrder(head); !head.started || o.Is(policy.OrderStart) && !m.passed(m.recordOfOrder(o.Key()).since.Add(followStartMax)) {
		ignore = append(ignore, status.StandingUnstarted)
	}
	return m.isAble(head, n, ignore...) && (!m.failedOn(head, n) || m.retryIsDue(head, n))
}

// reachOfGroup returns what this node and the others find for all addresses of the app's group.
func (m *facts) reachOfGroup(a *app) (own policy.Reach, peers []fitness.Peer) {
	group := m.groupOrSelf(a)
	head, owner := group[0], m.liveOwner(group[0])
	for _, b := range group {
		own = fitness.Sum(own, b.fitness.Reach())
	}
	for mb := range m.reporters(a) {
		// Without a link, the app can't start here even as a last resort.
		counts := owner != "" || own.Down > 0 || m.waitsFor(head, mb.name)
		p := fitness.Peer{Listed: counts && head.listed(mb.name), Owner: owner == mb.name}
		for _, b := range group {
			p.Reach = fitness.Sum(p.Reach, b.reportBy(mb.name).Reach)
		}
		peers = append(peers, p)
	}
	return own, peers
}

// compareReach covers the whole group, because its head decides for all members.
func (m *Machine) compareReach(member *app) {
	if member.Spec == nil || !member.HasAddresses && m.group(member) == nil {
		return
	}
	head := m.head(member)
	for _, a := range m.groupOrSelf(member) {
		if !a.HasAddresses {
			continue
		}
		var own policy.Reach
		var peers []fitness.Peer
		if a.fitness.DependsOnPeers() {
			own, peers = m.reachOfGroup(a)
		}
		if a.fitness.Compare(m.now, own, peers, head.claim != nil) {
			m.touch(a)
			m.markChanged()
		}
		m.passed(a.fitness.CompareAt())
	}
}
