package machinetest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
)

// cluster runs a few state machines in virtual time, one event after the other. The store and the
// network have no faults, except those that a test sets.
type cluster struct {
	deaths audit.Seen
	t      testing.TB
	now    machine.Instant
	nodes  []*testNode
	spec   policy.Spec
	lease  policy.Lease
	kind   policy.RestartType
	sync   policy.Sync
	conf   func(*machine.Config)
	apps   []machine.AppConfig // if set, replaces the single app that cluster.spec describes

	records  map[policy.Key]policy.Record
	rev      policy.Revision
	seen     map[string]policy.Revision // the revision of each applied write, by message ID
	identity policy.Identity
	kept     map[policy.Key]policy.Record // a snapshot to which a test can roll the store back
	keptRev  policy.Revision

	queue   []func()
	waiting int // the events of the queue that were not due
	trace   strings.Builder
	see     func(Seen) // receives every observable event; may be nil

	drops func(from, to *testNode, message machine.Input) bool // loses a message; may be nil

	checkAgain func(*testNode, machine.CheckAgain) // may be nil

	voters  int  // number of nodes that are voters; 0 means an external store
	met     bool // all voters have been up together at least once
	lost    bool // the voters have no majority
	stalled bool // the store answers nothing
	muted   bool // the trace has only what the test itself prints
	ids     int
}

type testNode struct {
	c         *cluster
	name      node.Name
	m         *machine.Machine // nil while the node is down
	memory    machine.Memory
	host      policy.Host
	process   policy.Nonce
	runs      map[machine.InstanceID]*testRun
	exit      *machine.ExitNode
	calls     int
	disks     int              // how often the node has got a new disk
	effective []machine.CallID // the calls that have taken effect while their callers waited
	hidden    bool
	denied    bool          // the node boots without permission to run the app
	what      *standby.What // what its apps are on this node, if that differs
	sync      *policy.Sync  // this node's barrier settings; nil means the cluster's settings
	files     []policy.Spec // the config files for the node's next boot; nil means the cluster's files
	old       bool          // runs an older version, which must not touch the app records of newer nodes

	cut            bool // cut off from everything, the store included
	steps          int
	far            far
	deaf           bool          // gets no heartbeats and no changes of the bucket
	unknown        int           // the next n writes are applied, but not answered
	lose           int           // the next n writes are lost, not counting writes of session records
	late           time.Duration // delay of the answer to the node's next write
	failStart      int           // the next n starts fail
	failing        []policy.App  // apps whose starts fail
	unfit          bool          // failed starts and crashes come from a known problem
	unclean        policy.App    // the cleanup of this app fails
	earlyExit      *int          // if set, a start fails because the program ends with this status
	diskFull       bool          // the state file can't be written
	frozen         bool          // the node process is suspended
	slept          time.Duration // how long the host was paused; only the wall clock shows the pause
	up             bool          // the node has passed its barrier since its last boot
	serverIsolated bool          // the node's own server can't reach the store, but another server can
	storeless      bool          // the node reaches the other nodes, but not the store
	readsNothing   bool          // with serverIsolated: reads through the other server fail too
	deafTo         *testNode     // this node and the given node get no heartbeats from each other
	diskSlow       time.Duration // how long a write of the state file takes
	slowStop       time.Duration
	slowStart      time.Duration
	watched        []machine.InstanceID // see WatchFrozen
	ownAddress     bool
	slowFreeze     time.Duration
	noCgroup       bool
	freezeBar      policy.FreezeBar
	unanswered     bool // all its writes are applied, but not answered in time

	allowedRestarts int // see machine.AllowRestart

	slowStarts, slowStops map[policy.App]time.Duration // per-app delays, added to slowStart and slowStop

	steering map[policy.App]appdata.Steering // the last one of this boot
}

type testRun struct {
	start machine.StartApp
	up    bool // the instance has started successfully
	gone  bool
	onIce bool // its node has frozen it

	steered machine.SteerJob // the last one
}

