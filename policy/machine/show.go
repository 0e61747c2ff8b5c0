package machine

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/lease"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

// What does a node show? The files show*.go build the status from the facts that the decisions use.
// They run on the type display, which can only ask questions. No decision calls them,
// so a change of the display changes nothing else. tests/arch checks that.

// Status is everything that a node reports. The caller may keep it, but must not change it.
type Status struct {
	Node         node.Name
	Phase        NodePhase
	DoubtsServer bool     // this node's usual server may be unable to reach the records
	Waiting      []string // what this node waits for, as readable text
	WaitFault    fault.Fault
	Missing      []node.Name
	Session      policy.Session
	Fence        Instant       // when the apps of Session must be gone; 0 without a session
	Stall        *status.Stall // nil: the store answers this node's renewals
	Trusted      bool          // this node may write to the bucket
	Renewal      time.Duration // average time of the latest acknowledged renewals
	Nodes        []status.Node
	Apps         []status.App
	Pauses       []status.Pause
	Files        []status.FileProblem
	Instances    []policy.App  // the apps that have processes on this node, also while they start or stop
	Specs        []policy.Spec // the specification in use, without the apps that were loaded at run time
	FirstVoters  []node.Name   // the voters of the cluster's first boot; on an external NATS, its key servers

	// ProofsIgnored counts messages about the death of a node process that this node does not
	// know as live.
	ProofsIgnored uint64
	FailsOver     bool   // this node may be about to start an app in place of another node
	SlowFailovers uint64 // how many failovers to this node were slower than forecast
}

// Document returns the status as "regent status" shows it.
func (s *Status) Document(cluster string, quorum status.Quorum, downVoters []node.Name) status.Document {
	if quorum.Stall = s.Stall; s.Stall != nil { // a leader with a stalled disk still answers questions
		quorum.OK = false
	}
	d := status.Document{Cluster: cluster, Node: s.Node, Quorum: quorum, WaitingFor: s.Missing, Waiting: s.Waiting, Nodes: s.Nodes, Apps: s.Apps}
	d.Files, d.WaitFault = s.Files, s.WaitFault
	d.Paused, d.Pauses = len(s.Pauses) > 0, s.Pauses
	return d.Complete(downVoters)
}

// Status describes what this node knows now.
func (m *Machine) Status() Status {
	return m.displayOf(m.facts).status(&statusCache{})
}

// display builds one status. It has no way to the Machine, so it can only ask questions.
type display struct {
	facts
	told    Heartbeat     // see heartbeats
	renewal time.Duration // see Status.Renewal
	needed  map[*app]*app // see movingDependant; nil until its first use
}

// displayOf takes the machine's facts, or a snapshot of them.
func (m *Machine) displayOf(f facts) *display {
	wall := m.cfg.Wall()
	f.cfg.Wall = func() policy.Time { return wall }
	f.collector = nil
	return &display{facts: f, told: m.heartbeat.told, renewal: m.throttle.took}
}

func (m *display) status(cache *statusCache) Status {
	s := Status{
		Node: m.cfg.Self, Phase: m.phase, DoubtsServer: m.lease.ViaOtherServer() || !m.bucket.ready || m.bucket.lost != "", Waiting: m.waitingFor(), Missing: m.missing(),
		Session: m.lease.Holder(), Fence: m.lease.Deadline().At, Trusted: m.mayWrite(), Renewal: m.renewal,
		Stall: m.lease.Stall(m.now, m.bucket.seq, m.hindrances()), ProofsIgnored: m.proofsIgnored, SlowFailovers: m.slowFailovers,
	}
	if len(s.Waiting) > 0 {
		s.WaitFault = m.waitFault()
	}
	s.Files, s.Specs, s.FirstVoters = m.fileProblems(), m.spec.current.Specs, m.spec.current.FirstServers()
	s.Nodes = append(s.Nodes, m.selfStatus())
	for _, mb := range m.members {
		if st, known := m.nodeStatus(mb); known && !m.isForgotten(mb) {
			s.Nodes = append(s.Nodes, st)
		}
	}
	slices.SortFunc(s.Nodes, func(a, b status.Node) int { return cmp.Compare(a.Name, b.Name) })
	cache.update(m)
	s.Apps, s.Instances, s.FailsOver, s.Pauses = cache.apps, cache.instances, cache.failsOver, m.pauses()
	for i := range s.Nodes {
		s.Nodes[i].Remarks = append(s.Nodes[i].Remarks, m.otherDisks(s.Nodes[i].Name)...)
		s.Nodes[i].Running = cache.running[s.Nodes[i].Name]
		m.showFailures(&s.Nodes[i])
		if o := orderAbout(&m.facts, policy.KeyDrain, s.Nodes[i].Name); o.Is(policy.OrderDrain) {
			s.Nodes[i].Drained, s.Nodes[i].Drain = true, o
		}
	}
	return s
}

func (m *display) showFailures(s *status.Node) {
	rec := m.knownOf(s.Name).value.Node
	if rec == nil {
		return
	}
	s.CalmAt = rec.Failures.CalmAt(m.cfg.Wall(), m.cfg.Calm)
	if s.CalmAt != 0 {
		s.Failures = rec.Failures.Count
	}
}

