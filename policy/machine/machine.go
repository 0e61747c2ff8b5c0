// Package machine (not for users) decides what one node does. It is a pure state machine: Step takes inputs and
// returns actions.
//
//	m := machine.New(cfg, now)
//	for in := range inputs {
//		perform(m.Step(now(), in))
//		wakeAt(m.Wake())
//	}
//
// What the machine guarantees:
//
//   - Step accepts every input in every state, and never fails. An unexpected input changes
//     nothing.
//   - The machine has no clock, goroutine, I/O or randomness of its own. The same inputs at the
//     same instants give the same actions.
//   - It starts a distributed app only after the store has acknowledged this node's latest claim.
//   - It orders every instance to stop or to freeze before any other node may treat the lease of its session as
//     over.
//   - It thaws an instance only after the store has acknowledged a renewal, and then the instance's claim.
//
// What the caller must do:
//
//   - Take instants from a clock that never goes back and also counts while the host is suspended.
//   - Perform each action after Step has returned it. The order of the actions does not matter.
//   - Answer every action that has a request number or a run number with its input (see each
//     action). The answer may be late. After OutcomeUnknown, a second answer to the same request
//     may follow.
//   - Send exactly one Exited or StartFailed for each run, when all its processes are confirmed
//     gone.
//   - Send a Tick at Wake() or soon after.
//
// An input only updates what the machine knows. Then decide looks at the node and at the apps on its agenda,
// and orders what is missing. So a lost, late or repeated input costs time, but never correctness.
//
// What the machine knows is in the type facts, whose methods are questions without effects.
//
// The mirror is this node's copy of the records; it may be behind. A field named Process holds the ID
// of one process of a node: a node that restarts gets a new ID.
//
// Only the names in the API of package manager are meant for users.
package machine

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine/internal/clock"
	"github.com/regent/regent/policy/machine/internal/disk"
	"github.com/regent/regent/policy/machine/internal/lease"
	"github.com/regent/regent/policy/machine/internal/turns"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/trouble/fault"
)

// Config holds the settings of one machine.
type Config struct {
	Cluster string // the cluster's name, which is part of the digest

	Self    node.Name
	Hidden  bool
	Process policy.Nonce // names this process
	Host    policy.Host  // zero: this node does not check whether other nodes on its host are dead
	Clock   string       // identifies the clock of the instants, for the history
	PID     int
	Started uint64 // start time of PID, in clock ticks after boot
	UID     int
	Groups  string // file on this host that lists the process groups of the apps

	Disk   policy.DiskID // empty: this node has no witnesses, and is none
	CopyOf policy.DiskID // what Disk was before the data directory was copied; empty: it is no copy
	Voters []node.Name   // empty on an external NATS; see VotersChanged

	Lock policy.Lock   // of the data directory; empty: the apps may outlive this process, so its lock proves nothing
	Calm time.Duration // see policy.Calm

	MovesAtOnce int  // 0: the usual number of planned moves. The simulation has too few apps to reach that
	WasStopped  bool // the node's last process was told to stop
	OnlyPeer    bool // the node belongs to a Go program that lists no other peer; see IsAlone

	Lease         policy.Lease
	Apps          []AppConfig // sorted by name
	Sync          policy.Sync
	Specification *policy.SpecRecord // what this node's files say; required
	TakesSpec     bool               // the files list no distributed apps: the node uses whatever the cluster has

	SpecsBeside func(cluster []policy.Spec, firstVoters []node.Name) []policy.Spec // what the files say in a cluster with these specs; nil: always Specification

	FirstBoot  []node.Name // if all of these are up and none remembers a bucket, the cluster boots for the first time
	NewCluster bool        // the operator says that no other node runs
	Memory     Memory      // read from disk
	Version    string
	Since      int64 // Unix milliseconds when this process started, for display only

	NewID func() string      // returns a new unique id; the only source of randomness
	Wall  func() policy.Time // returns Unix milliseconds; can end a lease sooner, never later

	Shortage func() policy.Shortage // what this process has just waited for; only for display, and may be nil
}

