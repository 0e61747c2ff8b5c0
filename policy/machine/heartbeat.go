package machine

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/machine/internal/lease"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

// Each node publishes a Heartbeat on the subject regent.CLUSTER.hb.NODE, every Lease.Heartbeat and at
// once after a change (decideHeartbeat). Every other node reads it (heard.go), to learn which nodes
// are up and can run an app. Package bus/proc reads heartbeats too (System.Heard), to report nodes as up
// or down. A heartbeat gives no right to run an app: only the records do.
//
// Most heartbeats are brief: they only name the edition of the node's details. A heartbeat with a new edition has the
// apps that have changed. A full heartbeat has all apps. It goes only to a node that is new, or has missed an edition.

// Heartbeat is what a node says about itself. It travels as JSON, with the version "v" in front:
//
//	{"v":1,"node":"node1@lxw","agent":"5f0c…","session":"9d2e…","n":17,"phase":"up","edition":4,"full":true,
//	 "apps":[{"app":"myapp","started":true,"type":"permanent","epoch":12}],"bucket":"…","vouches":true}
//
// New versions may add fields, but never change the meaning of one.
type Heartbeat struct {
	Node    node.Name       `json:"node"`
	Process policy.Nonce    `json:"agent"` // ID of the node's process; new after each restart
	Session policy.Session  `json:"session,omitempty"`
	N       uint64          `json:"n"` // counts the heartbeats of this process
	Phase   NodePhase       `json:"phase"`
	Hidden  bool            `json:"hidden,omitempty"`
	Edition uint64          `json:"edition,omitempty"` // counts the changes of the details
	Seq     policy.Revision `json:"seq,omitempty"`     // the node's mirror is complete up to this revision

	Full    bool `json:"full,omitempty"`    // the heartbeat has all details
	Changes bool `json:"changes,omitempty"` // like Full, but without the apps and the Config that are as in the previous edition
	Direct  bool `json:"direct,omitempty"`  // it goes only to some nodes
	Asks    bool `json:"asks,omitempty"`    // the sender wants a full heartbeat in return

	// The details.
	Capability Capability      `json:"capability,omitempty"`
	Digest     string          `json:"digest,omitempty"` // hash of what all nodes must agree on
	Files      string          `json:"files,omitempty"`  // Digest computed from the node's own files, if that differs
	Spec       policy.Revision `json:"spec,omitempty"`   // revision of the specification that the node uses
	Version    string          `json:"version,omitempty"`
	Since      policy.Time     `json:"since,omitempty"`    // when the process started; only for display
	Apps       []AppHeartbeat  `json:"apps,omitempty"`     // sorted by name
	Identity   policy.Identity `json:"bucket,omitempty"`   // the bucket that the node sees
	Memory     bool            `json:"memory,omitempty"`   // the node has the identity of a bucket on disk
	Vouches    bool            `json:"vouches,omitempty"`  // the node trusts this bucket, so others may too
	Disk       policy.DiskID   `json:"disk,omitempty"`     // the node answers pulses under this ID
	CopyOf     policy.DiskID   `json:"copy_of,omitempty"`  // see Config.CopyOf
	Overdue    bool            `json:"overdue,omitempty"`  // the node has sent a pulse within the last lease
	Answers    bool            `json:"answers,omitempty"`  // the node has answered a pulse within the last lease
	Waiting    []string        `json:"waiting,omitempty"`  // what the node waits for; only for display
	BadDisk    bool            `json:"bad_disk,omitempty"` // the node can't write its state file; only for display
	Held       []HeldMove      `json:"held,omitempty"`     // only for display
	Config     *policy.Files   `json:"config,omitempty"`   // for display, and for missed.go
	Heard      []Echo          `json:"heard,omitempty"`    // only while the node runs a distributed app

	WardenFails bool              `json:"warden_fails,omitempty"` // only for display
	Monitoring  status.Monitoring `json:"monitoring,omitzero"`    // the same
	Remarks     status.Remarks    `json:"remarks,omitempty"`
	FileSystems []FileSystem      `json:"file_systems,omitempty"`

	Rest    lease.Consent   `json:"rest,omitempty"`     // "yes" lets other nodes replace renewals by pulses
	Short   policy.Duration `json:"short,omitempty"`    // the short lease in the node's files
	WhyLong string          `json:"why_long,omitempty"` // why that lease does not hold; only for display
	Unasked bool            `json:"unasked,omitempty"`  // that lease is only the default; only for display
}

