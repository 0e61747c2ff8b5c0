package machine

import (
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// never is later than every real Instant.
const never = Instant(1<<63 - 1)

// life is the phase of this node process.
type life int

const (
	lifeSyncing life = iota
	lifeUp
	lifeClosing
	lifeOver
)

// Machine runs the protocol for one node. It is not safe for concurrent use.
type Machine struct {
	cfg  Config
	now  Instant
	born Instant

	life    life
	closing closing
	session session
	bucket  bucket
	disk    disk
	beats   beater

	self                 *member   // this node's session record, and other processes with this node's name
	members              []*member // all other nodes, sorted by name
	memberOf             map[node.Name]*member
	apps                 []*app // sorted by name
	appOf                map[policy.App]*app
	undistributedRecords map[policy.App]policy.Cell // ownership records of apps that are not distributed here
	permits              map[policy.App]*cellState  // stored permissions
	spec                 spec
	calls                []*call

	requests   map[RequestID]*request
	requestSeq RequestID
	queue      queue
	runs       map[RunID]*app
	runSeq     RunID

	certsIgnored uint64        // see Status.ProofsIgnored
	loads        weights       // of the current round; nil: not counted yet
	longest      time.Duration // the longest lease of any node, this one's included
	lastDeadline Instant       // deadline of the latest session; its apps must be gone by then
	dirty        bool          // something that decisions depend on has changed
	decided      uint64        // how often decide was called
	wakeAt       Instant       // when a decision may change without any event
	answers      []Action      // replies to commands; they wait until the other nodes are told of the change
	actions      []Action
}

// New returns the machine of a new node process. The time of its barrier (see Sync) starts at now.
func New(cfg Config, now Instant) *Machine {
	m := &Machine{
		cfg: cfg, now: now, born: now, dirty: true, longest: cfg.Lease.TTL,
		memberOf:             map[node.Name]*member{},
		appOf:                map[policy.App]*app{},
		undistributedRecords: map[policy.App]policy.Cell{},
		permits:              map[policy.App]*cellState{},
		spec:                 newSpec(cfg.Specification),
		requests:             map[RequestID]*request{},
		queue:                queue{open: map[RequestID]Instant{}, room: roomMin},
		runs:                 map[RunID]*app{},
	}
	m.self = newMember(cfg.Self)
	m.disk.recall(cfg.Memory)
	m.longest = max(m.longest, cfg.Memory.Longest)
	for _, ac := range cfg.Apps {
		m.addApp(ac)
	}
	if !m.hasBarrier() {
		m.goUp()
	} else {
		m.emit(audit.Event{Type: audit.NodeSyncing, Node: cfg.Self})
	}
	return m
}

// Step handles the events in order and returns the actions that the caller must perform. The caller
// may keep the slice.
func (m *Machine) Step(now Instant, events ...Input) []Action {
	m.now = max(m.now, now)
	if m.life == lifeOver {
		return nil
	}
	// Check the deadline first: an acknowledgement that comes after it must not extend the session.
	m.fenceIfDue()
	for _, ev := range events {
		m.absorb(ev)
	}
	if m.dirty || m.now >= m.wakeAt {
		m.decide()
	}
	m.decideBeat()
	if !m.beats.changed {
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
	return min(m.wakeAt, m.beats.wake(), m.leaseEnds())
}

// Decided changes whenever the Status may have changed.
func (m *Machine) Decided() uint64 { return m.decided }

func (m *Machine) absorb(ev Input) {
	switch ev := ev.(type) {
	case Tick:
	case Heard:
		m.heard(ev.Heartbeat)
	case Disconnected:
		m.disconnected(ev.Node)
	case Certified:
		m.certified(ev)
	case RefusedBy:
		m.refusedBy(ev.Node)
	case Viewed:
		m.viewed(ev.View)
	case Wrote:
		m.wrote(ev)
	case ReadDone:
		m.readDone(ev)
	case DiskDoubted:
		m.disk.changed = m.disk.changed || m.mayWrite()
		m.markDirty()
	case Remembered:
		m.remembered(ev)
	case Started:
		m.runStarted(ev)
	case StartFailed:
		m.runFailed(ev)
	case Exited:
		m.runExited(ev)
	case Proved:
		m.proved(ev)
	case Command:
		m.command(ev)
	case Cancel:
		m.callerGone(ev.ID)
	}
}

// decide makes all decisions again, from everything that is known. So the order of events does not
// matter. If a decision changes something on which others depend, decide starts another round.
func (m *Machine) decide() {
	steps := [...]func(){
		m.decideSync, m.decideTrust, m.decideMemory, m.decideMembers, m.decideSpec,
		m.decideSession, m.decidePermits, m.decideApps, m.decideBeat, m.decideCalls, m.decideClose,
	}
	m.decided++
	for range decideRoundsMax {
		m.dirty = false
		m.wakeAt = never
		m.loads = nil
		for _, step := range steps {
			if step(); m.life == lifeOver {
				return
			}
		}
		if !m.dirty {
			return
		}
	}
}

// decideRoundsMax limits the rounds of one Step. The next Step is due at once and continues.
const decideRoundsMax = 8

func (m *Machine) do(a Action) { m.actions = append(m.actions, a) }
func (m *Machine) emit(e audit.Event) {
	e.Mono = time.Duration(m.now)
	m.do(Emit{Event: e})
}

func (m *Machine) markDirty()        { m.dirty = true }
func (m *Machine) wakeBy(at Instant) { m.wakeAt = min(m.wakeAt, at) }

// passed reports whether the time has come. If not, the machine wakes up at that time.
func (m *Machine) passed(at Instant) bool {
	if m.now >= at {
		return true
	}
	m.wakeBy(at)
	return false
}

func (m *Machine) exit(code int, reason, hint string) {
	if m.life == lifeOver {
		return
	}
	m.life = lifeOver
	for _, c := range m.calls {
		m.reply(c.id, &Refusal{RefuseClosing, string(m.cfg.Self)})
	}
	m.calls = nil
	m.killAll(reason)
	m.sendBeat(true)
	m.answer()
	x := Exit{Code: code, Reason: reason, Hint: hint}
	if code == exitDigest {
		x.Theirs = m.spec.record()
	}
	m.do(x)
}

// addApp adds an app, with the epochs and the permission that the disk has of it.
func (m *Machine) addApp(ac AppConfig) *app {
	a := &app{AppConfig: ac, commands: commands{kind: ac.Type, permitted: !ac.Denied}}
	a.key = policy.AppKey(ac.App)
	i, _ := slices.BinarySearchFunc(m.apps, ac.App, func(a *app, name policy.App) int {
		return strings.Compare(string(a.App), string(name))
	})
	m.apps = slices.Insert(m.apps, i, a)
	m.appOf[ac.App] = a
	for _, mb := range m.members {
		a.said = max(a.said, mb.apps[ac.App].Epoch)
	}
	m.disk.recallApp(a)
	return a
}

func (m *Machine) member(n node.Name) *member {
	if n == m.cfg.Self {
		return m.self
	}
	if mb := m.memberOf[n]; mb != nil {
		return mb
	}
	mb := newMember(n)
	m.memberOf[n] = mb
	i, _ := slices.BinarySearchFunc(m.members, n, func(mb *member, n node.Name) int {
		return strings.Compare(string(mb.name), string(n))
	})
	m.members = slices.Insert(m.members, i, mb)
	return mb
}

// ended reports whether the slot's session has ended, by the newest readable session record of its
// node.
func (m *Machine) ended(s policy.Slot) bool {
	return !s.Empty() && s.Ended(m.member(s.Node).cell)
}

// live reports whether the slot names a session that has not ended, as far as this node knows.
func (m *Machine) live(s policy.Slot) bool { return !s.Empty() && !m.ended(s) }

// mine reports whether a slot names this node's current session.
func (m *Machine) mine(s policy.Slot) bool {
	return s.Node == m.cfg.Self && m.session.id != "" && s.Session == m.session.id
}
