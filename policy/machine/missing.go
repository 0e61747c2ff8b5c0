package machine

import (
	"slices"

	"github.com/regent/regent/policy"
)

// decideMissing handles an app without a usable record. If there never was one, a start creates it.
// If it was lost, only the node that runs the app writes it again at once. All others wait until no
// instance from before can be alive.
func (m *Machine) decideMissing(a *app) {
	if !a.looked || a.newer {
		return
	}
	if a.rev == 0 && a.seen == 0 && m.heardEpoch(a) == 0 {
		m.decideNever(a)
		return
	}
	if a.missing == 0 {
		a.missing = m.now
	}
	mine := a.refused() != nil && m.mine(a.refused().Owner)
	switch {
	case m.highest(a, func(ab AppHeartbeat) policy.Epoch { return ab.Run }) > 0:
		// A live node runs the app and writes the record again.
	case a.refused() != nil && !mine && m.live(a.refused().Owner):
		// The owner is alive. It writes the record again when it hears our higher epoch.
	case m.livesUnheard(a):
		// A node that is not heard may run the app, and not see that the record is damaged.
	case a.run == nil && (a.started || a.order == orderStop || mine) && m.passed(a.missing.Add(m.quarantine())):
		m.recreate(a)
	}
}

// livesUnheard reports whether a node renews its lease but has not said what it runs since the
// app's record was lost.
func (m *Machine) livesUnheard(a *app) bool {
	return slices.ContainsFunc(m.members, func(mb *member) bool {
		return mb.liveCell() != nil && (!mb.present() || mb.lastFullBeatAt <= a.missing)
	})
}

// decideNever handles an app that never had a record, as far as anybody remembers.
func (m *Machine) decideNever(a *app) {
	switch {
	case a.order.starts(), a.started && a.last != nil && a.last.Want == policy.WantRun: // or lost before its first claim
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

// recreate writes a lost record again, with an epoch far above every one that anybody remembers.
// The new record gives nobody the right to run the app. The app is to be run, unless this node was
// last told to stop it, or the old record said stopped. With an infinite Timeout, the nodes still
// wait for the dead owner.
func (m *Machine) recreate(a *app) {
	m.write(a, OpRecreate, func(rec *policy.AppRecord) {
		a.allotted = max(a.allotted, max(a.seen, m.heardEpoch(a))+policy.EpochGap)
		rec.High, rec.First, rec.Since = a.allot(m), policy.FirstGo, m.cfg.Wall()
		last := a.last
		switch {
		case a.order == orderStop || !a.order.starts() && last != nil && last.Want == policy.WantStopped:
			rec.Want, rec.First = policy.WantStopped, policy.FirstNone
		case last != nil && a.Spec.Timeout == policy.Infinite && !a.order.starts() && a.listed(last.Owner.Node):
			rec.First = policy.FirstNone
			rec.Owner = policy.Slot{Node: last.Owner.Node, Session: last.Owner.Session} // a slot without SRev and Nonce gives no right
		case !a.order.starts():
			rec.First = policy.FirstNone // no first start: if it fails, the next node tries
		}
	})
}

// unrecorded reports whether an instance runs here and its record is lost or damaged. This node
// then writes the record again at once, even while it stops the app or itself. The others wait only
// for a limited time (see quarantine).
func (m *Machine) unrecorded(a *app) bool {
	return a.rec == nil && !a.newer && a.looked && a.claim != nil && a.run != nil &&
		m.session.valid(m.now) && !m.session.bucketGone && m.mayWrite()
}

func (m *Machine) reassert(a *app) {
	c := *a.claim
	c.epoch, c.nonce = a.allot(m), policy.Nonce(m.cfg.NewID())
	r := m.write(a, OpReassert, func(rec *policy.AppRecord) {
		rec.Owner = m.slot()
		rec.Owner.Epoch, rec.Owner.Nonce = c.epoch, c.nonce
		rec.High, rec.Since = c.epoch, m.cfg.Wall()
		rec.StartKind, rec.StartFrom = c.kind, c.from
		rec.Pinned, rec.Spec = c.pinned, c.spec
		if a.last != nil {
			rec.Want, rec.Next = a.last.Want, a.last.Next
		}
		rec.Phase = policy.PhaseStarting
		if a.run.up {
			rec.Phase = policy.PhaseRunning
		}
	})
	r.claim = &c
}

// reasserted makes r's claim, which is now in the record, the current one. It keeps what has
// happened to the instance since r was sent.
func (m *Machine) reasserted(a *app, r *request) {
	c := r.claim
	if a.claim == c {
		return // the picture has shown it already
	}
	m.emit(m.claimed(a, r, "asserted again"))
	if a.claim != nil {
		c.over, c.restart, c.begun, c.givenUp = a.claim.over, a.claim.restart, a.claim.begun, a.claim.givenUp
	}
	if a.run != nil && a.claim != nil && a.run.nonce == a.claim.nonce {
		a.run.nonce, a.run.claimed = c.nonce, c.epoch
		m.beats.changed = true
	}
	a.claim = c
}
