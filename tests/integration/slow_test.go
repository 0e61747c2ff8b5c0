//go:build linux

package integration

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// The store has no quorum at the time when the failover is due.
func TestSlowFailoverLeavesATraceAndAnExplanation(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m, nodes := newHost(t), map[string]*rig.Process{}
	clients := m.Configure("three.yaml", "arbiter: node3@lxw\ndistributed: [{app: myapp, timeout: 4s, nodes: [node1@lxw, node2@lxw]}]"+sleeper, three...)
	for _, n := range three {
		nodes[n] = m.Begin("node", "--sname", n, "--config", "three.yaml", "--data", "data-"+n, "--start", "myapp")
	}
	m.Ready(clients, "myapp")
	node2, node3 := clients["node2@lxw"], nodes["node3@lxw"].PID
	m.Until("node1 does not lead", node2, func(d manager.ClusterStatus) bool { return d.Quorum.OK && d.Quorum.Leader != "node1@lxw" })
	nodes["node1@lxw"].Kill()
	m.Until("myapp fails over", node2, func(d manager.ClusterStatus) bool { return d.Apps[0].State == status.AppFailingOver })
	signal(t, syscall.SIGSTOP, node3)
	time.Sleep(6 * time.Second) // the length of the fault
	signal(t, syscall.SIGCONT, node3)

	nodes["node2@lxw"].Says("has saved a trace of the slow failover")
	if trace := m.Read("data-node2@lxw/slow-failover.trace"); !strings.HasPrefix(trace, "go 1.") || !strings.Contains(trace, "agent.(*loop)") {
		t.Errorf("the file has %d bytes, and is no trace of the node", len(trace))
	}
	m.awaitEvent(node2, "slow_failover", "later than forecast")
	if why := m.whyWithHistory("myapp", "--server", node2); !strings.Contains(why.Out, "the failover to node2@lxw was slow") || !strings.Contains(why.Out, "the store") {
		t.Errorf("why does not name the slow step: %+v", why)
	}
}

// The warden reads the node's record when the kernel warns it. That record may be outdated when the node really dies.
func TestWardenProvesDeathAfterAFalseWarning(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	g := newGuarded(t, rig.LongLease)
	signal(t, syscall.SIGWINCH, g.warden("node1@lxw"))
	time.Sleep(time.Second) // for the warden's read
	store := kv.Assume(g.Connect(g.clients["node2@lxw"]), kv.Options{Cluster: "default"})
	var read policy.Revision
	wait.For(t, "node1 renews its lease", func() bool {
		r, _ := store.Read(t.Context(), policy.NodeKey("node1@lxw"))
		read = cmp.Or(read, r.Rev)
		return r.Rev > read
	})
	old := g.runsOn("node1@lxw")
	w := watch(t, old...)
	if len(w.left()) != len(old) {
		t.Fatal("the warning has killed the app")
	}
	g.nodes["node1@lxw"].Kill()
	g.moved(old, w)
	g.awaitEvent(g.clients["node2@lxw"], "node_down", "warden")
}

// The node's own server dies with the node. A warden that stayed there would need a new connection for its proof.
func TestWardenLeavesTheServerOfItsOwnNode(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	g := newGuarded(t, rig.LongLease)
	warden, own := g.warden("node1@lxw"), g.clients["node1@lxw"]
	awaitWarden := func(what string, atOwn bool) {
		t.Helper()
		wait.For(t, what, func() bool {
			port := peerPort(warden)
			time.Sleep(200 * time.Millisecond) // a warden that can't open the store connects only for moments
			return port != 0 && port == peerPort(warden) && strings.HasSuffix(own, fmt.Sprint(":", port)) == atOwn
		})
	}
	awaitWarden("the warden has opened the store through another server", false)
	g.nodes["node2@lxw"].Kill()
	g.nodes["node3@lxw"].Kill()
	awaitWarden("the warden uses the only server that is left", true)
	g.boot("node2@lxw")
	awaitWarden("the warden uses another server", false)
}

// peerPort returns the remote port of a TCP connection of a process, or 0.
func peerPort(pid int) (port int) {
	table, _ := os.ReadFile("/proc/net/tcp")
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, descriptor := range descriptors {
		target, _ := os.Readlink(descriptor)
		for line := range strings.Lines(string(table)) {
			const remote, state, inode, established = 2, 3, 9, "01"
			if f := strings.Fields(line); len(f) > inode && target == "socket:["+f[inode]+"]" && f[state] == established {
				_, _ = fmt.Sscanf(f[remote], "%8x:%x", new(uint32), &port)
			}
		}
	}
	return port
}
