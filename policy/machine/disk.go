package machine

import (
	"time"

	"github.com/regent/regent/policy/machine/internal/disk"
)

type (
	// Memory is what a node keeps on disk: the bucket it trusts, the highest epochs, and permissions.
	Memory = disk.Memory
	// AppMemory holds the epochs of one app.
	AppMemory = disk.AppMemory
	// PermitMemory is this node's persisted permission for one app.
	PermitMemory = disk.PermitMemory
)

// memory returns the app's epochs as they should be on disk.
func (a *app) memory() AppMemory {
	return AppMemory{App: a.App, Seen: a.seen, Allotted: max(a.allotted, a.reserved)}
}

// noteLease remembers the longest lease in this bucket.
func (m *Machine) noteLease(ttl time.Duration) {
	m.lease.SawLease(ttl)
	if m.disk.SawLease(ttl) {
		m.markDirty()
	}
}

func (DiskDoubted) apply(m *Machine) {
	if m.mayWrite() {
		m.disk.Flush()
	}
	m.markDirty()
}

// decideMemory writes changes to disk.
func (m *Machine) decideMemory() {
	if at := m.disk.FlushAt(); at != never && (m.phase == PhaseClosing || m.basisPassed(at)) {
		m.disk.Flush()
	}
	if m.basisPassed(m.disk.WriteAt()) {
		m.requestSeq++
		m.do(Remember{Req: m.requestSeq, Memory: m.disk.BeginWrite(m.now, uint64(m.requestSeq), m.bucket.seq)})
	}
}

func (in Remembered) apply(m *Machine) {
	if !m.disk.Awaits(uint64(in.Req)) {
		return
	}
	m.heartbeat.changed = m.disk.EndWrite(m.now, in.OK) || m.heartbeat.changed
	if m.markDirty(); !in.OK {
		return
	}
	for _, am := range m.disk.Durable().Apps {
		if a := m.appOf[am.App]; a != nil {
			a.durable = max(a.durable, am.Allotted)
		}
	}
}
