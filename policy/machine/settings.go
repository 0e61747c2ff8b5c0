package machine

import "github.com/regent/regent/policy"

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
