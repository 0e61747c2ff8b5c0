//go:build linux

package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/chaos/checkers"
	"github.com/regent/regent/tests/chaos/trace"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// lease is the lease of nodes with embedded servers. The method bound returns how long the
// cluster may need to settle after the last fault: three leases, the app's failover timeout and 5
// s.
var lease = policy.NewLease(policy.EmbeddedTTL, policy.EmbeddedKVOutage)

func (c *cluster) bound(timeout time.Duration) time.Duration {
	return 3*c.lease.TTL + timeout + 5*time.Second
}

// quiet is how long all apps must stay on their nodes before the cluster is
// considered settled.
const quiet = 1500 * time.Millisecond

// row is one kind of fault, with the expected result.
type row struct {
	name   string
	what   string // the name of the fault in the table
	short  bool   // include this fault in "make chaos-short"
	plan   plan
	frozen bool // the whole host is frozen; then nothing is promised about the app's children
	lossy  bool // the store loses acknowledged writes; then its history can't be checked
	do     func(*run)

	unprobed bool // the store is too slow for the writes of the probers
}

// run holds the state of the test of one kind of fault.
type run struct {
	*cluster
	row     *row
	probers []*prober
	victim  int             // the node with the fault
	old     *trace.Instance // the instance that ran before the fault
	hitAt   trace.Instant
	healed  trace.Instant
	rests   []time.Duration // times from the end of the faults until the cluster has settled
	hits    []hit
	notes   []string
	begun   trace.Instant        // when the cluster was ready for the first fault
	doomed  map[string]bool      // instances that must end, because a fault has hit them or their node
	ended   []string             // nodes that have ended although the test did not end them
	faults  []checkers.Violation // violations found by the test case itself, not by package checkers
}

// hit describes what a fault did to an app.
type hit struct {
	start  time.Duration // time from the fault to the new start
	nobody time.Duration // time between the end of the old instance and the new start

	at       trace.Instant
	old, new *trace.Instance
}

func newRun(t testing.TB, rw *row) *run {
	t.Helper()
	r := &run{cluster: newCluster(t, rw.plan), row: rw, begun: trace.Now(), doomed: map[string]bool{}}
	if !rw.lossy && !rw.unprobed {
		r.probers = newProbers(t, r.cluster, probeKey)
	}
	time.Sleep(rand.N(lease.Renew)) // otherwise the first fault would always come right after a renewal or a pulse
	return r
}

// strike applies a fault to the node that runs the app.
func (r *run) strike(fault func(m *member)) {
	r.t.Helper()
	r.victim, r.old = r.owner("one")
	r.strikeAt(r.victim, fault)
}

// strikeAt applies a fault to a given node.
func (r *run) strikeAt(i int, fault func(m *member)) {
	r.t.Helper()
	_, r.old = r.owner("one")
	r.victim, r.hitAt = i, trace.Now()
	fault(r.nodes[i])
}

// moves waits until the app begins on another node, and notes the times.
func (r *run) moves() *trace.Instance {
	r.t.Helper()
	var begun *trace.Instance
	wait.For(r.t, "the app begins elsewhere", func() bool {
		for _, in := range r.rec.instances(r.old.App) {
			if in.Begin() > r.hitAt && in.Instance != r.old.Instance && in.Node != r.old.Node {
				begun = in
				return true
			}
		}
		return false
	})
	h := hit{start: begun.Begin().Sub(r.hitAt), at: r.hitAt, old: r.old, new: begun}
	end := r.current(r.old).End()
	if p, ok := r.current(r.old).Leading(); ok && r.row.frozen {
		end = p.End
	}
	if end == 0 {
		end = trace.Now() // both instances run at once; the checkers will report that
	}
	h.nobody = begun.Begin().Sub(end)
	r.hits = append(r.hits, h)
	r.doomed[r.old.Instance] = true
	return begun
}

// doom notes that the apps on some nodes must end, so they don't count as healthy.
func (r *run) doom(nodes ...*member) {
	for _, in := range r.rec.alive("") {
		if slices.Contains(nodes, r.nodes[r.index(in.Node)]) {
			r.doomed[in.Instance] = true
		}
	}
}

