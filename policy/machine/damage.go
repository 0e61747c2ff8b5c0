package machine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// unusable says why a value can't be used as the record of this app: it can't be read, or its epoch is
// implausible.
func (a *app) unusable(c policy.Record) string {
	switch {
	case c.Unusable() != "":
		return c.Unusable()
	case c.App == nil:
		return "no record"
	case c.App.High < a.seen:
		return fmt.Sprintf("its epoch went back from %d to %d", a.seen, c.App.High)
	case c.App.High.Impossible(a.allotted):
		return fmt.Sprintf("its epoch can't be %d: the last one was %d", c.App.High, a.allotted)
	}
	return ""
}

// impossibleOwner returns a reason if the record names a session whose end could never be proved.
func impossibleOwner(c policy.Record) string {
	switch {
	case c.App == nil:
	case max(c.App.Owner.SRev, c.App.Next.SRev) > c.Rev:
		return "it names a session that is newer than the record"
	case !c.App.Owner.Empty() && c.App.Owner.Session == "":
		return "its owner has no session"
	}
	return ""
}

// implausible returns the newest value if it can be read, but its epoch is impossible.
func (r *appRecord) implausible() *policy.AppRecord {
	if r.damaged == "" || !r.readable() {
		return nil
	}
	return r.value.App
}

// reconsider accepts an implausible record if a live node runs the app under the record's epoch. In that
// case this node's own memory of the epochs is wrong or out of date.
func (m *Machine) reconsider(a *app) {
	rec := a.implausible()
	if rec == nil || !rec.High.Impossible(a.allotted) && !a.allotted.Impossible(rec.High) {
		return
	}
	mb := m.memberOf[rec.Owner.Node]
	if !mb.isUp() || mb.heartbeat.Session != rec.Owner.Session || a.reportBy(mb.name).Run != rec.High {
		return
	}
	a.rec, a.last, a.damaged, a.missing = rec, rec, "", 0
	a.seen, a.allotted, a.reserved, a.durable = rec.High, rec.High, 0, 0
	m.disk.Allotted(a.memory())
	m.markChanged()
}

// neverRecorded reports whether the app never had a record, as far as anybody remembers.
func (m *facts) neverRecorded(a *app) bool {
	return a.rev == 0 && a.seen == 0 && m.heardEpoch(a) == 0
}

// mayRunUnseen reports whether the app may still run although its record is lost or damaged.
func (m *facts) mayRunUnseen(a *app) bool {
	if a.Spec == nil || a.rec != nil || m.neverRecorded(a) {
		return false
	}
	return a.missing == 0 || m.now < a.missing.Add(m.lease.Quarantine()) || !m.pulsesEnded(a.missing, a.rev)
}

// decideMissing handles an app without a usable record. If there never was one, a start creates it.
// If it was lost, only the node that runs the app writes it again at once. All others wait until no
// instance from before can be alive.
func (m *Machine) decideMissing(a *app) {
	if a.newer {
		return
	}
	if m.neverRecorded(a) {
		m.decideCreate(a)
		return
	}
	a.missing = cmp.Or(a.missing, m.now)
	mine := a.implausible() != nil && m.mine(a.implausible().Owner)
	switch {
	case m.highest(a, func(ab *AppHeartbeat) policy.Epoch { return ab.Run }) > 0:
		// A live node runs the app and writes the record again.
	case a.implausible() != nil && !mine && m.live(a.implausible().Owner):
		// The owner is alive. It writes the record again when it hears our higher epoch.
	case m.unheardLeaseHolder(a):
		// A silent node may still run the app, unaware that the record is damaged.
	case a.run == nil && (a.started || a.order == orderStop || mine) && m.outlived(a.missing, a.rev):
		m.recreate(a)
	}
}

// unheardLeaseHolder reports whether another node has a live session, but is silent or has sent no full
// heartbeat since the app's record was lost. Such a node may still run the app.
func (m *facts) unheardLeaseHolder(a *app) bool {
	return m.anyMember(func(mb *member) bool {
		return mb.liveSession() != nil && (!mb.isUp() || mb.lastFullAt <= a.missing)
	})
}

