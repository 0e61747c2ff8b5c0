package machine

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// world is a hostile environment for one state machine. Replies may be late, duplicated, wrong or
// lost. Other nodes write arbitrary records. Store updates and heartbeats may be reordered and
// repeated. Only the store is reliable: compare-and-set works, and an acknowledged write was applied.
type world struct {
	t    testing.TB
	pick func(n int) int // returns a random number: 0 ≤ pick(n) < n

	m          *Machine
	now        Instant
	date       Instant // offset of the wall clock
	rev        policy.Revision
	records    map[policy.Key]policy.Record
	ids        int
	heartbeats uint64
	exit       bool

	mail   []Input // heartbeats and store updates that are not delivered yet
	writes []Write
	reads  []Read
	disk   []Remember
	runs   []StartApp // app instances that have not ended yet
	proves []Prove
	acked  map[policy.App]map[policy.Epoch]bool
}

var worldApps = []policy.App{"ex", "local", "never"}

func newWorld(t testing.TB, pick func(int) int) *world {
	w := &world{t: t, pick: pick, now: Instant(time.Hour), rev: 5, records: map[policy.Key]policy.Record{}, acked: map[policy.App]map[policy.Epoch]bool{}}
	groups := [][]node.Name{{n1}, {n2, n3}}
	spec := func(a policy.App, mode policy.TakeoverMode) *policy.Spec {
		return &policy.Spec{App: a, Timeout: policy.Timeout(time.Second), Takeover: mode, Groups: groups}
	}
	restart := policy.Restart{Max: 2, Within: time.Minute, Backoff: 100 * time.Millisecond}
	kinds := []policy.RestartType{policy.Temporary, policy.Transient, policy.Permanent}
	files := &policy.SpecRecord{Digest: "d", Specs: []policy.Spec{*spec("ex", policy.Exclusive), *spec("never", policy.Never)}}
	w.m = New(Config{
		Specification: files,
		Self:          n2, Process: "agent-2", Host: hostA, Lease: policy.NewLease(3*time.Second, time.Second),
		Apps: []AppConfig{
			{App: "ex", Spec: spec("ex", policy.Exclusive), Defined: true, Type: kinds[pick(3)], Restart: restart},
			{App: "local", Defined: true, Type: policy.Temporary, Restart: restart},
			{App: "never", Spec: spec("never", policy.Never), Defined: true, Type: kinds[pick(3)], Restart: restart},
		},
		Memory: Memory{Identity: bucketID}, FirstBoot: []node.Name{n1, n2, n3},
		NewID: func() string { w.ids++; return fmt.Sprintf("id%d", w.ids) },
		Wall:  func() policy.Time { return policy.Time(int64((w.now + w.date) / Instant(time.Millisecond))) },
	}, w.now)
	w.step(w.snapshot())
	return w
}

// idleTicksMax limits the ticks that the state machine may request while the clock stands still.
const idleTicksMax = 100

func (w *world) step(ev Input) {
	if w.exit {
		return
	}
	w.perform(w.m.Step(w.now, ev))
	for range idleTicksMax {
		if err := w.m.Check(); err != nil {
			w.t.Fatalf("after %T %+v: %v", ev, ev, err)
		}
		if w.exit || w.m.Wake() > w.now {
			return
		}
		w.perform(w.m.Step(w.now, Tick{}))
	}
	w.t.Fatalf("after %T %+v: never comes to rest", ev, ev)
}

func (w *world) perform(actions []Action) {
	for _, a := range actions {
		if w.exit {
			w.t.Fatalf("%T after ExitNode", a)
		}
		switch a := a.(type) {
		case Write:
			w.writes = append(w.writes, a)
		case Read:
			w.reads = append(w.reads, a)
		case Remember:
			w.disk = append(w.disk, a)
		case StartApp:
			w.started(a)
		case Prove:
			w.proves = append(w.proves, a)
		case ExitNode:
			w.exit = true
		}
	}
}

// started checks that the machine had the right to start the app.
func (w *world) started(s StartApp) {
	if slices.ContainsFunc(w.runs, func(r StartApp) bool { return r.App == s.App }) {
		w.t.Fatalf("a second instance of %s: %+v", s.App, s)
	}
	if s.Session != "" && !w.acked[s.App][s.Epoch] {
		w.t.Fatalf("%s starts with epoch %d, which was never acknowledged", s.App, s.Epoch)
	}
	w.runs = append(w.runs, s)
}

