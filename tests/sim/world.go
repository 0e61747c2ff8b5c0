package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/sim/checkers"
)

// World is one simulation of one cluster.
type World struct {
	Seed  uint64
	Knobs *Knobs
	Stats Stats

	now   Time
	queue queue
	seq   uint64
	hash  uint64
	ids   uint64

	net, stores, faulty, work, apps, clocks, versions, pulses, checks, data, frosts, rehearsals, settings chance

	typo    typo
	askedBy map[string]bool // the IDs of writes; see checkAsk

	hosts     []*host
	nodes     []*simNode
	all       []*simNode // the nodes, and then the twin
	processes []process  // indexed by checkers.PID
	pidOf     map[policy.Nonce]checkers.PID
	store     store
	round     round
	check     *checkers.Checker
	trace     tracer
	history   history

	wardens []*warden // the wardens that are alive
	certs   []machine.Certified

	calls       map[machine.CallID]call
	everStopped map[policy.App]bool // an operator has ordered a stop in the whole cluster
	blocks      map[policy.App]block
	leads       map[policy.App]*lead // by the first app of the group
	asks        map[string]bool      // by the ID of the write. Without an answer it is sent again, even during the next rehearsal
	confirmed   map[string]bool      // see noteConfirmed
	runs        map[uint64]*run
	runID       uint64
	moved       []bool // by app: whether a takeover command has moved the app

	datasets map[policy.App]*dataset // only with Knobs.Copies
	claims   map[string]bool         // by the ID of the write; see noteClaim

	stranded     chance
	judgedWrites map[string]bool // by the ID of the write; see checkStranded

	needs    chance
	lastStop map[policy.App]audit.Event // see checkReason
	broken   policy.App                 // see breakMember

	startsOf map[policy.App]int

	writeBefore []int // for each write of an app, the one before it in the same directory
	copiesEnd   Time  // when the last copy of a storm ends

	newFiles     bool // the latest config files list the switcher app as distributed; see Knobs.ByFiles
	lacksWitness bool // in this calm, nodes may have to wait for Lease.Grace
	fewAreUp     bool // in this calm, half of the panel may be down
	forgotAt     Time // when the store last lost writes

	// The fields below must not change what happens; see metamorphic_test.go.
	twice bool // every answer and every change of a record arrives twice

	heartbeatForm heartbeatForm
	timeStep      func(step func()) // may be nil
}

// heartbeatForm selects how the simulated network delivers heartbeats.
type heartbeatForm int

const (
	heartbeatsUnchanged heartbeatForm = iota
	heartbeatsMerged                  // every heartbeat is full
	heartbeatsSplit                   // a brief heartbeat comes before each full one
	heartbeatsTwice                   // each heartbeat comes twice
)

var heartbeatFormNames = [...]string{"as they are", "merged", "split", "told twice"}

// host is a machine. Its nodes share a clock and a process table.
type host struct {
	clock   clock
	service timeService
	id      policy.Host
	boots   int

	frozen   bool
	asleep   bool          // the host's clock is paused too
	slept    time.Duration // how long the clock was paused in total since the last boot
	woke     Time          // when the host last resumed
	date     time.Duration // how far the host's time of day is ahead
	frozenAt machine.Instant
	after    []func() // what happens to orphaned processes when the host continues
}

// counted returns the time that the host's clock would show if it had never been paused.
func (h *host) counted(t Time) machine.Instant { return h.clock.read(t).Add(h.slept) }

// drowsy reports whether the host's clock stood still not long ago. The kernel's timers on this
// host are late then, so an app may run although its lease has run out.
func (w *World) drowsy(h *host) bool { return h.slept > 0 && w.now-h.woke < w.Knobs.leaseMax() }

// process is one node process. The entry remains after the process has ended.
type process struct {
	host   *host
	nonce  policy.Nonce
	over   bool
	overAt Time
	runs   int // number of app processes that still exist
}

// Stats counts what happened. Tests use it to notice a run in which nothing happened.
type Stats struct {
	Events, Steps, Faults, Commands, Replies                      int
	Boots, Crashes, Freezes, Pauses, Exits, Buckets               int
	Starts, Failovers, Takeovers, Restarts                        int
	Writes, Unknown, Late, Refused                                int
	Expired, Certified, Closed, Fenced                            int
	Rounds, Calm, StartFails, Crashed                             int
	Wardens, WardenKills, WardenProofs, ProofMessages             int
	SurvivingChildren, Abandoned, Leftovers, Sleeps, Rollbacks    int
	Alarms, Judged, Unjudged, Old, Corrupted                      int
	Local, Switched, Loads, Refiled                               int
	NoCommand, Relisted, Unmarked, Outlasted, Twins, Iced, Thawed int
	Rehearsals, Trials, Returns                                   int
	DataWrites, LostWrites, CompleteMoves, WrongData, Undone      int
	KeptInstants, BlurredAhead, Restored                          int
	Fetched, SetAside, PlannedMoves, FailedMoves                  int
	IdleStarts, Disturbed                                         int

	Losses [lossReasons]int
}

