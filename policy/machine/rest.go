package machine

import "github.com/regent/regent/policy/machine/internal/lease"

// Is all well enough for pulses to replace renewals? Package lease has the rule; this file tells it what the node sees.

// consentToRest withholds the consent while this node needs to see renewals, or needs the panel to become calm.
func (m *Machine) consentToRest() lease.Consent {
	unclear := func(mb *member) bool { return !mb.readable() || !mb.isUp() && mb.liveSession() != nil }
	awaitsCalm := m.now < m.wakeups.calmUntil
	return m.lease.Consent(m.now, !awaitsCalm && m.mayWrite() && m.bucket.lost == "" && !m.anyMember(unclear))
}

func (m *Machine) surroundings() lease.Surroundings {
	quick := !m.throttle.slow && m.throttle.took <= m.cfg.Lease.Request/2 // only renewals bring that average down
	s := lease.Surroundings{
		Hindrances: m.hindrances(), Panel: m.surveyPanel(), Mirror: m.bucket.seq, Newest: m.bucket.highest,
		Idle:   m.phase == PhaseUp && len(m.requests) == 0 && quick && m.consentToRest() == lease.MayRest,
		AllNew: !m.anyMember(func(mb *member) bool { return mb.heartbeat.Rest == "" }), // a hidden node expires sessions too
	}
	for _, mb := range m.members {
		if b := &mb.heartbeat; mb.isUp() && !b.Hidden {
			s.Idle = s.Idle && b.Rest == lease.MayRest && b.Identity.Same(m.bucket.identity)
			s.Newest = max(s.Newest, b.Seq)
		}
	}
	return s
}
