//go:build linux

package external

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

var three = []string{"node1", "node2", "node3"}

// TestFailoverOnOneExternalServer runs the example app on one server: start, failover, takeover and
// stop.
func TestFailoverOnOneExternalServer(t *testing.T) {
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream)
	r := newRun(t, s.URL(""))
	r.begin(1, []string{s.Name})
	r.killAndReturn(2)
	r.end()
}

// TestServerRestartsMoveNoApp runs the example app on three servers with default raft timers. First
// the servers restart one by one, then all at once. The default lease of twenty seconds outlasts
// the restarts, so no app may move.
func TestServerRestartsMoveNoApp(t *testing.T) {
	t.Parallel()
	servers := rig.StartServers(t, "")
	r := newRun(t, rig.URLs(servers))
	r.begin(3, []string{"s1", "s2", "s3"})
	before, epochs := r.w.starts(), r.sessions()
	for _, s := range servers {
		s.Restart()
		rig.AwaitHealthy(servers...)
	}
	r.unmoved("a rolling restart", before, epochs)
	for _, s := range servers {
		s.Terminate()
	}
	for _, s := range servers {
		s.Boot()
	}
	rig.AwaitHealthy(servers...)
	r.unmoved("a restart of all", before, epochs)
	r.killAndReturn(2)
	r.end()
}

// unmoved checks that the same instance runs and all sessions are still the same. First it waits
// until each node has renewed its lease, so that the next outage does not add to this one.
func (r *threeNodes) unmoved(what string, starts []instance, sessions []string) {
	r.t.Helper()
	for i, old := range r.records() {
		wait.For(r.t, old.Name+" renews its lease after "+what, func() bool { return r.records()[i].revision > old.revision })
	}
	r.w.waitUp(r.nc, "node1")
	if now := r.w.starts(); !slices.Equal(now, starts) || !now[0].alive() {
		r.t.Fatalf("%s moved the app: %v, before %v", what, now, starts)
	}
	if now := r.sessions(); !slices.Equal(now, sessions) {
		r.t.Fatalf("%s ended sessions: %v, before %v", what, now, sessions)
	}
}

// threeNodes has three nodes on an external NATS.
type threeNodes struct {
	t      *testing.T
	w      *world
	node   []string // flags of the nodes
	client []string // flags of the commands
	nc     *nats.Conn
	nodes  map[string]*rig.Process
}

func newRun(t *testing.T, url string) *threeNodes {
	t.Helper()
	return newRunWith(t, newWorld(t, "", three...), natstest.Connect(t, url), []string{"--server", url}, []string{"--server", url})
}

// newRunWith starts three nodes. It takes separate flags for the nodes and for
// client commands. nc must have all permissions.
func newRunWith(t *testing.T, w *world, nc *nats.Conn, node, client []string) *threeNodes {
	t.Helper()
	r := &threeNodes{t: t, w: w, node: node, client: client, nodes: map[string]*rig.Process{}, nc: nc}
	for _, name := range three {
		r.nodes[name] = r.w.node(name, node...)
	}
	for _, name := range three { // a command may ask any node
		r.w.waitUp(r.nc, name)
	}
	return r
}

func (r *threeNodes) command(args ...string) string {
	r.t.Helper()
	return r.w.must(append(args, r.client...)...)
}

// begin starts the app and checks the status and the records.
func (r *threeNodes) begin(replicas int, leaders []string) {
	r.t.Helper()
	r.command("start", app, "--all")
	first := r.w.waitStart(1, []string{"node1"}, "normal")
	doc := r.w.waitShownRunning(r.client...)
	q, a := doc.Quorum, doc.Apps[0]
	if q.Mode != status.External || !q.OK || q.Servers != replicas || !slices.Contains(leaders, q.Leader) {
		r.t.Errorf("quorum %+v, want %d external servers led by one of %v", q, replicas, leaders)
	}
	if a.State != status.AppRunning || a.Node != "node1@lxw" || uint64(a.Epoch) != first.epoch {
		r.t.Errorf("app %+v, want it running at node1@lxw with epoch %d", a, first.epoch)
	}
	for _, rec := range r.records() {
		withWitnesses := rec.Quiet == policy.ExternalTTL.String() && rec.TTL == (policy.ExternalTTL+80*time.Second).String()
		if !withWitnesses && (rec.TTL != policy.ExternalTTL.String() || rec.Quiet != "") {
			r.t.Errorf("record %+v, want a lease of %v", rec, policy.ExternalTTL)
		}
	}
	if said := r.nodes["node1"].Stderr(); !strings.Contains(said, "ttl=20s") || !strings.Contains(said, "failover_at_most=21s") {
		r.t.Errorf("the log does not say what lease there is:\n%s", said)
	}
	if err := policy.NewLease(policy.ExternalTTL, policy.ExternalKVOutage).Validate(); err != nil {
		r.t.Error(err)
	}
}

// record has the fields of a record that the tests use.
type record struct {
	Name    string `json:"name"`
	Session string `json:"session"`
	State   string `json:"state"`
	TTL     string `json:"ttl"`
	Quiet   string `json:"quiet"`

	revision uint64
}

