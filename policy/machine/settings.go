package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// What follows if an app's settings on a standby differ from the owner's? That standby stays able, because old settings are better
// than an outage. But it comes after the other able nodes, and no failback leads to it. Each node judges only itself, so all
// decide by the same flags. Complete data comes first: a node that waits for the holder is not able at all (holder.go).

// SettingsCompared says whether the app's settings on this node differ from the last known ones of its owner.
// The verdict holds until the next one, also while the owner is lost.
type SettingsCompared struct {
	App     policy.App
	Differs bool
}

func (in SettingsCompared) apply(m *Machine) {
	a := m.appOf[in.App]
	if a == nil || a.differs == in.Differs {
		return
	}
	a.differs = in.Differs
	m.touch(a)
	m.markChanged()
}

// differsOn reports whether node n has other settings for a member of the app's group. The owner never has.
func (m *facts) differsOn(a *app, n node.Name) bool {
	differs := func(b *app) bool {
		if n == m.cfg.Self {
			return b.differs
		}
		return m.reportOf(b, n).Differs
	}
	return slices.ContainsFunc(m.groupOrSelf(a), differs) && n != m.liveOwner(m.head(a))
}

// preferSameSettings leaves out the nodes with other settings, unless the app has failed on all the rest.
func (m *facts) preferSameSettings(a *app, all []node.Name) []node.Name {
	differs := func(n node.Name) bool { return m.differsOn(a, n) }
	isGood := func(n node.Name) bool { return !differs(n) && (!m.failedOn(a, n) || n == m.liveOwner(a)) }
	if !slices.ContainsFunc(all, differs) || !slices.ContainsFunc(all, isGood) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), differs)
}

// withdrawsFailback reports whether this node has asked for the app by priority, and has found a difference since.
func (m *facts) withdrawsFailback(a *app) bool {
	return !a.rec.Next.Command && a.take != takeCommand && a.lent == nil && m.differsOn(a, m.cfg.Self)
}

// staysForSettings reports whether only other settings keep a better node from taking the app back.
func (m *facts) staysForSettings(a *app, owner node.Name) bool {
	return a.Spec.Takeover == policy.Exclusive && slices.ContainsFunc(a.Spec.Nodes(), func(n node.Name) bool {
		return a.Spec.Better(n, owner) && m.differsOn(a, n) && m.candidate(a, n)
	})
}