// AppConfig is one app in this node's configuration.
type AppConfig struct {
	App       policy.App
	Spec      *policy.Spec // nil: a local app
	Defined   bool         // the app has a command or is registered, so it can run here
	Type      policy.RestartType
	Denied    bool // not permitted here when the node boots (OTP: permissions)
	Restart   policy.Restart
	After     []policy.App // these apps must run before this app starts
	Start     bool         // started as soon as the node is up
	Broken    string       // why the command could not have started when the node last checked it; empty: no reason is known
	Rechecked bool         // ProgramsChecked tells when the cause in Broken is gone
	Awaited   string       // as in FirstLook, which follows unless this is empty

	What *standby.What // only for display; may be nil

	OnCrashLoop     policy.CrashLoop // for a local app; empty: stop
	CrashLoopGiven  bool             // this node's files set on_crash_loop
	StartLimit      time.Duration    // a start fails if it takes longer; 0: see startMax
	CleanupError    string           // why the last cleanup on this node has failed; empty: it has not
	CleanupFault    fault.Fault      // the cause behind CleanupError
	CleanupBlocks   bool             // after a failed cleanup, no node starts the app until a reset
	EligibleRetries int              // after this many failures of the check "eligible" in a row, the owner hands over; 0: there is no check
	HasAddresses    bool             // ReachProbed will tell whether clients could reach them here
	Needs           Needs
	HasData         bool // DataChecked will tell whether this node has the app's data

	Freeze policy.Freeze
}

// Instant is a time on this host's clock since boot. The clock also counts while the host is
// suspended. No time service changes its speed. Never compare instants of two hosts.
type Instant = clock.Instant

const never = clock.Never

// Machine runs the protocol for one node. It is not safe for concurrent use.
//
// Its own fields and methods are for changing the facts, and for acting on them.
type Machine struct {
	facts

	closing   closing
	heartbeat heartbeats
	agenda    agenda
	shown     shown
	steerer   dataSteerer

	appOf                map[policy.App]*app
	undistributedRecords map[policy.App]policy.Record // records of apps that are not distributed here
	permits              map[policy.App]*record       // stored permissions
	orderCalls           []*call                      // commands that wait for the result of an order, oldest first

	requests   map[RequestID]*request
	requestSeq RequestID
	throttle   throttle
	turns      turns.State
	runs       map[InstanceID]*app
	runSeq     InstanceID
	callSeq    uint64

	loads         weights  // apps per node in the current round; nil: not counted yet
	takeoverLoads weights  // the same for takeovers; only this node knows them, and all nodes must agree about loads
	dirty         bool     // something that decisions depend on has changed
	decided       uint64   // how often decide was called
	wakeups       wakeups  // when a decision may change without any input
	answers       []Action // replies to commands; they wait until the other nodes are told of the change
	actions       []Action
}

// New returns the machine of a new node process. The timeout of its barrier (see policy.Sync) starts now.
func New(cfg Config, now Instant) *Machine {
	if cfg.Shortage == nil {
		cfg.Shortage = func() policy.Shortage { return "" }
	}
	m := &Machine{
		facts: facts{
			cfg: cfg, now: now, born: now, phase: PhaseSyncing, outage: outage{until: now},
			lease:    lease.New(cfg.Lease, cfg.Memory.Longest),
			self:     newMember(cfg.Self),
			disk:     disk.New(cfg.Memory, cfg.Lease.TTL),
			memberOf: map[node.Name]*member{},
			spec:     spec{record: record{key: policy.ConfigKey()}, current: *cfg.Specification, files: cfg.Specification.Digest},
		},
		dirty:                true,
		appOf:                map[policy.App]*app{},
		undistributedRecords: map[policy.App]policy.Record{},
		permits:              map[policy.App]*record{},
		requests:             map[RequestID]*request{},
		throttle:             throttle{open: map[RequestID]Instant{}, room: roomMin},
		runs:                 map[InstanceID]*app{},
	}
	m.firstListed = m.findFirstListed()
	for _, ac := range cfg.Apps {
		m.addApp(ac)
	}
	if !cfg.Sync.Defined || cfg.Hidden {
		m.goUp()
	} else {
		m.emit(audit.Event{Type: audit.NodeSyncing, Node: cfg.Self})
	}
	return m
}