func (w *world) snapshot() Viewed {
	v := policy.View{Snapshot: true, Identity: bucketID, Seq: w.rev}
	for _, c := range w.records {
		v.Records = append(v.Records, c)
	}
	slices.SortFunc(v.Records, func(a, b policy.Record) int { return int(a.Rev) - int(b.Rev) })
	return Viewed{View: v}
}

// put stores a record, and queues the update for delivery to the state machine.
func (w *world) put(c policy.Record) policy.Record {
	w.rev++
	c.Rev = w.rev
	w.records[c.Key] = c
	w.mail = append(w.mail, Viewed{View: policy.View{Identity: bucketID, Seq: w.rev, Records: []policy.Record{c}}})
	return c
}

// take removes a random element.
func take[T any](w *world, from *[]T) (T, bool) {
	var zero T
	if len(*from) == 0 {
		return zero, false
	}
	i := w.pick(len(*from))
	v := (*from)[i]
	*from = slices.Delete(*from, i, i+1)
	return v, true
}

// turn runs one random step of the simulation.
func (w *world) turn() {
	turns := []func(){
		w.turnTime, w.turnTime, w.turnWrite, w.turnWrite, w.turnWrite, w.turnMail, w.turnMail, w.turnRead,
		w.turnDisk, w.turnRun, w.turnRun, w.turnCommand, w.turnPeer, w.turnHeartbeat, w.turnHeartbeat, w.turnOdd, w.turnShared,
	}
	turns[w.pick(len(turns))]()
}

func (w *world) turnTime() {
	steps := []time.Duration{time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond, 500 * time.Millisecond, time.Second, 3 * time.Second}
	w.now = w.now.Add(steps[w.pick(len(steps))])
	w.step(Tick{})
}

// turnWrite handles a write. It may be lost, applied without an answer, or answered once or twice.
func (w *world) turnWrite() {
	a, ok := take(w, &w.writes)
	if !ok {
		return
	}
	fate := w.pick(6)
	if fate == 0 { // the write is lost
		w.step(Wrote{Req: a.Req})
		return
	}
	if w.records[a.Write.Record.Key].Rev != a.Write.Expect {
		w.step(Wrote{Req: a.Req, Outcome: policy.OutcomeRefused})
		return
	}
	if fate == 1 { // the write gets no reply, and is applied later
		w.writes = append(w.writes, a)
		w.step(Wrote{Req: a.Req})
		return
	}
	c := w.put(a.Write.Record)
	if a.Op == OpReassert { // for this write, reading the record counts as an acknowledgement
		w.ack(c.App)
	}
	if fate == 2 { // the write is applied, but gets no reply
		w.step(Wrote{Req: a.Req})
		return
	}
	if a.Op == OpClaim {
		w.ack(c.App)
	}
	w.step(Wrote{Req: a.Req, Outcome: policy.OutcomeOK, Rev: c.Rev})
	if fate == 3 { // the reply arrives twice
		w.step(Wrote{Req: a.Req, Outcome: policy.OutcomeOK, Rev: c.Rev})
	}
}

// ack notes that the app may start under the record's newest epoch.
func (w *world) ack(rec *policy.AppRecord) {
	if w.acked[rec.App] == nil {
		w.acked[rec.App] = map[policy.Epoch]bool{}
	}
	w.acked[rec.App][rec.Owner.Epoch] = true
}

// turnMail delivers a random pending input, and may keep it to deliver it again.
func (w *world) turnMail() {
	if ev, ok := take(w, &w.mail); ok {
		if w.pick(3) == 0 {
			w.mail = append(w.mail, ev)
		}
		w.step(ev)
	}
}

func (w *world) turnRead() {
	if a, ok := take(w, &w.reads); ok {
		c := w.records[a.Key]
		c.Key = a.Key
		w.step(ReadDone{Req: a.Req, OK: w.pick(4) > 0, Record: c})
	}
}

func (w *world) turnDisk() {
	if a, ok := take(w, &w.disk); ok {
		w.step(Remembered{Req: a.Req, OK: w.pick(4) > 0})
	}
}

