package machine

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Each node publishes a Heartbeat on the subject regent.CLUSTER.hb.NODE, every Lease.Heartbeat and at
// once after a change (decideHeartbeat). Every other node reads it (Heard.apply), to learn which nodes
// are up and can run an app. Package bus/proc reads heartbeats too (System.Heard), to report nodes as up
// or down. A heartbeat gives no right to run an app: only the records do.

// Heartbeat is what a node says about itself. It travels as JSON, with the version "v" in front:
//
//	{"v":1,"node":"node1@lxw","agent":"5f0c…","session":"9d2e…","n":17,"phase":"up","full":true,
//	 "apps":[{"app":"myapp","started":true,"type":"permanent","epoch":12}],"bucket":"…","vouches":true}
//
// New versions may add fields, but never change the meaning of one.
type Heartbeat struct {
	Node    node.Name      `json:"node"`
	Process policy.Nonce   `json:"agent"` // ID of the node's process; new after each restart
	Session policy.Session `json:"session,omitempty"`
	N       uint64         `json:"n"` // counts the heartbeats of this process
	Phase   NodePhase      `json:"phase"`
	Hidden  bool           `json:"hidden,omitempty"`
	Full    bool           `json:"full,omitempty"` // false: the fields below are left out, and have not changed

	Digest   string          `json:"digest,omitempty"` // hash of what all nodes must agree on
	Files    string          `json:"files,omitempty"`  // Digest computed from the node's own files, if that differs
	Spec     policy.Revision `json:"spec,omitempty"`   // revision of the specification that the node uses
	Version  string          `json:"version,omitempty"`
	Since    policy.Time     `json:"since,omitempty"`    // when the process started; only for display
	Apps     []AppHeartbeat  `json:"apps,omitempty"`     // sorted by name
	Identity policy.Identity `json:"bucket,omitempty"`   // the bucket that the node sees
	Memory   bool            `json:"memory,omitempty"`   // the node has the identity of a bucket on disk
	Vouches  bool            `json:"vouches,omitempty"`  // the node trusts this bucket, so others may too
	Together bool            `json:"together,omitempty"` // the node knows Spec.Together; older versions don't
	Orders   bool            `json:"orders,omitempty"`   // the node follows a policy.Order; older versions don't
	Waiting  []string        `json:"waiting,omitempty"`  // what the node waits for; only for display
	BadDisk  bool            `json:"bad_disk,omitempty"` // the node can't write its state file; only for display
	Seq      policy.Revision `json:"seq,omitempty"`      // the node's mirror is complete up to this revision
	Config   *policy.Files   `json:"config,omitempty"`   // only for display
	Heard    []Echo          `json:"heard,omitempty"`    // only while the node runs a distributed app
}

// AppHeartbeat is what a node says about one app. An app is left out if there is nothing to say.
type AppHeartbeat struct {
	App     policy.App         `json:"app"`
	Started bool               `json:"started,omitempty"`
	Type    policy.RestartType `json:"type,omitempty"`
	Unable  status.Standing    `json:"unable,omitempty"`  // why the node can't run the app, even after a start command
	Retry   bool               `json:"retry,omitempty"`   // the pause after a failed start is over
	Error   string             `json:"error,omitempty"`   // why the start failed
	Running bool               `json:"running,omitempty"` // only for a local app
	Epoch   policy.Epoch       `json:"epoch,omitempty"`   // the highest epoch that the node remembers
	Run     policy.Epoch       `json:"run,omitempty"`     // epoch of the latest claim, while the node has a live instance
	Given   policy.Epoch       `json:"given,omitempty"`   // the epoch that the instance got at its start, if it differs from Run
	Ending  bool               `json:"ending,omitempty"`  // the node is stopping the instance
	Stuck   int                `json:"stuck,omitempty"`   // a process of the app that survives SIGKILL
	Began   policy.Time        `json:"began,omitempty"`   // when the live instance began to start; only for display
	PID     int                `json:"pid,omitempty"`     // the process of the live instance; only for display

	Crashes  CrashReport     `json:"crashes,omitzero"`
	Failback status.Failback `json:"failback,omitzero"` // the node waits before it asks for the app
	Unready  bool            `json:"unready,omitempty"` // an instance is alive, but its start is not complete
	policy.Condition
}