func (m *display) selfStatus() status.Node {
	s := status.Node{
		Name: m.cfg.Self, State: status.NodeUp, Hidden: m.cfg.Hidden,
		Session: m.lease.Holder(), Since: policy.Time(m.cfg.Since), Version: m.cfg.Version,
		PID: m.cfg.PID, LeaseMS: m.cfg.Lease.TTL.Milliseconds(), BadDisk: m.hasBadDisk(), WardenFails: m.wardenFails,
		Remarks: m.remarks.Shown(), Monitoring: m.monitoring,
	}
	if rec := m.self.liveSession(); rec != nil && rec.Process == m.cfg.Process {
		m.showLease(&s, rec, &m.told)
	}
	switch {
	case m.phase == PhaseSyncing:
		s.State = status.NodeSyncing
	case m.phase != PhaseUp && !m.spec.settled(): // it exits before it has joined
		s.State = status.NodeLeft
	}
	return s
}

// showLease takes the time from the record, by which the other nodes go. The heartbeat only explains it.
func (m *display) showLease(s *status.Node, rec *policy.SessionRecord, b *Heartbeat) {
	s.LeaseMS, s.ShortLeaseMS, s.LeaseReason = rec.Lease().Milliseconds(), time.Duration(b.Short).Milliseconds(), b.WhyLong
	s.ShortIsDefault = b.Unasked
	if rec.Pair == 0 {
		return
	}
	holds := policy.Duration(rec.Lease())
	consider := func(witness *Heartbeat) { // the quickest witness asks first
		if witness.Short > 0 && lease.MayPair(rec, witness.Disk) {
			holds = min(holds, max(rec.Pair, witness.Short))
		}
	}
	consider(&m.told)
	for _, mb := range m.members {
		consider(&mb.heartbeat)
	}
	if s.LeaseMS, s.LeaseReason = time.Duration(holds).Milliseconds(), ""; holds > rec.Pair {
		s.LeaseReason = "its witnesses have a longer lease. Set the same lease on all nodes, and restart them"
	}
}

// nodeStatus combines a node's heartbeats and its session record. It returns false if there is
// neither. The session is that of the process heard last: if the record still has the session of an
// earlier process, there is none.
func (m *display) nodeStatus(mb *member) (status.Node, bool) {
	s := status.Node{
		Name: mb.name, State: status.NodeDown, Hidden: mb.heartbeat.Hidden,
		Session: mb.heartbeat.Session, Since: mb.heartbeat.Since, Version: mb.heartbeat.Version, BadDisk: mb.isUp() && mb.heartbeat.BadDisk,
		WardenFails: mb.isUp() && mb.heartbeat.WardenFails, Remarks: mb.remarks(), Monitoring: mb.heartbeat.Monitoring,
	}
	rec := mb.value.Node
	if rec != nil && (mb.process == "" || mb.heartbeat.Session == "" && rec.Process == mb.process) {
		s.Session, s.Since = rec.Session, rec.Since
	}
	if rec != nil && mb.isUp() && rec.Process == mb.process {
		s.PID = rec.PID
		m.showLease(&s, rec, &mb.heartbeat)
	}
	switch {
	case mb.process == "" && rec == nil:
		return s, false
	case mb.isUp() && mb.heartbeat.Phase == PhaseSyncing:
		s.State = status.NodeSyncing
	case mb.isUp():
		s.State = status.NodeUp
	case mb.process != "" && mb.heartbeat.Phase == PhaseLeft || rec != nil && rec.State == policy.SessionClosed:
		s.State = status.NodeLeft
	case mb.newer || rec != nil && !rec.State.Over():
		s.State = status.NodeSuspect
	}
	if !s.State.Alive() {
		s.Joined, s.Since = s.Since, m.downSince(mb)
	}
	return s, true
}

// downSince returns since when a node that is not up has been silent; 0: unknown. A node that has booted
// later knows only what the session record says.
func (m *display) downSince(mb *member) policy.Time {
	rec := mb.value.Node
	switch {
	case rec != nil && rec.State == policy.SessionClosed && (mb.process == "" || mb.process == rec.Process):
		return rec.Since
	case mb.process != "":
		return mb.silentSince
	case rec != nil && rec.State.Over():
		return rec.Death.At
	}
	return 0
}

// fileProblems compares the files of all nodes that are up.
func (m *display) fileProblems() []status.FileProblem {
	return status.CompareFiles(m.filesReports(), func(n node.Name, key string) bool {
		if name, isApp := strings.CutPrefix(key, "apps."); isApp {
			a := m.findApp(policy.App(name))
			return a != nil && (a.Spec == nil || a.listed(n))
		}
		if mb := m.memberOf[n]; mb != nil {
			return !mb.heartbeat.Hidden
		}
		return !m.cfg.Hidden
	})
}

// pauses lists the pauses that are in force.
func (m *display) pauses() (all []status.Pause) {
	for _, r := range m.orders {
		if r.last.Is(policy.OrderPause) && (r.key.Name == "" || m.findApp(policy.App(r.key.Name)) != nil) {
			all = append(all, status.Pause{Order: r.last, HeldBack: r.held})
		}
	}
	return all
}

// StartOrder returns all apps that must be started before an app, and then the app itself. It names only
// one member of each group.
func (s *Status) StartOrder(name policy.App) (order []policy.App) {
	apps, seen := map[policy.App]status.App{}, map[policy.App]bool{}
	for _, a := range s.Apps {
		apps[a.Name] = a
	}
	var visit func(policy.App)
	visit = func(name policy.App) {
		var needed []policy.App
		for _, member := range append([]policy.App{name}, apps[name].Together...) {
			seen[member], needed = true, append(needed, apps[member].After...)
		}
		for _, other := range needed {
			if !seen[other] {
				visit(other)
			}
		}
		order = append(order, name)
	}
	visit(name)
	return order
}
