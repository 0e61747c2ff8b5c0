package witness

import "github.com/regent/regent/tests/model"

// Loss says what to explore for rule 6. The store loses the session at any moment. Each node sees that at its own
// time, or never. One node waits until the app can't run any more.
//
// The model takes the worst case for each message. Acknowledgements and answers arrive at once, so the deadline is as
// late as it can be. A heartbeat that shows a calm node arrives at once, and all others are lost. A renewal after the
// loss is left out: it only adds witnesses, or else it repairs the record, and then the store refuses the expiry.
type Loss struct {
	Lease
	Panel    Set
	Waiter   ID    // the node that waits
	Damage   bool  // only the session record is damaged: the shortest wait is TTL, and not TTL + Fence
	Restarts uint8 // how many processes may be killed
	Fresh    Ticks // a heartbeat counts only while it is younger than this; 0: heartbeats may be late without limit
	Flaw     Flaw
}

// LossState is a snapshot of the nodes before or after the loss.
type LossState struct {
	Lost     bool
	Named    Set   // the witnesses of the last acknowledged renewal; nobody after the owner's process is killed
	Killed   bool  // the process that has started the app is dead. The app may run until the deadline
	Left     Ticks // time until the deadline. The app runs while this is above zero
	Acked    Ticks // time since the last acknowledged renewal was sent
	Waited   Ticks // time since the waiting process has seen the loss
	Over     bool  // the wait has ended
	Restarts uint8 // how many processes may still be killed
	Peers    [6]Peer
}

// Peer is the present process of a node, and what the waiting node has heard of that node.
type Peer struct {
	Aware bool  // the process has seen the loss
	Busy  Ticks // time until its last pulse or answer is TTL old
	Young Ticks // time until the process is TTL old

	Calm    bool  // a heartbeat of this or an earlier process has shown it as calm
	CalmIn  Ticks // time until that process has been heard for TTL
	CalmAge Ticks // the age of that heartbeat; only with Loss.Fresh
}

// First returns the initial state, in which the owner has just renewed its lease.
func (m *Loss) First() LossState { return LossState{Left: m.TTL, Restarts: m.Restarts} }

// Broken returns the broken rule, or else "".
func (m *Loss) Broken(s *LossState) string {
	if s.Over && s.Left > 0 {
		return "the app runs after the wait for the lost data"
	}
	return ""
}

// Settled reports whether the store has lost nothing, or the wait is over.
func (m *Loss) Settled(s *LossState) bool { return !s.Lost || s.Over }

// Next adds the steps of the nodes, the store and the clock.
func (m *Loss) Next(s *LossState, steps *model.Steps[LossState]) {
	if s.Over { // a deadline that has passed never moves, so nothing more can go wrong
		return
	}
	if !s.Lost {
		m.renew(s, steps)
		steps.Add(s, false, "the store loses the session").Lost = true
	}
	m.pulse(s, steps)
	for id := range m.nodes().all {
		if s.Lost && !s.Peers[id].Aware {
			steps.Add(s, true, "%v sees the loss", id).Peers[id].Aware = true
		}
		m.heartbeat(s, steps, id)
		m.restart(s, steps, id)
	}
	if m.waitIsOver(s) {
		steps.Add(s, true, "%v ends its wait", m.Waiter).Over = true
	}
	m.tick(steps.Add(s, true, "time passes"))
}

func (m *Loss) nodes() Set { return m.Panel | N1 | 1<<m.Waiter }

// renew adds the renewals, each with other witnesses.
func (m *Loss) renew(s *LossState, steps *model.Steps[LossState]) {
	if s.Left == 0 || s.Killed {
		return
	}
	least := m.Panel.majority()
	if m.Flaw == NoMajority {
		least = m.Panel.Len() / 2
	}
	for named := range m.Panel.choices(least) {
		next := steps.Add(s, true, "n1 renews its session and names %v", named)
		next.Named, next.Left, next.Acked = named, m.TTL, 0
	}
}

