package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"go.uber.org/goleak"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/bubble"
	"github.com/regent/regent/tests/kit/kvtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const myapp policy.App = "myapp"

var lease = policy.NewLease(3*time.Second, time.Second)

// rig runs nodes with an in-memory store and bus, in the virtual time of a synctest bubble. A leaked
// goroutine fails the test.
type rig struct {
	t     *testing.T
	store *kvtest.Memory
	bus   *bus
	clock *clock
	nodes map[node.Name]*rigNode
	spec  policy.Spec
	start func(manual *manual) // called for each new instance of the app
}

type rigNode struct {
	*Agent
	loop   *loop
	events *fakeHistory
	disk   *fakeDisk
	apps   *apps
	stop   context.CancelFunc
	exit   chan machine.ExitNode
}

// inBubble runs f with a new rig, and ends the rig's nodes afterwards.
func inBubble(t *testing.T, f func(r *rig)) {
	bubble.Test(t, func(t *testing.T) {
		r := &rig{
			t: t, store: kvtest.New(), bus: &bus{}, clock: &clock{begin: time.Now()}, nodes: map[node.Name]*rigNode{},
			spec: policy.Spec{
				App: myapp, Groups: [][]node.Name{{"n1@h"}, {"n2@h"}}, Timeout: policy.Timeout(time.Second),
				Takeover: policy.Exclusive, FullStart: true, OnCrashLoop: policy.CrashStop,
			},
		}
		defer func() {
			for _, n := range r.nodes {
				n.stop()
				<-n.exit
			}
		}()
		f(r)
	})
}

// setup holds the arguments for starting a node.
type setup struct {
	Options
	Dependencies
	Machine machine.Config
	disk    *fakeDisk
}

// boot starts a node. The optional functions edit its setup first.
func (r *rig) boot(name node.Name, change ...func(*setup)) *rigNode {
	r.t.Helper()
	n := &rigNode{events: &fakeHistory{}, disk: &fakeDisk{}, apps: &apps{rig: r}, exit: make(chan machine.ExitNode, 1)}
	runners := map[policy.App]run.Runner{}
	s := setup{
		Options: Options{
			Self: name, ID: policy.Nonce(uuid.NewString()), Config: &config.Config{}, Clock: r.clock, ClockID: "of the bubble", Metrics: noMetrics{},
			Logger: slog.New(slog.NewTextHandler(r.t.Output(), nil)),
		},
		Dependencies: Dependencies{
			Store: r.store, Journal: journalIn(r.t, r.t.TempDir()), Publish: r.bus.PublishHeartbeat, Append: n.events.Append, Save: n.disk.Save,
			Runners:  runners,
			Prove:    func(policy.SessionRecord) bool { return false },
			KillAt:   func(machine.Instant) {},
			Conflict: func(policy.App) string { return "" },
		},
		Machine: machine.Config{
			Lease: lease, Specification: &policy.SpecRecord{Digest: "d"}, NewCluster: true,
			Apps: []machine.AppConfig{{App: myapp, Spec: &r.spec, Defined: true, Type: policy.Temporary}},
		},
		disk: n.disk,
	}
	for _, f := range change {
		f(&s)
	}
	for _, a := range s.Machine.Apps {
		runners[a.App] = n.apps
		if files := s.Machine.Specification; a.Spec != nil {
			files.Specs = policy.PutSpec(files.Specs, *a.Spec)
		}
	}
	n.Agent = New(s.Options)
	n.loop = n.newLoop(s.Machine, s.Dependencies)
	var ctx context.Context
	ctx, n.stop = context.WithCancel(context.Background())
	r.bus.join(n.Agent)
	r.nodes[name] = n
	go func() { n.exit <- n.loop.run(ctx) }()
	return n
}

// ends waits until the node has ended.
func (r *rig) ends(n *rigNode, within time.Duration) machine.ExitNode {
	r.t.Helper()
	select {
	case e := <-n.exit:
		n.exit <- e
		return e
	case <-time.After(within):
		r.t.Fatalf("%s has not ended within %v", n.opts.Self, within)
		return machine.ExitNode{}
	}
}

// await waits until the node's status satisfies ok. It does not poll.
func (n *rigNode) await(t *testing.T, what string, ok func(*machine.Status) bool) *machine.Status {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for s := range n.Statuses(ctx) {
		if ok(s) {
			return s
		}
	}
	t.Fatalf("not within a minute: %s; status %+v", what, n.Status())
	return nil
}

func (n *rigNode) runs(s *machine.Status) bool {
	return s.Apps[0].State == status.AppRunning && s.Apps[0].Node == n.opts.Self
}

func (n *rigNode) startApp(t *testing.T) {
	t.Helper()
	if err := n.Call(t.Context(), machine.Command{Verb: machine.VerbStart, App: myapp}); err != nil {
		t.Fatalf("start on %s: %v", n.opts.Self, err)
	}
}

// clock follows the fake time of synctest. A test can make the clock jump.
type clock struct {
	begin time.Time
	boot  atomic.Int64 // added to the fake time to simulate a suspend, during which Go's timers stand still
	wall  atomic.Int64 // offset of the wall clock from the boot clock
}

func (c *clock) Now() machine.Instant {
	return machine.Instant(time.Hour + time.Since(c.begin) + time.Duration(c.boot.Load()))
}

