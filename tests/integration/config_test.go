//go:build linux

package integration

import (
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

const inOrder = "distributed: [{app: myapp, timeout: 2s, nodes: [node1@lxw, node2@lxw, node3@lxw]}]"

// threeWith starts three nodes with the given configuration file, and starts
// myapp on them.
func (m *host) threeWith(file string, args ...string) map[string]*rig.Process {
	m.T.Helper()
	nodes := map[string]*rig.Process{}
	for _, n := range three {
		nodes[n] = m.Begin(append([]string{"node", "--sname", n, "--config", file, "--start", "myapp", "--data", n}, args...)...)
	}
	return nodes
}

// TestConfigApply: "config apply" changes the running cluster, but moves no app
// . A node with the old file uses the new specification from its next
// start. A node with a configuration that the cluster has never used is refused
// if it has Erlang's rules (B-10).
func TestConfigApply(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("old.yaml", inOrder+sleeper, three...)
	swapped := strings.Replace(m.Read("old.yaml"), "timeout: 2s, nodes: [node1@lxw, node2@lxw, node3@lxw]", "timeout: 500ms, nodes: [node3@lxw, [node1@lxw, node2@lxw]]", 1)
	m.Write("new.yaml", swapped)
	nodes := m.threeWith("old.yaml")
	client := clients["node2@lxw"]
	m.Ready(clients, "myapp")
	before := m.Until("myapp runs on node1", client, rig.RunsOn("myapp", "node1@lxw"))
	at := []string{"--server", "tls://" + client}

	r := m.Run(append([]string{"config", "apply", "new.yaml"}, at...)...)
	for _, want := range []string{
		"myapp: equals from [node1@lxw, node2@lxw, node3@lxw] to [node3@lxw, {node1@lxw, node2@lxw}]",
		"myapp: timeout from 2s to 500ms", "applied at node1@lxw, node2@lxw, node3@lxw",
	} {
		if r.Code != 0 || !strings.Contains(r.Out, want) {
			t.Errorf("config apply: exit code %d, %q not in\n%s%s", r.Code, want, r.Out, r.ErrOut)
		}
	}
	after := m.Until("the new list", client, func(d manager.ClusterStatus) bool {
		return len(d.Apps) == 1 && len(d.Apps[0].Nodes[0]) == 1 && d.Apps[0].Nodes[0][0] == "node3@lxw"
	})
	if a, b := before.Apps[0], after.Apps[0]; a.Node != b.Node || a.Epoch != b.Epoch {
		t.Errorf("it moved from %s (epoch %d) to %s (epoch %d)", a.Node, a.Epoch, b.Node, b.Epoch)
	}
	if r := m.Run(append([]string{"config", "show"}, at...)...); r.Code != 0 || !strings.Contains(r.Out, "{app: myapp, timeout: 500ms, nodes: [node3@lxw, [node1@lxw, node2@lxw]]}") {
		t.Errorf("config show: %+v", r)
	}
	if r := m.Run(append([]string{"why", "myapp"}, at...)...); !strings.Contains(r.Out, "the list was changed while myapp ran") {
		t.Errorf("why says\n%s%s", r.Out, r.ErrOut)
	}
	wait.For(t, "the history has the change", func() bool {
		out := m.Run(append([]string{"events", "--json"}, at...)...).Out
		return strings.Contains(out, `"type":"config"`) && strings.Contains(out, "timeout from 2s to 500ms")
	})

	// These changes must be refused: changing the voters, removing a started app,
	// and applying an empty specification.
	m.Write("voters.yaml", swapped+"servers: [node1@lxw]\n")
	m.Fails(6, []string{"specification differs: the running nodes have the voters [node1@lxw node2@lxw node3@lxw]", "the new configuration has [node1@lxw]"}, append([]string{"config", "apply", "voters.yaml"}, at...)...)
	m.Write("out.yaml", strings.Replace(swapped, "app: myapp", "app: other", 1))
	m.Fails(1, []string{"running: myapp is started", "regent stop myapp"}, append([]string{"config", "apply", "out.yaml"}, at...)...)
	m.Write("none.yaml", "hosts: {lxw: 127.0.0.1}\n")
	m.Fails(2, []string{"none.yaml has no distributed apps"}, append([]string{"config", "apply", "none.yaml"}, at...)...)
	m.Write("bad.yaml", "distributed: [{app: myapp, timeout: -1s, nodes: [a@b]}]")
	m.Fails(2, []string{"regent: bad.yaml:1:37: "}, append([]string{"config", "apply", "bad.yaml"}, at...)...)

	// The failover uses the new node list and failover timeout.
	nodes["node1@lxw"].Kill()
	m.Until("myapp runs on node3", client, rig.RunsOn("myapp", "node3@lxw"))
	m.Write("never.yaml", strings.Replace(swapped, "timeout: 500ms", "timeout: 9s", 1)+"rules: erlang\n")
	m.Fails(6, []string{"myapp: ", "timeout differs: 500ms and 9s (first the cluster's value, then this node's)", "\nhint: "},
		"node", "--sname", "node1@lxw", "--config", "never.yaml", "--data", "node1@lxw")
	back := m.Begin("node", "--sname", "node1@lxw", "--config", "old.yaml", "--data", "node1@lxw")
	back.Says("level=WARN", "the files of this node differ from the configuration applied by ")
	m.Until("node1 is up with the old file", client, func(d manager.ClusterStatus) bool {
		return d.Nodes[0].Name == "node1@lxw" && d.Nodes[0].State == manager.NodeUp
	})
	m.Until("myapp still runs on node3", client, rig.RunsOn("myapp", "node3@lxw"))

	// The applied specification survives a stop of all nodes, although they start with old files.
	for _, p := range []*rig.Process{back, nodes["node2@lxw"], nodes["node3@lxw"]} {
		p.Terminate()
	}
	for _, n := range three {
		m.Begin("node", "--sname", n, "--config", "old.yaml", "--data", n, "--start", "myapp")
	}
	m.Until("myapp runs by the new list", client, func(d manager.ClusterStatus) bool {
		return rig.RunsOn("myapp", "node3@lxw")(d) && *d.Apps[0].TimeoutMS == 500
	})
}

// TestPersistentPermissionSurvivesRestart (B-15): a persistent permission survives a restart of the node.
func TestPersistentPermissionSurvivesRestart(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", inOrder+sleeper, three...)
	nodes := m.threeWith("three.yaml")
	client := clients["node2@lxw"]
	at := []string{"--server", "tls://" + client}
	m.Until("myapp runs on node1", client, rig.RunsOn("myapp", "node1@lxw"))
	m.Ready(clients, "myapp")
	if r := m.Run(append([]string{"permit", "myapp", "false", "--on", "node1@lxw", "--persist"}, at...)...); r.Code != 0 || !strings.HasPrefix(r.Out, "kept: myapp not permitted at node1@lxw") {
		t.Fatalf("permit --persist: %+v", r)
	}
	m.Until("myapp runs on node2", client, rig.RunsOn("myapp", "node2@lxw"))
	nodes["node1@lxw"].Terminate()
	again := m.Begin("node", "--sname", "node1@lxw", "--config", "three.yaml", "--start", "myapp", "--data", "node1@lxw")
	m.Until("node1 is back, not permitted", client, func(d manager.ClusterStatus) bool {
		return len(d.Apps) == 1 && d.Nodes[0].State == manager.NodeUp && len(d.Apps[0].StartedOn) == 3 && !d.Apps[0].Permitted["node1@lxw"]
	})
	m.Until("myapp stays on node2", client, rig.RunsOn("myapp", "node2@lxw"))
	m.Ready(clients)
	if r := m.Run(append([]string{"permit", "myapp", "true", "--on", "node1@lxw", "--persist"}, at...)...); r.Code != 0 {
		t.Fatalf("permit --persist: %+v", r)
	}
	m.Until("myapp runs on node1 again", client, rig.RunsOn("myapp", "node1@lxw"))
	again.Terminate()
	m.Begin("node", "--sname", "node1@lxw", "--config", "three.yaml", "--start", "myapp", "--data", "node1@lxw")
	m.Until("node1 has it back after another restart", client, rig.RunsOn("myapp", "node1@lxw"))
}

// TestNodeAcceptsFlagsOfAnErlStartScript starts a node with the flags of a typical erl start
// script. The node reports net_ticktime. An app without any description
// is not loaded (B-26).
func TestNodeAcceptsFlagsOfAnErlStartScript(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", inOrder+sleeper, three...)
	client := clients["node2@lxw"]
	const eval = "application:load(myapp), application:start(myapp, temporary)."
	for _, n := range three {
		m.Begin("erl", "-noshell", "-sname", n, "-config", "three.yaml", "-kernel", "net_ticktime", "30", "-eval", eval, "+K", "true", "--data", n).
			Says("net_ticktime affects only messages", "30s")
	}
	m.Until("myapp runs on node1", client, rig.RunsOn("myapp", "node1@lxw"))
	m.Until("all have started it", client, func(d manager.ClusterStatus) bool { return len(d.Apps) == 1 && len(d.Apps[0].StartedOn) == 3 })
	if r := m.Run("start", "nosuchapp", "--on", "node1@lxw", "--server", "tls://"+client); r.Code != 1 || !strings.Contains(r.ErrOut, "not loaded") {
		t.Errorf("start of an app that nobody described: %+v", r)
	}
}

// TestNodeSurvivesFailedStarts: a --start or -eval fails at run time. The node logs it, records an
// event and continues (A-49, B-26).
func TestNodeSurvivesFailedStarts(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	client := m.Configure("one.yaml", "distributed: [{app: myapp, timeout: 2s, nodes: [node1@lxw]}, {app: bare, timeout: 2s, nodes: [node1@lxw]}]"+sleeper, "node1@lxw")["node1@lxw"]
	p := m.Begin("erl", "-sname", "node1@lxw", "-config", "one.yaml", "--data", "data", "--start", "nosuch", "--start", "bare", "--start", "myapp",
		"-eval", "application:start(nobodys), application:takeover(myapp, permanent)")
	m.Until("myapp runs", client, rig.RunsOn("myapp", "node1@lxw"))
	p.Says("app_start_failed", "nosuch", "not loaded")
	p.Says("app_start_failed", "bare", "Add the command under apps")
	p.Says("application:start(nobodys)", "not loaded")
	for _, want := range []string{`"app":"nosuch"`, `"app":"bare"`, `"app":"nobodys"`} {
		m.awaitEvent(client, "app_start_failed", want)
	}
	if code := p.Terminate(); code != 0 {
		t.Errorf("the node ended with %d", code)
	}
}