// Add adds the counts of another simulation.
func (s *Stats) Add(o Stats) {
	a, b := s.all(), o.all()
	for i := range a {
		*a[i] += *b[i]
	}
	for i, n := range o.Losses {
		s.Losses[i] += n
	}
}

func (s *Stats) all() []*int {
	return []*int{
		&s.Events, &s.Steps, &s.Faults, &s.Commands, &s.Replies,
		&s.Boots, &s.Crashes, &s.Freezes, &s.Pauses, &s.Exits, &s.Buckets,
		&s.Starts, &s.Failovers, &s.Takeovers, &s.Restarts,
		&s.Writes, &s.Unknown, &s.Late, &s.Refused,
		&s.Expired, &s.Certified, &s.Closed, &s.Fenced,
		&s.Rounds, &s.Calm, &s.StartFails, &s.Crashed,
		&s.Wardens, &s.WardenKills, &s.WardenProofs, &s.ProofMessages,
		&s.SurvivingChildren, &s.Abandoned, &s.Leftovers, &s.Sleeps, &s.Rollbacks,
		&s.Alarms, &s.Judged, &s.Unjudged, &s.Old, &s.Corrupted,
		&s.Local, &s.Switched, &s.Loads, &s.Refiled,
		&s.NoCommand, &s.Relisted, &s.Unmarked, &s.Outlasted, &s.Twins, &s.Iced, &s.Thawed,
		&s.Rehearsals, &s.Trials, &s.Returns,
		&s.DataWrites, &s.LostWrites, &s.CompleteMoves, &s.WrongData, &s.Undone,
		&s.KeptInstants, &s.BlurredAhead, &s.Restored, &s.Fetched, &s.SetAside, &s.PlannedMoves, &s.FailedMoves,
		&s.IdleStarts, &s.Disturbed,
	}
}

// New makes the world for a seed with the given settings.
func New(seed uint64, k *Knobs) *World {
	w := &World{
		Seed: seed, Knobs: k, hash: 14695981039346656037,
		net: newChance(seed, streamNet), stores: newChance(seed, streamStore),
		faulty: newChance(seed, streamFaults), work: newChance(seed, streamWork),
		apps: newChance(seed, streamApps), clocks: newChance(seed, streamClock),
		versions: newChance(seed, streamVersions), pulses: newChance(seed, streamPulses), checks: newChance(seed, streamChecks), data: newChance(seed, streamData),
		frosts: newChance(seed, streamFrosts), rehearsals: newChance(seed, streamRehearsals), leads: map[policy.App]*lead{}, asks: map[string]bool{},
		settings: newChance(seed, streamSettings), askedBy: map[string]bool{},
		stranded: newChance(seed, streamStranded), judgedWrites: map[string]bool{}, startsOf: map[policy.App]int{},
		needs: newChance(seed, streamNeeds), lastStop: map[policy.App]audit.Event{},
		processes: make([]process, 1), pidOf: map[policy.Nonce]checkers.PID{},
		calls: map[machine.CallID]call{}, runs: map[uint64]*run{},
		everStopped: map[policy.App]bool{}, confirmed: map[string]bool{}, blocks: map[policy.App]block{},
		moved: make([]bool, len(k.Specs)),
	}
	w.check = checkers.New(append(slices.Clone(k.Specs), w.switcherSpec()), func(l checkers.PID) machine.Instant { return w.processes[l].host.counted(w.now) })
	w.store = newStore(w.id())
	if seed%4 == 0 {
		w.store.floor = policy.EpochGap
	}
	w.history = history{
		n: map[checkers.PID]uint64{}, still: map[policy.Nonce][]stretch{}, ended: map[policy.Death]Time{},
		lastEnd: map[policy.Key]storedDeath{}, survived: map[policy.Death]bool{}, reported: map[string]bool{},
	}
	w.makeHosts()
	w.makeDatasets()
	w.round = calm()
	return w
}

func (w *World) makeHosts() {
	for i, h := range w.Knobs.Hosts {
		for len(w.hosts) <= h {
			w.hosts = append(w.hosts, &host{})
			w.rebootClock(w.hosts[len(w.hosts)-1], len(w.hosts)-1)
		}
		w.nodes = append(w.nodes, &simNode{
			index: i, name: w.Knobs.Nodes[i], host: w.hosts[h], lease: w.Knobs.Leases[i],
			cut: make([]bool, len(w.Knobs.Nodes)+1),
		})
	}
	w.all = append(slices.Clone(w.nodes), w.makeTwin())
}

