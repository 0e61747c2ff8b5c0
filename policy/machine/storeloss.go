package machine

import (
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine/internal/lease"
)

// What does a node do when its store is gone?
//
//   - The store does not answer: the apps run on, and the node repeats its renewal. Pulses move the deadline
//     of its session for a while (pulse.go). At that deadline the node freezes or kills its distributed apps (fenceIfDue), before any other
//     node may take them. Local apps go on. When the store is back, the node thaws the apps (frost.go), or registers and claims again.
//   - The node can renew but not read: it keeps its apps, but takes no others (cannotReadStore).
//   - The store has lost its data, or was rolled back: the node forgets all revisions (newBucket), and
//     its session ends at the deadline. It writes nothing until no old instance can run
//     (decideTrust). Then the nodes write the records again, with higher epochs.

// Fence returns the deadline of the session, or 0 if it has none.
func (m *Machine) Fence() Instant { return m.lease.Deadline().At }

// FenceByWall returns that deadline in Unix milliseconds. It comes first if a virtual machine was paused.
func (m *Machine) FenceByWall() int64 { return m.lease.Deadline().Wall }

// FenceByStore returns when the long lease would end without the pulses of a stall, or 0 if there is none.
func (m *Machine) FenceByStore() Instant { return m.lease.DeadlineByStore() }

// fenceIfDue gives up the lease at its deadline, without asking anybody.
func (m *Machine) fenceIfDue() {
	if m.IsAlone() {
		m.lease.NoteAlone(m.moment())
	}
	if m.now < m.lease.Ends(m.moment()) {
		return
	}
	cause := m.lease.RanOut(m.now, lease.Circumstances{
		Mirror: m.bucket.seq, MaybeSetBack: m.bucket.maybeSetBack, HearsOthers: m.anyMember((*member).isUp),
		ThawedAt: m.freeze.to, FrozenFor: m.freeze.to.Sub(m.freeze.from), Shortage: m.cfg.Shortage,
	})
	if m.mayLapse() {
		m.lapse(cause)
	} else {
		m.fence(ranOut, cause)
	}
}

// fence gives up the session: it kills the distributed apps and forgets all claims. Records may
// still name this node as the owner, but a new session must claim the apps again.
func (m *Machine) fence(why string, causes ...string) {
	if m.lease.Session() == "" {
		return
	}
	m.emit(audit.Event{Type: audit.Fenced, Node: m.cfg.Self, Session: m.lease.Session(), Detail: strings.Join(append([]string{why}, causes...), ": ")})
	m.lease.Lose()
	if m.self.req != nil && m.self.req.op != OpRegister {
		m.forget(m.self.req)
	}
	m.dropClaims(why)
	m.markChanged()
}

// dropClaims kills the distributed apps, and makes sure that a late acknowledgement starts nothing.
func (m *Machine) dropClaims(why string) {
	for _, a := range m.apps {
		m.dropClaim(a, why)
	}
}

func (m *Machine) dropClaim(a *app, why string) {
	if a.Spec != nil {
		a.claim, a.firstAttempt = nil, false
		m.forgetRequest(&a.record)
		m.kill(a, why)
	}
}

// KillDeadline returns when this process must be killed from outside if its distributed apps still run.
// That is the deadline plus Lease.Late, and plus Lease.Kill and Lease.Launch if the node is already killing
// them. It returns 0 if no distributed app runs, or if the node is alone. Apps that are confirmed frozen have until the end of their freeze.
//
// Lease.Cleanup is added only when all cleanups are detached. If the node hangs before that, its warden
// needs this time to run the cleanups itself.
func (m *Machine) KillDeadline() Instant {
	if !m.anyDistributedRuns() || m.IsAlone() {
		return 0
	}
	return m.lease.KillAt(m.remains())
}

// cannotReadStore reports whether this node's copy of the records has been out of date for so long that the
// others must not count on this node. The node may still renew its lease, through another server.
func (m *facts) cannotReadStore() bool {
	return m.bucket.lost != "" && m.basisPassed(m.bucket.lostAt.Add(m.cfg.Lease.TTL))
}

// mayMissChanges reports whether this node renews its lease through another server, and its own server has not
// delivered that renewal yet. That server may be cut off. The next change that it delivers makes the node decide again.
// A node that rests has not tested its server, so it renews first.
func (m *Machine) mayMissChanges() bool {
	renewAt := m.lease.RenewAt()
	behind := m.lease.EndRest(m.now) || m.lease.Bypasses(m.bucket.seq)
	if m.lease.RenewAt() != renewAt {
		m.markDirty()
	}
	if behind {
		m.collector.awaitChange()
	}
	return behind
}

