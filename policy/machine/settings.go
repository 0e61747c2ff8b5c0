package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
)

// What follows if an app's settings on a standby differ from the owner's? That standby stays able, because old settings are better
// than an outage. But it comes after the other able nodes, and no failback leads to it. Each node judges only itself, so all
// decide by the same flags. Complete data comes first: a node that waits for the holder is not able at all (holder.go).

// SteerSettings tells the part that compares an app's settings about a change. A step has at most one for each app.
type SteerSettings struct {
	App policy.App
	standby.Steering
}

func (SteerSettings) action() {}

// settingsSteering is empty unless the app is a unit or a project, and this node is one of several in its list.
func (m *facts) settingsSteering(a *app) (s standby.Steering) {
	hasSettings := a.What != nil && a.What.Kind.HasSettings()
	if !hasSettings || a.Spec == nil || !a.listed(m.cfg.Self) || len(a.Spec.Nodes()) < 2 {
		return s
	}
	s.Nodes = a.Spec.Nodes()
	onTrial := false
	for _, n := range s.Nodes {
		s.Versions = append(s.Versions, m.versionOn(n))
		onTrial = onTrial || m.aboutOn(m.head(a), n).Rehearses
	}
	if a.rec == nil || a.isStopped() || m.liveOwner(a) == "" || !m.ownerRuns(a) || a.run.isFrozen() || a.reportBy(a.rec.Owner.Node).Frozen {
		return s
	}
	s.Epoch = a.rec.Owner.Epoch
	if !onTrial {
		s.Owner = a.rec.Owner.Node
	}
	return s
}

// versionOn returns the version of regent that a node has named last.
func (m *facts) versionOn(n node.Name) string {
	if n == m.cfg.Self {
		return m.cfg.Version
	}
	if mb := m.memberOf[n]; mb != nil {
		return mb.heartbeat.Version
	}
	return ""
}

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
	isGood := func(n node.Name) bool { return !differs(n) && (!m.wasTriedOn(a, n) || n == m.liveOwner(a)) }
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
