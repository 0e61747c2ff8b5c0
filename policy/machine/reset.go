package machine

// commandReset forgets the crashes and failures of the app's group on this node, and ends their pauses.
func (m *Machine) commandReset(a *app) {
	for _, b := range m.groupOrSelf(a) {
		if b.failed != "" {
			b.allowReturn()
		}
		b.crashes, b.failure, b.Broken = crashes{}, failure{recalled: true}, ""
		b.restartAt, b.eligibility.damping, b.eligibility.leaveAt, b.eligibility.returnAt = 0, 0, 0, 0
		if b.claim != nil {
			b.claim.restart = 0
		}
		m.retryCleanup(b)
	}
	m.markChanged()
}
