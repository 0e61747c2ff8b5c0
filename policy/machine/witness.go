package machine

import (
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Who keeps a lease alive while the store stalls? Each write of a session record names witnesses. They answer the
// node's pulses from memory (pulse.go). In return, only they may expire the session after its usual lease: a witness
// knows that it has answered nothing. All other nodes wait Lease.Grace longer.
//
// A node and its witnesses always include a majority of the panel. So any working quorum has a witness, and a node
// that hears half of the panel knows whether somebody lives on pulses.

// panelMax limits the panel on an external NATS, and the nodes that name the epochs of all apps.
const panelMax = 5

// VotersChanged names the present voters.
type VotersChanged struct{ Voters []node.Name }

func (in VotersChanged) apply(m *Machine) { m.cfg.Voters = in.Voters }

// panel returns the nodes that can be witnesses: the voters, or else the first nodes of the apps' lists.
func (m *Machine) panel() []node.Name {
	if len(m.cfg.Voters) > 0 {
		return m.cfg.Voters
	}
	return m.firstListed
}

// findFirstListed returns the first panelMax nodes of the apps' lists, by name.
func (m *Machine) findFirstListed() (first []node.Name) {
	for _, s := range m.spec.current.Specs {
		for _, group := range s.Groups {
			for _, n := range group {
				if i, found := slices.BinarySearch(first, n); !found && i < panelMax {
					first = slices.Insert(first, i, n)[:min(len(first)+1, panelMax)]
				}
			}
		}
	}
	return first
}

// witness is another node that must answer this node's pulses.
type witness struct {
	name     node.Name
	disk     policy.DiskID
	answered moment // when the latest pulse that it has answered was sent
}

// chooseWitnesses returns the witnesses for the next write of the session record. ok is false if the session must do
// without pulses. A sole voter needs no witness, because the store can't outlive it.
func (m *Machine) chooseWitnesses() (chosen []witness, ok bool) {
	l, panel := m.cfg.Lease, m.panel()
	older := func(mb *member) bool { // it would wait for Grace in each failover
		return mb.known && mb.heartbeat.Disk == "" && !mb.heartbeat.Hidden && (mb.isUp() || mb.liveSession() != nil)
	}
	if m.cfg.Disk == "" || l.Grace == 0 || l.TTL+l.Grace > policy.TTLMax || m.anyMember(older) {
		return nil, false
	}
	count := 0
	for _, n := range panel {
		switch mb := m.memberOf[n]; {
		case n == m.cfg.Self:
			count++
		case mb.isUp() && mb.known && mb.heartbeat.Phase == PhaseUp && mb.heartbeat.Disk != "" && mb.heartbeat.Vouches && mb.heartbeat.Identity.Same(m.bucket.identity):
			chosen, count = append(chosen, witness{name: n, disk: mb.heartbeat.Disk}), count+1
		}
	}
	return chosen, 2*count > len(panel) && (len(chosen) > 0 || len(m.cfg.Voters) > 0)
}

// nameWitnesses puts the witnesses into a record that this node is about to write. The node names its own data
// directory too: its next process knows that this one is dead.
func (m *Machine) nameWitnesses(rec *policy.SessionRecord) {
	chosen, ok := m.chooseWitnesses()
	if m.session.pulses.noteWrite(chosen, ok); !ok {
		return
	}
	disks := []string{string(m.cfg.Disk)}
	for _, w := range chosen {
		disks = append(disks, string(w.disk))
	}
	rec.Witnesses, rec.Quiet, rec.TTL = strings.Join(disks, " "), rec.TTL, rec.TTL+policy.Duration(m.cfg.Lease.Grace)
}

// answerPulse answers only while this node's copy of the records shows the session as live. Otherwise a node that
// returns from a pause of its machine could run on beside its successor.
func (m *Machine) answerPulse(p Pulse) {
	mb := m.memberOf[p.Node]
	if mb == nil || m.cfg.Disk == "" || !m.mayWrite() || !p.Bucket.Same(m.bucket.identity) || !mb.readable() {
		return
	}
	expires := mb.req != nil && mb.req.op != opReread || len(mb.open) > 0
	if rec := mb.liveSession(); rec == nil || rec.Session != p.Session || expires {
		return
	}
	mb.answeredAt = m.now
	m.notePulse(&m.answeredAt)
	p.Node, p.Witness = m.cfg.Self, m.cfg.Disk
	m.do(SendPulse{Pulse: p, To: []node.Name{mb.name}})
}

// leaseIsOver reports whether the session in a node's last readable record may be expired.
func (m *Machine) leaseIsOver(mb *member, rec *policy.SessionRecord) bool {
	since, lease := max(mb.unchangedSince, mb.since), max(m.cfg.Lease.TTL, rec.Lease())
	if !mb.readable() { // the lease is timed from the damage, which may hide a change of the witnesses
		return m.passed(since.Add(lease)) && m.pulsesEnded(since, mb.rev)
	}
	// Another process with this node's name may have a copy of its data directory, and answer pulses.
	silent := max(since, mb.answeredAt, m.self.lastHeardAt)
	return rec.HasWitness(m.cfg.Disk) && m.passed(silent.Add(lease)) || m.passed(since.Add(max(lease, time.Duration(rec.TTL))))
}

// outlived reports whether every instance has ended that ran under data that the store has lost. This node saw the
// loss at the given time. Other nodes see it when their mirror has reached rev.
func (m *Machine) outlived(since Instant, rev policy.Revision) bool {
	return m.passed(since.Add(m.quarantine())) && m.pulsesEnded(since, rev)
}

// pulsesEnded reports whether no session lives on pulses under lost data; see outlived. That is certain after
// Lease.Grace, or as soon as half of the panel has seen the loss and takes no part in pulses.
func (m *Machine) pulsesEnded(since Instant, rev policy.Revision) bool {
	panel, calm := m.panel(), 0
	for _, n := range panel {
		if n == m.cfg.Self && !m.recently(m.overdueAt) && !m.recently(m.answeredAt) || m.isCalm(m.memberOf[n], rev) {
			calm++
		}
	}
	if 2*calm >= len(panel) || m.cfg.Lease.Grace == 0 {
		return true
	}
	m.passed(m.now.Add(m.cfg.Lease.Heartbeat)) // a heartbeat that only has a higher revision wakes nobody
	return m.passed(since.Add(m.quarantine() + m.cfg.Lease.Grace))
}

// isCalm reports whether another node has seen this bucket up to rev, and has neither sent nor answered a pulse for a
// lease. A new process doesn't know that of its predecessor.
func (m *Machine) isCalm(mb *member, rev policy.Revision) bool {
	if !mb.isUp() || !mb.known || mb.behindAt != 0 || m.now.Sub(mb.firstHeardAt) < m.longest {
		return false
	}
	b := &mb.heartbeat
	return b.Identity.Same(m.bucket.identity) && b.Seq >= rev && !b.Overdue && !b.Answers
}

// notePulse sets the time of the latest pulse or answer. No later heartbeat may call this node calm.
func (m *Machine) notePulse(at *Instant) {
	m.heartbeat.changed, *at = m.heartbeat.changed || !m.recently(*at), m.now
}

// recently reports whether a lease that began at this time may still last.
func (m *Machine) recently(at Instant) bool { return at != 0 && m.now.Sub(at) < m.longest }
