package machine

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// How does the history learn of a death? The write that ends a session notes the proof in the record.
// Every node that reads this record reports the death, and the history keeps one of the reports. So the
// report does not depend on the writer, or on the answer to its write. The node's own next run reads the
// record too, before it can register.

// deathOf returns the note for a write that ends a session now.
func (m *facts) deathOf(mb *member, session policy.Session, state policy.SessionState) policy.Death {
	proof := policy.ProofSameHost
	switch {
	case state == policy.SessionExpired:
		proof = policy.ProofLease
	case mb == m.self:
		proof = policy.ProofNextRun
	}
	return policy.Death{Session: session, Proof: proof, By: m.cfg.Self, At: m.cfg.Wall(), Clock: m.cfg.Clock, Mono: time.Duration(m.now)}
}

// heardSession returns the session in the node's last heartbeat, unless a record has shown its end.
func (mb *member) heardSession() policy.Session {
	if last := mb.value.Node; last != nil && last.Session == mb.heartbeat.Session {
		return ""
	}
	return mb.heartbeat.Session
}

// reportDeath reports the death that the node's record shows, if there is one.
func (m *Machine) reportDeath(mb *member, rec *policy.SessionRecord) {
	if rec.State != policy.SessionExpired && rec.State != policy.SessionDead {
		return
	}
	d := rec.Death
	if d.Session == "" || d.Session == mb.reportedDead {
		return
	}
	mb.reportedDead = d.Session
	for _, e := range audit.ReportDeath(mb.name, d) {
		m.do(Emit{Event: e})
	}
}

// reportReturn is called before a new session begins. It says so if this process was reported as down.
func (m *Machine) reportReturn() {
	if m.lease.LatestSession() != "" && m.lease.LatestSession() == m.self.reportedDead {
		m.emit(audit.Event{Type: audit.NodeUp, Node: m.cfg.Self, Detail: "back with a new lease: the node was cut off or frozen, not dead"})
	}
}
