package machine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Status is everything that a node reports. The caller may keep it, but must not change it.
type Status struct {
	Node         node.Name
	Phase        NodePhase
	DoubtsServer bool     // this node's usual server may be unable to reach the records
	Waiting      []string // what this node waits for, as readable text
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
	d.Files = s.Files
	d.Paused, d.Pauses = len(s.Pauses) > 0, s.Pauses
	return d.Complete(downVoters)
}

// Status describes what this node knows now.
func (m *Machine) Status() Status {
	apps := make([]*app, len(m.apps))
	for i, a := range m.apps {
		apps[i] = a.clone()
	}
	return m.copyWith(apps).status(&statusCache{})
}

func (m *Machine) status(cache *statusCache) Status {
	s := Status{
		Node: m.cfg.Self, Phase: m.phase, DoubtsServer: m.session.viaOtherServer || !m.bucket.ready || m.bucket.lost != "", Waiting: m.waitingFor(), Missing: m.missing(),
		Session: m.session.id, Fence: m.session.deadline, Trusted: m.mayWrite(), Renewal: m.throttle.took,
		Stall: m.stallStatus(), ProofsIgnored: m.proofsIgnored, SlowFailovers: m.slowFailovers,
	}
	s.Files, s.Specs = m.fileProblems(), m.spec.current.Specs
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
		s.Nodes[i].Running = cache.running[s.Nodes[i].Name]
		if o := orderAbout(m, policy.KeyDrain, s.Nodes[i].Name); o.Is(policy.OrderDrain) {
			s.Nodes[i].Drained, s.Nodes[i].Drain = true, o
		}
	}
	return s
}

// describe returns the status of an app, without what addGroups adds. It returns nil if the status leaves the app out.
func (m *Machine) describe(a *app, load weights) *status.App {
	if a.dropped && !a.awaitsApply && !m.inUse(a) {
		return nil
	}
	if a.dropped && a.run == nil && m.localCopy(a) != "" { // nodes that booted with new files run it as a local app
		a = new(*a)
		a.Spec = nil
	}
	st := m.appStatus(a)
	st.Cause, st.Candidates = m.explain(a, load)
	m.addCrashes(a, &st)
	m.addBlocked(a, &st)
	m.showReadiness(a, &st)
	m.showStuck(a, &st)
	m.addAfter(a, &st)
	m.showUnclean(a, &st)
	m.addSince(a, &st)
	st.PID = m.pidOn(a, st.Node)
	a.showAwaitsApply(&st)
	m.addOrders(a, &st)
	st.Wanted, st.Ended, st.BlocksDrain = m.isWanted(a, &st), m.hasEndedByItself(a, &st), m.drainObstacles(a)
	return &st
}

// waitingFor says what this node waits for. Each text continues the words "waits for".
func (m *Machine) waitingFor() []string {
	out := m.describeAbsent(m.missing())
	switch b := &m.bucket; {
	case m.phase != PhaseUp:
	case b.lost != "" && (!b.ready || m.session.id == "" || m.cannotReadStore()): // a node with a session can work without the mirror for a while
		out = append(out, status.WaitsForStore+": "+b.lost)
	case !b.ready:
		out = append(out, status.WaitsForStore+" to answer")
	case b.maybeSetBack:
		out = append(out, "a few seconds: the records were set back to an older state, and an old copy of an app may still run")
	case m.spec.newer:
		out = append(out, "the specification: "+policy.ByNewer)
	case m.self.newer && m.session.id == "":
		out = append(out, "its own lease: "+policy.ByNewer)
	case !m.spec.settled() && m.session.id != "" && m.spec.stored() != nil:
		out = append(out, "the nodes that may still use the specification of "+string(m.spec.stored().Node))
	case !m.spec.settled() && m.session.id != "":
		out = append(out, "the specification to be stored")
	case !b.trusted:
		out = append(out, m.describeNewBucketWait())
	case m.disk.broken || m.diskStuck():
		out = append(out, noStateFile)
	case m.session.id == "" && m.self.liveSession() != nil && m.self.liveSession().Process != m.cfg.Process:
		out = append(out, "the end of the lease that this node had before its restart")
	}
	return out
}

func (m *Machine) describeNewBucketWait() string {
	text := "a few seconds, in case an old copy of an app still runs: these records are new to this node"
	if doubts := m.firstBootDoubts(); len(doubts) > 0 {
		text += " (" + strings.Join(doubts, ", ") + ")"
	}
	if !m.bucket.notFirst {
		text += ". If no other node runs, --new-cluster skips this wait"
	}
	return text
}

