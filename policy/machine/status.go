package machine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Status is everything that a node tells people and programs. It is a copy that the caller may
// keep.
type Status struct {
	Node    node.Name
	Phase   BeatPhase
	Detour  bool     // this node's usual server can't reach the records, but another one can
	Waiting []string // what this node waits for, in words for people
	Missing []node.Name
	Session policy.Session
	Fence   Instant       // when the apps of Session must be gone; 0 without a session
	Trusted bool          // this node may write to the bucket
	Renewal time.Duration // average time of the latest acknowledged renewals
	Nodes   []NodeStatus
	Apps    []AppStatus

	// CertificatesIgnored counts messages about the death of a node process that this node does not
	// know as live.
	CertificatesIgnored uint64
}

// NodeState is the state of a node as seen by the node that reports it.
type NodeState string

// Node states.
const (
	NodeSyncing NodeState = "syncing"
	NodeUp      NodeState = "up"
	NodeSuspect NodeState = "suspect"
	NodeDown    NodeState = "down"
	NodeLeft    NodeState = "left"
)

// NodeStatus describes one node.
type NodeStatus struct {
	Name    node.Name
	State   NodeState
	Hidden  bool
	Session policy.Session
	Since   int64 // Unix milliseconds
	Version string
	Running []policy.App
}

// AppState is the state of an app in the cluster.
type AppState string

// App states.
const (
	AppStopped     AppState = "stopped"
	AppWaiting     AppState = "waiting"
	AppStarting    AppState = "starting"
	AppRunning     AppState = "running"
	AppStopping    AppState = "stopping"
	AppFailingOver AppState = "failing_over"
	AppFailed      AppState = "failed"
)

// AppStatus describes one app.
type AppStatus struct {
	Name       policy.App
	State      AppState
	Node       node.Name // where it runs
	Epoch      policy.Epoch
	StartKind  policy.StartKind
	From       node.Name
	Since      int64   // Unix milliseconds of the last change
	FailoverAt Instant // when the Timeout ends; 0: no failover is due, or the Timeout is infinity
	Timeout    policy.Timeout
	Groups     [][]node.Name
	StartedOn  []node.Name
	Permitted  map[node.Name]bool // never ranged over in this package: map order is random
	Local      bool
	RunningOn  []node.Name // for a local app
	WaitingFor node.Name
	Next       node.Name // the node that has asked to take the app over
	Error      string
	Cause      Cause
	Verdicts   []Verdict // one per node of the list, in priority order
}

// Status describes what this node knows now.
func (m *Machine) Status() Status { return m.Picture().Status() }

// Status describes what the node knew when the Picture was made.
func (p Picture) Status() Status {
	m := p.m
	s := Status{
		Node: m.cfg.Self, Phase: m.phase(), Detour: m.session.viaOtherServer && m.blind(), Waiting: m.waitingFor(), Missing: m.missing(),
		Session: m.session.id, Fence: m.session.deadline, Trusted: m.mayWrite(), Renewal: m.queue.took,
		CertificatesIgnored: m.certsIgnored,
	}
	s.Nodes = append(s.Nodes, m.selfStatus())
	for _, mb := range m.members {
		if st, known := m.nodeStatus(mb); known {
			s.Nodes = append(s.Nodes, st)
		}
	}
	slices.SortFunc(s.Nodes, func(a, b NodeStatus) int { return strings.Compare(string(a.Name), string(b.Name)) })
	load := m.countWeights()
	for _, a := range m.apps {
		if a.dropped && !m.inUse(a) {
			continue
		}
		if a.dropped && a.run == nil && m.localCopy(a) != "" { // local at nodes that have started with new files
			a = new(*a)
			a.Spec = nil
		}
		st := m.appStatus(a)
		st.Cause, st.Verdicts = m.explain(a, load)
		s.Apps = append(s.Apps, st)
	}
	for i := range s.Nodes {
		s.Nodes[i].Running = runningOn(s.Apps, s.Nodes[i].Name)
	}
	return s
}

func runningOn(apps []AppStatus, n node.Name) []policy.App {
	var out []policy.App
	for _, a := range apps {
		if a.Node == n && (a.State == AppRunning || a.State == AppStopping) || slices.Contains(a.RunningOn, n) {
			out = append(out, a.Name)
		}
	}
	return out
}

// missing lists the nodes for which the barrier still waits.
func (m *Machine) missing() []node.Name {
	if m.life != lifeSyncing {
		return nil
	}
	return append(m.absent(m.cfg.Sync.Mandatory), m.absent(m.cfg.Sync.Optional)...)
}