// Echo identifies the latest heartbeat that the sender has received from another node's process.
type Echo struct {
	Process policy.Nonce `json:"agent"`
	N       uint64       `json:"n"`
}

// EchoesMax bounds the echoes of one heartbeat.
const EchoesMax = 256

// NodePhase says how far a node process is between its start and its exit.
type NodePhase string

// Phases of a node.
const (
	PhaseSyncing NodePhase = "syncing" // waiting for other nodes at boot
	PhaseUp      NodePhase = "up"
	PhaseClosing NodePhase = "closing" // stopping its apps
	PhaseLeft    NodePhase = "left"    // sent in the node's last heartbeat
)

// heartbeatTimer says when the next heartbeat is due, and whether it is a full one.
type heartbeatTimer struct {
	changed         bool    // something in the full heartbeat has changed
	cannotReadStore bool    // what cannotReadStore returned last
	backlogEnds     Instant // when the backlog of the rate limit is zero again
	due             Instant
	fullDue         Instant
	n               uint64
}

// fullEvery is how often a node sends a full heartbeat if nothing changes.
const fullEvery = 2 * time.Second

// A node sends a change at once, in a full heartbeat, but limits the rate of those. Each one adds time
// to a backlog, more for more apps. The backlog shrinks as time passes. While it is above backlogMax,
// changes wait and are then sent together.
const (
	backlogPerApp  = 100 * time.Microsecond
	backlogStepMax = 100 * time.Millisecond
	backlogMax     = time.Second
)

func (b *heartbeatTimer) wake() Instant {
	if b.changed {
		return min(b.due, b.backlogEnds.Add(-backlogMax))
	}
	return b.due
}

func (m *Machine) decideHeartbeat() {
	if m.phase == PhaseLeft {
		return
	}
	b := &m.heartbeat
	if cannotReadStore := m.cannotReadStore(); cannotReadStore != b.cannotReadStore {
		b.cannotReadStore, b.changed = cannotReadStore, true
	}
	if m.now < b.wake() {
		return
	}
	full := b.changed || m.now >= b.fullDue
	if b.changed {
		b.backlogEnds = max(b.backlogEnds, m.now).Add(min(time.Duration(len(m.apps))*backlogPerApp, backlogStepMax))
	}
	m.sendHeartbeat(full)
	b.changed = false
	b.due = m.now.Add(m.cfg.Lease.Heartbeat)
	if full {
		b.fullDue = m.now.Add(fullEvery)
	}
}

func (m *Machine) sendHeartbeat(full bool) {
	m.heartbeat.n++
	b := Heartbeat{
		Node: m.cfg.Self, Process: m.cfg.Process, Session: m.session.id, N: m.heartbeat.n,
		Phase: m.phase, Hidden: m.cfg.Hidden, Full: full,
	}
	if full {
		b.Digest, b.Spec, b.Version, b.Since = m.spec.current.Digest, m.spec.adopted, m.cfg.Version, policy.Time(m.cfg.Since)
		b.Identity, b.Memory, b.Vouches = m.bucket.identity, m.disk.remembers(), m.mayWrite()
		if m.spec.files != m.spec.current.Digest {
			b.Files = m.spec.files
		}
		b.Apps, b.Config = m.appHeartbeats(), m.filesReport()
		b.Waiting, b.BadDisk, b.Together, b.Orders = m.waitingFor(), m.hasBadDisk(), true, true
		b.Seq, b.Heard = m.bucket.seq, m.echoes(b.Apps)
	}
	m.do(SendHeartbeat{Heartbeat: b})
}

