package machine

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// member is another node, or another process with this node's name. Heartbeats may be wrong or
// late. The session record is always right.
type member struct {
	name node.Name

	// From heartbeats.
	agent          policy.Nonce   // the process whose heartbeats count now
	former         []policy.Nonce // earlier processes: their late heartbeats are ignored
	beat           Heartbeat      // the latest; with the details of the latest full one
	known          bool           // a full heartbeat of agent has come
	lastBeatAt     Instant        // when the latest heartbeat came
	firstBeatAt    Instant        // when the first heartbeat of agent came
	count          int            // heartbeats of agent
	suspect        bool
	apps           map[policy.App]AppHeartbeat // from the latest full heartbeat
	lastFullBeatAt Instant                     // when the latest full heartbeat came
	turned         turnedAway
	refused        bool // it has another cookie and refuses our credentials

	// From the bucket.
	cellState                   // the session record
	unchangedSince Instant      // since when the readable value has not changed
	local          []string     // see localApps; stays if the bucket is lost
	localBy        policy.Nonce // the process that has announced them
	changes        int          // for this node's own name: renewals seen from another process

	proveAt Instant
	proving policy.Nonce // the process that a Prove is checking now
	proved  policy.Nonce // this process is confirmed gone
}

func newMember(n node.Name) *member {
	return &member{name: n, cellState: cellState{key: policy.NodeKey(n)}}
}

// present reports whether the node is up: it sends heartbeats and has not left.
func (mb *member) present() bool {
	return mb.agent != "" && !mb.suspect && mb.beat.Phase != PhaseLeft
}

// able reports whether the node could own an app now.
func (mb *member) able() bool {
	return mb.present() && mb.beat.Phase == PhaseUp && mb.beat.Session != "" && !mb.beat.Hidden
}

// liveCell returns the node's session record if that session is live and this node may end it;
// otherwise nil.
func (mb *member) liveCell() *policy.SessionRecord {
	if n := mb.cell.Node; n != nil && !n.State.Over() && !mb.newer {
		return n
	}
	return nil
}

func (m *Machine) heard(b Heartbeat) {
	if b.Agent == m.cfg.Agent || b.Node == "" || b.Agent == "" {
		return
	}
	mb := m.member(b.Node)
	old := b.Agent == mb.agent && b.N <= mb.beat.N
	if (old || mb.pretended(b)) && !m.insists(mb, b) {
		return
	}
	if b.Agent != mb.agent || old {
		m.newLife(mb, b)
	}
	if mb.suspect || mb.beat.Session != b.Session || mb.beat.Phase != b.Phase || mb == m.self {
		m.markDirty()
	}
	mb.suspect, mb.refused = false, false
	mb.lastBeatAt = m.now
	mb.count++
	mb.take(b, m)
	if b.Full {
		m.noteRuns(mb, &b)
	}
}

// pretended reports whether a heartbeat comes from the wrong process of a node: from an earlier
// one, or from a second one while the process with the session is up. The process with the session
// always counts, even if it was taken for an earlier one.
func (mb *member) pretended(b Heartbeat) bool {
	holder := mb.liveCell()
	if holder != nil && holder.Agent == b.Agent {
		return false
	}
	return slices.Contains(mb.former, b.Agent) ||
		holder != nil && b.Agent != mb.agent && holder.Agent == mb.agent && mb.present()
}

// insistMin is how many new heartbeats an ignored process must send before it is believed.
const insistMin = 3

// insists reports whether to believe an ignored process after all: it goes on sending heartbeats
// while the believed process is silent. Then somebody who knows the cookie has forged a heartbeat
// of the believed process. Late heartbeats of a dead process soon stop.
func (m *Machine) insists(mb *member, b Heartbeat) bool {
	r := &mb.turned
	if r.agent == b.Agent && b.N == r.n {
		return false // a duplicate
	}
	if r.agent != b.Agent || b.N < r.n {
		*r = turnedAway{agent: b.Agent, n: b.N, first: m.now, count: 1}
		return false
	}
	r.n = b.N
	r.count++
	long := m.now.Sub(r.first) > m.cfg.Lease.Suspicion()
	if r.count < insistMin || !long || mb.present() {
		return false
	}
	*r = turnedAway{}
	return true
}

