package machine

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// claim is this node's right to run an app. It is valid once the store has acknowledged the write that
// names this node as the owner.
type claim struct {
	epoch         policy.Epoch
	nonce         policy.Nonce
	session       policy.Session
	startType     policy.StartType
	from          node.Name
	pinned        bool   // a command placed the app here
	spec          string // version of the specification that placed the app here
	trial         trial
	countsAsStart bool        // the owner is dead, but the claim is a normal start, not a failover
	losesData     bool        // see acceptsLoss
	standbys      []node.Name // see standbysWithData

	state      claimState
	progress   startProgress
	hadData    bool       // an instance has passed the check of its data, even an idle one
	end        *runEnd    // how its last instance ended; nil while the next one runs
	ended      Instant    // when its last instance ended
	mustReread bool       // the instance ended while the mirror was lost: read the record before a restart
	hang       *hang      // see Hangs
	restart    Instant    // in claimRestarting: when the pause is over
	waitedFor  policy.App // the dependency that has delayed the claim; only for the history
}

// claimState says whether an instance may start under a claim.
type claimState int

const (
	claimActive     claimState = iota // an instance runs, or starts when the epoch is on disk
	claimRestarting                   // the instance has crashed; the next starts after a pause
	claimFinished                     // the instance has ended, and no other follows
	claimReleased                     // a release was sent; nothing starts, even if that write fails
)

func (c *claim) allowsStart() bool { return c.state == claimActive || c.state == claimRestarting }

// startProgress says how far any start under a claim has come.
type startProgress int

const (
	startNotBegun startProgress = iota
	startBegun
	startCompleted
)

// mayClaim reports whether the app is free, and this node is the one to claim it. decideWrite has
// checked already that this node may write at all.
func (m *Machine) mayClaim(a *app) bool {
	switch rec := a.rec; {
	case rec.Want != policy.WantRun || !m.belongsHere(a) || !m.freeByRecord(a) || m.runsElsewhere(a) || m.mayRunLocally(a):
		return false
	case m.bucket.lost != "" && m.mayLackAClaim(rec): // only a snapshot shows a recovery's new identity
		return false
	case m.placer(a) != m.head(a) && !m.trialHere(m.placer(a)).home.Empty():
		return false
	case m.follows(a):
		return m.groupStopReason(a) == "" && (m.head(a) != a || m.isAble(a, m.cfg.Self))
	case m.awaitedApp(a) != nil:
		a.waited = waited{m.awaitedApp(a).App, a.rev}
		return false
	case !m.candidate(a, m.cfg.Self):
		m.placeAndCount(a) // adds the app to the load of the chosen node
		return false
	case rec.Owner.Node == m.cfg.Self || m.mine(rec.Next) || a.take == takeCommand:
		return true
	case m.goesToLender(a):
		return m.lender(a) == m.cfg.Self
	case m.heldOn(a) != "":
		return m.heldOn(a) == m.cfg.Self
	case m.candidate(a, rec.Next.Node) && m.nextGoesFirst(a), m.awaitsStart(a), m.awaitsLeaseOfOthers(a), m.awaitsSecondLook(a):
		return false
	}
	holder := m.keepingOf(a).firstChoice()
	best := m.placeWithHolder(a, holder)
	if holder != "" {
		return best == m.cfg.Self
	}
	if a.Spec.Better(best, m.cfg.Self) {
		a.queue = queue{reason: forBetterNode, node: best}
		return false
	}
	return best == m.cfg.Self || m.equalDoesNotClaim(a)
}

// mayLackAClaim reports whether a recovery may have lost the record's latest claim. A recovery raises the epoch
// of each record that it has, and the others are created again.
func (m *facts) mayLackAClaim(rec *policy.AppRecord) bool {
	return rec.High >= rec.Owner.Epoch+policy.EpochGap || rec.High <= m.bucket.floor
}

// belongsHere reports whether this node is in the app's list. A job also follows a service that stays on a node outside the list.
func (m *facts) belongsHere(a *app) bool {
	return a.listed(m.cfg.Self) || m.serviceOf(a) != nil && m.owns(m.placer(a))
}

// freeByRecord reports whether the app's record is trustworthy and does not reserve the app for another node.
func (m *Machine) freeByRecord(a *app) bool {
	switch {
	case m.owns(a):
		return true
	case m.contradicted(a) || m.live(a.rec.Owner) || m.awaitsHeartbeats(a):
		return false
	case a.rec.Owner.Empty():
		return !m.nextGoesFirst(a)
	}
	return m.failoverDue(a)
}

// nextGoesFirst reports whether this node must leave the app to another live node that has asked to take
// it over (AppRecord.Next). That node has one lease period to claim the app.
func (m *facts) nextGoesFirst(a *app) bool {
	n := a.rec.Next
	return m.live(n) && !m.mine(n) && !m.passed(a.since.Add(m.cfg.Lease.TTL))
}