func newCluster(t testing.TB, names ...node.Name) *cluster {
	c := &cluster{
		deaths: audit.Seen{},
		t:      t, now: machine.Instant(time.Hour), lease: policy.NewLease(3*time.Second, time.Second), kind: policy.Temporary,
		records: map[policy.Key]policy.Record{}, seen: map[string]policy.Revision{}, identity: "bucket-1",
	}
	c.spec = policy.Spec{App: "myapp", Timeout: policy.Timeout(5 * time.Second), Takeover: policy.Exclusive, FullStart: true, OnCrashLoop: policy.CrashStop}
	c.spec.Groups = [][]node.Name{{names[0]}}
	if len(names) > 1 {
		c.spec.Groups = append(c.spec.Groups, names[1:])
	}
	for _, n := range names {
		c.nodes = append(c.nodes, &testNode{c: c, name: n, host: policy.Host{MachineID: string(n), BootID: "b"}})
	}
	return c
}

func (c *cluster) node(name string) *testNode {
	for _, n := range c.nodes {
		if n.name.Base() == name || string(n.name) == name {
			return n
		}
	}
	c.t.Fatalf("no node %q", name)
	return nil
}

// tell writes a line to the trace, unless the trace is muted. printf always writes.
func (c *cluster) tell(format string, args ...any) {
	if !c.muted {
		c.printf(format, args...)
	}
}

func (c *cluster) printf(format string, args ...any) {
	at := c.now.Sub(machine.Instant(time.Hour))
	fmt.Fprintf(&c.trace, "%7.3f  %s\n", at.Seconds(), fmt.Sprintf(format, args...))
}

func (c *cluster) newID() string {
	c.ids++
	return fmt.Sprintf("id%03d", c.ids)
}

// boot starts a new node process.
func (n *testNode) boot() {
	c := n.c
	n.process = policy.Nonce("agent-" + c.newID())
	n.runs = map[machine.InstanceID]*testRun{}
	n.steering = map[policy.App]appdata.Steering{}
	n.exit, n.cut, n.up, n.frozen = nil, false, false, false
	cfg := machine.Config{
		Self: n.name, Process: n.process, Host: n.host, PID: 1, Lease: c.lease, Sync: c.sync, Cluster: "c", Specification: n.specification(),
		Apps: n.apps(), Hidden: n.hidden, Calm: policy.Calm,
		Memory: n.memory, NewID: c.newID, Wall: func() policy.Time { return policy.Time((time.Duration(c.now) + n.slept).Milliseconds()) },
	}
	for _, o := range c.nodes {
		cfg.FirstBoot = append(cfg.FirstBoot, o.name)
	}
	cfg.Voters = cfg.FirstBoot[:c.voters]
	cfg.Disk = policy.DiskID(fmt.Sprint("disk-", n.name.Base(), "-", n.disks))
	if n.sync != nil {
		cfg.Sync = *n.sync
	}
	if c.conf != nil {
		c.conf(&cfg)
	}
	n.m = machine.New(cfg, c.now)
	n.step(machine.Tick{})
	n.snapshot()
}

// apps returns the configuration of the apps on this node.
func (n *testNode) apps() []machine.AppConfig {
	apps := slices.Clone(n.c.apps)
	if len(apps) == 0 {
		apps = []machine.AppConfig{{App: n.c.spec.App, Spec: &n.c.spec, Defined: true, Type: n.c.kind}}
	}
	for i := range apps {
		apps[i].Denied = n.denied
		apps[i].What = cmp.Or(n.what, apps[i].What)
		for _, s := range n.files {
			if s.App == apps[i].App {
				apps[i].Spec = new(s)
			}
		}
	}
	return apps
}

// specification returns the specification in the files of this node.
func (n *testNode) specification() *policy.SpecRecord {
	var specs []policy.Spec
	for _, a := range n.apps() {
		if a.Spec != nil {
			specs = policy.PutSpec(specs, *a.Spec)
		}
	}
	return n.c.applied(specs)
}

