package machine

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// rig drives one node's state machine. The test plays the store, the disk, the other nodes and the
// apps. The rig queues the machine's actions until the test checks them. By default it handles
// heartbeats, disk writes and lease renewals automatically. The node under test is n2 in the list [n1,
// n2, n3].
type rig struct {
	t       testing.TB
	m       *Machine
	spec    *policy.Spec
	now     Instant
	ahead   time.Duration // how far the wall clock has advanced since the rig was created
	rev     policy.Revision
	records map[policy.Key]policy.Record
	peers   []*peer
	ids     int
	own     []policy.Revision // revisions of the machine's session record

	ownDisk   bool // if true, the test answers disk writes (Remember) itself
	ownRenew  bool // if true, the test answers lease renewals itself
	unheard   bool // if true, stored records don't reach the node's mirror
	writes    []Write
	reads     []Read
	disk      []Remember
	starts    []StartApp
	stops     []InstanceID
	kills     []InstanceID
	proves    []Prove
	replies   []Reply
	history   []audit.Event
	heartbeat Heartbeat // the latest full heartbeat
	exit      *ExitNode
}

const (
	n1, n2, n3 = node.Name("n1@h"), node.Name("n2@h"), node.Name("n3@h")
	theApp     = policy.App("app")
	bucketID   = policy.Identity("bucket")
	rigWall    = 4242
)

var hostA = policy.Host{MachineID: "m", BootID: "b", PIDNamespace: 7}

type rigOption func(*rig, *Config)

func infinite(r *rig, _ *Config) { r.spec.Timeout = policy.Infinite }
func classic(r *rig, _ *Config)  { r.spec.FullStart = false }
func manualRenew(r *rig, _ *Config) {
	r.ownRenew = true
}

func tuple(r *rig, _ *Config) { r.spec.Groups = [][]node.Name{{n1}, {n2, n3}} }

func timeout(d time.Duration) rigOption {
	return func(r *rig, _ *Config) { r.spec.Timeout = policy.Timeout(d) }
}

func as(n node.Name) rigOption { return func(_ *rig, c *Config) { c.Self = n } }

func kind(t policy.RestartType) rigOption {
	return func(_ *rig, c *Config) { c.Apps[0].Type = t }
}

func config(f func(*Config)) rigOption { return func(_ *rig, c *Config) { f(c) } }

// newRig returns a rig whose node trusts the bucket and has a valid session.
func newRig(t testing.TB, opts ...rigOption) *rig {
	t.Helper()
	r := bareRig(t, opts...)
	r.snapshot()
	r.ok(r.write(OpRegister))
	return r
}

// bareRig returns a rig whose node has not seen the store or other nodes yet.
func bareRig(t testing.TB, opts ...rigOption) *rig {
	t.Helper()
	r := &rig{t: t, now: Instant(time.Hour), rev: 10, records: map[policy.Key]policy.Record{}}
	r.spec = &policy.Spec{
		App: theApp, Timeout: policy.Timeout(5 * time.Second), Takeover: policy.Exclusive, FullStart: true, OnCrashLoop: policy.CrashStop,
		Groups: [][]node.Name{{n1}, {n2}, {n3}},
	}
	cfg := Config{
		Self: n2, Process: "agent-2", Host: hostA, PID: 22, Started: 222, UID: 1000, Groups: "/run/groups",
		Lease:     leaseWithoutPulses(),
		Apps:      []AppConfig{{App: theApp, Spec: r.spec, Defined: true, Type: policy.Temporary}},
		FirstBoot: []node.Name{n1, n2, n3},
		Memory:    Memory{Identity: bucketID, Seq: 1},
		NewID:     r.newID,
		Wall:      func() policy.Time { return policy.Time(rigWall + r.ahead.Milliseconds()) },
	}
	for _, o := range opts {
		o(r, &cfg)
	}
	if cfg.Specification == nil { // the store has the same specification as the node's files
		cfg.Specification = &policy.SpecRecord{Digest: "d"}
		for _, a := range cfg.Apps {
			if a.Spec != nil {
				cfg.Specification.Specs = policy.PutSpec(cfg.Specification.Specs, *a.Spec)
			}
		}
		r.records[policy.ConfigKey()] = policy.Record{Key: policy.ConfigKey(), Rev: r.rev, Config: cfg.Specification}
	}
	r.m = New(cfg, r.now)
	r.step(Tick{})
	return r
}