// turnedAway counts the ignored heartbeats of one process.
type turnedAway struct {
	agent policy.Nonce
	n     uint64
	first Instant
	count int
}

// formerMax limits member.former.
const formerMax = 8

func (m *Machine) newLife(mb *member, b Heartbeat) {
	back := slices.Contains(mb.former, b.Agent)
	mb.former = slices.DeleteFunc(mb.former, func(a policy.Nonce) bool { return a == b.Agent })
	if mb.agent != "" && mb.agent != b.Agent && !back { // back: the other process may still become the node's next one, so don't ignore it
		mb.former = append(mb.former, mb.agent)
		if len(mb.former) > formerMax {
			mb.former = mb.former[1:]
		}
	}
	mb.agent, mb.firstBeatAt, mb.count = b.Agent, m.now, 0
	mb.known, mb.apps, mb.beat = false, nil, Heartbeat{}
	m.beats.changed = true // tell the new process about this node soon
	m.markDirty()
}

// take stores a heartbeat. A brief one does not change the details of the latest full one.
func (mb *member) take(b Heartbeat, m *Machine) {
	if !b.Full {
		brief := b
		b = mb.beat
		b.Node, b.Agent, b.Session, b.N, b.Phase, b.Hidden = brief.Node, brief.Agent, brief.Session, brief.N, brief.Phase, brief.Hidden
		mb.beat = b
		return
	}
	if !mb.known || !slices.Equal(mb.beat.Apps, b.Apps) || mb.beat.Identity != b.Identity || mb.beat.Vouches != b.Vouches ||
		mb.beat.Spec != b.Spec || mb.beat.Digest != b.Digest {
		mb.apps = make(map[policy.App]AppHeartbeat, len(b.Apps))
		for _, ab := range b.Apps {
			mb.apps[ab.App] = ab
			if a := m.appOf[ab.App]; a != nil {
				a.said = max(a.said, ab.Epoch)
			}
		}
		m.markDirty()
	}
	mb.known, mb.lastFullBeatAt = true, m.now
	mb.beat = b
}

func (m *Machine) disconnected(n node.Name) {
	if mb := m.memberOf[n]; mb != nil && mb.present() {
		m.suspected(mb, "its connection ended")
	}
}

// certified handles a warden's message that a node is dead. It is only a hint: this node suspects
// the other one and reads its session record from the leader. A message about a process that is not
// in the session record is forged or late, and is only counted.
func (m *Machine) certified(ev Certified) {
	mb := m.memberOf[ev.Node]
	if mb == nil || mb.rev >= ev.Rev {
		m.certsIgnored++
		return
	}
	if rec := mb.liveCell(); rec == nil || rec.Session != ev.Session || rec.Agent != ev.Agent {
		m.certsIgnored++
		return
	}
	if mb.present() && mb.agent == ev.Agent {
		m.suspected(mb, "its warden says that it is gone")
	}
	if mb.req == nil {
		m.confirm(&mb.cellState)
	}
}

func (m *Machine) refusedBy(n node.Name) {
	if n != m.cfg.Self {
		m.member(n).refused = true
		m.markDirty()
	}
}

func (m *Machine) suspected(mb *member, why string) {
	mb.suspect = true
	m.markDirty()
	if m.reports() {
		m.emit(audit.Event{Type: audit.NodeSuspect, Node: mb.name, Detail: why})
	}
}

// reports reports whether this node writes an event that all nodes see. Of the nodes that are up,
// only the first by name does.
func (m *Machine) reports() bool {
	for _, mb := range m.members {
		if mb.able() && mb.name < m.cfg.Self {
			return false
		}
	}
	return m.life == lifeUp
}