// decideCreate creates the first record of an app.
func (m *Machine) decideCreate(a *app) {
	switch {
	case a.order.starts() && m.leavesCreationToOther(a):
	case a.order.starts(), a.started && a.last != nil && a.last.Want == policy.WantRun: // the second case: the record was lost before the first claim
		m.write(a, OpCreate, func(rec *policy.AppRecord) {
			rec.First, rec.Since = policy.FirstWait, m.cfg.Wall()
		})
	case a.order == orderStop && len(a.open) > 0: // an unanswered creation may still be applied: this write prevents that
		m.write(a, OpStopWant, func(rec *policy.AppRecord) {
			rec.Want, rec.Since = policy.WantStopped, m.cfg.Wall()
		})
	case a.order == orderStop:
		a.order = orderNone
		m.markDirty()
	}
}

// leavesCreationToOther reports whether this node has just booted, and a node that comes earlier by name has started the app
// too. Otherwise all nodes would write all records at once, and most writes would be refused.
func (m *facts) leavesCreationToOther(a *app) bool {
	creates := func(mb *member, ab *AppHeartbeat) bool {
		return mb.name < m.cfg.Self && mb.isUp() && ab.Started && !mb.heartbeat.Hidden
	}
	return a.intent == nil && m.anyReport(a, creates) && !m.passed(m.lease.Began().Add(m.cfg.Lease.TTL/2))
}

// recreate writes a lost record again, with an epoch far above every one that anybody remembers. The new
// record gives nobody the right to run the app. The app is marked to run, unless this node's last command
// was a stop, or the old record said stopped. With an infinite failover timeout, the nodes still wait for
// the dead owner.
func (m *Machine) recreate(a *app) {
	m.write(a, OpRecreate, func(rec *policy.AppRecord) {
		a.allotted = max(a.allotted, max(a.seen, m.heardEpoch(a))+policy.EpochGap)
		rec.High, rec.Since = m.allotEpoch(a), m.cfg.Wall()
		switch last := a.last; {
		case a.order.starts():
			rec.First = policy.FirstGo // without this mark, the next node tries after a failure
		case a.order == orderStop || last != nil && last.Want == policy.WantStopped:
			rec.Want = policy.WantStopped
		case last != nil && a.Spec.Timeout == policy.Infinite && a.listed(last.Owner.Node):
			rec.Owner = policy.Slot{Node: last.Owner.Node, Session: last.Owner.Session} // a slot without SRev and Nonce gives no right to run the app
		}
	})
}

// unrecorded reports whether an instance runs here and its record is lost or damaged. This node
// then writes the record again at once, even while it stops the app or itself. The others wait only
// for a limited time (see quarantine).
func (m *facts) unrecorded(a *app) bool {
	return a.rec == nil && !a.newer && a.claim != nil && a.run != nil &&
		m.lease.Valid(m.now) && !m.lease.BucketGone() && m.mayWrite()
}

// reassert writes the claim of a running instance again, with a new epoch.
func (m *Machine) reassert(a *app) {
	m.writeClaim(a, OpReassert, new(*a.claim), func(rec *policy.AppRecord) {
		if a.last != nil {
			rec.Want, rec.Next = a.last.Want, a.last.Next
		}
		if a.run.up {
			rec.Phase = policy.PhaseRunning
		}
	})
}

// reasserting reports whether this node has sent a claim that replaces the current one, and does not know
// the outcome. Meanwhile an instance keeps running, but no new one starts, because the record may already
// have the new epoch.
func (a *app) reasserting() bool {
	return a.req != nil && a.req.op == OpReassert || slices.Contains(a.open, OpReassert)
}

// reasserted adopts the new claim that reassert has written with request r. The instance may have started
// or ended while r was pending, so its state is copied from the old claim.
func (m *Machine) reasserted(a *app, r *request) {
	c := r.claim
	if a.claim == c {
		return // the mirror has already shown this claim
	}
	m.emit(m.claimed(a, r, status.Reasserted))
	if a.claim != nil {
		c.state, c.end, c.restart = a.claim.state, a.claim.end, a.claim.restart
		c.progress, c.ended, c.mustReread = a.claim.progress, a.claim.ended, a.claim.mustReread
	}
	if a.run != nil && a.claim != nil && a.run.nonce == a.claim.nonce {
		a.run.nonce, a.run.claimed = c.nonce, c.epoch
		m.heartbeat.changed = true
	}
	a.claim = c
}