// waitingFor says what this node waits for.
func (m *Machine) waitingFor() []string {
	var out []string
	for _, n := range m.missing() {
		out = append(out, m.describeAbsent([]node.Name{n}))
	}
	switch b := &m.bucket; {
	case m.life != lifeUp:
	case b.lost != "" && (!b.ready || m.session.id == "" || m.blind()): // a node with a session can go on for a while
		out = append(out, "the store: "+b.lost)
	case !b.ready:
		out = append(out, "the store to answer")
	case b.maybeSetBack:
		out = append(out, "a few seconds: the records were set back to an older state, and an app may still run by a lost one")
	case m.spec.newer && !m.spec.settled():
		out = append(out, "the specification: "+policy.ByNewer)
	case m.self.newer && m.session.id == "":
		out = append(out, "its own lease: "+policy.ByNewer)
	case !m.spec.settled() && m.session.id != "" && m.spec.record() != nil:
		out = append(out, "the nodes that may still use the specification of "+string(m.spec.record().Node))
	case !m.spec.settled() && m.session.id != "":
		out = append(out, "the specification to be stored")
	case !b.trusted:
		out = append(out, "a few seconds, in case an old copy of an app still runs, since these records are new to this node; or for "+strings.Join(m.unheardFirst(), ", ")+" (or --new-cluster)")
	case m.disk.broken || m.stuck():
		out = append(out, noStateFile)
	case m.session.id == "" && m.self.liveCell() != nil && m.self.liveCell().Agent != m.cfg.Agent:
		out = append(out, "the end of the lease that this node had before its restart")
	}
	return out
}

func (m *Machine) selfStatus() NodeStatus {
	s := NodeStatus{
		Name: m.cfg.Self, State: NodeUp, Hidden: m.cfg.Hidden,
		Session: m.session.id, Since: m.cfg.Since, Version: m.cfg.Version,
	}
	if m.life == lifeSyncing {
		s.State = NodeSyncing
	}
	return s
}

// nodeStatus combines a node's heartbeats and its session record. It returns false if there is
// neither. The session is that of the process heard last: if the record still has the session of an
// earlier process, there is none.
func (m *Machine) nodeStatus(mb *member) (NodeStatus, bool) {
	s := NodeStatus{Name: mb.name, State: NodeDown, Hidden: mb.beat.Hidden, Session: mb.beat.Session, Since: mb.beat.Since, Version: mb.beat.Version}
	rec := mb.cell.Node
	if rec != nil && (mb.agent == "" || mb.beat.Session == "" && rec.Agent == mb.agent) {
		s.Session, s.Since = rec.Session, rec.Since
	}
	switch {
	case mb.agent == "" && rec == nil:
		return s, false
	case mb.present() && mb.beat.Phase == BeatSyncing:
		s.State = NodeSyncing
	case mb.present():
		s.State = NodeUp
	case mb.agent != "" && mb.beat.Phase == BeatLeft || rec != nil && rec.State == policy.SessionClosed:
		s.State = NodeLeft
	case mb.newer || rec != nil && !rec.State.Over():
		s.State = NodeSuspect
	}
	return s, true
}

func (m *Machine) appStatus(a *app) AppStatus {
	s := AppStatus{
		Name: a.App, State: AppStopped, Epoch: a.seen, StartKind: policy.StartNormal,
		Permitted: map[node.Name]bool{}, Local: a.Spec == nil, Error: a.failed,
	}
	s.StartedOn = m.startedOn(a)
	if a.Spec == nil {
		m.localStatus(a, &s)
		return s
	}
	s.Timeout, s.Groups = a.Spec.Timeout, a.Spec.Groups
	for _, n := range a.Spec.Nodes() {
		s.Permitted[n] = m.permittedOn(a, n)
	}
	if a.rec != nil {
		s.Epoch, s.Since = a.rec.Owner.Epoch, a.rec.Since
		s.StartKind, s.From = a.rec.StartKind, a.rec.StartFrom
		s.Error = cmp.Or(a.rec.Error, s.Error)
		if next := a.rec.Next; m.live(next) {
			s.Next = next.Node
		}
	}
	s.State = m.appState(a, len(s.StartedOn) > 0)
	s.WaitingFor = a.firstStart.node
	if s.State != AppRunning && m.localCopy(a) != "" {
		s.Error = "waits until its local copy on " + string(m.localCopy(a)) + " is certainly gone"
	}
	switch s.State {
	case AppRunning, AppStarting, AppStopping:
		s.Node = a.rec.Owner.Node
	case AppFailed:
		s.Error = m.failures(a)
	case AppFailingOver:
		if a.Spec.Timeout != policy.Infinite && !m.timeoutOver(a) {
			s.FailoverAt = a.silence.since.Add(a.timeout())
		}
	}
	if a.newer {
		m.newerStatus(a, &s)
	}
	s.Epoch = cmp.Or(m.givenEpoch(a, s.Node), s.Epoch)
	return s
}

