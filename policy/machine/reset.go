package machine

// commandReset forgets the crashes and failures of the app's group on this node, and ends their pauses.
func (m *Machine) commandReset(a *app) {
	for _, b := range m.groupOrSelf(a) {
		if b.hasFailedHere() {
			b.allowReturn()
		}
		b.fitness.Reset()
		b.crashes.Reset()
		b.setback = setback{}
		b.attempt, b.restartAt = attempt{}, 0
		if b.claim != nil {
			b.claim.restart = 0
		}
		m.retryCleanup(b)
	}
	m.markChanged()
}
