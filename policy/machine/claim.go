package machine

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// claim is an acknowledged right to run the app.
type claim struct {
	epoch   policy.Epoch
	nonce   policy.Nonce
	session policy.Session
	kind    policy.StartKind
	from    node.Name
	pinned  bool   // a command placed the app here
	spec    string // version of the specification that placed the app here

	countsAsStart bool   // the owner is dead, but this counts as a start and not as a failover
	givenUp       bool   // a release was sent: nothing starts under this claim again
	over          *ended // how its last run ended
	unsure        bool   // the app ended while the picture was lost: the record must be read before the next start
	restart       Instant
	ended         Instant // when its last run was over
	begun         bool    // an instance was started under this claim
	ran           bool    // a start under this claim was complete
}

// firstStart says for whom an app waits before its first start: for a better node where it is not
// started yet (First is FirstWait).
type firstStart struct {
	waits bool
	node  node.Name   // the node that it waits for
	ended []node.Name // nodes whose session ended while this node waited for them
}

// mayClaim reports whether this node may claim the app now (A1). decideApp has checked already that
// this node may write at all.
func (m *Machine) mayClaim(a *app) bool {
	rec, owner := a.rec, a.rec.Owner
	// Is the app free?
	switch {
	case rec.Want != policy.WantRun:
		return false
	case m.mine(owner):
	case m.contradicted(a):
		return false
	case m.awaitsFirstBeats(a):
		return false
	case owner.Empty() && m.nextGoesFirst(a):
		return false
	case owner.Empty():
	case !m.ended(owner):
		return false
	case owner.Node == m.cfg.Self || rec.First != policy.FirstNone || a.countsAsStart():
		// The owner is dead, and no Timeout applies.
	case !m.timeoutOver(a) && a.take != takeCommand:
		return false
	}
	// Is this node the one to claim it?
	switch {
	case m.runsElsewhere(a):
		return false
	case m.mayRunLocally(a):
		return false
	case !m.candidate(a, m.cfg.Self):
		m.placeAndCount(a) // counts the app for the node that will get it
		return false
	case m.mine(owner) || m.mine(rec.Next) || owner.Node == m.cfg.Self || a.take == takeCommand:
		return true
	case m.candidate(a, rec.Next.Node) && m.nextGoesFirst(a):
		return false
	case m.awaitsStart(a):
		return false
	}
	best := m.placeAndCount(a)
	return best == m.cfg.Self || m.equalDoesNotClaim(a, best)
}

// yielding says since when this node leaves the claim of a free app to an equal node.
type yielding struct {
	rev   policy.Revision // of the app's record
	since Instant
}

// equalDoesNotClaim reports whether this node has waited long enough for the claim of an equal
// node. Two nodes that count the apps differently would otherwise wait for each other for ever.
func (m *Machine) equalDoesNotClaim(a *app, best node.Name) bool {
	if a.Spec.Better(best, m.cfg.Self) && !m.spec.newer { // a newer specification may have another order
		return false
	}
	if a.yielding.rev != a.rev {
		a.yielding = yielding{rev: a.rev, since: m.now}
	}
	return m.passed(a.yielding.since.Add(2 * m.quarantine()))
}

// nextGoesFirst reports whether a live node in Next may still claim before this one. It has TRes to
// do so.
func (m *Machine) nextGoesFirst(a *app) bool {
	n := a.rec.Next
	return m.live(n) && !m.mine(n) && !m.passed(a.since.Add(m.cfg.Lease.TRes()))
}

// awaitsStart reports whether this node waits for a better node that is up and permitted, even if
// start was not called there: OTP's first start. The wait ends if the session of the better
// node ends.
func (m *Machine) awaitsStart(a *app) bool {
	if a.rec.First != policy.FirstWait {
		return false
	}
	a.firstStart.waits = true
	for _, n := range a.Spec.Nodes() {
		if a.Spec.Better(n, m.cfg.Self) && (m.unstarted(a, n) || m.comingUp(a, n)) {
			a.firstStart.node = n
			return true
		}
	}
	return false
}

// unstarted reports whether a node may still be told to start the app. If its last start has failed,
// that must happen within failurePause.
func (m *Machine) unstarted(a *app, n node.Name) bool {
	mb := m.memberOf[n]
	return m.awaitable(a, mb) && !mb.apps[a.App].Started && (mb.apps[a.App].Unable != status.StandingFailed || m.awaitsFailed(a))
}

func (m *Machine) awaitsFailed(a *app) bool { return !m.passed(a.since.Add(failurePause)) }

// comingUp reports whether a node has no session yet, as when all nodes boot at once. This node
// waits for it at most TRes.
func (m *Machine) comingUp(a *app, n node.Name) bool {
	mb := m.memberOf[n]
	return m.awaitable(a, mb) && mb.beat.Session == "" && !m.passed(a.since.Add(m.cfg.Lease.TRes()))
}

func (m *Machine) awaitable(a *app, mb *member) bool {
	return mb != nil && !slices.Contains(a.firstStart.ended, mb.name) && m.mayRun(a, mb)
}