// givenEpoch returns the epoch that the instance on node n got at its start; 0: none is known. After
// damage, the record has another epoch.
func (m *Machine) givenEpoch(a *app, n node.Name) policy.Epoch {
	if n == m.cfg.Self && a.run != nil {
		return a.run.epoch
	}
	if mb := m.memberOf[n]; mb != nil && mb.present() && !mb.apps[a.App].Ending {
		return cmp.Or(mb.apps[a.App].Given, mb.apps[a.App].Run)
	}
	return 0
}

// newerStatus describes an app whose record a newer regent wrote, by what the nodes' heartbeats
// say.
func (m *Machine) newerStatus(a *app, s *AppStatus) {
	s.Error = "its record was " + policy.ByNewer
	if a.run != nil {
		s.State, s.Node = AppRunning, m.cfg.Self
	}
	for _, mb := range m.members {
		if ab := mb.apps[a.App]; mb.present() && ab.Run != 0 {
			s.State, s.Node, s.Epoch = AppRunning, mb.name, ab.Run
		}
	}
}

func (m *Machine) localStatus(a *app, s *AppStatus) {
	if a.run != nil && a.run.up {
		s.RunningOn = append(s.RunningOn, m.cfg.Self)
	}
	for _, mb := range m.members {
		if mb.present() && mb.apps[a.App].Running {
			s.RunningOn = append(s.RunningOn, mb.name)
		}
	}
	slices.Sort(s.RunningOn)
	switch {
	case len(s.RunningOn) > 0:
		s.State = AppRunning
	case a.failed != "":
		s.State = AppFailed
	}
}

func (m *Machine) startedOn(a *app) []node.Name {
	var out []node.Name
	if a.started {
		out = append(out, m.cfg.Self)
	}
	for _, mb := range m.members {
		if mb.present() && mb.apps[a.App].Started {
			out = append(out, mb.name)
		}
	}
	slices.Sort(out)
	return out
}

func (m *Machine) permittedOn(a *app, n node.Name) bool {
	if n == m.cfg.Self {
		return a.permitted
	}
	mb := m.memberOf[n]
	return mb == nil || mb.apps[a.App].Unable != StandingDenied
}

// appState derives the state from the record and the heartbeats. It is stored nowhere (B-16).
func (m *Machine) appState(a *app, startedSomewhere bool) AppState {
	rec := a.rec
	switch {
	case rec == nil && startedSomewhere:
		return AppWaiting
	case rec == nil:
		return AppStopped
	case rec.Want == policy.WantStopped && m.live(rec.Owner):
		return AppStopping
	case rec.Want == policy.WantStopped:
		return AppStopped
	case m.live(rec.Owner) && (m.mine(rec.Owner) || m.ownerHeard(a)):
		return m.ownedState(a)
	case !startedSomewhere:
		return AppStopped
	case m.allFailed(a):
		return AppFailed
	case rec.Owner.Empty() || rec.First != policy.FirstNone || m.ended(rec.Owner) && m.timeoutOver(a) && !m.anyCandidate(a):
		return AppWaiting
	}
	return AppFailingOver
}

func (m *Machine) ownedState(a *app) AppState {
	rec := a.rec
	switch {
	case m.mine(rec.Owner) && a.run != nil && a.run.stopping, rec.First != policy.FirstNone:
		return AppStopping
	case rec.Phase == policy.PhaseStarting, m.saysNotRunning(a):
		return AppStarting
	}
	return AppRunning
}

// saysNotRunning reports whether the owner has no live instance: the app has crashed and will start
// again.
func (m *Machine) saysNotRunning(a *app) bool {
	if m.mine(a.rec.Owner) {
		return a.run == nil
	}
	mb := m.memberOf[a.rec.Owner.Node]
	return mb != nil && mb.known && mb.apps[a.App].Run == 0
}

// failures lists every node on which the app failed, with the reason (B-7).
func (m *Machine) failures(a *app) string {
	var out []string
	if a.failed != "" {
		out = append(out, fmt.Sprintf("%s: %s", m.cfg.Self, a.failed))
	}
	for _, mb := range m.members {
		if ab := mb.apps[a.App]; mb.present() && ab.Unable == StandingFailed {
			out = append(out, fmt.Sprintf("%s: %s", mb.name, ab.Error))
		}
	}
	slices.Sort(out)
	return strings.Join(out, "; ")
}

func (m *Machine) anyCandidate(a *app) bool {
	return slices.ContainsFunc(a.Spec.Nodes(), func(n node.Name) bool { return m.candidate(a, n) })
}

// allFailed reports whether the app has failed on every node where it is started.
func (m *Machine) allFailed(a *app) bool {
	some := false
	if a.started {
		some = true
		if a.failed == "" {
			return false
		}
	}
	for _, mb := range m.members {
		if ab := mb.apps[a.App]; mb.present() && ab.Started {
			some = true
			if ab.Unable != StandingFailed || a.startedAgain() {
				return false
			}
		}
	}
	return some
}