func (c *cluster) applied(specs []policy.Spec) *policy.SpecRecord {
	return &policy.SpecRecord{Digest: policy.Digest("c", nil, specs), Specs: specs}
}

func (n *testNode) snapshot() {
	if n.cut || n.c.lost || n.c.stalled || n.storeless || n.serverIsolated {
		return
	}
	v := policy.View{Snapshot: true, Identity: n.c.identity, Seq: n.c.rev}
	for _, k := range n.c.keys() {
		v.Records = append(v.Records, n.reads(n.c.records[k]))
	}
	n.step(machine.Viewed{View: v})
}

func (c *cluster) keys() []policy.Key {
	var ks []policy.Key
	for k := range c.records {
		ks = append(ks, k)
	}
	slices.SortFunc(ks, func(a, b policy.Key) int { return strings.Compare(a.String(), b.String()) })
	return ks
}

// kill sends SIGKILL to the node process. Its apps die with it.
func (n *testNode) kill() {
	n.m = nil
	for _, r := range n.runs {
		r.gone = true
	}
}

func (n *testNode) step(ev machine.Input) {
	if n.m == nil || n.frozen {
		return
	}
	for _, a := range n.m.Step(n.c.now, ev) {
		n.perform(a)
	}
	if n.m == nil {
		return
	}
	err := n.m.Check()
	if n.steps++; err == nil && n.steps%restEvery == 0 {
		err = n.m.CheckRest()
	}
	if err != nil {
		n.c.t.Fatalf("%s: %v\n%s", n.name, err, n.c.trace.String())
	}
	for range 100 {
		if n.m == nil || n.m.Wake() > n.c.now {
			return
		}
		for _, a := range n.m.Step(n.c.now, machine.Tick{}) {
			n.perform(a)
		}
	}
	n.c.t.Fatalf("%s: never comes to rest\n%s", n.name, n.c.trace.String())
}

// later queues an event for the current node process.
func (n *testNode) later(ev machine.Input) {
	m := n.m
	n.c.queue = append(n.c.queue, func() {
		if n.m == m {
			n.step(ev)
		}
	})
}

func (n *testNode) perform(a machine.Action) {
	c := n.c
	switch a := a.(type) {
	case machine.Write:
		n.farWrite(a)
	case machine.Read:
		if n.cut || c.lost || c.stalled || n.storeless || n.serverIsolated && (!a.Alt || n.readsNothing) {
			n.at(c.lease.Request+timeoutLate, machine.ReadDone{Req: a.Req})
			return
		}
		record := c.records[a.Key]
		record.Key = a.Key
		n.later(machine.ReadDone{Req: a.Req, OK: true, Record: n.reads(record)})
	case machine.Remember:
		if !n.diskFull {
			n.memory = a.Memory
		}
		if n.diskSlow > 0 {
			n.at(n.diskSlow, machine.Remembered{Req: a.Req, OK: !n.diskFull})
			return
		}
		n.later(machine.Remembered{Req: a.Req, OK: !n.diskFull})
	case machine.StartApp:
		n.start(a)
	case machine.StopApp:
		if r := n.runs[a.Run]; r.up && !r.gone {
			n.sawApp(SeenStop, r.start)
		}
		n.stopRun(a.Run, n.slowStop+n.slowStops[n.runs[a.Run].start.App], true)
	case machine.AllowRestart:
		n.allowedRestarts++
	case machine.SteerJob:
		n.runs[a.Run].steered = a
	case machine.SteerData:
		n.steering[a.App] = a.Steering
	case machine.CheckAgain:
		if c.checkAgain != nil {
			c.checkAgain(n, a)
		}
	case machine.KillApp:
		c.tell("%s kill %s: %s", n.name.Base(), "run", a.Cause)
		n.stopRun(a.Run, 0, false)
	case machine.FreezeApp:
		n.after(n.slowFreeze, func() {
			n.runs[a.Run].onIce = true
			n.step(machine.Frozen(a))
		})
	case machine.WatchFrozen:
		n.watched = append(n.watched, a.Run)
	case machine.ThawApp:
		n.runs[a.Run].onIce = false
	case machine.RetryCleanup:
		result := machine.CleanupRetried{App: a.App}
		if a.App == n.unclean {
			result.Error = "busy"
		}
		n.later(result)
	case machine.SendHeartbeat:
		n.send(a.To, machine.Heard{Heartbeat: a.Heartbeat})
	case machine.SendPulse:
		n.send(a.To, machine.Pulsed{Pulse: a.Pulse})
	case machine.Prove:
		gone := true
		for _, o := range c.nodes {
			if o.m != nil && o.process == a.Record.Process {
				gone = false
			}
		}
		n.later(machine.Proved{Node: a.Record.Node, Process: a.Record.Process, Gone: gone})
	case machine.Reply:
		c.tell("%s reply %d: %v", n.name.Base(), a.ID, errText(a.Err))
		c.saw(Seen{What: SeenReply, Node: n.name, Call: a.ID, Err: a.Err})
	case machine.TookEffect:
		n.effective = append(n.effective, a.ID)
	case machine.Emit:
		if !a.Event.ReportsDeath() || c.deaths.First(a.Event) { // the store keeps only the first report
			c.tell("%s %s", n.name.Base(), eventText(a.Event))
		}
	case machine.ExitNode:
		c.tell("%s exit %d: %s", n.name.Base(), a.Code, a.Reason)
		n.exit = &a
		n.kill()
		c.saw(Seen{What: SeenExit, Node: n.name, Code: a.Code})
	}
}

