package machine

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/sorted"
	"github.com/regent/regent/policy/node"
)

// What does this node learn from the heartbeats of another node? It keeps one whole edition of that
// node's details. If it misses an edition, it asks for a full heartbeat.

// heard is what this node knows from the heartbeats of another node.
type heard struct {
	process      policy.Nonce   // the process whose heartbeats are accepted now
	former       []policy.Nonce // earlier processes: their late heartbeats are ignored
	ignored      ignoredProcess
	successorAt  Instant         // when a new process was last ignored, because the accepted one still counted as up
	heartbeat    Heartbeat       // the latest heartbeat, with the latest details, but without the apps
	said         []*AppHeartbeat // about each app, also about unknown ones; sorted. The known apps share these: see reports
	known        bool            // details have arrived from the current process
	count        int             // heartbeats received from the current process
	firstHeardAt Instant
	lastHeardAt  Instant
	silentSince  policy.Time // lastHeardAt by the wall clock; valid while the node is not up
	lastFullAt   Instant     // when a heartbeat last confirmed the details

	doubted  bool    // this node wants a full heartbeat, although it has missed no edition
	behindAt Instant // when this node noticed that it has missed an edition; 0: it has the latest one
	askAgain Instant // no new request for a full heartbeat before this time
}

func (in Heard) apply(m *Machine) {
	b := in.Heartbeat
	if b.Process == m.cfg.Process || b.Node == "" || b.Process == "" {
		return
	}
	mb := m.member(b.Node)
	old := b.Process == mb.process && b.N <= mb.heartbeat.N
	if old && b.Direct && b.N < mb.heartbeat.N { // it took another way than the later heartbeats
		m.learnLate(mb, b)
		return
	}
	if (old || mb.fromWrongProcess(b)) && !m.provesAlive(mb, b) {
		if !old && !slices.Contains(mb.former, b.Process) {
			mb.successorAt = m.now
		}
		return
	}
	if b.Process != mb.process || old {
		m.switchProcess(mb, b)
	}
	if mb.suspected || mb.heartbeat.Session != b.Session || mb.heartbeat.Phase != b.Phase || mb.heartbeat.Hidden != b.Hidden {
		m.touchNode(mb)
	}
	if mb == m.self || len(m.orderCalls) > 0 { // the callers wait for b.Seq
		m.markDirty()
	}
	mb.suspected, mb.otherCookie = mb.suspected && mb.certifiedDead(b.Session), false
	mb.lastHeardAt = m.now
	if b.Phase == PhaseLeft {
		mb.silentSince = m.cfg.Wall()
	}
	mb.count++
	mb.heartbeat.Session, mb.heartbeat.N, mb.heartbeat.Phase, mb.heartbeat.Hidden = b.Session, b.N, b.Phase, b.Hidden
	if b.Asks {
		m.sendFullTo(mb, false)
	}
	switch {
	case mb == m.self:
	case b.Full, mb.known && b.Changes && b.Edition == mb.heartbeat.Edition+1:
		m.learnDetails(mb, b)
	case b.Phase == PhaseLeft:
	case mb.known && b.Edition == mb.heartbeat.Edition:
		mb.heartbeat.Seq, mb.lastFullAt = b.Seq, m.now
		if mb.doubted {
			m.askForFull(mb)
		}
	default:
		if mb.behindAt == 0 {
			mb.behindAt = m.now
			m.touchNode(mb)
		}
		m.askForFull(mb)
	}
}

// certifiedDead reports whether the store has a proof of death for s. A last heartbeat may arrive after that proof.
func (mb *member) certifiedDead(s policy.Session) bool {
	rec := mb.value.Node
	return rec != nil && rec.Session == s && rec.State == policy.SessionDead
}

// learnLate takes what is still useful from a direct heartbeat that others have overtaken.
func (m *Machine) learnLate(mb *member, b Heartbeat) {
	if b.Asks {
		m.sendFullTo(mb, false)
	}
	if now := mb.heartbeat; mb != m.self && b.Full && (!mb.known || b.Edition > now.Edition || mb.doubted && b.Edition == now.Edition) {
		confirmed := mb.lastFullAt
		b.Session, b.N, b.Phase = now.Session, now.N, now.Phase
		m.learnDetails(mb, b)
		mb.lastFullAt = confirmed
	}
}

func (m *Machine) askForFull(mb *member) {
	if m.now >= mb.askAgain {
		mb.askAgain = m.now.Add(2 * m.cfg.Lease.Heartbeat)
		m.sendFullTo(mb, true)
	}
}