// current returns the present state of an instance.
func (r *run) current(in *trace.Instance) *trace.Instance {
	for _, now := range r.rec.instances(in.App) {
		if now.Instance == in.Instance {
			return now
		}
	}
	return in
}

// stays checks that the old instance remains the only one for the duration d.
// regent promises this only if the test machine does not stall.
func (r *run) stays(d time.Duration) {
	r.t.Helper()
	for deadline := time.Now().Add(d); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		for _, in := range r.rec.instances("one") {
			if in.Begin() > r.hitAt {
				r.moved("%s began %v after the fault", in, in.Begin().Sub(r.hitAt))
				return
			}
		}
		if end := r.current(r.old).End(); end != 0 {
			r.moved("%s was gone %v after the fault", r.old, end.Sub(r.hitAt))
			return
		}
	}
}

func (r *run) moved(format string, args ...any) {
	what := fmt.Sprintf(format, args...)
	lag := r.lag.since(r.hitAt).Round(time.Millisecond)
	r.fail("moved", "nothing should have moved, but %s; the machine stood still for %v", what, lag)
}

func (r *run) fail(rule, format string, args ...any) {
	r.faults = append(r.faults, checkers.Violation{Rule: rule, Detail: fmt.Sprintf(format, args...)})
}

func (r *run) note(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// heal ends the faults of the network, and notes that all faults have ended. Like a supervisor, it
// restarts nodes that their wardens have killed. On a busy machine a node may be too late to end
// its apps itself.
func (r *run) heal() {
	r.t.Helper()
	r.must(r.net.heal())
	r.revive()
	r.healed = trace.Now()
}

// revive restarts the nodes that have ended by themselves.
func (r *run) revive() {
	r.t.Helper()
	for i, m := range r.nodes[1:] {
		if !m.away && !m.running() {
			r.note("%s was ended by its warden or the kernel", m.name)
			r.ended = append(r.ended, m.name)
			r.boot(i + 1)
		}
	}
}

// rest waits until the app has settled on one of the given nodes, and checks how long that took. An
// empty list allows any node.
func (r *run) rest(best ...int) {
	r.t.Helper()
	if r.settles(r.bound(0), best...) {
		r.calm()
		wait.For(r.t, "no frozen copy is left", func() bool { return !slices.ContainsFunc(r.rec.instances("one"), (*trace.Instance).Frozen) })
	}
}

// settles is like rest, but has its own limit and does not wait for the other nodes.
func (r *run) settles(allowed time.Duration, best ...int) bool {
	r.t.Helper()
	var names []string
	for _, i := range best {
		names = append(names, nodeName(i))
	}
	if *suite == "short" { // CI's machine may be slow, so there the app must only settle at all
		allowed = wait.Patience
	}
	limit := r.healed.Add(allowed + 10*time.Second)
	var h checkers.History
	for since := trace.Now(); h.Now < limit && h.Now.Sub(since) < quiet; time.Sleep(10 * time.Millisecond) {
		if r.volumes != nil {
			r.revive() // a killed node ends only when its disk is thawed
		}
		h = checkers.History{Instances: r.rec.instances("one"), Now: trace.Now()}
		alive := living(h.Instances)
		if len(alive) != 1 || len(names) > 0 && !slices.Contains(names, alive[0].Node) {
			since = h.Now
		} else {
			since = max(since, alive[0].Begin())
		}
	}
	took, broken := h.Settle("one", r.healed, allowed+r.lag.since(r.healed), names...)
	r.rests = append(r.rests, took)
	r.faults = append(r.faults, broken...)
	return len(broken) == 0
}

// history returns the trace so far.
func (c *cluster) history() checkers.History {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := c.obs.fill(ctx); err != nil {
		c.t.Errorf("read what was missed of the records: %v", err)
	}
	h := checkers.History{Instances: c.rec.instances(""), Records: c.obs.all(), Answers: c.obs.allAnswers(), Leases: map[string]checkers.Lease{}, Now: trace.Now(), Lag: c.lag.between}
	for _, m := range c.nodes[1:] {
		h.Leases[m.name] = c.limitsOf(c.lease)
	}
	return h
}

// limitsOf returns how long apps may outlive the last renewal of their lease.
func (c *cluster) limitsOf(l policy.Lease) checkers.Lease {
	return checkers.Lease{Fence: l.Fence(), Kill: l.Kill, Late: l.Late, Grace: c.grace, Short: c.short}
}

// judge finishes the test of one fault. It reports all violations and returns
// the measurements.
func (r *run) judge() result {
	r.t.Helper()
	h := r.history()
	res := result{row: r.row, hits: r.hits, rests: r.rests, notes: r.notes, starts: len(h.Instances)}
	res.lag = r.lag.since(0)
	for i, text := range r.row.plan.lease {
		ttl, err := time.ParseDuration(text)
		r.must(err)
		h.Leases[nodeName(i)] = r.limitsOf(policy.NewLease(ttl, lease.KVOutage))
	}
	broken := r.faults
	h.Leaders = func(*trace.Instance) bool { return r.row.frozen }
	for _, o := range h.Orphans(lease.Kill) {
		res.orphan = max(res.orphan, o.Length)
	}
	if r.row.lossy {
		broken = append(broken, h.Epochs()...)
		for _, o := range h.Together() {
			broken = append(broken, checkers.Violation{Rule: "I1", Detail: o.String()})
		}
	} else {
		broken = append(broken, h.Check()...)
	}
	if r.probers != nil {
		ops := history(r.probers)
		broken = append(broken, checkers.Linear(ops, 30*time.Second)...)
		for _, op := range ops {
			res.ops[op.Outcome]++
		}
	}
	res.overlaps = len(h.Together())
	for _, in := range h.Killed(r.begun) {
		if !r.doomed[in.Instance] && in.App != "bad" {
			res.killed++
		}
	}
	for _, v := range broken {
		if v.Rule == "I1" || v.Rule == "I3" || v.Rule == "linear" {
			promise.Broken(r.t, "%s", v)
		} else {
			r.t.Errorf("%s", v)
		}
	}
	if r.t.Failed() || *tell {
		r.t.Log(r.story(h, 0))
	}
	return res
}

// story describes what happened after an instant.
func (c *cluster) story(h checkers.History, after trace.Instant) string {
	var b strings.Builder
	b.WriteString("instances:\n")
	zero := trace.Instant(0)
	if len(h.Instances) > 0 {
		zero = h.Instances[0].Begin()
	}
	for _, in := range h.Instances {
		if in.End() != 0 && in.End() < after {
			continue
		}
		fmt.Fprintf(&b, "  %9.3f %s session %s:", in.Begin().Sub(zero).Seconds(), in, in.Session)
		for _, p := range in.Procs {
			end := "alive"
			if p.End != 0 {
				end = fmt.Sprintf("%.3f", p.End.Sub(zero).Seconds())
			}
			fmt.Fprintf(&b, " %s %d until %s", p.Role, p.PID, end)
		}
		b.WriteByte('\n')
	}
	b.WriteString("ownership:\n")
	for _, r := range h.Records {
		if r.At < after {
			continue
		}
		if r.App != nil {
			fmt.Fprintf(&b, "  %9.3f rev %d %s: owner %q session %.8s epoch %d %s, want %s, next %v\n",
				r.At.Sub(zero).Seconds(), r.Rev, r.App.App, r.App.Owner, r.App.Session, r.App.Epoch, r.App.Phase, r.App.Want, r.App.Next)
		} else if r.Node != nil && (r.Node.Seq <= 1 || r.Node.State != trace.Live) {
			fmt.Fprintf(&b, "  %9.3f rev %d %s: session %.8s %s\n", r.At.Sub(zero).Seconds(), r.Rev, r.Node.Name, r.Node.Session, r.Node.State)
		}
	}
	for _, m := range c.nodes[1:] {
		fmt.Fprintf(&b, "log of %s (%d boots):\n%s\n", m.name, m.boots, tail(m.log, 40))
	}
	return b.String()
}

func tail(path string, lines int) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