// newBucket forgets all records and revisions after the bucket was replaced or rolled back. The session
// can't be renewed any more, so running distributed apps continue only until its deadline.
func (m *Machine) newBucket(id policy.Identity) {
	m.bucket = bucket{identity: id, floor: m.bucket.floor, since: m.now, notFirst: m.bucket.identity != "", lostAt: m.now}
	m.wakeups.onChange = false
	m.lease.BucketReplaced()
	for _, k := range m.keys() {
		if r := m.recordOf(k); r != nil {
			r.value, r.rev, r.newer, r.open = policy.Record{}, 0, false, nil
			m.forgetRequest(r)
		}
	}
	for _, a := range m.apps {
		a.rec, a.damaged = nil, ""
		a.alarms.owner, a.alarms.up = "", false // upRev belongs to the old bucket
	}
	for _, mb := range m.members {
		mb.unchangedSince = m.now
	}
	m.self.unchangedSince = m.now
	clear(m.permits)
	clear(m.undistributedRecords)
	// Revisions start again at 1. Lower the remembered ones to 1 and not to 0, because 0 means "not
	// adopted" or "not written".
	m.spec.adopted = min(m.spec.adopted, 1)
	for _, c := range slices.Concat(m.spec.callers, m.orderCalls) {
		c.writtenRev = min(c.writtenRev, 1)
	}
	m.touchAll()
	m.markChanged()
}

// decideTrust decides whether this node may act on the bucket. A store that has lost data could hand out
// the same epoch or app twice.
func (m *Machine) decideTrust() {
	switch b := &m.bucket; {
	case !b.ready:
	case b.maybeSetBack:
		if m.passed(b.since.Add(m.lease.Quarantine())) {
			m.storeWasSetBack()
		}
	case b.trusted:
		if b.ahead > 0 && b.lost == "" && m.passed(b.aheadAt.Add(m.lease.Quarantine())) {
			m.storeWasSetBack() // after so long the missing write will not come
		}
	case b.wasSetBack && (b.lost != "" || !m.quarantineOver()):
		// Keep waiting even if other nodes trust the bucket: they may not have noticed the rollback.
	case m.knowsBucket() || m.vouched() || m.firstBoot() || m.quarantineOver():
		b.trusted = true
		m.disk.Trust(b.identity)
		for _, mb := range m.members {
			if n := mb.value.Node; n != nil {
				m.noteLease(n.Lease())
			}
		}
		m.markChanged()
	}
	if m.bucket.ready && !m.bucket.trusted {
		for _, n := range m.cfg.FirstBoot {
			m.member(n) // it may hold data, although a new bucket has no record of it: see fateOf
		}
	}
}

func (m *facts) knowsBucket() bool {
	b, mem := &m.bucket, m.cfg.Memory
	return !b.notFirst && b.identity.Same(mem.Identity) && b.seq >= mem.Seq
}

// vouched reports whether a live node already acts on this bucket.
func (m *facts) vouched() bool {
	return m.anyMember(func(mb *member) bool {
		return mb.isUp() && mb.heartbeat.Vouches && mb.heartbeat.Identity.Same(m.bucket.identity)
	})
}

// firstBoot reports whether the cluster is new. Either the operator says so, or all nodes of
// Config.FirstBoot are up and none remembers a bucket.
func (m *facts) firstBoot() bool {
	return !m.bucket.notFirst && (m.cfg.NewCluster || len(m.firstBootDoubts()) == 0)
}

// firstBootDoubts lists reasons why this may not be the cluster's first boot: a node remembers another
// bucket, or has not answered yet. The texts are only for display.
func (m *facts) firstBootDoubts() (doubts []string) {
	for _, n := range m.cfg.FirstBoot {
		switch mb, self := m.knownOf(n), n == m.cfg.Self; {
		case !self && (!mb.isUp() || !mb.known):
			doubts = append(doubts, string(n)+" has not answered yet")
		case self && m.disk.Remembers(), !self && mb.heartbeat.Memory:
			doubts = append(doubts, string(n)+" remembers another bucket")
		}
	}
	return doubts
}

// quarantineOver reports whether all instances that the old bucket allowed have ended. A node that knows of no earlier
// bucket knows of no witnesses either.
func (m *facts) quarantineOver() bool {
	if !m.bucket.notFirst && !m.disk.Remembers() && !m.anyMember(func(mb *member) bool { return mb.heartbeat.Memory }) {
		return m.passed(m.bucket.since.Add(m.lease.Quarantine()))
	}
	return m.outlived(m.bucket.since, 0)
}

// mayWrite reports whether the bucket is trusted, and its identity is on disk.
func (m *facts) mayWrite() bool {
	return m.bucket.trusted && !m.bucket.maybeSetBack && m.disk.Durable().Identity.Same(m.bucket.identity)
}