func (w *world) turnRun() {
	if len(w.runs) == 0 {
		return
	}
	if w.pick(3) > 0 {
		w.step(Started{Run: w.runs[w.pick(len(w.runs))].Run})
		return
	}
	r, _ := take(w, &w.runs)
	if w.pick(3) == 0 {
		w.step(StartFailed{Run: r.Run, Reason: "boom"})
		return
	}
	w.step(Exited{Run: r.Run, Normal: w.pick(2) == 0, Reason: "exit"})
}

func (w *world) turnCommand() {
	verbs := []Verb{VerbStart, VerbStart, VerbStart, VerbStop, VerbTakeover, VerbPermit, VerbPermit, VerbLoad, VerbConfig, "nonsense"}
	c := Command{
		ID: CallID(w.pick(100)), Verb: verbs[w.pick(len(verbs))], App: worldApps[w.pick(len(worldApps))],
		All: w.pick(3) == 0, Permitted: w.pick(3) > 0, Persist: w.pick(3) == 0,
	}
	switch c.Verb {
	case VerbConfig:
		c.Apply = w.specification()
	case VerbLoad:
		if w.pick(3) > 0 {
			s := w.spec(c.App)
			c.Spec = &s
		}
	}
	w.step(c)
}

// spec returns a random specification of an app.
func (w *world) spec(a policy.App) policy.Spec {
	mode := policy.Exclusive
	if a == "never" {
		mode = policy.Never
	}
	lists := [][][]node.Name{{{n1}, {n2, n3}}, {{n2}, {n1}}, {{n3, n1}}, {{n1, n2, n3}}}
	return policy.Spec{
		App: a, Timeout: policy.Timeout(time.Duration(w.pick(3)) * time.Second), Takeover: mode, Groups: lists[w.pick(len(lists))],
	}
}

func (w *world) specification() *policy.SpecRecord {
	rec := &policy.SpecRecord{Node: w.other(), Session: "s", Applied: w.pick(2) == 0, Digest: []string{"d", "e", "f"}[w.pick(3)]}
	for _, a := range worldApps {
		if w.pick(4) > 0 {
			rec.Specs = append(rec.Specs, w.spec(a))
		}
	}
	if w.pick(4) == 0 {
		rec.Loaded = []policy.Spec{w.spec("new")}
	}
	return rec
}

// turnShared writes a record that any node may write.
func (w *world) turnShared() {
	app := worldApps[w.pick(len(worldApps))]
	switch w.pick(4) {
	case 0:
		w.put(policy.Record{Key: policy.ConfigKey(), Damaged: "garbage"})
	case 1:
		w.put(policy.Record{Key: policy.ConfigKey(), Config: w.specification()})
	default:
		rec := (&policy.PermitRecord{App: app}).With(nodes(n1, n2)[w.pick(2)], w.pick(2) == 0)
		w.put(policy.Record{Key: policy.PermitKey(app), Permit: rec})
	}
}

func (w *world) other() node.Name { return nodes(n1, n3)[w.pick(2)] }

func (w *world) session(n node.Name) policy.Session {
	return policy.Session(fmt.Sprintf("%s-%d", n, w.pick(3)))
}

// turnPeer writes a random record as another node. The record may violate the protocol.
func (w *world) turnPeer() {
	n := w.other()
	if w.pick(3) == 0 {
		states := []policy.SessionState{policy.SessionLive, policy.SessionLive, policy.SessionExpired, policy.SessionDead}
		name := nodes(n, n, n, n2)[w.pick(4)]
		rec := policy.SessionRecord{Node: name, Session: w.session(name), Process: policy.Nonce(n), State: states[w.pick(4)], TTL: policy.Duration(3 * time.Second), Seq: uint64(w.rev)}
		if w.pick(2) == 0 {
			rec.Host = hostA
		}
		w.put(policy.Record{Key: policy.NodeKey(name), Node: &rec})
		return
	}
	app := []policy.App{"ex", "never"}[w.pick(2)]
	key := policy.AppKey(app)
	if w.pick(12) == 0 {
		w.put(policy.Record{Key: key, Damaged: "garbage"})
		return
	}
	rec := policy.AppRecord{App: app, Want: policy.WantRun}
	if old := w.records[key].App; old != nil {
		rec = *old
	}
	w.edit(&rec, policy.Slot{Node: n, Session: w.session(n), SRev: w.rev, Nonce: "peer", Epoch: rec.High})
	w.put(policy.Record{Key: key, App: &rec})
}

