package machine

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine/internal/lease"
)

// What does the operator hear of a stalled store? No rule of safety reads this file.

// noteStall notes when a stall begins, and reports its end. An election is too short to count.
func (m *Machine) noteStall() {
	if !m.lease.Valid(m.now) || m.lease.BucketGone() {
		return
	}
	if m.passed(m.lease.RenewAt().Add(m.cfg.Lease.Request + slack)) {
		m.lease.Stalls()
	} else if since := m.lease.EndStall(m.now); since != 0 {
		// All nodes may have seen the stall. The first by name writes the event.
		sawIt := func(b *Heartbeat) bool { return b.Rest == lease.SawStall || b.Rest == "" && b.Overdue }
		if !m.anyMember(func(mb *member) bool { return mb.name < m.cfg.Self && mb.isUp() && sawIt(&mb.heartbeat) }) {
			detail := fmt.Sprintf("the store has not answered for %v. The apps ran on", m.now.Sub(since).Round(100*time.Millisecond))
			m.emit(audit.Event{Type: audit.StoreStalled, Node: m.cfg.Self, Warning: true, Detail: detail})
		}
	}
}
