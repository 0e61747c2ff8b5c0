package machine

import (
	"slices"

	"github.com/regent/regent/policy/node"
)

// Why should the only peer of a Go program lose its lease? Nobody could take its functions, and a breakpoint or a laptop's
// sleep would end the program. So its lease lasts while it is alone.
//
// That is safe, because only a node in an app's list can claim the app. A peer that joins can't add itself to that list
// while this node is the only voter: see applying.Deployment. It also ends this node's time alone as soon as it is heard.

// IsAlone reports whether the lease can't run out.
func (m *facts) IsAlone() bool {
	if !m.cfg.OnlyPeer || !slices.Equal(m.cfg.Voters, []node.Name{m.cfg.Self}) {
		return false
	}
	isThere := func(mb *member) bool { return mb.isUp() || mb.liveSession() != nil }
	return !m.anyMember(isThere) && !slices.ContainsFunc(m.apps, m.listsOthers)
}

func (m *facts) listsOthers(a *app) bool {
	return a.Spec != nil && slices.ContainsFunc(a.Spec.Nodes(), func(n node.Name) bool { return n != m.cfg.Self })
}