// send delivers a message to some nodes, or else to all.
func (n *testNode) send(to []node.Name, message machine.Input) {
	for _, o := range n.c.nodes {
		if n.c.drops != nil && n.c.drops(n, o, message) {
			continue
		}
		if o != n && o.m != nil && !o.cut && !o.deaf && !n.cut && n.deafTo != o && o.deafTo != n && (to == nil || slices.Contains(to, o.name)) {
			o.later(message)
		}
	}
}

func errText(r *machine.Refusal) string {
	if r == nil {
		return "ok"
	}
	return r.Error()
}

func eventText(h audit.Event) string {
	s := string(h.Type)
	if h.App != "" {
		s += " " + string(h.App)
	}
	if h.Node != "" {
		s += " at " + h.Node.Base()
	}
	if h.From != "" {
		s += " from " + h.From.Base()
	}
	if h.Epoch != 0 {
		s += fmt.Sprintf(" epoch %d", h.Epoch)
	}
	if h.Detail != "" {
		s += " (" + h.Detail + ")"
	}
	return s
}

func (n *testNode) write(a machine.Write) {
	c := n.c
	lost := n.lose > 0 && a.Write.Record.Node == nil
	if lost {
		n.lose--
	}
	if n.cut || c.lost || c.stalled || n.storeless || lost || n.serverIsolated && !a.Write.Alt {
		n.at(c.lease.Request+timeoutLate, machine.Wrote{Req: a.Req})
		return
	}
	ev := machine.Wrote{Req: a.Req, Outcome: policy.OutcomeRefused}
	if rev, repeated := c.seen[a.Write.ID]; repeated {
		ev = machine.Wrote{Req: a.Req, Outcome: policy.OutcomeOK, Rev: rev}
	} else if c.records[a.Write.Record.Key].Rev == a.Write.Expect {
		c.rev++
		c.seen[a.Write.ID] = c.rev
		if rec := a.Write.Record.App; rec != nil && !n.old {
			newer := *rec
			newer.Extra = byNewer
			a.Write.Record.App = &newer
		}
		ev = machine.Wrote{Req: a.Req, Outcome: policy.OutcomeOK, Rev: c.rev}
		c.put(a.Write.Record)
	}
	if n.unanswered {
		n.at(c.lease.Request+timeoutLate, machine.Wrote{Req: a.Req})
		return
	}
	if n.unknown > 0 && ev.Outcome == policy.OutcomeOK && a.Write.Record.App != nil {
		n.unknown--
		n.at(c.lease.Request+timeoutLate, machine.Wrote{Req: a.Req})
		return
	}
	if n.late > 0 {
		n.at(n.late, ev)
		n.late = 0
		return
	}
	n.later(ev)
}