// Step handles the inputs in order and returns the actions that the caller must perform. The caller
// may keep the slice.
func (m *Machine) Step(now Instant, inputs ...Input) []Action {
	if now.Sub(m.now) > m.cfg.Lease.Suspicion() {
		m.freeze = span{m.now, now}
	}
	m.now = max(m.now, now)
	if m.phase == PhaseLeft {
		return nil
	}
	m.collectWakeups()
	defer m.ignoreWakeups()
	m.agenda.decided = m.agenda.decided[:0]
	// Check the deadline first: an acknowledgement that comes too late must not extend the session.
	m.fenceIfDue()
	for _, in := range inputs {
		in.apply(m)
	}
	if m.dirty || m.now >= m.wakeups.at {
		m.decide()
	}
	m.decideHeartbeat()
	if !m.heartbeat.changed {
		m.answer()
	}
	out := m.actions
	m.actions = nil
	return out
}

// Wake returns when the next Tick is due.
func (m *Machine) Wake() Instant {
	if m.dirty {
		return m.now
	}
	return min(m.wakeups.at, m.heartbeat.wake(), m.lease.Ends(m.moment()))
}

// Decided changes whenever the Status may have changed.
func (m *Machine) Decided() uint64 { return m.decided }

// decideRoundsMax limits the rounds of one Step. The next Step is due at once and continues.
const decideRoundsMax = 8

// decide makes all decisions again, from everything that is known. So the order of inputs does not
// matter. If a decision changes something on which others depend, decide starts another round.
func (m *Machine) decide() {
	steps := [...]func(){
		m.decideBarrier, m.decideTrust, m.decideMemory, m.decideLiveness, m.decideSpec,
		m.decideAgenda, m.decideSession, m.decidePermits, m.decideOrders, m.decideApps, m.noteHeldMoves,
		m.decideHeartbeat, m.decideCalls, m.decideClose,
	}
	m.decided++
	defer m.closeAgenda()
	for range decideRoundsMax {
		m.dirty = false
		m.wakeups.at = never
		m.loads, m.takeoverLoads = nil, nil
		for _, step := range steps {
			if step(); m.phase == PhaseLeft {
				return
			}
		}
		if !m.dirty {
			return
		}
	}
}

func (m *Machine) do(a Action) { m.actions = append(m.actions, a) }

func (m *Machine) emit(e audit.Event) {
	e.Mono = time.Duration(m.now)
	m.do(Emit{Event: e})
}

// markDirty makes the machine decide again.
func (m *Machine) markDirty() { m.dirty = true }

// markChanged makes the machine decide again, and tell the other nodes at once.
func (m *Machine) markChanged() { m.dirty, m.heartbeat.changed = true, true }

// firstWhere returns the first element that passes the filter, or nil.
func firstWhere[T any](list []*T, is func(*T) bool) *T {
	if i := slices.IndexFunc(list, is); i >= 0 {
		return list[i]
	}
	return nil
}

// ErrInvariant is wrapped by every error of Check. It means a bug in this package.
var ErrInvariant = errors.New("invariant violated")

// Check tests what must hold after every Step. It skips the apps at rest: the end of a session ends their rest.
func (m *Machine) Check() error {
	for _, a := range m.agenda.decided {
		if err := m.checkApp(a); err != nil {
			return fmt.Errorf("%w: app %s: %w", ErrInvariant, a.App, err)
		}
	}
	return nil
}

func (m *Machine) checkApp(a *app) error {
	r, c := a.run, a.claim
	switch {
	case a.Spec == nil || r == nil:
		return nil
	case m.runs[r.id] != a:
		return errors.New("its run is not registered")
	case r.state >= runKilled:
		return nil
	case m.lease.Session() == "" && m.phase != PhaseLeft:
		return errors.New("it runs without a session")
	case m.phase != PhaseLeft && m.now >= m.lease.Deadline().At && !r.frost.Holds():
		return errors.New("it runs past the deadline of its session")
	case c == nil || c.nonce != r.nonce:
		return errors.New("it runs without its claim")
	case c.session != m.lease.Session():
		return errors.New("its claim belongs to another session")
	case a.durable < c.epoch && c.progress >= startBegun && r.epoch == c.epoch:
		return errors.New("its epoch was not made durable before its start")
	}
	return nil
}
