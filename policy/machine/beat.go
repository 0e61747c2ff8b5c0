package machine

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Phase is the phase of a node in its heartbeats.
type Phase string

// Phases of a node.
const (
	PhaseSyncing Phase = "syncing" // in its barrier
	PhaseUp      Phase = "up"
	PhaseClosing Phase = "closing" // stopping its apps
	PhaseLeft    Phase = "left"    // its last heartbeat
)

// Heartbeat is one heartbeat. A brief one has only the first group of fields. The other fields stay as
// in the last full one of the same agent.
type Heartbeat struct {
	Node    node.Name
	Agent   policy.Nonce
	Session policy.Session // empty: none
	N       uint64         // counts the heartbeats of this agent
	Phase   Phase
	Hidden  bool
	Full    bool

	Digest   string          // hash of what all nodes must agree on
	Files    string          // the same hash of the node's files, if they differ from what the node uses
	Spec     policy.Revision // revision of the cell config that the node uses; 0: none yet
	Version  string
	Since    int64 // Unix milliseconds when the agent started, for people
	Apps     []AppHeartbeat
	Identity policy.Identity // the bucket that the node sees; empty: none yet
	Memory   bool            // the node has the identity of a bucket on disk
	Vouches  bool            // the node acts on this bucket, so others that see the same one may trust it
	Waiting  []string        // what the node waits for, for people
	Seq      policy.Revision // the node's picture was complete up to here
	Heard    []Echo          // while the node runs a distributed app: the latest heartbeats that it has heard
}

// Echo is the latest heartbeat of one agent that a node has heard.
type Echo struct {
	Agent policy.Nonce
	N     uint64
}

// EchoesMax bounds the echoes of one heartbeat.
const EchoesMax = 256

// AppHeartbeat is what a node says about one app. Apps are left out that are permitted, not started, not
// failed, and without a known epoch.
type AppHeartbeat struct {
	App     policy.App
	Started bool
	Type    policy.RestartType
	Unable  status.Standing // why the node can't run the app, even if it is told to; empty: it can
	Retry   bool            // the start failed a while ago: the node may try again if nobody runs the app
	Error   string          // why it failed
	Running bool            // local apps only: distributed ones are in the records
	Epoch   policy.Epoch    // highest remembered
	Run     policy.Epoch    // distributed apps: epoch of the latest claim for the instance that is alive here; 0: none
	Given   policy.Epoch    // the epoch that this instance got at its start, if it is not Run
	Ending  bool            // that instance was told to stop
}

// beater says when the next heartbeat is due, and whether it is a full one.
type beater struct {
	changed bool    // something in the full heartbeat has changed
	blind   bool    // the last heartbeat said that this node is blind
	paid    Instant // when the price of the full heartbeats so far is paid off
	due     Instant
	fullDue Instant
	n       uint64
}

// fullEvery is how often a node sends a full heartbeat if nothing changes.
const fullEvery = 2 * time.Second

// A change is sent at once, in a full heartbeat. Its price is a pause that grows with the number of
// apps. If the unpaid pauses add up to more than debtMax, the next changes wait and are sent
// together.
const (
	pricePerApp = 100 * time.Microsecond
	priceMax    = 100 * time.Millisecond
	debtMax     = time.Second
)

func (b *beater) wake() Instant {
	if b.changed {
		return min(b.due, b.paid.Add(-debtMax))
	}
	return b.due
}

func (m *Machine) decideBeat() {
	if m.life == lifeOver {
		return
	}
	b := &m.beats
	if blind := m.blind(); blind != b.blind {
		b.blind, b.changed = blind, true
	}
	if m.now < b.wake() {
		return
	}
	full := b.changed || m.now >= b.fullDue
	if b.changed {
		b.paid = max(b.paid, m.now).Add(min(time.Duration(len(m.apps))*pricePerApp, priceMax))
	}
	m.sendBeat(full)
	b.changed = false
	b.due = m.now.Add(m.cfg.Lease.Heartbeat)
	if full {
		b.fullDue = m.now.Add(fullEvery)
	}
}

func (m *Machine) sendBeat(full bool) {
	m.beats.n++
	b := Heartbeat{
		Node: m.cfg.Self, Agent: m.cfg.Agent, Session: m.session.id, N: m.beats.n,
		Phase: m.phase(), Hidden: m.cfg.Hidden, Full: full,
	}
	if full {
		b.Digest, b.Spec, b.Version, b.Since = m.cfg.Digest, m.spec.adopted, m.cfg.Version, m.cfg.Since
		b.Identity, b.Memory, b.Vouches = m.bucket.identity, m.disk.remembers(), m.mayWrite()
		if m.spec.files != m.cfg.Digest {
			b.Files = m.spec.files
		}
		b.Apps = m.appBeats()
		b.Waiting = m.waitingFor()
		b.Seq, b.Heard = m.bucket.seq, m.echoes(b.Apps)
	}
	m.do(SendHeartbeat{Heartbeat: b})
}

func (m *Machine) phase() Phase {
	return [...]Phase{lifeSyncing: PhaseSyncing, lifeUp: PhaseUp, lifeClosing: PhaseClosing, lifeOver: PhaseLeft}[m.life]
}

func (m *Machine) appBeats() []AppHeartbeat {
	var out []AppHeartbeat
	for _, a := range m.apps {
		ab := AppHeartbeat{App: a.App, Started: a.started, Retry: a.failed != "" && a.retries, Epoch: a.seen}
		// Elsewhere nobody expects the app to run. A node without a disk may still have an old list.
		if a.Defined || a.listed(m.cfg.Self) || m.lacksDisk(a) {
			ab.Unable, ab.Error = m.unableEvenIfTold(a)
		}
		ab.Running = a.Spec == nil && a.run != nil && (a.run.up || !a.started || a.pending != nil)
		if a.Spec != nil && a.run != nil {
			ab.Run, ab.Ending = a.run.claimed, a.run.stopping
			if a.run.epoch != ab.Run {
				ab.Given = a.run.epoch
			}
		}
		if ab == (AppHeartbeat{App: a.App}) {
			continue
		}
		if a.started {
			ab.Type = a.kind
		}
		out = append(out, ab)
	}
	return out
}