func (m *Machine) sendClaim(a *app) {
	old := a.rec
	c := &claim{
		session: m.lease.Session(), countsAsStart: a.countsAsStart(), spec: a.specVersion,
		pinned: a.take == takeCommand || m.mine(old.Next) && old.Next.Command || m.mine(old.Owner) && old.Pinned,
	}
	c.startType, c.from = m.startType(a)
	c.losesData = a.acceptsLoss()
	c.standbys = m.standbysWithData(a)
	m.noteGivenUp(a)
	if a.waited.rev == a.rev {
		c.waitedFor = a.waited.dependency
	}
	m.timeFailover(a)
	if m.mine(old.Next) && a.askedInSpec != "" {
		c.spec = a.askedInSpec // a later change of the specification must not move the app again
	}
	m.placeForRehearsal(a, c)
	m.writeClaim(a, OpClaim, c, func(rec *policy.AppRecord) {
		m.noteEarlierRun(a, rec)
		a.noteState(rec)
		m.countFailback(a, rec)
		m.noteOrigin(a, rec)
		rec.Next, rec.First, rec.Error, rec.StoppedBy = policy.Slot{}, policy.FirstNone, "", ""
	})
}

// writeClaim gives c the next epoch, and writes it into the app's record.
func (m *Machine) writeClaim(a *app, op Op, c *claim, change func(*policy.AppRecord)) {
	c.epoch, c.nonce = m.allotEpoch(a), policy.Nonce(m.cfg.NewID())
	r := m.write(a, op, func(rec *policy.AppRecord) {
		rec.Owner = m.slot()
		rec.Owner.Epoch, rec.Owner.Nonce, rec.High = c.epoch, c.nonce, c.epoch
		rec.Phase, rec.Since = policy.PhaseStarting, m.cfg.Wall()
		rec.Pinned, rec.Spec = c.pinned, c.spec
		rec.StartType, rec.StartFrom = c.startType, c.from
		change(rec)
	})
	r.claim = c
}

// startType returns the start type to pass to the app: {failover, N} if the owner N has died, {takeover,
// N} if N has passed the app on, else normal. If the app was released, its record already says which. Not
// every app is told of a failover: see tellsFailover.
func (m *facts) startType(a *app) (policy.StartType, node.Name) {
	rec := a.rec
	switch head := m.head(a); {
	case head != a && head.tellsFailover() == a.tellsFailover():
		return head.claim.startType, head.claim.from
	case a.startedAgain():
	case rec.Owner.Empty() || m.mine(rec.Owner) && !m.lease.LapsedSince(rec.Owner):
		passedOn := rec.StartType == policy.StartTakeover || rec.StartType == policy.StartFailover
		if passedOn && rec.StartFrom != m.cfg.Self {
			return rec.StartType, rec.StartFrom
		}
	case rec.Owner.Node == m.cfg.Self || a.countsAsStart():
	case a.tellsFailover():
		return policy.StartFailover, rec.Owner.Node
	}
	return policy.StartNormal, ""
}

// tellsFailover reports whether the app gets the start type "failover" after a failover. Other apps get
// "normal", as apps without start phases do in OTP.
func (a *app) tellsFailover() bool { return a.Spec.FullStart || len(a.Spec.StartPhases) > 0 }

// claimed returns the history event for an acknowledged claim.
func (m *facts) claimed(a *app, r *request, how string) audit.Event {
	c := r.claim
	return audit.Event{
		Type: audit.Claimed, App: a.App, Node: m.cfg.Self, From: r.old.Owner.Node, Epoch: c.epoch,
		Session: c.session, Claim: c.nonce, Op: string(r.op), Sent: time.Duration(r.sent), Detail: how,
	}
}

func (m *Machine) emitClaim(a *app, r *request) {
	old, event := r.old, m.claimed(a, r, "")
	if m.ended(old.Owner) {
		event.Replaces = old.Owner.Session
	}
	if r.claim.waitedFor != "" {
		event.Detail = fmt.Sprintf("it has waited until %s ran", r.claim.waitedFor)
	}
	m.emit(event)
	event.Op, event.Sent, event.Replaces, event.Detail = "", 0, "", ""
	switch {
	case !old.Owner.Empty() && old.Owner.Node != m.cfg.Self && old.First == policy.FirstNone && !a.claim.countsAsStart:
		event.Type = audit.Failover
		m.emit(event)
	case a.claim.startType == policy.StartTakeover, a.claim.startType == policy.StartFailover && old.From == a.claim.from:
		event.Type, event.From = audit.EventType(a.claim.startType), a.claim.from // a live owner has passed the app on
		m.emit(event)
	}
	m.emitLeftBehind(a, r)
}