func (m *Machine) appHeartbeats() []AppHeartbeat {
	var out []AppHeartbeat
	for _, a := range m.apps {
		ab := AppHeartbeat{App: a.App, Started: a.started, Retry: a.failed != "" && a.retries, Epoch: a.seen}
		// Say why this node can't run the app only if the app is defined here or lists this node. A node
		// with a broken disk always says why, because its copy of the app's node list may be outdated.
		if a.Defined || a.listed(m.cfg.Self) || m.lacksDisk(a) {
			ab.Unable, ab.Error = m.groupObstacle(a)
		}
		ab.Running = a.Spec == nil && a.run != nil && (a.run.up || !a.started || a.pending != nil)
		ab.Unready, ab.Condition = a.readiness()
		ab.Ending = m.isStoppingOn(a, m.cfg.Self)
		if a.Spec != nil && a.run != nil {
			ab.Run = a.run.claimed
			if a.run.epoch != ab.Run {
				ab.Given = a.run.epoch
			}
		}
		ab.Stuck = a.stuckPID()
		if a.run != nil {
			ab.Began, ab.PID = a.run.beganWall, a.run.pid
		}
		ab.Crashes, ab.Failback = m.crashReport(a), a.failback
		if ab == (AppHeartbeat{App: a.App}) {
			continue
		}
		if a.started {
			ab.Type = a.restartType
		}
		out = append(out, ab)
	}
	return out
}

// echoes lists the latest heartbeat received from each live node. Receivers use the list to tell that
// this node's heartbeat is recent (see provesSecondInstance). It is empty unless this node runs a
// distributed app.
func (m *Machine) echoes(apps []AppHeartbeat) []Echo {
	if !slices.ContainsFunc(apps, func(ab AppHeartbeat) bool { return ab.Run != 0 }) {
		return nil
	}
	var out []Echo
	for _, mb := range m.members {
		if mb.isUp() && len(out) < EchoesMax {
			out = append(out, Echo{Process: mb.process, N: mb.heartbeat.N})
		}
	}
	return out
}

// heard is what this node knows from the heartbeats of another node.
type heard struct {
	process      policy.Nonce   // the process whose heartbeats are accepted now
	former       []policy.Nonce // earlier processes: their late heartbeats are ignored
	ignored      ignoredProcess
	heartbeat    Heartbeat // the latest heartbeat, with the details of the latest full one
	apps         map[policy.App]AppHeartbeat
	known        bool // a full heartbeat has arrived from the current process
	count        int  // heartbeats received from the current process
	firstHeardAt Instant
	lastHeardAt  Instant
	silentSince  policy.Time // lastHeardAt by the wall clock; valid while the node is not up
	lastFullAt   Instant
}

func (in Heard) apply(m *Machine) {
	b := in.Heartbeat
	if b.Process == m.cfg.Process || b.Node == "" || b.Process == "" {
		return
	}
	mb := m.member(b.Node)
	old := b.Process == mb.process && b.N <= mb.heartbeat.N
	if (old || mb.fromWrongProcess(b)) && !m.provesAlive(mb, b) {
		return
	}
	if b.Process != mb.process || old {
		m.switchProcess(mb, b)
	}
	if mb.suspected || mb.heartbeat.Session != b.Session || mb.heartbeat.Phase != b.Phase || mb == m.self {
		m.markDirty()
	}
	mb.suspected, mb.otherCookie = false, false
	mb.lastHeardAt = m.now
	if b.Phase == PhaseLeft {
		mb.silentSince = m.cfg.Wall()
	}
	mb.count++
	mb.heartbeat.Session, mb.heartbeat.N, mb.heartbeat.Phase, mb.heartbeat.Hidden = b.Session, b.N, b.Phase, b.Hidden
	if b.Full {
		m.learnDetails(mb, b)
		m.checkInstances(mb, &b)
	}
}

// learnDetails stores a full heartbeat. The machine decides again only if the heartbeat has news.
func (m *Machine) learnDetails(mb *member, b Heartbeat) {
	old := &mb.heartbeat
	if !mb.known || !slices.Equal(old.Apps, b.Apps) || old.Identity != b.Identity || old.Vouches != b.Vouches ||
		old.Spec != b.Spec || old.Digest != b.Digest || !old.Config.Equal(b.Config) {
		mb.apps = make(map[policy.App]AppHeartbeat, len(b.Apps))
		for _, ab := range b.Apps {
			mb.apps[ab.App] = ab
			if a := m.appOf[ab.App]; a != nil {
				a.reported = max(a.reported, ab.Epoch)
			}
		}
		m.markDirty()
	}
	if len(m.orderCalls) > 0 { // they wait for b.Seq
		m.markDirty()
	}
	mb.heartbeat, mb.known, mb.lastFullAt = b, true, m.now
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
	mb.known, mb.apps, mb.heartbeat = false, nil, Heartbeat{}
	m.markChanged() // tell the new process about this node soon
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
