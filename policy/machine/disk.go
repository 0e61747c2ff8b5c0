package machine

import (
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
)

// disk is what this node remembers over restarts, and how much of that is on disk.
type disk struct {
	wanted  Memory
	durable Memory
	changed bool
	open    RequestID // the Remember without an answer; 0: none
	asked   Instant   // when that was sent
	sent    Memory
	again   Instant // no new write before this time
	broken  bool
	since   Instant // if broken: when the first write failed
	slow    bool    // the last write took longer than a lease
}

// stuck reports whether a write of the memory has taken longer than a lease: the open one, or the
// last one.
func (m *Machine) stuck() bool {
	return m.disk.slow || m.disk.open != 0 && m.passed(m.disk.asked.Add(m.cfg.Lease.TTL))
}

// Pauses after a failed write of the memory, and after a slow one. The next write then shows
// whether the disk works again.
const (
	diskAgain = 500 * time.Millisecond
	slowAgain = 10 * time.Second
)

func (d *disk) recall(mem Memory) {
	d.wanted, d.durable = mem, mem
	d.wanted.Apps = slices.Clone(mem.Apps)
	d.wanted.Permits = slices.Clone(mem.Permits)
}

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

func (d *disk) trust(id policy.Identity, seq policy.Revision) {
	if d.wanted.Identity != id {
		d.changed = true
		d.wanted.Longest = 0 // nothing runs under a lease of the old bucket any more
	}
	d.wanted.Identity, d.wanted.Seq = id, seq
}

func (d *disk) note(a *app) {
	i, found := slices.BinarySearchFunc(d.wanted.Apps, a.App, func(am AppMemory, app policy.App) int {
		return strings.Compare(string(am.App), string(app))
	})
	am := AppMemory{App: a.App, Seen: a.seen, Allotted: max(a.allotted, a.reserved)}
	if !found {
		d.wanted.Apps = slices.Insert(d.wanted.Apps, i, am)
		d.changed = true
		return
	}
	if d.wanted.Apps[i] != am {
		d.wanted.Apps[i] = am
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

func (d *disk) notePermit(p PermitMemory) {
	i, found := slices.BinarySearchFunc(d.wanted.Permits, p.App, func(pm PermitMemory, app policy.App) int {
		return strings.Compare(string(pm.App), string(app))
	})
	switch {
	case !found:
		d.wanted.Permits = slices.Insert(d.wanted.Permits, i, p)
	case d.wanted.Permits[i] == p:
		return
	default:
		d.wanted.Permits[i] = p
	}
	d.changed = true
}

// decideMemory writes changes to disk. Only one write is open at a time, and each has the whole
// memory.
func (m *Machine) decideMemory() {
	d := &m.disk
	if !d.changed || d.open != 0 || !m.passed(d.again) {
		return
	}
	d.changed = false
	d.sent = d.wanted
	d.sent.Seq = m.bucket.seq
	d.sent.Apps = slices.Clone(d.wanted.Apps)
	d.sent.Permits = slices.Clone(d.wanted.Permits)
	m.requestSeq++
	d.open, d.asked = m.requestSeq, m.now
	m.do(Remember{Req: d.open, Memory: d.sent})
}

func (m *Machine) remembered(ev Remembered) {
	d := &m.disk
	if ev.Req != d.open {
		return
	}
	d.open = 0
	if slow := ev.OK && m.now.Sub(d.asked) > m.cfg.Lease.TTL; slow != d.slow {
		d.slow, m.beats.changed = slow, true
	}
	if !d.broken {
		d.since = m.now
	}
	if d.broken == ev.OK {
		d.broken, m.beats.changed = !ev.OK, true
	}
	m.markDirty()
	if !ev.OK {
		d.changed = true
		d.again = m.now.Add(diskAgain)
		return
	}
	if d.slow {
		d.changed, d.again = true, m.now.Add(slowAgain)
	}
	d.durable = d.sent
	for _, am := range d.durable.Apps {
		if a := m.appOf[am.App]; a != nil {
			a.durable = max(a.durable, am.Allotted)
		}
	}
}