// pulse adds the step in which all witnesses answer a pulse.
func (m *Loss) pulse(s *LossState, steps *model.Steps[LossState]) {
	if s.Named == 0 {
		return
	}
	for id := range s.Named.all {
		if s.Peers[id].Aware && m.Flaw != either(id, CountsAfterLoss, AnswersAfterLoss) {
			return
		}
	}
	next := steps.Add(s, true, "n1 sends a pulse, and all its witnesses answer")
	if next.Left = max(s.Left, m.after(m.capped(0, s.Acked))); m.Flaw == NoCap {
		next.Left = m.TTL
	}
	for id := range (s.Named & m.Panel).all {
		next.Peers[id].Busy = m.TTL
	}
}

// heartbeat adds the step in which the waiting node hears that another node is calm.
func (m *Loss) heartbeat(s *LossState, steps *model.Steps[LossState], id ID) {
	p := &s.Peers[id]
	switch {
	case id == m.Waiter || !m.Panel.Has(id):
	case m.Flaw == Namesake && s.Lost:
		next := &steps.Add(s, false, "%v hears that a second process named %v is calm", m.Waiter, id).Peers[id]
		next.Calm, next.CalmIn = true, m.TTL
	case (p.Aware || m.Flaw == CalmUnaware) && (p.Busy == 0 || m.Flaw == either(id, CalmPulses, CalmAnswers)):
		next := &steps.Add(s, true, "%v hears that %v is calm", m.Waiter, id).Peers[id]
		next.Calm, next.CalmIn, next.CalmAge = true, p.Young, 0
	}
}

// restart adds the step in which a process is killed. The next one reads the store as it is then.
func (m *Loss) restart(s *LossState, steps *model.Steps[LossState], id ID) {
	if s.Restarts == 0 {
		return
	}
	next := steps.Add(s, false, "%v is killed and starts again", id)
	next.Restarts--
	p := &next.Peers[id]
	if p.Aware, p.Busy = s.Lost && m.Flaw != ReadsOld, 0; m.Flaw != CalmAtOnce && m.Panel.Has(id) && id != m.Waiter {
		p.Young = m.TTL
	}
	if id == Owner {
		next.Killed, next.Named = true, 0
	}
	if id == m.Waiter {
		next.Waited = 0
	}
}

// waitIsOver reports whether the waiting node takes the app for gone.
func (m *Loss) waitIsOver(s *LossState) bool {
	panel, shortest, calm := m.Panel, 2*m.TTL, 0
	if m.Damage {
		shortest = m.TTL
	}
	switch m.Flaw {
	case OnlyCalm:
		shortest = 0
	case OtherPanel:
		panel = 1 << m.Waiter
	case FewCalm:
		calm = 1
	}
	for id := range panel.all {
		if p := &s.Peers[id]; id == m.Waiter && (p.Busy == 0 || m.Flaw == SelfIsCalm) || p.Calm && p.CalmIn == 0 {
			calm++
		}
	}
	ended := 2*calm >= panel.Len() || s.Waited >= 2*m.TTL+m.Grace || m.Flaw == NoGrace
	return s.Peers[m.Waiter].Aware && s.Waited >= shortest && ended
}

// tick advances the clock.
func (m *Loss) tick(s *LossState) {
	s.Acked.grow(m.TTL + m.Grace)
	if s.Left.shrink(); s.Left == 0 {
		s.Named, s.Acked, s.Killed = 0, 0, false
	}
	if s.Peers[m.Waiter].Aware {
		s.Waited.grow(2*m.TTL + m.Grace)
	}
	for id := range m.Panel.all {
		p := &s.Peers[id]
		p.Busy.shrink()
		p.Young.shrink()
		p.CalmIn.shrink()
		if p.Calm && m.Fresh > 0 {
			if p.CalmAge++; p.CalmAge == m.Fresh {
				p.Calm, p.CalmIn, p.CalmAge = false, 0, 0
			}
		}
	}
}
