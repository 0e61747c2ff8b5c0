package machine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/fence/harm"
	"github.com/regent/regent/policy/machine/internal/lease"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// How does an app outlive a pause of the network? The node freezes it at the deadline, and thaws it when the store has shown
// that it has no successor. Package lease has the rules; this file applies them to the apps. A group is frozen as a whole.

type (
	// FreezeApp makes all processes of an instance stand still. Frozen follows, or else the end of the instance.
	// The instance must end if anything but ThawApp could let it run again.
	FreezeApp struct{ Run InstanceID }

	// Frozen says that no process of the instance runs, or is inside a system call.
	Frozen struct{ Run InstanceID }

	// WatchFrozen asks for CutOff, until the instance thaws or ends.
	WatchFrozen struct{ Run InstanceID }

	// CutOff says that other machines may still reach what a frozen instance holds, while the store's servers don't answer.
	// It is repeated while that lasts.
	CutOff struct{ Run InstanceID }

	// ThawApp lets a frozen instance run again. It needs no answer. Pass KillDeadline on before you perform it.
	ThawApp struct{ Run InstanceID }
)

func (FreezeApp) action()   {}
func (WatchFrozen) action() {}
func (ThawApp) action()     {}

const ranOut = "the lease ran out"

// isFrozen reports whether there is an instance that waits for its thaw.
func (r *run) isFrozen() bool { return r != nil && r.frost.Holds() && !r.stopping() }

func (in Started) bar() policy.FreezeBar {
	if in.Freezable {
		return ""
	}
	return cmp.Or(in.FreezeBar, "that node has no cgroup to freeze it in")
}

// hasJustThawed reports whether the end of an instance may be an effect of its freeze.
func (r *run) hasJustThawed(now Instant) bool {
	return r.thawedAt != 0 && now.Sub(r.thawedAt) <= harm.Aftermath
}

// instanceBar returns why the app's present instance can't be frozen, or "". Two holders of one address confuse
// the LAN long after one is killed, so that can't wait for a CutOff.
func (a *app) instanceBar() policy.FreezeBar {
	switch {
	case a.run == nil:
		return ""
	case a.run.ownAddress && !a.Freeze.Explicit:
		return "a container has its own address on the LAN"
	}
	return a.run.freezeBar
}

// freezeOf returns what would happen to an instance at the deadline, if its group works then.
func (m *facts) freezeOf(a *app) policy.Freeze {
	f := a.Freeze
	for _, b := range m.groupOrSelf(a) {
		switch {
		case f.Limit == 0:
		case b == a && b.instanceBar() != "":
			f = policy.Freeze{Bar: b.instanceBar()}
		case b.Freeze.Limit == 0 || b.instanceBar() != "":
			f = policy.Freeze{Bar: policy.FreezeBar(fmt.Sprintf("it runs with %s, which can't be frozen", b.App))}
		default:
			f.Limit = min(f.Limit, b.Freeze.Limit)
		}
	}
	return f
}

// mayFreeze leaves out an app that starts or stops, because its timeouts would have to pause.
func (m *facts) mayFreeze(a *app) bool {
	unfit := func(b *app) bool { return !b.run.isIntact() || b.claim == nil || b.claim.nonce != b.run.nonce }
	return a.Spec != nil && !slices.ContainsFunc(m.groupOrSelf(a), unfit) && m.freezeOf(a).Limit > 0
}

// mayLapse reports whether the session is worth keeping without a lease.
func (m *facts) mayLapse() bool {
	return m.phase == PhaseUp && !m.lease.BucketGone() && m.self.readable() && slices.ContainsFunc(m.apps, m.mayFreeze)
}

// lapse is like fence, but keeps the session and the apps that can be frozen.
func (m *Machine) lapse(cause string) {
	m.emit(audit.Event{Type: audit.LeaseLapsed, Node: m.cfg.Self, Session: m.lease.Session(), Warning: true, Detail: cause})
	m.lease.Lapse(m.now, cause)
	m.forgetRequest(&m.self.record)
	for _, a := range m.apps {
		if !m.mayFreeze(a) {
			m.dropClaim(a, ranOut)
			continue
		}
		if m.forgetRequest(&a.record); a.run.frost.Freeze(m.now, m.freezeOf(a).Limit, len(m.cfg.Voters) == 0) {
			a.run.frozenWall = m.cfg.Wall()
			m.do(FreezeApp{Run: a.run.id})
		}
	}
	m.touchAll()
	m.markChanged()
}

// decideLapse gives up a session without a lease when no app can thaw any more.
func (m *Machine) decideLapse() {
	if !m.lease.Lapsed() {
		return
	}
	if futile := m.lease.FutileAt(m.now, m.self.rev); !m.mayLapse() || futile != 0 && m.passed(futile) {
		m.fence(ranOut, m.lease.LapseCause())
	}
}

func (in Frozen) apply(m *Machine) {
	if a := m.touchRun(in.Run); a != nil && a.run.frost.Holds() && !a.run.frost.IsStill() {
		a.run.frost.Confirm()
		m.emitRun(a, a.run, audit.AppFrozen, ranOut)
		if !a.Freeze.Explicit {
			m.do(WatchFrozen(in))
		}
	}
}

func (in CutOff) apply(m *Machine) {
	a := m.touchRun(in.Run)
	if a == nil || !a.run.isFrozen() || a.Freeze.Explicit || !m.mayMissSuccessor(a) {
		return
	}
	for _, member := range m.groupOrSelf(a) {
		m.dropClaim(member, "the node is cut off from the cluster, and the frozen app could harm its successor")
	}
	m.markDirty()
}