// learnDetails takes a full heartbeat, or the changes of the next edition.
func (m *Machine) learnDetails(mb *member, b Heartbeat) {
	old := &mb.heartbeat
	if !b.Full {
		b.Config = cmp.Or(b.Config, old.Config)
	}
	if !mb.known || mb.behindAt != 0 || old.Identity != b.Identity || old.Vouches != b.Vouches || old.Spec != b.Spec || old.Digest != b.Digest || !old.Config.Equal(b.Config) ||
		!slices.Equal(old.Remarks, b.Remarks) || !slices.Equal(old.FileSystems, b.FileSystems) {
		m.touchNode(mb)
	}
	if len(m.fileSystems) > 0 && !slices.Equal(old.FileSystems, b.FileSystems) {
		m.touchAll()
	}
	if b.Full {
		mb.doubted = false
		m.replaceReports(mb, b.Apps)
		m.checkInstances(mb, &b)
	} else {
		for _, ab := range b.Apps {
			m.setReport(mb, ab)
		}
	}
	b.Apps, b.Heard = nil, nil
	mb.heartbeat, mb.known, mb.lastFullAt, mb.behindAt = b, true, m.now, 0
	m.learnHeldMoves(mb)
}

// reports has what the other nodes say about one app, sorted by node. It is replaced and never changed, because a
// status may share it.
type reports []nodeReport

type nodeReport struct {
	node node.Name
	*AppHeartbeat
}

func (r reports) find(n node.Name) (int, bool) {
	return slices.BinarySearchFunc(r, n, func(r nodeReport, n node.Name) int { return cmp.Compare(r.node, n) })
}

// reportBy returns what a node said last about the app, even if that node is down.
func (a *app) reportBy(n node.Name) AppHeartbeat {
	if i, found := a.reports.find(n); found {
		return *a.reports[i].AppHeartbeat
	}
	return AppHeartbeat{}
}

// reporters yields the other nodes that are up and say something about the app, sorted by name.
func (m *facts) reporters(a *app) func(yield func(*member, *AppHeartbeat) bool) {
	return func(yield func(*member, *AppHeartbeat) bool) {
		for _, r := range a.reports {
			if mb := m.memberOf[r.node]; mb.isUp() && !yield(mb, r.AppHeartbeat) {
				return
			}
		}
	}
}

// anyReport also looks at the nodes that are down.
func (m *facts) anyReport(a *app, is func(*member, *AppHeartbeat) bool) bool {
	return slices.ContainsFunc(a.reports, func(r nodeReport) bool { return is(m.memberOf[r.node], r.AppHeartbeat) })
}

// replaceReports forgets what a node has said about the apps that the sorted list lacks.
func (m *Machine) replaceReports(mb *member, list []AppHeartbeat) {
	for i := len(mb.said) - 1; i >= 0; i-- {
		name := mb.said[i].App
		if _, kept := slices.BinarySearchFunc(list, name, func(ab AppHeartbeat, name policy.App) int { return cmp.Compare(ab.App, name) }); !kept {
			m.setReport(mb, AppHeartbeat{App: name})
		}
	}
	for _, ab := range list {
		m.setReport(mb, ab)
	}
}

// unknownAppsMax limits the memory for apps that another node has and this node lacks.
const unknownAppsMax = 10_000

// reportsMax returns how many reports of mb this node keeps. Nodes without a session record share one
// unknownAppsMax, because there may be hundreds of them. But no other node crowds out a report that
// safety rests on: of a local copy, or of an epoch.
func (m *Machine) reportsMax(mb *member, ab AppHeartbeat) int {
	room := len(m.apps) + unknownAppsMax
	if !m.bucket.ready || mb.rev != 0 || ab.Running || ab.Epoch != 0 {
		return room
	}
	for _, other := range m.members {
		if other != mb && other.rev == 0 {
			room -= max(len(other.said)-len(m.apps), 0)
		}
	}
	return room
}

func (mb *member) findSaid(name policy.App) (int, bool) {
	return slices.BinarySearchFunc(mb.said, name, func(ab *AppHeartbeat, name policy.App) int { return cmp.Compare(ab.App, name) })
}

// saidAbout is like app.reportBy, but also knows unknown apps. A question can't use it, because a snapshot shares the list.
func (mb *member) saidAbout(name policy.App) AppHeartbeat {
	if i, found := mb.findSaid(name); found {
		return *mb.said[i]
	}
	return AppHeartbeat{}
}