// byNewer marks records that an old node must not touch.
const byNewer policy.Extra = `{"v":2}`

// reads returns a record as the node's version reads it.
func (n *testNode) reads(record policy.Record) policy.Record {
	if n.old && record.App != nil && record.App.Extra == byNewer {
		return policy.Record{Key: record.Key, Rev: record.Rev, Newer: true}
	}
	return record
}

func (c *cluster) put(record policy.Record) {
	record.Rev = c.rev
	c.records[record.Key] = record
	for _, o := range c.nodes {
		if o.m != nil && !o.cut && !o.deaf && !o.serverIsolated && !o.storeless {
			o.later(machine.Viewed{View: policy.View{Identity: c.identity, Seq: c.rev, Records: []policy.Record{o.reads(record)}}})
		}
	}
}

// at delivers an event after d, if this node process still runs.
func (n *testNode) at(d time.Duration, ev machine.Input) {
	n.after(d, func() { n.step(ev) })
}

// after calls the function after d, if this node process still runs.
func (n *testNode) after(d time.Duration, do func()) {
	m, due := n.m, n.c.now.Add(d)
	var wait func()
	wait = func() {
		if n.c.now < due {
			n.c.keepWaiting(wait)
			return
		}
		if n.m == m {
			do()
		}
	}
	n.c.queue = append(n.c.queue, wait)
}

func (n *testNode) start(a machine.StartApp) {
	r := &testRun{start: a}
	n.runs[a.Run] = r
	if a.Idle {
		n.c.tell("%s IDLE %s epoch=%d", n.name.Base(), a.App, a.Epoch)
		r.up = true
		n.after(0, func() { n.step(machine.Started{Run: a.Run, Freezable: true}) })
		return
	}
	n.c.tell("%s START %s %s from=%s epoch=%d", n.name.Base(), a.App, a.StartType, a.From.Base(), a.Epoch)
	n.sawApp(SeenStart, a)
	slow := n.slowStart + n.slowStarts[a.App]
	if n.failStart > 0 || slices.Contains(n.failing, a.App) {
		n.failStart = max(n.failStart-1, 0)
		r.gone = true
		n.after(slow, func() {
			n.sawApp(SeenFailed, a)
			failed := machine.StartFailed{Unfit: n.unfit, Run: a.Run, Reason: "boom"}
			if n.earlyExit != nil {
				failed.NeverReady, failed.Status = true, *n.earlyExit
			}
			n.step(failed)
		})
		return
	}
	n.after(slow, func() {
		if r.up = !r.gone; r.up {
			for _, p := range a.Phases {
				n.c.saw(Seen{What: SeenPhase, Node: n.name, App: a.App, StartType: a.StartType, From: a.From, Phase: p})
			}
			n.sawApp(SeenStarted, a)
		}
		n.step(machine.Started{Run: a.Run, Freezable: !n.noCgroup && n.freezeBar == "", FreezeBar: n.freezeBar, OwnAddress: n.ownAddress})
	})
}

func (n *testNode) stopRun(id machine.InstanceID, d time.Duration, normal bool) {
	r := n.runs[id]
	if r == nil || r.gone {
		return
	}
	if r.start.Idle {
		d = 0
	}
	m := n.m
	due := n.c.now.Add(d)
	var wait func()
	wait = func() {
		switch {
		case n.c.now < due:
			n.c.keepWaiting(wait)
		case n.m == m && !r.gone:
			n.c.tell("%s GONE %s epoch=%d", n.name.Base(), r.start.App, r.start.Epoch)
			r.gone = true
			n.sawApp(SeenGone, r.start)
			n.cleanUp(id)
			n.step(machine.Exited{Run: id, Normal: normal, Reason: "stopped"})
		}
	}
	n.c.queue = append(n.c.queue, wait)
}