func (c *clock) Wall() int64 {
	return time.Now().Add(time.Duration(c.boot.Load() + c.wall.Load())).UnixMilli()
}

// bus carries heartbeats between the nodes of a rig.
type bus struct {
	mu    sync.Mutex
	nodes []*Agent
	sent  []machine.Heartbeat
	down  bool          // if true, publishing fails
	stuck chan struct{} // if not nil, publishing blocks until this channel is closed
}

func (b *bus) join(n *Agent) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.nodes = append(b.nodes, n)
}

func (b *bus) set(f func(*bus)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f(b)
}

var errDown = errors.New("not connected")

func (b *bus) PublishHeartbeat(beat machine.Heartbeat, to ...node.Name) error {
	b.mu.Lock()
	stuck, down, nodes := b.stuck, b.down, slices.Clone(b.nodes)
	b.mu.Unlock()
	if stuck != nil {
		<-stuck
	}
	if down {
		return errDown
	}
	b.set(func(b *bus) { b.sent = append(b.sent, beat) })
	for _, n := range nodes {
		if n.opts.Self != beat.Node && (to == nil || slices.Contains(to, n.opts.Self)) {
			n.Post(machine.Heard{Heartbeat: beat})
		}
	}
	return nil
}

func (b *bus) last() machine.Heartbeat {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.sent[len(b.sent)-1]
}

// fakeHistory keeps events in memory.
type fakeHistory struct {
	mu     sync.Mutex
	lines  []audit.Event
	ids    map[string]bool
	down   bool // if true, requests get no answer
	refuse int  // number of attempts that fail immediately

	roundTrip time.Duration
}

func (l *fakeHistory) Append(ctx context.Context, events ...audit.Event) error {
	l.mu.Lock()
	wait := l.roundTrip
	l.mu.Unlock()
	if slices.ContainsFunc(events, func(e audit.Event) bool { return e.ReportsDeath() }) { // as kv.History.AppendAll
		wait *= time.Duration(len(events) + 1)
	}
	if wait > 0 && !Sleep(ctx, wait) {
		return context.Cause(ctx)
	}
	for _, e := range events {
		if err := l.appendOne(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

func (l *fakeHistory) appendOne(ctx context.Context, h audit.Event) error {
	id := h.ID()
	l.mu.Lock()
	down := l.down
	l.mu.Unlock()
	if down {
		<-ctx.Done()
		return context.Cause(ctx)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.refuse > 0 {
		l.refuse--
		return errDown
	}
	if l.ids[id] {
		return fmt.Errorf("line %s twice", id)
	}
	if l.ids == nil {
		l.ids = map[string]bool{}
	}
	l.ids[id] = true
	l.lines = append(l.lines, h)
	return nil
}

func (l *fakeHistory) types() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var types []string
	for _, h := range l.lines {
		types = append(types, string(h.Type))
	}
	return types
}

// fakeDisk is a fake disk. It records every state that the node saves.
type fakeDisk struct {
	mu    sync.Mutex
	saved []machine.Memory
	at    []time.Time // time of each attempt to save
	full  bool
}

var errFull = errors.New("no space left on device")

func (d *fakeDisk) Save(m machine.Memory) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.at = append(d.at, time.Now())
	if d.full {
		return errFull
	}
	d.saved = append(d.saved, m)
	return nil
}

func (d *fakeDisk) set(f func(*fakeDisk)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f(d)
}

type noMetrics struct{}

func (noMetrics) CountEvent(audit.Event)                               {}
func (noMetrics) CountWrite(machine.Op, policy.Outcome, time.Duration) {}

// apps is a node's app runner. It starts in-process Go apps and records them.
type apps struct {
	rig *rig
	mu  sync.Mutex
	all []*manual
}

func (a *apps) Start(s run.Start) *run.Instance {
	m := &manual{begin: time.Now(), told: s, quit: make(chan error, 1), ended: make(chan struct{})}
	if a.rig.start != nil {
		a.rig.start(m)
	}
	a.mu.Lock()
	a.all = append(a.all, m)
	a.mu.Unlock()
	g := run.Go{
		New: func() run.Application { return m }, StopTimeout: time.Second,
		Abort: func(reason error) { a.rig.t.Error(reason) },
	}
	return g.Start(s)
}

func (a *apps) count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.all)
}

func (a *apps) last() *manual {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.all[len(a.all)-1]
}

// manual is an app whose exit the test controls.
type manual struct {
	begin time.Time
	told  run.Start
	fail  error      // the error that Start returns
	quit  chan error // sending on this channel makes Run return
	ended chan struct{}
	cause error     // why the app's context ended; valid once the channel "ended" is closed
	end   time.Time // when the app ended; valid once the channel "ended" is closed
}

func (m *manual) Start(context.Context, run.Start) error { return m.fail }

func (m *manual) Run(ctx context.Context) error {
	defer close(m.ended)
	defer func() { m.end = time.Now() }()
	select {
	case err := <-m.quit:
		return err
	case <-ctx.Done():
		m.cause = context.Cause(ctx)
		return nil
	}
}

// lastResort is a fake kill timer that records its deadlines.
type lastResort struct {
	mu sync.Mutex
	at machine.Instant
}

func (l *lastResort) Arm(at machine.Instant) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.at = at
}

func (l *lastResort) armed() machine.Instant {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.at
}