// records returns the records of the three nodes. It waits while the servers elect a leader.
func (r *threeNodes) records() []record {
	r.t.Helper()
	js, all := streams(r.t, r.nc), make([]record, len(three))
	wait.For(r.t, "the records of the nodes can be read", func() bool {
		ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Second)
		defer cancel()
		kv, err := js.KeyValue(ctx, "regent_"+r.w.cluster)
		if err != nil {
			return false
		}
		for i, name := range three {
			entry, err := kv.Get(ctx, "node."+name+"=40lxw")
			if err != nil {
				return false
			}
			all[i].revision = entry.Revision()
			if err := json.Unmarshal(entry.Value(), &all[i]); err != nil {
				r.t.Fatalf("%s: %v", entry.Key(), err)
			}
		}
		return true
	})
	return all
}

// sessions returns the sessions of all nodes.
func (r *threeNodes) sessions() []string {
	r.t.Helper()
	var all []string
	for _, rec := range r.records() {
		all = append(all, rec.Name+" "+rec.Session+" "+rec.State)
	}
	return all
}

// killAndReturn kills the app's node with SIGKILL and restarts it. The app must
// fail over and then move back. The failover must be the app's n-th start.
func (r *threeNodes) killAndReturn(n int) {
	r.t.Helper()
	killed := time.Now()
	r.nodes["node1"].Kill()
	r.w.waitStart(n, []string{"node2", "node3"}, "failover")
	took := time.Since(killed)
	r.t.Logf("failover %v after kill -9, with a Timeout of 1 s", took)
	if took < time.Second {
		r.t.Errorf("failover after %v, before its Timeout", took)
	}
	r.nodes["node1"] = r.w.node("node1", append([]string{"--start", app}, r.node...)...)
	r.w.waitStart(n+1, []string{"node1"}, "takeover")
}

// end stops the app everywhere, and then the nodes.
func (r *threeNodes) end() {
	r.t.Helper()
	r.command("stop", app, "--all")
	all := r.w.starts()
	if last := all[len(all)-1]; last.alive() {
		r.t.Errorf("%v runs after it was stopped", last)
	}
	// Each node learns from heartbeats where the app is started.
	wait.For(r.t, "all nodes know that the app is stopped everywhere", func() bool {
		return !slices.ContainsFunc(three, func(name string) bool {
			doc, err := r.w.ask(r.nc, name)
			return err != nil || doc.Apps[0].State != status.AppStopped || len(doc.Apps[0].StartedOn) != 0
		})
	})
	for _, name := range three {
		if code := r.nodes[name].Terminate(); code != 0 {
			r.t.Errorf("%s ended with %d after SIGTERM", name, code)
		}
	}
	wait.For(r.t, "the nodes have closed their sessions", func() bool { // a replica may lag
		return !slices.ContainsFunc(r.records(), func(rec record) bool { return rec.State != "closed" })
	})
}

// Several clusters can share a server if they have different names. Nodes with
// different cookies can't share a cluster name.
func TestTwoCookiesCannotShareAClusterName(t *testing.T) {
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream)
	nc := natstest.Connect(t, s.URL(""))
	ours, theirs, beside := newWorld(t, "", "node1"), newWorld(t, "", "node2"), newWorld(t, "", "node1")
	for _, w := range []*world{theirs, beside} {
		w.Write("cookie", testcookie.Of("another"))
	}
	beside.cluster = "beside"
	first := ours.node("node1", "--server", s.URL(""))
	ours.waitUp(nc, "node1")
	stranger := theirs.node("node2", "--server", s.URL(""))
	neighbour := beside.node("node1", "--server", s.URL(""))
	beside.waitUp(nc, "node1")
	stranger.Exits(4)
	ours.startAppAndStopNode(first, "--server", s.URL(""))
	beside.startAppAndStopNode(neighbour, "--server", s.URL(""))
}

// Two nodes have the same name but different data directories. Exactly one may
// keep running, because a node is identified by its name alone.
func TestOneOfTwoNodesWithTheSameNameExits(t *testing.T) {
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream)
	nc := natstest.Connect(t, s.URL(""))
	w := newWorld(t, "", "node1")
	first := w.node("node1", "--server", s.URL(""))
	w.waitUp(nc, "node1")
	second := newWorld(t, "", "node1").node("node1", "--server", s.URL(""))
	second.Exits(7)
	if first.Ended() {
		t.Fatal("the node that had the name ended")
	}
	w.startAppAndStopNode(first, "--server", s.URL(""))
}

// Two nodes with the same name start at the same moment. Exactly one may keep
// running.
func TestOnlyOneNodeWinsARaceForAName(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream)
	nc := natstest.Connect(t, s.URL(""))
	w := [2]*world{newWorld(t, "", "node1"), newWorld(t, "", "node1")}
	n := [2]*rig.Process{w[0].node("node1", "--server", s.URL("")), w[1].node("node1", "--server", s.URL(""))}
	wait.For(t, "one of two ends", func() bool { return n[0].Ended() || n[1].Ended() })
	loser := 0
	if n[1].Ended() {
		loser = 1
	}
	n[loser].Exits(7)
	w[1-loser].waitUp(nc, "node1")
	w[1-loser].startAppAndStopNode(n[1-loser], "--server", s.URL(""))
}