func (r *rig) newID() string {
	r.ids++
	return fmt.Sprintf("id%d", r.ids)
}

func (r *rig) lease() policy.Lease { return r.m.cfg.Lease }

// step feeds one input to the state machine, then sends ticks until no timer is due.
func (r *rig) step(ev Input) {
	r.t.Helper()
	r.perform(r.m.Step(r.now, ev))
	for range 100 {
		err := r.m.Check()
		if len(r.m.apps) < 100 { // otherwise too slow
			err = cmp.Or(err, r.m.CheckRest())
		}
		if err != nil {
			r.t.Fatal(err)
		}
		if r.exit != nil || r.m.Wake() > r.now {
			return
		}
		r.perform(r.m.Step(r.now, Tick{}))
	}
	r.t.Fatal("never comes to rest")
}

func (r *rig) perform(actions []Action) {
	for _, a := range actions {
		switch a := a.(type) {
		case Write:
			r.writes = append(r.writes, a)
		case Read:
			r.reads = append(r.reads, a)
		case Remember:
			r.disk = append(r.disk, a)
		case StartApp:
			r.starts = append(r.starts, a)
		case StopApp:
			r.stops = append(r.stops, a.Run)
		case KillApp:
			r.kills = append(r.kills, a.Run)
		case SendHeartbeat:
			if b := a.Heartbeat; b.Full || b.Changes {
				b.Apps = r.m.fullHeartbeat(nil).Apps
				r.heartbeat = b
			} else {
				r.heartbeat.N, r.heartbeat.Session, r.heartbeat.Phase = b.N, b.Session, b.Phase
			}
		case Prove:
			r.proves = append(r.proves, a)
		case Reply:
			r.replies = append(r.replies, a)
		case Emit:
			r.history = append(r.history, a.Event)
		case ExitNode:
			r.exit = &a
		}
	}
	r.serve()
}

// serve answers the requests that the test does not answer itself.
func (r *rig) serve() {
	for !r.ownDisk && len(r.disk) > 0 {
		d := r.disk[0]
		r.disk = r.disk[1:]
		r.perform(r.m.Step(r.now, Remembered{Req: d.Req, OK: true}))
	}
	i := slices.IndexFunc(r.writes, func(w Write) bool { return w.Op == OpRenew })
	if r.ownRenew || i < 0 {
		return
	}
	w := r.writes[i]
	r.writes = slices.Delete(r.writes, i, i+1)
	record := r.commit(w)
	r.perform(r.m.Step(r.now, Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: record.Rev}))
	r.perform(r.m.Step(r.now, r.change(record)))
}

// pass advances the time in small steps. The other nodes send heartbeats and renewals.
func (r *rig) pass(d time.Duration) {
	r.t.Helper()
	for end := r.now.Add(d); r.now < end; {
		r.now = min(end, r.now.Add(50*time.Millisecond))
		for _, p := range r.peers {
			p.live()
		}
		if r.m.Wake() <= r.now {
			r.step(Tick{})
		}
	}
}

// jump advances the clock by d in a single step.
func (r *rig) jump(d time.Duration) {
	r.t.Helper()
	r.now = r.now.Add(d)
	r.step(Tick{})
}

// Helpers that simulate the store.

func (r *rig) snapshot() {
	r.t.Helper()
	v := policy.View{Snapshot: true, Identity: bucketID, Seq: r.rev}
	for _, c := range r.records {
		v.Records = append(v.Records, c)
	}
	slices.SortFunc(v.Records, func(a, b policy.Record) int { return int(a.Rev) - int(b.Rev) })
	r.step(Viewed{View: v})
}