// learnNode takes a new value of a node's session record. Each change, also one to a lower
// revision, restarts the time after which others may expire the session. If the value can't be
// read, the last readable one is kept.
func (m *Machine) learnNode(c policy.Cell) {
	n := node.Name(c.Key.Name)
	mb := m.member(n)
	switch {
	case c.Absent() || c.Rev == mb.rev && !mb.rewritten(c):
		return
	case c.Rev < mb.rev:
		mb.unchangedSince = m.now
		return
	}
	if mb.readable() && altered(mb.cell.Node, c.Node) {
		c.Node, c.Damaged = nil, "it was changed, but not by its node"
	}
	old, wasNewer := mb.cell, mb.newer
	mb.set(c, m.now)
	if mb == m.self || mb.req != nil || wasNewer || !renewed(old.Node, c.Node) {
		m.markDirty()
	}
	if c.Node == nil {
		if mb == m.self && !c.Newer {
			m.session.rev, m.session.renewAt = c.Rev, m.now // the next renewal repairs it
		}
		return
	}
	mb.unchangedSince = m.now
	m.noteLease(time.Duration(c.Node.TTL))
	mb.local, mb.localBy = localApps(c.Node), c.Node.Agent
	m.noteEnd(mb, old)
	m.noteDeath(mb)
	if mb == m.self {
		m.ownCell(old)
	}
}

// renewed reports whether the node only renewed its session. No decision depends on a renewal, and
// 100 nodes send 200 of them per second, so the machine does not decide again.
func renewed(old, rec *policy.SessionRecord) bool {
	if old == nil || rec == nil {
		return false
	}
	was := *old
	was.Seq = rec.Seq
	return was == *rec
}

// altered reports whether rec is a damaged copy of old, the value before it. A process raises Seq
// with each write, and others only end its session.
func altered(old, rec *policy.SessionRecord) bool {
	if old == nil || rec == nil || rec.State != policy.SessionLive || rec.Extra != old.Extra {
		return false
	}
	sameProcess := rec.Agent == old.Agent || rec.Session == old.Session
	return sameProcess && rec.Seq <= old.Seq && !renewed(old, rec)
}

// rewritten reports whether the known revision now has another value: the store lost writes and
// used the revision again. With the old value, this node could end the session of a process that
// has registered since.
func (mb *member) rewritten(c policy.Cell) bool {
	old := mb.cell
	return old.Rev == c.Rev && old.Node != nil && c.Node != nil && *old.Node != *c.Node
}

// noteDeath suspects a node as soon as its session record says that it is dead. Otherwise the dead
// node would remain a candidate for its own apps until it misses heartbeats. The warden's message
// may come later or never.
func (m *Machine) noteDeath(mb *member) {
	if rec := mb.cell.Node; rec.State == policy.SessionDead && rec.Agent == mb.agent && mb.present() {
		m.suspected(mb, "its death is certified")
	}
}

// noteEnd checks whether a node's session has ended. If so, apps no longer wait to be started on
// that node.
func (m *Machine) noteEnd(mb *member, old policy.Cell) {
	if old.Node == nil || old.Node.State.Over() {
		return
	}
	if now := mb.cell.Node; now.Session == old.Node.Session && !now.State.Over() {
		return
	}
	for _, a := range m.apps {
		if a.firstStart.waits && !slices.Contains(a.firstStart.ended, mb.name) {
			a.firstStart.ended = append(a.firstStart.ended, mb.name)
		}
	}
}

// decideMembers suspects silent nodes, and ends the sessions of nodes whose lease has run out or
// whose processes are gone.
func (m *Machine) decideMembers() {
	for _, mb := range m.members {
		if mb.present() && m.passed(mb.lastBeatAt.Add(m.cfg.Lease.Suspicion())) {
			m.suspected(mb, fmt.Sprintf("silent for %v", m.now.Sub(mb.lastBeatAt)))
		}
		m.decideCell(mb)
	}
	m.decideCell(m.self)
}

func (m *Machine) decideCell(mb *member) {
	if m.drive(&mb.cellState); mb.req != nil {
		return
	}
	rec := mb.liveCell()
	lost := rec == nil && !mb.readable() && !mb.newer && mb != m.self
	if rec == nil && !lost || rec != nil && rec.Agent == m.cfg.Agent || m.life == lifeSyncing || !m.mayWrite() || !m.passed(mb.hold) {
		return
	}
	switch {
	case lost && !mb.present() && m.passed(mb.since.Add(m.quarantine())):
		// Its node did not repair the record within the longest lease, so that node has no session
		// any more.
		m.endSession(mb, policy.SessionRecord{Node: mb.name, TTL: policy.Duration(m.cfg.Lease.TTL)}, OpExpire, policy.SessionExpired)
	case lost:
	case mb.proved != "" && mb.proved == rec.Agent:
		m.endSession(mb, *rec, OpCertify, policy.SessionDead)
	case m.passed(max(mb.unchangedSince, mb.since).Add(max(m.cfg.Lease.TTL, time.Duration(rec.TTL)))): // renewals before the damage may have been missed
		m.endSession(mb, *rec, OpExpire, policy.SessionExpired)
	default:
		m.askProof(mb, rec)
	}
}