// rebootClock restarts a host's clock and gives the host a new boot ID.
func (w *World) rebootClock(h *host, index int) {
	h.boots++
	h.slept = 0
	h.clock = clock{ppm: w.clocks.Int64N(2*w.Knobs.DriftPPM+1) - w.Knobs.DriftPPM}
	h.clock.offset = -w.now + w.clocks.between(time.Second, time.Hour)
	if w.Knobs.Proofs {
		h.id = policy.Host{MachineID: fmt.Sprint("host", index), BootID: w.id(), PIDNamespace: 1}
	}
}

// id returns a new identifier. The identifiers have no useful order.
func (w *World) id() string {
	w.ids++
	z := w.ids * 0x9e3779b97f4a7c15
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z ^= z >> 27
	const digits = "0123456789abcdefghijklmnopqrstuv"
	var b [8]byte
	for i := range b {
		b[i] = digits[z&31]
		z >>= 5
	}
	return string(b[:])
}

// mix adds a number to the hash of this simulation.
func (w *World) mix(v uint64) { w.hash = (w.hash ^ v) * 1099511628211 }

// Hash returns a hash of the events so far. Identical simulations have the same hash.
func (w *World) Hash() uint64 { return w.hash }

// Now returns the true time of the simulation, which no node can see.
func (w *World) Now() Time { return w.now }

func (w *World) schedule(e event) {
	w.seq++
	e.seq = w.seq
	e.at = max(e.at, w.now)
	w.queue.push(e)
}

// after calls f after d. The call happens even if nodes die or freeze.
func (w *World) after(d time.Duration, f func()) {
	w.schedule(event{at: w.now + d, kind: kindCall, node: nobody, what: f})
}

// tell gives a node an event after d, if the node process is still alive.
func (w *World) tell(a *simNode, d time.Duration, ev machine.Input) {
	w.schedule(event{at: w.now + d, kind: kindEvent, node: a.index, pid: a.pid, what: ev})
}

// runUntil lets time pass until t.
func (w *World) runUntil(t Time) {
	for w.check.Err() == nil && len(w.queue.items) > 0 && w.queue.items[0].at <= t {
		e := w.queue.pop()
		w.now = e.at
		w.dispatch(&e)
	}
	w.now = max(w.now, t)
}

func (w *World) dispatch(e *event) {
	w.Stats.Events++
	w.mix(uint64(e.at))
	w.mix(uint64(e.kind)<<32 | uint64(uint16(e.node)))
	if e.node == nobody {
		w.happen(nil, e)
		return
	}
	a := w.all[e.node]
	switch {
	case e.pid != a.pid || a.pid == 0:
	case a.frozen:
		a.backlog = append(a.backlog, *e)
	default:
		w.happen(a, e)
	}
}

func (w *World) happen(a *simNode, e *event) {
	switch e.kind {
	case kindCall:
		e.what.(func())()
	case kindEvent:
		w.step(a, e.what.(machine.Input))
	case kindTick:
		w.tick(a, e.a)
	case kindTurn:
		w.turn(a)
	case kindWrite:
		if r := e.what.(*request); w.Knobs.DiskSync > 0 {
			w.sync(r)
		} else {
			w.writeArrives(r)
		}
	case kindSynced:
		w.writeArrives(e.what.(*request))
	case kindRead:
		w.readArrives(e.what.(*request))
	case kindAnswer:
		w.answered(a, e.what.(*request))
	case kindGiveUp:
		w.gaveUp(a, e.what.(*request))
	case kindView:
		w.viewArrives(a, e.a, e.b)
	case kindSnap:
		w.snapshotArrives(a, e.b)
	case kindAudit:
		w.audit(a)
	case kindRun:
		w.runHappens(e.a, e.b)
	case kindDisk:
		w.diskDone(a, e.what.(*diskWrite))
	case kindHeartbeat:
		w.check.Heard(a.pid, w.all[e.a].name)
		w.step(a, e.what.(machine.Input))
	}
}

// step gives a node's state machine an event. If the node's loop is slow, the event waits for the loop's
// next iteration. A tick starts an iteration at once.
func (w *World) step(a *simNode, ev machine.Input) {
	if a.old {
		ev = a.understood(ev)
	}
	if w.trace.on {
		w.trace.event(w, a, ev)
	}
	if p, ok := ev.(machine.Pulsed); ok {
		w.check.Answered(a.pid, p.Pulse)
	}
	if w.Knobs.Copies {
		w.noteNews(a, ev)
	}
	a.inbox = append(a.inbox, ev)
	if _, timer := ev.(machine.Tick); timer || w.Knobs.Turn == 0 {
		w.turn(a)
	} else if len(a.inbox) == 1 {
		w.schedule(event{at: w.now + w.Knobs.Turn, kind: kindTurn, node: a.index, pid: a.pid})
	}
}