func (r *rig) change(c policy.Record) Viewed {
	return Viewed{View: policy.View{Identity: bucketID, Seq: c.Rev, Records: []policy.Record{c}}}
}

// store writes a record at the next revision. The mirror gets it unless r.unheard is set.
func (r *rig) store(c policy.Record) policy.Record {
	r.t.Helper()
	r.rev++
	c.Rev = r.rev
	r.records[c.Key] = c
	if !r.unheard {
		r.step(r.change(c))
	}
	return c
}

// put stores a record of the app as another node would.
func (r *rig) put(rec policy.AppRecord) policy.Record {
	r.t.Helper()
	return r.store(policy.Record{Key: policy.AppKey(theApp), App: &rec})
}

func (r *rig) putNode(rec policy.SessionRecord) policy.Record {
	r.t.Helper()
	return r.store(policy.Record{Key: policy.NodeKey(rec.Node), Node: &rec})
}

// commit applies a write of the machine to the store.
func (r *rig) commit(w Write) policy.Record {
	r.t.Helper()
	if have := r.records[w.Write.Record.Key].Rev; have != w.Write.Expect {
		r.t.Fatalf("%s expects revision %d, the store has %d", w.Op, w.Write.Expect, have)
	}
	r.rev++
	c := w.Write.Record
	c.Rev = r.rev
	r.records[c.Key] = c
	if c.Node != nil && c.Node.Node == n2 {
		r.own = append(r.own, c.Rev)
	}
	return c
}

// ok applies a write, acknowledges it, and then sends it to the mirror.
func (r *rig) ok(w Write) policy.Record {
	r.t.Helper()
	c := r.commit(w)
	r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: c.Rev})
	r.step(r.change(c))
	return c
}

func (r *rig) refuse(w Write) {
	r.t.Helper()
	r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeRefused})
}

// unknown ends a write and its retries with an unknown outcome.
func (r *rig) unknown(w Write) {
	r.t.Helper()
	again := func(a Write) bool { return a.Write.ID == w.Write.ID }
	r.step(Wrote{Req: w.Req})
	for i := slices.IndexFunc(r.writes, again); i >= 0 && w.Op != OpRenew; i = slices.IndexFunc(r.writes, again) {
		req := r.writes[i].Req
		r.writes = slices.Delete(r.writes, i, i+1)
		r.step(Wrote{Req: req})
	}
}

// reread expects exactly one pending read, and answers it with the stored record.
func (r *rig) reread() {
	r.t.Helper()
	if len(r.reads) != 1 {
		r.t.Fatalf("reads = %v, want one", r.reads)
	}
	rd := r.reads[0]
	r.reads = nil
	c := r.records[rd.Key]
	c.Key = rd.Key
	r.step(ReadDone{Req: rd.Req, OK: true, Record: c})
}

// Helpers that check the state machine's actions.

// write expects exactly one pending write, with the given Op. It removes and returns that write.
func (r *rig) write(op Op) Write {
	r.t.Helper()
	if len(r.writes) != 1 || r.writes[0].Op != op {
		r.t.Fatalf("writes = %v, want one %s", ops(r.writes), op)
	}
	w := r.writes[0]
	r.writes = nil
	return w
}

func (r *rig) noWrite() {
	r.t.Helper()
	if len(r.writes) > 0 {
		r.t.Fatalf("writes = %v, want none", ops(r.writes))
	}
}

func ops(ws []Write) []Op {
	var out []Op
	for _, w := range ws {
		out = append(out, w.Op)
	}
	return out
}

// start expects exactly one pending action to start an app. It removes and returns that action.
func (r *rig) start() StartApp {
	r.t.Helper()
	if len(r.starts) != 1 {
		r.t.Fatalf("starts = %+v, want one", r.starts)
	}
	s := r.starts[0]
	r.starts = nil
	return s
}

func (r *rig) noStart() {
	r.t.Helper()
	if len(r.starts) > 0 {
		r.t.Fatalf("starts = %+v, want none", r.starts)
	}
}

