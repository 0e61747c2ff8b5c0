//go:build linux

package integration

import (
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
)

// A user runs a command while there is no quorum, and then ends the command's process. When the
// quorum returns, the command must not take effect.
func TestAbortedCommandDoesNotTakeEffectLater(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	// node1 will lose its lease, so it must not own the app. A node that loses its
	// lease and is slow to stop its app gets killed.
	const node2First = "distributed: [{app: myapp, timeout: 2s, nodes: [node2@lxw, node1@lxw, node3@lxw]}]"
	clients := m.Configure("three.yaml", node2First+sleeper, three...)
	m.Write("other.yaml", strings.Replace(m.Read("three.yaml"), "timeout: 2s", "timeout: 1s", 1))
	nodes := map[string]*rig.Process{}
	for _, n := range three {
		nodes[n] = m.Begin("node", "--sname", n, "--config", "three.yaml", "--data", "data-"+n, "--start", "myapp")
	}
	at := clients["node1@lxw"]
	m.Ready(clients, "myapp")
	m.Until("the app runs", at, rig.RunsOn("myapp", "node2@lxw"))
	nodes["node3@lxw"].Terminate()
	nodes["node2@lxw"].Terminate()
	node1 := nodes["node1@lxw"]
	node1.Says("fenced")

	for _, c := range []struct {
		args           []string
		sig            syscall.Signal
		given, dropped string
	}{
		{[]string{"stop", "myapp", "--all"}, syscall.SIGKILL, "stop everywhere", "msg=command"},
		{[]string{"config", "apply", "other.yaml"}, syscall.SIGINT, `detail="config`, "msg=config"},
	} {
		caller := m.Begin(append(c.args, "--server", "tls://"+at)...)
		node1.Says(c.given)
		signal(t, c.sig, caller.PID)
		node1.Says(c.dropped, "the sender of the command no longer waits")
	}

	if r := m.Run("permit", "myapp", "true", "--persist", "--on", "node1@lxw", "--timeout", "1s", "--server", "tls://"+at); !strings.Contains(r.ErrOut, "only until the node restarts") {
		t.Errorf("permit --persist does not say that it is half done: %s", r.ErrOut)
	}

	m.Begin("node", "--sname", "node2@lxw", "--config", "three.yaml", "--data", "data-node2@lxw")
	m.Begin("node", "--sname", "node3@lxw", "--config", "three.yaml", "--data", "data-node3@lxw")
	m.Until("the app runs again, with its old Timeout", at, func(d manager.ClusterStatus) bool {
		a := d.Apps[0]
		return a.State == status.AppRunning && a.Epoch > 1 && *a.TimeoutMS == 2000
	})
}

// TestNoCommandWaitsAtAStalledNode: a command must not stay queued at a stalled node. Otherwise the
// node would run it after the caller has gone.
func TestNoCommandWaitsAtAStalledNode(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	at := m.Configure("two.yaml", "servers: [n1@lxw]\ndistributed: [{app: myapp, nodes: [n1@lxw, n2@lxw]}]\n"+sleeper, "n1@lxw", "n2@lxw")["n1@lxw"]
	m.Begin("node", "--sname", "n1@lxw", "--config", "two.yaml", "--start", "myapp")
	n2 := m.Begin("node", "--sname", "n2@lxw", "--config", "two.yaml", "--start", "myapp")
	m.Until("the app runs", at, rig.RunsOn("myapp", "n1@lxw"))
	m.Until("n2 can take over", at, rig.IsReady(2, "myapp"))
	m.prints("permit", "myapp", "true", "--on", "n2@lxw")

	pause(t, n2.PID)
	m.Run("takeover", "myapp", "--to", "n2@lxw", "--timeout", "700ms")
	signal(t, syscall.SIGCONT, n2.PID)
	m.despite("no such node is running", "permit", "myapp", "false", "--on", "n2@lxw") // until n2 has connected again
	if n2.Says("permit false"); strings.Contains(n2.Stderr(), "takeover") {
		t.Error("n2 has got the command")
	}
}