func (m *Machine) selfStatus() status.Node {
	s := status.Node{
		Name: m.cfg.Self, State: status.NodeUp, Hidden: m.cfg.Hidden,
		Session: m.session.id, Since: policy.Time(m.cfg.Since), Version: m.cfg.Version,
		PID: m.cfg.PID, LeaseMS: m.cfg.Lease.TTL.Milliseconds(), BadDisk: m.hasBadDisk(),
	}
	if m.phase == PhaseSyncing {
		s.State = status.NodeSyncing
	}
	return s
}

// nodeStatus combines a node's heartbeats and its session record. It returns false if there is
// neither. The session is that of the process heard last: if the record still has the session of an
// earlier process, there is none.
func (m *Machine) nodeStatus(mb *member) (status.Node, bool) {
	s := status.Node{
		Name: mb.name, State: status.NodeDown, Hidden: mb.heartbeat.Hidden,
		Session: mb.heartbeat.Session, Since: mb.heartbeat.Since, Version: mb.heartbeat.Version, BadDisk: mb.isUp() && mb.heartbeat.BadDisk,
	}
	rec := mb.value.Node
	if rec != nil && (mb.process == "" || mb.heartbeat.Session == "" && rec.Process == mb.process) {
		s.Session, s.Since = rec.Session, rec.Since
	}
	if rec != nil && mb.isUp() && rec.Process == mb.process {
		s.PID, s.LeaseMS = rec.PID, rec.Lease().Milliseconds()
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

func (m *Machine) appStatus(a *app) status.App {
	s := status.App{
		Name: a.App, State: status.AppStopped, Epoch: a.seen, StartType: policy.StartNormal,
		Permitted: map[node.Name]bool{}, Error: a.failed,
	}
	s.StartedOn = m.startedOn(a)
	if a.Spec == nil {
		s.RunningOn = m.nodesWhere(a, a.run != nil && a.run.up, func(ab AppHeartbeat) bool { return ab.Running })
		if len(s.RunningOn) > 0 {
			s.State, s.DownOn = status.AppRunning, m.lackingLocalCopy(a, s.RunningOn)
		} else if a.failed != "" {
			s.State = status.AppFailed
		}
		return s
	}
	s.Nodes = a.Spec.Groups
	if a.Spec.Timeout != policy.Infinite {
		s.TimeoutMS = new(a.timeout().Milliseconds())
	}
	for _, n := range a.Spec.Nodes() {
		s.Permitted[n] = m.permittedOn(a, n)
	}
	if a.rec != nil {
		s.Epoch, s.Since = a.rec.Owner.Epoch, a.rec.Since
		if s.StartType = a.rec.StartType; s.StartType != policy.StartNormal { // see noteOrigin
			s.From = a.rec.StartFrom
		}
		s.Error = cmp.Or(a.rec.Error, s.Error)
		if next := a.rec.Next; m.live(next) {
			s.Next = next.Node
		}
	}
	s.State = m.appState(a, len(s.StartedOn) > 0)
	if s.State == status.AppStopped && m.phase == PhaseSyncing && a.Start && !a.isStopped() {
		s.State = status.AppWaiting // --start takes effect when the barrier opens
	}
	s.WaitingFor = a.firstStart.node
	if s.State != status.AppRunning && m.localCopy(a) != "" {
		s.Error = status.WaitsForLocalCopy(m.localCopy(a))
	}
	switch s.State {
	case status.AppRunning, status.AppStarting, status.AppStopping:
		s.Node = a.rec.Owner.Node
	case status.AppFailed:
		s.Error = m.failures(a)
	case status.AppFailingOver:
		if a.Spec.Timeout != policy.Infinite && !m.timeoutOver(a) {
			s.FailoverAt = policy.Time(int64(m.cfg.Wall()) + a.silence.since.Add(a.timeout()).Sub(m.now).Milliseconds())
		}
	}
	if a.newer {
		m.newerStatus(a, &s)
	}
	s.Epoch = cmp.Or(m.givenEpoch(a, s.Node), s.Epoch)
	return s
}

// lackingLocalCopy returns the nodes that are up and should run a local app, but don't.
func (m *Machine) lackingLocalCopy(a *app, runningOn []node.Name) []node.Name {
	wanted := func(ab AppHeartbeat) bool { return ab.Started || ab.Crashes.Down && ab.Crashes.Last.Status != 0 }
	here := wanted(AppHeartbeat{Started: a.started, Crashes: CrashReport{Last: a.crashes.last, Down: a.crashes.down}})
	return slices.DeleteFunc(m.nodesWhere(a, here, wanted), func(n node.Name) bool {
		return slices.Contains(runningOn, n) || !m.permittedOn(a, n) || m.isDrained(n)
	})
}

// pidOn returns the process of the app's instance on node n; 0: unknown.
func (m *Machine) pidOn(a *app, n node.Name) int {
	if n == m.cfg.Self && a.run != nil {
		return a.run.pid
	}
	return m.reportOf(a, n).PID
}

// givenEpoch returns the epoch that the instance on node n got at its start, or 0 if that is unknown. The
// app's record has a higher epoch if it was repaired while the instance ran.
func (m *Machine) givenEpoch(a *app, n node.Name) policy.Epoch {
	if n == m.cfg.Self && a.run != nil {
		return a.run.epoch
	}
	if ab := a.reportBy(n); m.memberOf[n].isUp() && !ab.Ending {
		return cmp.Or(ab.Given, ab.Run)
	}
	return 0
}

// newerStatus describes an app whose record a newer regent wrote, by what the nodes' heartbeats
// say.
func (m *Machine) newerStatus(a *app, s *status.App) {
	s.Error = "its record was " + policy.ByNewer
	if a.run != nil {
		s.State, s.Node = status.AppRunning, m.cfg.Self
	}
	for mb, ab := range m.reporters(a) {
		if mb.isUp() && ab.Run != 0 {
			s.State, s.Node, s.Epoch = status.AppRunning, mb.name, ab.Run
		}
	}
}

// nodesWhere returns, sorted by name, the live nodes whose heartbeat about the app passes the filter.
// The boolean says whether to include this node.
func (m *Machine) nodesWhere(a *app, here bool, says func(AppHeartbeat) bool) (nodes []node.Name) {
	if here {
		nodes = append(nodes, m.cfg.Self)
	}
	for mb, ab := range m.reporters(a) {
		if mb.isUp() && says(*ab) {
			nodes = append(nodes, mb.name)
		}
	}
	slices.Sort(nodes)
	return nodes
}

func (m *Machine) startedOn(a *app) []node.Name {
	return m.nodesWhere(a, a.started, func(ab AppHeartbeat) bool { return ab.Started })
}

// allFailed reports whether the app has failed on every node where it is started.
func (m *Machine) allFailed(a *app) bool {
	return !slices.ContainsFunc(m.startedOn(a), func(n node.Name) bool {
		return !m.failedOn(a, n) || n != m.cfg.Self && a.startedAgain()
	})
}

// failures lists every node on which the app failed, with the reason.
func (m *Machine) failures(a *app) string {
	var out []string
	if a.failed != "" {
		out = append(out, fmt.Sprintf("%s: %s", m.cfg.Self, a.failed))
	}
	for mb, ab := range m.reporters(a) {
		if mb.isUp() && ab.Unable == status.StandingFailed {
			out = append(out, fmt.Sprintf("%s: %s", mb.name, ab.Error))
		}
	}
	slices.Sort(out)
	return strings.Join(out, "; ")
}

// appState derives the state from the record and the heartbeats. The state is never stored.
func (m *Machine) appState(a *app, startedSomewhere bool) status.AppState {
	rec := a.rec
	switch {
	case rec == nil && startedSomewhere:
		return status.AppWaiting
	case rec == nil:
		return status.AppStopped
	case rec.Want == policy.WantStopped && m.live(rec.Owner):
		return status.AppStopping
	case rec.Want == policy.WantStopped:
		return status.AppStopped
	case m.liveOwner(a) != "":
		return m.ownedState(a)
	case !startedSomewhere:
		return status.AppStopped
	case m.allFailed(a) && !m.live(rec.Owner): // a silent owner may still run the app
		return status.AppFailed
	case rec.Owner.Empty() || a.startedAgain() || m.ended(rec.Owner) && m.timeoutOver(a) && !m.anyCandidate(a):
		return status.AppWaiting
	}
	return status.AppFailingOver
}

func (m *Machine) ownedState(a *app) status.AppState {
	mine, owner := m.owns(a), m.member(a.rec.Owner.Node)
	crashed := mine && a.run == nil || !mine && owner.known && a.reportBy(owner.name).Run == 0 // the app will start again
	switch {
	case m.isStoppingOn(a, a.rec.Owner.Node), a.startedAgain():
		return status.AppStopping
	case crashed && a.rec.Phase == policy.PhaseRunning && m.live(a.rec.Next): // it has stopped, and the owner is about to release it
		return status.AppStopping
	case a.rec.Phase == policy.PhaseStarting, crashed:
		return status.AppStarting
	}
	return status.AppRunning
}