func (m *Machine) setReport(mb *member, ab AppHeartbeat) {
	i, found := mb.findSaid(ab.App)
	empty, a := ab == AppHeartbeat{App: ab.App}, m.appOf[ab.App]
	var said *AppHeartbeat
	if found && ab.About.equal(mb.said[i].About) {
		ab.About = mb.said[i].About // the comparison below sees only the pointers
	}
	switch {
	case found && *mb.said[i] == ab, !found && (empty || a == nil && len(mb.said) >= m.reportsMax(mb, ab)):
		return
	case empty:
		mb.said = slices.Delete(mb.said, i, i+1)
	default:
		said = new(ab)
		sorted.Put(&mb.said, said, func(ab *AppHeartbeat) policy.App { return ab.App })
	}
	if a != nil {
		a.setReport(mb.name, said)
		m.touch(a)
	}
}

// setReport replaces what a node says about the app. nil removes it.
func (a *app) setReport(n node.Name, said *AppHeartbeat) {
	i, found := a.reports.find(n)
	before, after := a.reports[:i], a.reports[i:]
	if found {
		after = after[1:]
	}
	if said == nil {
		a.reports = slices.Concat(before, after)
	} else {
		a.reports, a.reported = slices.Concat(before, reports{{n, said}}, after), max(a.reported, said.Epoch)
		a.sawCopy = a.sawCopy || dependsOnHolder(said.Data)
		if said.Data.Holds {
			a.holderData = said.Data
		}
	}
}

// switchProcess begins to listen to another process of a node.
func (m *Machine) switchProcess(mb *member, b Heartbeat) {
	const formerMax = 8
	if i := slices.Index(mb.former, b.Process); i >= 0 {
		// b.Process was taken for a former process, but it still runs. Don't add mb.process to the
		// former ones: it may still get the node's next session.
		mb.former = slices.Delete(mb.former, i, i+1)
	} else if mb.process != "" && mb.process != b.Process {
		mb.former = appendLimited(mb.former, mb.process, formerMax)
	}
	mb.process, mb.firstHeardAt, mb.count = b.Process, m.now, 0
	mb.known, mb.heartbeat, mb.askAgain, mb.behindAt = false, Heartbeat{Remarks: mb.heartbeat.Remarks, FileSystems: mb.heartbeat.FileSystems}, 0, 0 // see earlierCopy and lastRead
	m.replaceReports(mb, nil)
	m.touchNode(mb)
	if mb == m.self { // tell the new process about this node soon
		m.markChanged()
	} else if !b.Direct {
		m.sendFullTo(mb, false)
	}
}

// fromWrongProcess reports whether a heartbeat comes from the wrong process of a node: from an earlier
// one, or from a second one while the process with the session is up. The process with the session is
// always accepted, even if it was taken for an earlier one.
func (mb *member) fromWrongProcess(b Heartbeat) bool {
	holder := mb.liveSession()
	if holder != nil && holder.Process == b.Process {
		return false
	}
	return slices.Contains(mb.former, b.Process) ||
		holder != nil && b.Process != mb.process && holder.Process == mb.process && mb.isUp()
}

// ignoredProcess counts the ignored heartbeats of one process.
type ignoredProcess struct {
	process policy.Nonce
	n       uint64
	first   Instant
	count   int
}

// aliveMin is how many new heartbeats prove that a process is alive. Fewer may be late ones.
const aliveMin = 3

// provesAlive reports whether to accept an ignored process again, because it keeps sending heartbeats
// while the accepted process is silent. That happens if somebody with the cookie forged a heartbeat of
// the accepted process. Late heartbeats of a dead process would soon stop.
func (m *Machine) provesAlive(mb *member, b Heartbeat) bool {
	r := &mb.ignored
	if r.process == b.Process && b.N == r.n {
		return false // a duplicate
	}
	if r.process != b.Process || b.N < r.n {
		*r = ignoredProcess{process: b.Process, n: b.N, first: m.now, count: 1}
		return false
	}
	r.n = b.N
	r.count++
	long := m.now.Sub(r.first) > m.cfg.Lease.Suspicion()
	if r.count < aliveMin || !long || mb.isUp() {
		return false
	}
	*r = ignoredProcess{}
	return true
}

// nodesWhere returns, sorted by name, the live nodes whose heartbeat about the app passes the filter.
// The boolean says whether to include this node.
func (m *facts) nodesWhere(a *app, here bool, says func(AppHeartbeat) bool) (nodes []node.Name) {
	if here {
		nodes = append(nodes, m.cfg.Self)
	}
	for mb, ab := range m.reporters(a) {
		if says(*ab) {
			nodes = append(nodes, mb.name)
		}
	}
	slices.Sort(nodes)
	return nodes
}

func (m *facts) startedOn(a *app) []node.Name {
	return m.nodesWhere(a, a.started, func(ab AppHeartbeat) bool { return ab.Started })
}