// mayMissSuccessor reports whether another node could run the app unnoticed. A heartbeat would show its higher epoch.
func (m *facts) mayMissSuccessor(a *app) bool {
	silent := func(n node.Name) bool { return n != m.cfg.Self && !m.memberOf[n].isUp() }
	return m.lease.Lapsed() && a.Spec != nil && slices.ContainsFunc(a.Spec.Nodes(), silent)
}

// superviseFrozen kills or thaws a frozen instance, or lets it wait.
func (m *Machine) superviseFrozen(a *app) {
	group := m.groupOrSelf(a)
	for _, b := range group {
		if why := m.whyNotFrozen(b); why != "" {
			for _, member := range group {
				m.dropClaim(member, why)
			}
			m.markDirty()
			return
		}
	}
	if slices.ContainsFunc(group, func(b *app) bool { return !m.lease.MayThaw(m.now, b.run.frost, m.hindrances()) }) {
		return
	}
	for _, b := range group {
		frozenFor := m.now.Sub(b.run.frost.Began())
		b.run.frost = lease.Frost{}
		b.run.thawedAt = m.now
		b.crashes.Exclude(frozenFor)
		m.emitRun(b, b.run, audit.AppThawed, fmt.Sprintf("it was frozen for %v", frozenFor.Round(time.Millisecond)))
		m.do(ThawApp{Run: b.run.id})
	}
	m.markChanged()
}

// whyNotFrozen returns why a member of a frozen group must be killed, or "".
func (m *facts) whyNotFrozen(a *app) string {
	switch {
	case !a.run.isIntact() || !a.run.frost.Holds() || a.claim == nil:
		return fmt.Sprintf("%s has ended or must restart, and was frozen", a.App)
	case m.phase != PhaseUp:
		return "the node stops"
	case m.lease.Lapsed() && (!a.started || !a.permitted): // with a lease, it thaws and gets its time to stop
		return "stopped while it was frozen"
	}
	claim := lease.Claim{InRecord: m.ownsByClaim(a), Epoch: a.claim.epoch, Highest: max(a.seen, m.heardEpoch(a))}
	if !a.reported.Impossible(max(a.allotted, 1)) { // its node may have fallen silent
		claim.Highest = max(claim.Highest, a.reported)
	}
	if why := m.lease.Doom(claim); why != "" {
		return why
	}
	if at, why := m.lease.KillsAt(m.now, a.run.frost); m.passed(at) {
		return why
	}
	return ""
}

// proveClaim writes the record of a frozen app unchanged. A read would not do: it may come from a server that is cut off.
func (m *Machine) proveClaim(a *app) {
	if a.run.isFrozen() && !a.run.frost.IsProved() {
		m.write(a, OpThaw, func(*policy.AppRecord) {})
	}
}

// doubtsLapsedClaim reports whether this node must wait before it acts on a claim that it has dropped in a lapse. It waits
// for all that a new session would wait for. It also waits for its mirror, or it would give the app away for a moment.
func (m *Machine) doubtsLapsedClaim(a *app) bool {
	return m.lease.LapsedSince(a.rec.Owner) &&
		(m.contradicted(a) || m.awaitsHeartbeats(a) || m.bucket.lost != "" && !m.passed(m.lease.Began().Add(3*m.cfg.Lease.TTL)))
}

// remains describes the distributed instances of a node without a lease.
func (m *facts) remains() (left lease.Remains) {
	if m.lease.Holder() != "" {
		return left
	}
	for _, a := range m.apps {
		if r := a.run; a.Spec != nil && r != nil {
			left.Add(r.frost, r.state >= runKilled, r.detached)
		}
	}
	return left
}

// survival returns which pause of the network this node's instance survives.
func (m *facts) survival(a *app) status.Survival {
	switch f := m.freezeOf(a); {
	case a.run == nil || a.Spec == nil || f == policy.Freeze{}:
		return status.Survival{}
	case f.Limit == 0:
		return status.Survival{PauseMS: lease.UnnoticedPause(m.cfg.Lease).Milliseconds(), Killed: f.Bar}
	default:
		headStart := lease.HeadStart(m.cfg.Lease, len(m.cfg.Voters) == 0)
		return status.Survival{PauseMS: f.Limit.Milliseconds(), HeadStartMS: headStart.Milliseconds(), Yields: !f.Explicit}
	}
}

// noteContact tells package lease how much of the panel this node hears.
func (m *Machine) noteContact() {
	c := lease.Contact{Size: len(m.panel()), AreVoters: len(m.cfg.Voters) > 0}
	for _, n := range m.panel() {
		if n == m.cfg.Self || m.memberOf[n].isUp() {
			c.Heard++
		}
	}
	m.lease.NoteContact(m.now, c)
}

// hasHeadStart reports whether another node may still come back to thaw its apps.
func (m *Machine) hasHeadStart(mb *member, rec *policy.SessionRecord) bool {
	var limit time.Duration
	for _, ab := range mb.said {
		if ab.Survival.Killed == "" && (ab.Frozen || !ab.Ending) {
			limit = max(limit, ab.Survival.Pause())
		}
	}
	return !m.passed(m.lease.HeadStartEnds(rec, lease.Peer{Renewed: mb.leaseFrom(), Heard: mb.lastHeardAt, Up: mb.isUp(), Limit: limit}))
}