func (n *testNode) cleanUp(id machine.InstanceID) {
	if r := n.runs[id]; r != nil && r.start.App == n.unclean {
		n.step(machine.CleanupFailed{Run: id, Error: "busy"})
	}
}

// crash simulates the exit of an app's process. An empty name means all apps.
func (n *testNode) crash(app policy.App, normal bool) {
	for _, id := range n.runIDs() {
		if app != "" && n.runs[id].start.App != app {
			continue
		}
		n.runs[id].gone = true
		n.sawApp(SeenGone, n.runs[id].start)
		n.cleanUp(id)
		n.step(machine.Exited{Run: id, Normal: normal, Reason: "crashed", Unfit: n.unfit})
	}
}

func (n *testNode) runIDs() []machine.InstanceID {
	var ids []machine.InstanceID
	for id, r := range n.runs {
		if !r.gone {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

const tickEvery = 10 * time.Millisecond

// run lets virtual time pass.
func (c *cluster) run(d time.Duration) {
	for end := c.now.Add(d); c.now < end; {
		c.settle()
		c.checkStore()
		c.now = c.now.Add(tickEvery)
		for _, n := range c.nodes {
			if n.m != nil && n.m.Wake() <= c.now {
				n.step(machine.Tick{})
			}
			n.watchUp()
		}
	}
	c.settle()
	c.atMostOne()
}

// checkStore checks whether the voters have lost or regained their majority. Before the very first
// majority all voters must be up.
func (c *cluster) checkStore() {
	if c.voters == 0 {
		return
	}
	live := 0
	for _, n := range c.nodes {
		if n.m != nil && !n.cut {
			live++
		}
	}
	c.met = c.met || live == c.voters
	lost := !c.met || 2*live <= c.voters
	if lost == c.lost {
		return
	}
	c.lost = lost
	for _, n := range c.nodes {
		if n.cut {
			continue
		}
		n.snapshot()
		if lost {
			n.step(machine.Viewed{View: policy.View{Lost: "no majority of voters"}})
		}
	}
}

// keepWaiting queues an event again that is not due yet.
func (c *cluster) keepWaiting(event func()) { c.queue, c.waiting = append(c.queue, event), c.waiting+1 }

// settle delivers all queued events, including the events that they immediately cause.
func (c *cluster) settle() {
	for range 200 {
		q := c.queue
		c.queue, c.waiting = nil, 0
		for _, f := range q {
			f()
		}
		c.atMostOne()
		if c.waiting == len(q) {
			return
		}
	}
}

func (c *cluster) alive() []string {
	var on []string
	for _, n := range c.nodes {
		for range n.runIDs() {
			on = append(on, n.name.Base())
		}
	}
	return on
}

// atMostOne fails the test if two instances of a distributed app run. A local app may run on every
// node.
func (c *cluster) atMostOne() {
	count := map[policy.App]int{}
	for _, n := range c.nodes {
		for _, id := range n.runIDs() {
			s := n.runs[id].start
			if !n.runs[id].onIce {
				count[s.App]++
			}
			if s.Session != "" && count[s.App] > 1 {
				c.t.Fatalf("%d instances of %s: %v\n%s", count[s.App], s.App, c.alive(), c.trace.String())
			}
		}
	}
}

func (n *testNode) call(cmd machine.Command) {
	n.calls++
	cmd.ID = machine.CallID(n.calls)
	what := string(cmd.Verb)
	if cmd.Verb == machine.VerbPermit {
		what = fmt.Sprintf("permit %t", cmd.Permitted)
	}
	if cmd.Persist {
		what += " persist"
	}
	if len(n.c.apps) > 1 && cmd.App != "" {
		what += " " + string(cmd.App)
	}
	n.c.tell("%s call %d: %s", n.name.Base(), cmd.ID, what)
	n.step(cmd)
	n.c.settle()
}

// timeoutLate makes every timeout a little late, as in reality.
const timeoutLate = 10 * time.Millisecond

// restEvery says after how many steps a node checks its apps at rest. That check is slow.
const restEvery = 41