func (w *world) edit(rec *policy.AppRecord, slot policy.Slot) {
	switch w.pick(7) {
	case 0:
		rec.High++
		slot.Epoch = rec.High
		rec.Owner, rec.Phase, rec.First, rec.Next = slot, policy.PhaseRunning, policy.FirstNone, policy.Slot{}
	case 1:
		rec.Owner = policy.Slot{}
	case 2:
		rec.Next = slot
	case 3:
		rec.Next = policy.Slot{}
	case 4:
		rec.Want, rec.First = policy.WantStopped, policy.FirstNone
	case 5:
		rec.Want, rec.First = policy.WantRun, []policy.First{policy.FirstGo, policy.FirstWait, policy.FirstNone}[w.pick(3)]
	case 6:
		rec.Phase = []policy.AppPhase{policy.PhaseStarting, policy.PhaseRunning}[w.pick(2)]
	}
}

func (w *world) turnHeartbeat() {
	n := w.other()
	w.heartbeats++
	b := Heartbeat{
		Node: n, Process: policy.Nonce(n), Session: w.session(n), N: w.heartbeats, Full: w.pick(4) > 0, Digest: "d", Capability: currentCapability,
		Phase: []NodePhase{PhaseUp, PhaseUp, PhaseUp, PhaseSyncing, PhaseClosing, PhaseLeft}[w.pick(6)],
	}
	for _, a := range []policy.App{"ex", "never"} {
		b.Apps = append(b.Apps, AppHeartbeat{App: a, Started: w.pick(2) == 0, Unable: [...]status.Standing{"", "", "", status.StandingDenied, status.StandingFailed, status.StandingDisk}[w.pick(6)]})
	}
	w.mail = append(w.mail, Heard{Heartbeat: b})
}

func (w *world) turnOdd() {
	switch w.pick(10) {
	case 0:
		w.date += Instant(w.pick(200)-50) * Instant(100*time.Millisecond) // the host slept, or its date was set
	case 1:
		w.step(Disconnected{Node: w.other()})
	case 2:
		w.step(RefusedBy{Node: w.other()})
	case 3:
		w.step(Cancel{ID: CallID(w.pick(100))})
	case 4:
		w.mail = append(w.mail, w.snapshot())
	case 5:
		w.step(Viewed{View: policy.View{Lost: "cut"}})
	case 6:
		w.step(Wrote{Req: RequestID(w.pick(200)), Outcome: policy.OutcomeUnknown})
	case 7:
		w.step(Exited{Run: 1000 + InstanceID(w.pick(100))})
	case 8:
		if p, ok := take(w, &w.proves); ok {
			w.step(Proved{Node: p.Record.Node, Process: p.Record.Process, Gone: w.pick(2) == 0})
		}
	case 9:
		if w.pick(8) == 0 {
			w.step(Command{Verb: VerbShutdown})
		}
	}
}

// turnsMax limits the number of steps in one run of the fuzzer.
const turnsMax = 400

// FuzzMachine checks that the machine never panics or spins, keeps its invariants, and starts no app
// without the right to do so.
func FuzzMachine(f *testing.F) {
	for seed := range byte(16) {
		script := make([]byte, 1500)
		x := uint32(seed)*2654435761 + 1
		for i := range script {
			x = x*1664525 + 1013904223
			script[i] = byte(x >> 24)
		}
		f.Add(script)
	}
	f.Fuzz(func(t *testing.T, script []byte) {
		pick := func(n int) int {
			if len(script) == 0 {
				return 0
			}
			b := script[0]
			script = script[1:]
			return int(b) % n
		}
		w := newWorld(t, pick)
		for range turnsMax {
			if len(script) == 0 || w.exit {
				return
			}
			w.turn()
		}
		_ = w.m.Status()
	})
}

// Repeated or reordered inputs never make a node start a second instance, or start an instance without
// an acknowledged claim.
func TestInvariantsHoldForInputsInAnyOrder(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		pick := func(n int) int { return rapid.IntRange(0, n-1).Draw(rt, "pick") }
		w := newWorld(rapidTB{t, rt}, pick)
		for range 400 {
			if w.exit {
				return
			}
			w.turn()
		}
	})
}

// rapidTB reports failures to the rapid library, so that rapid can shrink the failing input.
type rapidTB struct {
	testing.TB
	rt *rapid.T
}

func (r rapidTB) Fatalf(format string, args ...any) { r.rt.Fatalf(format, args...) }