// Brief returns the heartbeat without its details.
func (b Heartbeat) Brief() Heartbeat {
	return Heartbeat{Node: b.Node, Process: b.Process, Session: b.Session, N: b.N, Phase: b.Phase, Hidden: b.Hidden, Edition: b.Edition, Seq: b.Seq}
}

// AppHeartbeat is what a node says about one app. A full heartbeat leaves an app out if there is nothing
// to say. Among changes, such an app has only its name.
type AppHeartbeat struct {
	App     policy.App         `json:"app"`
	Started bool               `json:"started,omitempty"`
	Type    policy.RestartType `json:"type,omitempty"`
	Unable  status.Standing    `json:"unable,omitempty"`  // why the node can't run the app, even after a start command
	Retry   bool               `json:"retry,omitempty"`   // the pause after a failed start is over
	Lacks   bool               `json:"lacks,omitempty"`   // this very app lacks something for its start; Unable may be about another member
	Error   string             `json:"error,omitempty"`   // why the start failed
	Fault   fault.Fault        `json:"fault,omitempty"`   // the cause behind Error
	Running bool               `json:"running,omitempty"` // only for a local app
	Epoch   policy.Epoch       `json:"epoch,omitempty"`   // the highest epoch that the node remembers
	Run     policy.Epoch       `json:"run,omitempty"`     // epoch of the latest claim, while the node has a live instance
	Given   policy.Epoch       `json:"given,omitempty"`   // the epoch that the instance got at its start, if it differs from Run
	Ending  bool               `json:"ending,omitempty"`  // the node is stopping the instance, or has frozen it
	Frozen  bool               `json:"frozen,omitempty"`
	Stuck   int                `json:"stuck,omitempty"` // a process of the app that survives SIGKILL
	Began   policy.Time        `json:"began,omitempty"` // when the live instance began to start; only for display
	PID     int                `json:"pid,omitempty"`   // the process of the live instance; only for display

	Crashes  CrashReport     `json:"crashes,omitzero"`
	Failback status.Failback `json:"failback,omitzero"`  // the node waits before it asks for the app
	Returned bool            `json:"returned,omitempty"` // see hasReturned
	Stalled  bool            `json:"stalled,omitempty"`  // see takeover.stalled
	Unready  bool            `json:"unready,omitempty"`  // an instance is alive, but its start is not complete
	Reach    policy.Reach    `json:"reach,omitzero"`
	Data     appdata.Report  `json:"data,omitzero"`
	Survival status.Survival `json:"survives,omitzero"`
	Idle     bool            `json:"idle,omitempty"` // the instance runs no program; see apart.go
	Setback  Setback         `json:"setback,omitzero"`
	Differs  bool            `json:"differs,omitempty"` // see SettingsCompared

	PassedOver bool `json:"passed_over,omitempty"` // see passover.go

	Round     appdata.Round `json:"round,omitzero"`       // the node is about to give the group away
	LosesData bool          `json:"loses_data,omitempty"` // the node asks for the group, and need not wait for a copy
	Rechecks  bool          `json:"rechecks,omitempty"`   // see awaitsRecheck

	policy.Condition
	About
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

// heartbeats is what this node has told the others, and what it must tell them next.
type heartbeats struct {
	changed         bool    // the others must get a heartbeat at once
	cannotReadStore bool    // what cannotReadStore returned last
	backlogEnds     Instant // when the backlog of the rate limit is zero again
	due             Instant
	fullDue         Instant // for the nodes that can't ask
	n               uint64
	allEpochs       bool // the heartbeats name the epochs of all apps: see isAmongFirst. All nodes do so if the store went back

	told   Heartbeat   // the details of the present edition. Each app has its own part
	untold []*app      // their part may have changed
	to     []node.Name // these nodes get a full heartbeat
	asked  []node.Name // these nodes get a full heartbeat that asks for theirs
}

// fullEvery is how often a node sends a full heartbeat to nodes that can't ask for one: those with a lease whose
// heartbeats don't arrive here.
const fullEvery = 2 * time.Second

// A node sends a change at once, but limits the rate of such heartbeats. Each one adds time to a backlog, more in a
// large cluster. The backlog shrinks as time passes. While it is above backlogMax, changes wait and are then sent together.
const (
	backlogPerApp  = 100 * time.Microsecond
	backlogStepMax = 100 * time.Millisecond
	backlogMax     = time.Second
)

func (b *heartbeats) urgent() bool { return b.changed || len(b.to)+len(b.asked) > 0 }

func (b *heartbeats) wake() Instant {
	if b.urgent() {
		return min(b.due, b.backlogEnds.Add(-backlogMax))
	}
	return b.due
}

// sendFullTo sends a full heartbeat to one node soon. If ask is set, that node answers with its own.
func (m *Machine) sendFullTo(mb *member, ask bool) {
	b := &m.heartbeat
	isIt := func(n node.Name) bool { return n == mb.name }
	ask = ask || slices.ContainsFunc(b.asked, isIt)
	b.to, b.asked = slices.DeleteFunc(b.to, isIt), slices.DeleteFunc(b.asked, isIt)
	if ask {
		b.asked = append(b.asked, mb.name)
	} else {
		b.to = append(b.to, mb.name)
	}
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
	if b.urgent() {
		b.backlogEnds = max(b.backlogEnds, m.now).Add(min(time.Duration(len(m.apps))*backlogPerApp, backlogStepMax))
	}
	if b.changed || m.now >= b.due {
		m.sendHeartbeat()
	}
	m.sendDirect(b.to, false)
	m.sendDirect(b.asked, true)
	b.to, b.asked = nil, nil
}

// sendHeartbeat sends a heartbeat to all nodes. If the details have changed, it begins a new edition.
func (m *Machine) sendHeartbeat() {
	b := &m.heartbeat
	m.keepComparisonOfFiles()
	first, details, apps := b.told.Edition == 0, m.details(), m.changedApps()
	news := first || len(apps) > 0 || !reflect.DeepEqual(details, b.told)
	sameConfig := details.Config.Equal(b.told.Config)
	if news {
		b.told = details
		b.told.Edition++
	}
	out := Heartbeat{Edition: b.told.Edition}
	if m.now >= b.fullDue {
		b.fullDue = m.now.Add(fullEvery)
		for _, mb := range m.members {
			if !mb.isUp() && mb.liveSession() != nil {
				m.sendFullTo(mb, false)
			}
		}
	}
	switch {
	case first, m.phase == PhaseLeft:
		out = m.fullHeartbeat(nil)
	case news:
		out = b.told
		out.Changes, out.Apps = true, apps
		if sameConfig { // Config is large: it has a hash for each app
			out.Config = nil
		}
	}
	m.send(out, nil)
	b.changed, b.due = false, m.now.Add(m.cfg.Lease.Heartbeat)
}

func (m *Machine) sendDirect(to []node.Name, ask bool) {
	if len(to) > 0 {
		out := m.fullHeartbeat(to)
		out.Direct, out.Asks = true, ask
		m.send(out, to)
	}
}

func (m *Machine) send(b Heartbeat, to []node.Name) {
	m.heartbeat.n++
	b.Node, b.Process, b.Session, b.N = m.cfg.Self, m.cfg.Process, m.lease.Holder(), m.heartbeat.n
	b.Phase, b.Hidden, b.Seq = m.phase, m.cfg.Hidden, m.bucket.seq
	m.do(SendHeartbeat{Heartbeat: b, To: to})
}

// details returns the details without the apps, under the number of the present edition.
func (m *Machine) details() Heartbeat {
	b := Heartbeat{
		Edition: m.heartbeat.told.Edition, Capability: currentCapability,
		Digest: m.spec.current.Digest, Spec: m.spec.adopted, Version: m.cfg.Version, Since: policy.Time(m.cfg.Since),
		Identity: m.bucket.identity, Memory: m.disk.Remembers(), Vouches: m.mayWrite(),
		Disk: m.cfg.Disk, CopyOf: m.cfg.CopyOf, Overdue: m.lease.Asks(m.now), Answers: m.lease.Answers(m.now),
		Config: m.filesReport(), Waiting: m.waitingFor(), BadDisk: m.hasBadDisk(), Held: m.heldMoves(), WardenFails: m.wardenFails,
		Remarks: m.remarks.Shown(), FileSystems: m.fileSystems, Rest: m.consentToRest(), Monitoring: m.monitoring,
	}
	if l := m.cfg.Lease; l.Short > 0 && !m.cfg.Hidden {
		b.Short, b.WhyLong = policy.Duration(l.Short-l.Reset), m.lease.WhyLong(m.surveyPanel())
		b.Unasked = l.ShortIsDefault
	}
	if m.spec.files != m.spec.current.Digest {
		b.Files = m.spec.files
	}
	return b
}

// changedApps returns what has changed about the apps since its last call.
func (m *Machine) changedApps() (changes []AppHeartbeat) {
	for _, a := range m.heartbeat.untold {
		if now := m.appHeartbeat(a); now != a.told {
			a.told, changes = now, append(changes, now)
		}
		a.untold = false
	}
	m.heartbeat.untold = m.heartbeat.untold[:0]
	slices.SortFunc(changes, func(a, b AppHeartbeat) int { return cmp.Compare(a.App, b.App) })
	return changes
}

// fullHeartbeat returns the whole present edition, for some nodes or for all.
func (m *Machine) fullHeartbeat(to []node.Name) Heartbeat {
	b := m.heartbeat.told
	for _, a := range m.apps {
		if a.told != (AppHeartbeat{App: a.App}) {
			b.Apps = append(b.Apps, a.told)
		}
	}
	b.Full, b.Heard = true, m.echoes(b.Apps, to)
	return b
}

func (m *Machine) appHeartbeat(a *app) AppHeartbeat {
	ab := AppHeartbeat{App: a.App, Started: a.started, Retry: a.fitness.OffersRetry(), Reach: a.fitness.Reach(), Data: a.dataReport(), About: m.aboutOn(a, m.cfg.Self)}
	if m.tellsEpoch(a) {
		ab.Epoch = a.seen
	}
	// A node with a broken disk always says why it can't run the app, because its copy of the app's node list may be outdated.
	if a.Defined && (a.started || !a.permitted || a.fitness.CleanupError() != "" || a.fitness.Failed() || a.Spec == nil) || a.listed(m.cfg.Self) || m.lacksDisk(a) {
		ab.Unable, ab.Error = m.groupObstacle(a)
		ab.Fault = m.faultOn(a, m.cfg.Self, ab.Unable, ab.Error)
		ab.Lacks = a.lacks && m.group(a) != nil
	}
	ab.Rechecks = m.awaitsRecheck(a)
	ab.Round, ab.LosesData = a.move.Round(), a.take == takeCommand && a.losesData
	ab.Running = a.Spec == nil && a.run != nil && (a.run.up || !a.started || a.pending != nil)
	ab.Unready, ab.Condition = a.readiness()
	ab.Ending = m.isStoppingOn(a, m.cfg.Self)
	ab.Frozen, ab.Survival = a.run.isFrozen(), m.survival(a)
	if r := a.run; r != nil { // a local app has no epoch
		ab.Run, ab.Stuck, ab.Began, ab.PID = r.claimed, r.stuckPID, r.beganWall, r.pid
		if r.epoch != r.claimed {
			ab.Given = r.epoch
		}
	}
	ab.Crashes = m.crashReport(a)
	ab.Differs = a.differs
	ab.Idle, ab.Setback = a.run.isIdle(), a.Setback
	ab.Failback, ab.Stalled, ab.Returned = a.failback, a.stalled, m.tellsReturn(a)
	ab.PassedOver = m.wasPassedOver(a, m.cfg.Self)
	if a.started {
		ab.Type = a.restartType
	}
	return ab
}

// tellsEpoch reports whether the heartbeats name the app's highest epoch. That protects the epoch if the store loses writes.
func (m *Machine) tellsEpoch(a *app) bool {
	return m.heartbeat.allEpochs || a.Spec == nil || a.listed(m.cfg.Self) || a.run != nil || m.bucket.ready && (a.rec == nil || a.rec.High < a.seen)
}

// isAmongFirst reports whether fewer than panelMax nodes of the apps' lists sort before this node. Only such nodes name
// the epochs of all apps. Otherwise all nodes would speak of all apps.
func (m *facts) isAmongFirst() bool {
	return len(m.firstListed) < panelMax || m.cfg.Self <= m.firstListed[panelMax-1]
}

// echoes lists the latest heartbeat received from each addressee. Receivers use the list to tell that
// this node's heartbeat is recent (see provesSecondInstance). It is empty unless this node runs a
// distributed app.
func (m *facts) echoes(apps []AppHeartbeat, to []node.Name) []Echo {
	if !slices.ContainsFunc(apps, func(ab AppHeartbeat) bool { return ab.Run != 0 }) {
		return nil
	}
	var out []Echo
	for _, mb := range m.members {
		if mb.isUp() && len(out) < EchoesMax && (to == nil || slices.Contains(to, mb.name)) {
			out = append(out, Echo{Process: mb.process, N: mb.heartbeat.N})
		}
	}
	return out
}
