package machine

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
)

// Memory is what a node keeps on disk: the bucket it trusts, and the highest epochs. So no epoch is
// given twice, even if the bucket is lost or the node restarts. Longest is the longest lease seen
// in that bucket: if the bucket is lost, an old instance may run that long.
type Memory struct {
	Longest  time.Duration // 0: none was longer than this node's own
	Identity policy.Identity
	Seq      policy.Revision // highest revision seen in that bucket
	Apps     []AppMemory     // sorted by app
	Permits  []PermitMemory  // sorted by app: permissions that survive a restart
}

// PermitMemory is this node's persisted permission for one app.
type PermitMemory struct {
	App       policy.App `json:"app"`
	Permitted bool       `json:"permitted"`
}

// AppMemory holds the epochs of one app. Seen is the highest epoch that was read in a record or
// acknowledged. Allotted is the highest epoch that may have been given, acknowledged or not.
type AppMemory struct {
	App      policy.App   `json:"app"`
	Seen     policy.Epoch `json:"seen"`
	Allotted policy.Epoch `json:"allotted"`
}

func (mem Memory) clone() Memory {
	mem.Apps, mem.Permits = slices.Clone(mem.Apps), slices.Clone(mem.Permits)
	return mem
}

// disk is what this node remembers over restarts, and how much of that is on disk.
type disk struct {
	wanted  Memory    // what should be on disk
	durable Memory    // what is on disk
	changed bool      // the field wanted has changes to write
	soon    Instant   // not 0: it has changes that can wait until this time
	open    RequestID // the pending Remember action; 0: none
	asked   Instant   // when the unanswered write was sent
	sent    Memory    // content of the unanswered write
	again   Instant   // no new write before this time
	broken  bool      // the last write has failed
	since   Instant   // if broken: when the first write failed
	slow    bool      // the last write took longer than a lease
}

// diskStuck reports whether the current or the last write of the state file has taken longer than a
// lease.
func (m *Machine) diskStuck() bool {
	return m.disk.slow || m.disk.open != 0 && m.basisPassed(m.disk.asked.Add(m.cfg.Lease.TTL))
}

// Pauses after a failed write of the state file, and after a slow one. The next write then shows
// whether the disk works again.
const (
	retryAfterFailedWrite = 500 * time.Millisecond
	retryAfterSlowWrite   = 10 * time.Second
)

func (d *disk) recallApp(a *app) {
	for _, am := range d.durable.Apps {
		if am.App == a.App {
			a.seen, a.allotted, a.durable = am.Seen, max(am.Allotted, am.Seen), max(am.Allotted, am.Seen)
		}
	}
	for _, pm := range d.durable.Permits {
		if pm.App == a.App {
			a.permitted = pm.Permitted
		}
	}
}

// remembers reports whether the identity of a bucket is on disk.
func (d *disk) remembers() bool { return d.durable.Identity != "" }

func (d *disk) trust(id policy.Identity) {
	if d.wanted.Identity != id {
		d.wanted.Identity, d.changed = id, true
		d.wanted.Longest = 0 // nothing runs under a lease of the old bucket any more
	}
}

// note writes the app's epochs to disk at once.
func (d *disk) note(a *app) { d.changed = d.putEpochs(a) || d.changed || d.soon != 0 }

// noteSoon is like note, for an epoch that this node has only seen. No start needs that write, so it waits a moment.
func (m *Machine) noteSoon(a *app) {
	if m.disk.putEpochs(a) && m.disk.soon == 0 {
		m.disk.soon = m.now.Add(policy.FailoverHeadStart)
		m.markDirty()
	}
}

func (d *disk) putEpochs(a *app) (changed bool) {
	am := AppMemory{App: a.App, Seen: a.seen, Allotted: max(a.allotted, a.reserved)}
	return putSorted(&d.wanted.Apps, am, func(am AppMemory) policy.App { return am.App })
}

func (d *disk) notePermit(p PermitMemory) {
	if putSorted(&d.wanted.Permits, p, func(p PermitMemory) policy.App { return p.App }) {
		d.changed = true
	}
}

// noteLease remembers the longest lease in this bucket. It is also kept on disk, since the bucket
// may be lost while this node is down.
func (m *Machine) noteLease(ttl time.Duration) {
	m.longest = max(m.longest, ttl)
	if d := &m.disk; ttl > max(m.cfg.Lease.TTL, d.wanted.Longest) {
		d.wanted.Longest, d.changed = ttl, true
		m.markDirty()
	}
}

func (DiskDoubted) apply(m *Machine) {
	m.disk.changed = m.disk.changed || m.mayWrite()
	m.markDirty()
}

// decideMemory writes changes to disk. Only one write is unanswered at a time, and each has the whole
// memory.
func (m *Machine) decideMemory() {
	d := &m.disk
	d.changed = d.changed || d.soon != 0 && (m.phase == PhaseClosing || m.basisPassed(d.soon))
	if !d.changed || d.open != 0 || !m.passed(d.again) {
		return
	}
	d.changed, d.soon = false, 0
	d.sent = d.wanted.clone()
	d.sent.Seq = m.bucket.seq
	m.requestSeq++
	d.open, d.asked = m.requestSeq, m.now
	m.do(Remember{Req: d.open, Memory: d.sent})
}

func (in Remembered) apply(m *Machine) {
	d := &m.disk
	if in.Req != d.open {
		return
	}
	d.open = 0
	if slow := in.OK && m.now.Sub(d.asked) > m.cfg.Lease.TTL; slow != d.slow {
		d.slow, m.heartbeat.changed = slow, true
	}
	if !d.broken {
		d.since = m.now
	}
	if d.broken == in.OK {
		d.broken, m.heartbeat.changed = !in.OK, true
	}
	m.markDirty()
	if !in.OK {
		d.changed = true
		d.again = m.now.Add(retryAfterFailedWrite)
		return
	}
	if d.slow {
		d.changed, d.again = true, m.now.Add(retryAfterSlowWrite)
	}
	d.durable = d.sent
	for _, am := range d.durable.Apps {
		if a := m.appOf[am.App]; a != nil {
			a.durable = max(a.durable, am.Allotted)
		}
	}
}
