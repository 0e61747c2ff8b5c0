package machine

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// How does a lease outlast a stalled store? While a renewal is overdue, the node sends pulses to its witnesses
// (witness.go). A pulse that all of them have answered counts like a renewal, for at most Lease.Grace.

// Pulse asks a witness to keep a session alive, or is the answer. An answer repeats the question.
type Pulse struct {
	Node    node.Name       `json:"node"` // the sender
	Session policy.Session  `json:"session"`
	Bucket  policy.Identity `json:"bucket"`
	Sent    Instant         `json:"sent"` // on the clocks of the session's node
	Wall    policy.Time     `json:"wall"`
	Witness policy.DiskID   `json:"witness,omitempty"` // only in an answer
}

// moment is one time on both clocks of this host.
type moment struct {
	at   Instant
	wall int64 // Unix milliseconds
}

// pulses says whose answers keep a session alive. The store may have any write since the last acknowledged one, so
// the witnesses of all these writes must answer.
type pulses struct {
	needed  []witness
	count   bool // each of these writes names witnesses
	sentAt  Instant
	refused policy.Revision // a renewal that expected this revision was refused: the store may have lost the session

	latest      []witness // of the latest write
	latestCount bool
}

func (p *pulses) noteWrite(chosen []witness, count bool) {
	p.latest, p.latestCount, p.count = chosen, count, p.count && count
	for _, w := range chosen {
		if p.find(w.disk) < 0 {
			p.needed = append(slices.Clip(p.needed), w)
		}
	}
}

// noteAcknowledged is called for the latest write. A witness that stays keeps its answer.
func (p *pulses) noteAcknowledged() {
	needed := slices.Clone(p.latest)
	for i, w := range needed {
		if j := p.find(w.disk); j >= 0 {
			needed[i] = p.needed[j]
		}
	}
	p.needed, p.count = needed, p.latestCount
}

func (p *pulses) find(disk policy.DiskID) int {
	return slices.IndexFunc(p.needed, func(w witness) bool { return w.disk == disk })
}

// pulsesCount reports whether pulses may move the deadline now. Only the store gives a session its first deadline.
func (m *Machine) pulsesCount() bool {
	s := &m.session
	if m.phase == PhaseClosing && !m.anyRun() {
		return false
	}
	return s.valid(m.now) && s.pulses.count && s.pulses.refused != s.rev && !s.bucketGone && !m.bucket.maybeSetBack && m.self.readable()
}

// decidePulse sends a pulse with each heartbeat, once a third of Fence has passed without a renewal.
func (m *Machine) decidePulse() {
	s, l := &m.session, m.cfg.Lease
	if !s.valid(m.now) || !m.passed(max(s.acked.at.Add(l.Fence()/3), s.pulses.sentAt.Add(l.Heartbeat))) {
		return
	}
	s.pulses.sentAt = m.now
	if m.passed(m.now.Add(l.Heartbeat)); !m.pulsesCount() {
		return
	}
	now := moment{m.now, int64(m.cfg.Wall())}
	var to []node.Name
	for _, w := range s.pulses.needed {
		to = append(to, w.name)
	}
	if m.notePulse(&m.overdueAt); len(to) == 0 {
		m.countPulse(now)
		return
	}
	m.do(SendPulse{Pulse: Pulse{Node: m.cfg.Self, Session: s.id, Bucket: m.bucket.identity, Sent: now.at, Wall: policy.Time(now.wall)}, To: to})
}

func (in Pulsed) apply(m *Machine) {
	p, s := in.Pulse, &m.session
	if p.Witness == "" {
		m.answerPulse(p)
		return
	}
	i := s.pulses.find(p.Witness)
	if i < 0 || p.Session != s.id || p.Sent > s.pulses.sentAt || p.Sent <= s.pulses.needed[i].answered.at {
		return
	}
	s.pulses.needed = slices.Clone(s.pulses.needed) // a status may share the list
	s.pulses.needed[i].answered = moment{p.Sent, int64(p.Wall)}
	if m.pulsesCount() {
		m.countPulse(s.pulses.slowest().answered)
	}
}

// slowest returns the witness with the oldest answer. There must be one.
func (p *pulses) slowest() witness {
	return slices.MinFunc(p.needed, func(a, b witness) int { return cmp.Compare(a.answered.at, b.answered.at) })
}

// countPulse moves the deadline for a pulse that all witnesses have answered.
func (m *Machine) countPulse(sent moment) {
	acked, grace := m.session.acked, m.cfg.Lease.PulsesFor()
	m.moveDeadline(moment{min(sent.at, acked.at.Add(grace)), min(sent.wall, acked.wall+grace.Milliseconds())})
}

// moveDeadline sets the deadline to Fence after a renewal or a pulse was sent, unless it is later already.
func (m *Machine) moveDeadline(sent moment) {
	s, fence := &m.session, m.cfg.Lease.Fence()
	if to := sent.at.Add(fence); to >= s.deadline {
		s.deadline, s.wallEnd, m.past.deadline = to, sent.wall+fence.Milliseconds(), to
	}
}