// stopped expects exactly one pending graceful stop. It removes that action and returns the run's ID.
func (r *rig) stopped() InstanceID { return r.one("stops", &r.stops) }

// killed expects exactly one pending kill. It removes that action and returns the run's ID.
func (r *rig) killed() InstanceID { return r.one("kills", &r.kills) }

func (r *rig) one(what string, ids *[]InstanceID) InstanceID {
	r.t.Helper()
	if len(*ids) != 1 {
		r.t.Fatalf("%s = %v, want one", what, *ids)
	}
	id := (*ids)[0]
	*ids = nil
	return id
}

// quiet checks that nothing is written, started, stopped or killed.
func (r *rig) quiet() {
	r.t.Helper()
	r.noWrite()
	r.noStart()
	if len(r.stops)+len(r.kills) > 0 {
		r.t.Fatalf("stops = %v, kills = %v, want none", r.stops, r.kills)
	}
}

// answer expects exactly one reply to a command. It returns the refusal, or nil for success.
func (r *rig) answer() *Refusal {
	r.t.Helper()
	if len(r.replies) != 1 {
		r.t.Fatalf("replies = %v, want one", r.replies)
	}
	err := r.replies[0].Err
	r.replies = nil
	return err
}

// wants expects one write of the app's record. The write must use the old record's revision, and
// differ from the old record exactly by change(). In change(), "new" matches any generated nonce.
func (r *rig) wants(op Op, old policy.Record, change func(*policy.AppRecord)) Write {
	r.t.Helper()
	w := r.write(op)
	if w.Write.Expect != old.Rev {
		r.t.Errorf("%s expects revision %d, want %d", op, w.Write.Expect, old.Rev)
	}
	want := policy.AppRecord{App: theApp}
	if old.App != nil {
		want = *old.App
	}
	change(&want)
	got := *w.Write.Record.App
	for _, s := range [][2]*policy.Slot{{&want.Owner, &got.Owner}, {&want.Next, &got.Next}} {
		if s[0].Nonce == "new" && s[1].Nonce != "" {
			s[0].Nonce = s[1].Nonce
		}
		if s[0].Session == r.m.lease.Session() && slices.Contains(r.own, s[1].SRev) {
			s[0].SRev = s[1].SRev // a lease renewal may have changed the session's revision
		}
	}
	if op == OpClaim {
		want.Spec = r.m.appOf[theApp].Spec.Version() // a claim records the version of the current specification
	}
	want.Ran = got.Ran // only for display; TestWhyKnowsWhereAnAppHasRun in cmd/regent checks it
	if len(want.Ended)+len(got.Ended) == 0 {
		want.Ended, got.Ended = nil, nil
	}
	if !reflect.DeepEqual(got, want) {
		r.t.Errorf("%s writes\n%+v, want\n%+v", op, got, want)
	}
	return w
}

// Helpers that send commands.

func (r *rig) call(verb Verb, change ...func(*Command)) {
	r.t.Helper()
	c := Command{ID: 1, Verb: verb, App: theApp}
	for _, f := range change {
		f(&c)
	}
	r.step(c)
}

func permitted(v bool) func(*Command) { return func(c *Command) { c.Permitted = v } }
func everywhere(c *Command)           { c.All = true }
func ofType(t policy.RestartType) func(*Command) {
	return func(c *Command) { c.Type = t }
}

// mySlot returns a Slot for the machine's own session.
func (r *rig) mySlot(epoch policy.Epoch, nonce policy.Nonce) policy.Slot {
	s := r.m.slot()
	s.Epoch, s.Nonce = epoch, nonce
	return s
}

// fenceNow lets the lease run out.
func (r *rig) fenceNow() {
	r.t.Helper()
	r.now = max(r.now, r.m.lease.Deadline().At)
	r.step(Tick{})
}

// leaseWithoutPulses suits a node that hears no other. tests/machinetest has the clusters with witnesses.
func leaseWithoutPulses() policy.Lease {
	l := policy.NewLease(3*time.Second, time.Second)
	l.Grace = 0
	return l
}
