package checkers

import (
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// pulses follows the witnesses of one node process, from what it writes and what it is answered.
type pulses struct {
	session  policy.Session
	count    bool                                // each write since the last acknowledged one names witnesses
	needed   []string                            // the other nodes among them
	sent     map[machine.Instant]machine.Instant // by the time in a pulse: when it was sent, on the checker's clock
	answered map[string]machine.Instant
}

func otherWitnesses(rec *policy.SessionRecord) []string {
	all := strings.Fields(rec.Witnesses)
	return all[min(len(all), 1):]
}

func (p *pulses) written(rec *policy.SessionRecord) {
	p.count, p.needed = p.count && rec.Witnesses != "", slices.Concat(p.needed, otherWitnesses(rec))
}

func (p *pulses) acknowledged(rec *policy.SessionRecord) {
	p.session, p.count, p.needed = rec.Session, rec.Witnesses != "", otherWitnesses(rec)
}

// Pulsed records that a node has sent a pulse.
func (c *Checker) Pulsed(l PID, pulse machine.Pulse) {
	p := &c.processes[l].pulses
	if p.sent == nil {
		p.sent, p.answered = map[machine.Instant]machine.Instant{}, map[string]machine.Instant{}
	}
	p.sent[pulse.Sent] = c.clock(l)
}

// Answered records that a node has received a pulse or an answer.
func (c *Checker) Answered(l PID, pulse machine.Pulse) {
	p := &c.processes[l].pulses
	if sent, own := p.sent[pulse.Sent]; own && pulse.Witness != "" && pulse.Session == p.session {
		p.answered[string(pulse.Witness)] = max(p.answered[string(pulse.Witness)], sent)
		c.countPulses(p.session, c.sessions[p.session])
	}
}

// countPulses moves the session's deadline as far as the answers allow. A sole voter needs none.
func (c *Checker) countPulses(id policy.Session, s *session) {
	a := &c.processes[s.pid]
	if a.over || a.pulses.session != id || !a.pulses.count {
		return
	}
	sent := min(c.clock(s.pid), s.acked.Add(a.lease.PulsesFor()))
	for _, witness := range a.pulses.needed {
		sent = min(sent, a.pulses.answered[witness])
	}
	s.pulsed = max(s.pulsed, sent)
}
