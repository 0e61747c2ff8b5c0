package machine

// commandReset forgets the app's crashes and failures on this node, and ends their pauses.
func (m *Machine) commandReset(a *app) *Refusal {
	if a.failed != "" {
		a.allowReturn()
	}
	a.crashes, a.failure, a.Broken = crashes{}, failure{recalled: true}, ""
	a.restartAt, a.eligibility.damping, a.eligibility.leaveAt, a.eligibility.returnAt = 0, 0, 0, 0
	if a.claim != nil {
		a.claim.restart = 0
	}
	m.retryCleanup(a)
	m.markChanged()
	return nil
}