// endForgotten ends the session of an owner whose registration the store has lost. The store has no
// session of that node, or an earlier one that has ended. That proves nothing about the owner's
// session. But an owner that is alive would have registered again by now.
func (m *Machine) endForgotten(a *app) {
	if a.rec == nil || a.rec.Owner.Empty() || a.rec.Owner.Node == m.cfg.Self || !m.mayWrite() {
		return
	}
	owner, mb := a.rec.Owner, m.member(a.rec.Owner.Node)
	last := mb.cell.Node
	if mb.rev == 0 && m.live(owner) {
		last = &policy.SessionRecord{Node: mb.name, TTL: policy.Duration(m.cfg.Lease.TTL), State: policy.SessionExpired}
	}
	if last == nil || !last.State.Over() || last.Session == owner.Session || mb.cell.Rev > owner.SRev || mb.newer || mb.present() || mb.req != nil {
		return
	}
	if m.passed(max(mb.unchangedSince, a.since).Add(m.quarantine())) && m.passed(mb.hold) {
		m.endSession(mb, *last, OpExpire, policy.SessionExpired) // the same value: its higher revision is the proof
	}
}

// endSession marks a node's session as ended (S3, S4). It replaces exactly the revision that this
// node has checked. If the node has renewed its session since, the store refuses the write.
func (m *Machine) endSession(mb *member, rec policy.SessionRecord, op Op, state policy.SessionState) {
	rec.State = state
	m.put(&mb.cellState, op, policy.Cell{Node: &rec}, mb.rev)
}

// proveAgain is the pause between two checks of the processes of a node on this machine.
const proveAgain = 50 * time.Millisecond

// askProof checks whether the processes of a silent node on this machine are gone.
func (m *Machine) askProof(mb *member, rec *policy.SessionRecord) {
	if mb != m.self && mb.present() && mb.agent == rec.Agent {
		return
	}
	if m.cfg.Host == (policy.Host{}) || rec.Host != m.cfg.Host || rec.UID != m.cfg.UID || mb.proving == rec.Agent {
		return
	}
	if !m.passed(mb.proveAt) {
		return
	}
	mb.proving = rec.Agent
	m.do(Prove{Record: *rec})
}

func (m *Machine) proved(ev Proved) {
	mb := m.member(ev.Node)
	if mb.proving != ev.Agent {
		return
	}
	mb.proving = ""
	mb.proveAt = m.now.Add(proveAgain)
	if ev.Gone {
		mb.proved = ev.Agent
	}
	m.markDirty()
}

// decideDigest ends this node if other nodes use another specification (B-10). A node that has a
// session stays.
func (m *Machine) decideDigest() {
	if m.session.id != "" || m.cfg.Hidden || m.life == lifeClosing || m.spec.agrees(m) || m.spec.unread() || m.spec.knownFiles(m) || m.spec.ownIsNewer(m, m.spec.record()) {
		return
	}
	rec := m.spec.record()
	if rec != nil && rec.Applied && m.spec.adopted > 0 && slices.Equal(rec.Voters, m.spec.current.Voters) {
		return // this node will adopt it
	}
	if rec != nil && !rec.Applied && m.mustWithdraw() {
		return // decideOwnSpec ends this node when it has a session
	}
	for _, mb := range m.members {
		// Ignore nodes whose digest is not the stored one: another version may compute another
		// digest for the same specification.
		if mb.able() && mb.known && mb.beat.Digest != "" && mb.beat.Digest != m.cfg.Digest && (!m.spec.kept || rec != nil && mb.beat.Digest == rec.Digest) {
			m.exit(exitDigest, "the specification differs from that of "+string(mb.name), digestHint)
			return
		}
	}
}

// Exit codes of a node that the machine ends.
const (
	exitMandatory = 3
	exitDigest    = 6
	exitDuplicate = 7
	exitApp       = 8
)