// mayRun reports whether a node is up and may run the app, as far as is known. A failure there does
// not count, since it was before this start.
func (m *Machine) mayRun(a *app, mb *member) bool {
	if !mb.present() || mb.beat.Hidden || mb.beat.Phase == PhaseClosing {
		return false
	}
	if mb.beat.Phase == PhaseSyncing && m.passed(a.since.Add(m.cfg.Lease.TRes())) {
		return false // its barrier may never open
	}
	unable := mb.apps[a.App].Unable
	return unable == "" || unable == status.StandingFailed
}

func (m *Machine) sendClaim(a *app) {
	kind, from := m.startKind(a)
	old := a.rec
	c := &claim{
		epoch: a.allot(m), nonce: policy.Nonce(m.cfg.NewID()), session: m.session.id,
		kind: kind, from: from, countsAsStart: a.countsAsStart(), spec: a.Spec.Version(),
		pinned: a.take == takeCommand || m.mine(old.Next) && old.Next.Command || m.mine(old.Owner) && old.Pinned,
	}
	if m.mine(old.Next) && a.askedBy != "" {
		c.spec = a.askedBy // a change since then must not move the app again
	}
	r := m.write(a, OpClaim, func(rec *policy.AppRecord) {
		rec.Owner = m.slot()
		rec.Owner.Epoch, rec.Owner.Nonce = c.epoch, c.nonce
		rec.High = c.epoch
		rec.Phase = policy.PhaseStarting
		rec.Pinned, rec.Spec = c.pinned, c.spec
		rec.Next, rec.First = policy.Slot{}, policy.FirstNone
		rec.StartKind, rec.StartFrom = kind, from
		rec.Since, rec.Error = m.cfg.Wall(), ""
	})
	r.claim = c
}

// startKind returns what the app is told about its start: {failover, N} if the owner N has died,
// {takeover, N} if N has passed the app on, else normal. If the app was released, its record
// already says which. Not every app is told of a failover: see tellsFailover.
func (m *Machine) startKind(a *app) (policy.StartKind, node.Name) {
	rec := a.rec
	switch {
	case rec.First != policy.FirstNone:
	case rec.Owner.Empty() || m.mine(rec.Owner):
		passedOn := rec.StartKind == policy.StartTakeover || rec.StartKind == policy.StartFailover
		if passedOn && rec.StartFrom != m.cfg.Self {
			return rec.StartKind, rec.StartFrom
		}
	case rec.Owner.Node == m.cfg.Self || a.countsAsStart():
	case a.tellsFailover():
		return policy.StartFailover, rec.Owner.Node
	}
	return policy.StartNormal, ""
}

// tellsFailover reports whether the app is told that its start is a failover (A-27, B-20).
func (a *app) tellsFailover() bool { return a.Spec.FullStart || len(a.Spec.StartPhases) > 0 }

// appWriteAccepted handles an acknowledged write to an app's record.
func (m *Machine) appWriteAccepted(r *request, cell policy.Cell) {
	a, old := m.appOf[policy.App(cell.Key.Name)], r.old
	switch r.op {
	case OpClaim:
		a.claim = r.claim
		a.take, a.asked = takeNone, false
		if a.failed != "" {
			a.failed, m.beats.changed = "", true // this node tries again
		}
		if old.First != policy.FirstNone {
			a.crashes.ends = nil // a new start resets the restart limit
		}
		a.firstAttempt = old.First != policy.FirstNone || a.firstAttempt && m.mine(old.Owner)
		m.recordClaim(a, r)
	case OpRelease, OpClearNext:
		if a.run == nil {
			a.claim = nil
		}
		a.firstAttempt = false
	case OpCreate, OpStartWant, OpStopWant, OpRecreate:
		if stopped := cell.App.Want == policy.WantStopped; stopped == (a.order == orderStop) { // otherwise a later command has changed the order
			a.order = orderNone
		}
	case OpReassert:
		m.reasserted(a, r)
	case OpMarkEnded:
		m.appEndsNode(a)
	}
	m.learnApp(cell)
}

// claimed returns the history event for an acknowledged claim.
func (m *Machine) claimed(a *app, r *request, how string) audit.Event {
	c := r.claim
	return audit.Event{
		Type: audit.Claimed, App: a.App, Node: m.cfg.Self, From: r.old.Owner.Node, Epoch: c.epoch,
		Session: c.session, Claim: c.nonce, Op: string(r.op), Sent: time.Duration(r.sent), Detail: how,
	}
}

func (m *Machine) recordClaim(a *app, r *request) {
	old, h := r.old, m.claimed(a, r, "")
	m.emit(h)
	h.Op, h.Sent = "", 0
	switch {
	case !old.Owner.Empty() && old.Owner.Node != m.cfg.Self && old.First == policy.FirstNone && !a.claim.countsAsStart:
		h.Type = audit.Failover
		m.emit(h)
	case a.claim.kind == policy.StartTakeover, a.claim.kind == policy.StartFailover && old.From == a.claim.from:
		h.Type, h.From = audit.EventType(a.claim.kind), a.claim.from // a live owner has passed the app on
		m.emit(h)
	}
}