// turn gives a node's state machine all waiting events, and performs its actions.
func (w *World) turn(a *simNode) {
	if len(a.inbox) == 0 {
		return
	}
	w.Stats.Steps++
	now := a.host.clock.read(w.now)
	events := a.inbox
	a.inbox = nil
	a.noteVerdicts(events)
	a.noteLooks(events)
	var actions []machine.Action
	checkPreview := w.previewDrain(a, events)
	if w.timeStep == nil {
		actions = a.m.Step(now, events...)
	} else {
		w.timeStep(func() { actions = a.m.Step(now, events...) })
	}
	checkPreview(actions)
	if killDeadline := a.m.KillDeadline(); killDeadline != a.killDeadline {
		a.killDeadline = killDeadline
		w.armWarden(a)
	}
	for _, act := range actions {
		w.perform(a, act)
		if a.m == nil {
			return
		}
	}
	if ev := events[0]; w.twice && len(events) == 1 && repeatable(ev) {
		if again := a.m.Step(now, ev); len(again) > 0 {
			w.check.Fail("reply", "%s: %T, told twice, led to %T: %+v, then %+v", a.name, ev, again[0], actions, again)
		}
	}
	if err := a.m.Check(); err != nil {
		w.check.Fail("machine", "%s: %v", a.name, err)
	}
	if w.Stats.Steps%(restEvery+len(w.Knobs.Specs)/10*10) == 0 {
		if err := a.m.CheckRest(); err != nil {
			w.check.Fail("rest", "%s: %v", a.name, err)
		}
	}
	w.arm(a)
}

// restEvery says after how many steps the simulation checks the apps at rest. With many apps that check is rarer.
// A missed change stays for many steps.
const restEvery = 101

// repeatable reports whether an event may arrive twice. A command that arrives twice is two
// commands.
func repeatable(ev machine.Input) bool {
	switch ev := ev.(type) {
	case machine.Command, machine.Cancel, machine.Tick:
		return false
	case machine.EligibilityChecked:
		return ev.Err == nil // two failures are two attempts, and the node counts them
	case machine.Pulsed:
		return false // a witness answers each pulse
	case machine.Heard:
		return false // the node may reject a heartbeat but accept its duplicate, once the old process is silent
	}
	return true
}

func (w *World) perform(a *simNode, act machine.Action) {
	if w.trace.on {
		w.trace.action(w, a, act)
	}
	switch act := act.(type) {
	case machine.Write:
		w.checkTakeover(a, act)
		w.checkAsk(a, act)
		w.checkRehearsalWrite(a, act)
		w.noteClaim(a, act)
		w.checkStranded(a, act)
		w.send(a, act)
	case machine.Read:
		w.read(a, act)
	case machine.Remember:
		w.remember(a, act)
	case machine.StartApp:
		w.startApp(a, act)
	case machine.RetryCleanup:
		w.retryCleanup(a, act.App)
	case machine.StopApp:
		w.stopApp(a, act.Run)
	case machine.SteerJob:
		w.steerJob(a, act)
	case machine.SteerData:
		w.steerData(a, act)
	case machine.CheckAgain:
		a.noteRound(act)
	case machine.KillApp:
		w.killApp(a, act.Run)
	case machine.FreezeApp:
		w.freezeApp(a, act.Run)
	case machine.WatchFrozen:
		w.watchFrozen(a, act.Run)
	case machine.ThawApp:
		w.thawApp(a, act.Run)
	case machine.SendHeartbeat:
		w.sendHeartbeat(a, act)
	case machine.SendPulse:
		w.sendPulse(a, act)
	case machine.Prove:
		w.prove(a, act.Record)
	case machine.Reply:
		w.replied(a, act)
	case machine.TookEffect: // simulated callers don't repeat their commands
	case machine.Emit:
		w.checkHarm(act.Event)
		w.checkReason(act.Event)
		w.emitted(a, act.Event)
	case machine.ExitNode:
		w.exited(a, act)
	default:
		panic(fmt.Sprintf("unknown action %T", act))
	}
}

func (w *World) emitted(a *simNode, e audit.Event) {
	w.write(a, e)
	switch e.Type {
	case audit.Fenced:
		w.Stats.Fenced++
	case audit.StoreStalled:
		w.Stats.Outlasted++
	case audit.DoubleOwner:
		w.Stats.Alarms++
		w.check.Alarmed(a.name, e.App, e.Detail)
	}
}

func (w *World) nodeOf(n node.Name) *simNode {
	for _, a := range w.nodes {
		if a.name == n {
			return a
		}
	}
	return nil
}
