package machine

import "github.com/regent/regent/policy"

// epochs are the highest epochs of an app that this node knows.
type epochs struct {
	seen     policy.Epoch // highest read or acknowledged
	allotted policy.Epoch // highest that may have been given, acknowledged or not
	reserved policy.Epoch // highest that goes to disk before its claim; see reserveEpoch
	durable  policy.Epoch // highest that is on disk
	reported policy.Epoch // highest in any heartbeat so far

	doubtedRev policy.Revision // a heartbeat has contradicted this revision of the record
	doubtedAt  Instant         // when it first did
}

func (m *Machine) noteEpoch(a *app, e policy.Epoch) {
	if e > a.seen {
		a.seen = e
		a.allotted = max(a.allotted, e)
		if m.disk.SawEpochs(m.now, a.memory()) {
			m.markDirty()
		}
		m.heartbeat.changed = m.heartbeat.changed || m.tellsEpoch(a)
	}
}

// allotEpoch returns the next epoch. It is above every epoch that was ever given, as far as anybody
// knows.
func (m *Machine) allotEpoch(a *app) policy.Epoch {
	if a.rec != nil {
		a.allotted = max(a.allotted, a.rec.High)
	}
	// A record may be below the floor: a node can create it just before it sees the bucket's new identity.
	a.allotted = max(a.allotted, m.heardEpoch(a), m.bucket.floor) + 1
	m.disk.Allotted(a.memory())
	m.markDirty()
	return a.allotted
}

// reserveEpoch writes the epoch of this node's next claim to disk, and reports whether it is there.
// A node does this before a takeover, so that no owner stops its app for a node with a broken disk.
func (m *Machine) reserveEpoch(a *app) bool {
	if next := max(a.allotted, a.rec.High, m.bucket.floor) + 1; next > a.reserved {
		a.reserved = next
		m.disk.Allotted(a.memory())
		m.markDirty()
	}
	return a.durable >= a.reserved && !m.disk.Broken()
}

// heardEpoch returns the app's highest epoch in the heartbeats of live nodes. As a shortcut, it returns
// the highest epoch that any node ever reported, if that is not above the record's.
func (m *facts) heardEpoch(a *app) policy.Epoch {
	if a.rec != nil && a.reported <= a.rec.High {
		return a.reported
	}
	return m.highest(a, func(ab *AppHeartbeat) policy.Epoch { return ab.Epoch })
}

// highest returns the highest value of one field in heartbeats of live nodes. It ignores
// impossible epochs: they were damaged on the way, or forged.
func (m *facts) highest(a *app, of func(*AppHeartbeat) policy.Epoch) (high policy.Epoch) {
	for _, ab := range m.reporters(a) {
		if e := of(ab); e > high && !e.Impossible(max(a.allotted, 1)) {
			high = e
		}
	}
	return high
}

// contradicted reports whether a node has named a higher epoch than the app's record, so that the record
// may have lost a write. If that node runs the app with the higher epoch, the result stays true. If it
// only remembers the epoch, the result is true until any such instance must have ended (see outlived),
// also if that node falls silent.
func (m *Machine) contradicted(a *app) bool {
	heard := m.heardEpoch(a)
	if !a.reported.Impossible(max(a.allotted, 1)) { // its node may have fallen silent before this node could write
		heard = max(heard, a.reported)
	}
	if doubted := a.doubtedAt >= max(a.since, m.lease.Began()) && a.doubtedRev == a.rev; !doubted {
		if heard <= a.rec.High {
			return false
		}
		a.doubtedRev, a.doubtedAt = a.rev, m.now
	}
	a.allotted = max(a.allotted, heard) // remember the epoch even if the node that reported it goes down
	runs := m.highest(a, func(ab *AppHeartbeat) policy.Epoch { return ab.Run })
	return runs > a.rec.High || !m.outlived(a.doubtedAt, a.rev)
}

// runsElsewhere reports whether another node's last heartbeat said that it runs the app, and that node
// may still have its lease. This prevents a claim when a damaged record shows the app as free. An
// instance with an older epoch than the record's is ignored, unless the record names its session as the
// owner.
func (m *facts) runsElsewhere(a *app) bool {
	return m.anyReport(a, func(mb *member, ab *AppHeartbeat) bool {
		released := a.rec.Owner.Session == "" && a.rec.From == mb.name && ab.Run == a.rec.Owner.Epoch // the node's next heartbeat may be late or lost
		recorded := ab.Run >= a.rec.Owner.Epoch || mb.name == a.rec.Owner.Node && mb.heartbeat.Session == a.rec.Owner.Session
		return ab.Run > 0 && recorded && !released && m.mayHoldLease(mb, a.rec.Owner)
	})
}

// mayHoldLease reports whether a node may still have the lease that it had at its last heartbeat.
// If the node's record names another session, the record may have been rolled back. Then the lease
// counts as held until the node has been silent for m.lease.Quarantine().
func (m *facts) mayHoldLease(mb *member, owner policy.Slot) bool {
	if lease := mb.liveSession(); lease != nil && lease.Session == mb.heartbeat.Session {
		return true
	}
	replaced := owner.Node == mb.name && mb.value.Node != nil && mb.value.Node.Session != owner.Session
	return replaced && !m.outlived(mb.lastHeardAt, mb.rev)
}

// awaitsHeartbeats reports whether this node lacks the details of a node that holds a lease. That node may
// know that the record is outdated. Either this node has just started, or it has missed an edition of a node
// that may run the app. The wait ends after one lease: by then a node that runs the app has written the record again.
func (m *facts) awaitsHeartbeats(a *app) bool {
	return m.anyMember(func(mb *member) bool {
		switch {
		case mb.known && mb.behindAt == 0, mb.liveSession() == nil:
			return false
		case !mb.known:
			return !m.passed(m.bucket.since.Add(m.lease.Longest()))
		}
		return mb.isUp() && a.listed(mb.name) && !m.passed(mb.behindAt.Add(m.lease.Longest()))
	})
}

// outdated reports whether this node owns and runs the app, but another node remembers a higher epoch
// than the record has. This node must then write its claim again.
func (m *facts) outdated(a *app) bool {
	return m.ownsByClaim(a) && a.run != nil && !a.run.stopping() && m.heardEpoch(a) > a.rec.High
}
