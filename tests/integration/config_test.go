//go:build linux

package integration

import (
	"strings"
	"testing"

	"github.com/regent/regent/manager"
)

const inOrder = longLease + "distributed: [{app: myapp, timeout: 2s, nodes: [node1@lxw, node2@lxw, node3@lxw]}]"

// threeWith starts three nodes with the given configuration file, and starts
// myapp on them.
func (m *host) threeWith(file string, args ...string) map[string]*process {
	m.t.Helper()
	nodes := map[string]*process{}
	for _, n := range three {
		nodes[n] = m.begin(append([]string{"node", "--sname", n, "--config", file, "--start", "myapp", "--data", n}, args...)...)
	}
	return nodes
}

// TestConfigApply: "config apply" changes the running cluster, but moves no app
// . A node with the old file uses the new specification from its next
// start. A node with a configuration that the cluster has never used is refused
// (B-10).
func TestConfigApply(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	clients := m.configure("old.yaml", inOrder+sleeper, three...)
	swapped := strings.Replace(m.read("old.yaml"), "timeout: 2s, nodes: [node1@lxw, node2@lxw, node3@lxw]", "timeout: 500ms, nodes: [node3@lxw, [node1@lxw, node2@lxw]]", 1)
	m.write("new.yaml", swapped)
	nodes := m.threeWith("old.yaml")
	client := clients["node2@lxw"]
	m.ready(clients, "myapp")
	before := m.until("myapp runs on node1", client, runsOn("myapp", "node1@lxw"))
	at := []string{"--server", "tls://" + client}

	r := m.run(append([]string{"config", "apply", "new.yaml"}, at...)...)
	for _, want := range []string{
		"myapp: equals from [node1@lxw, node2@lxw, node3@lxw] to [node3@lxw, {node1@lxw, node2@lxw}]",
		"myapp: timeout from 2s to 500ms", "applied at node1@lxw, node2@lxw, node3@lxw",
	} {
		if r.code != 0 || !strings.Contains(r.out, want) {
			t.Errorf("config apply: exit code %d, %q not in\n%s%s", r.code, want, r.out, r.errOut)
		}
	}
	after := m.until("the new list", client, func(d manager.ClusterStatus) bool {
		return len(d.Apps) == 1 && len(d.Apps[0].Nodes[0]) == 1 && d.Apps[0].Nodes[0][0] == "node3@lxw"
	})
	if a, b := before.Apps[0], after.Apps[0]; a.Node != b.Node || a.Epoch != b.Epoch {
		t.Errorf("it moved from %s (epoch %d) to %s (epoch %d)", a.Node, a.Epoch, b.Node, b.Epoch)
	}
	if r := m.run(append([]string{"config", "show"}, at...)...); r.code != 0 || !strings.Contains(r.out, "{app: myapp, timeout: 500ms, nodes: [node3@lxw, [node1@lxw, node2@lxw]]}") {
		t.Errorf("config show: %+v", r)
	}
	if r := m.run(append([]string{"why", "myapp"}, at...)...); !strings.Contains(r.out, "the list was changed while myapp ran") {
		t.Errorf("why says\n%s%s", r.out, r.errOut)
	}
	within(t, "the history has the change", func() bool {
		out := m.run(append([]string{"events", "--json"}, at...)...).out
		return strings.Contains(out, `"type":"config"`) && strings.Contains(out, "timeout from 2s to 500ms")
	})

	// These changes must be refused: changing the voters, removing a started app,
	// and applying an empty specification.
	m.write("voters.yaml", swapped+"servers: [node1@lxw]\n")
	m.fails(6, []string{"specification differs: the running nodes have the voters [node1@lxw node2@lxw node3@lxw]", "the new configuration has [node1@lxw]"}, append([]string{"config", "apply", "voters.yaml"}, at...)...)
	m.write("out.yaml", strings.Replace(swapped, "app: myapp", "app: other", 1))
	m.fails(1, []string{"running: myapp is started", "regent stop myapp"}, append([]string{"config", "apply", "out.yaml"}, at...)...)
	m.write("none.yaml", "hosts: {lxw: 127.0.0.1}\n")
	m.fails(2, []string{"none.yaml has no distributed apps"}, append([]string{"config", "apply", "none.yaml"}, at...)...)
	m.write("bad.yaml", "distributed: [{app: myapp, timeout: -1s, nodes: [a@b]}]")
	m.fails(2, []string{"regent: bad.yaml:1:37: "}, append([]string{"config", "apply", "bad.yaml"}, at...)...)

	// The failover uses the new node list and failover timeout.
	nodes["node1@lxw"].kill()
	m.until("myapp runs on node3", client, runsOn("myapp", "node3@lxw"))
	m.write("never.yaml", strings.Replace(swapped, "timeout: 500ms", "timeout: 9s", 1))
	m.fails(6, []string{"myapp: ", "timeout differs: 500ms and 9s (first the cluster's value, then this node's)", "\nhint: "},
		"node", "--sname", "node1@lxw", "--config", "never.yaml", "--data", "node1@lxw")
	back := m.begin("node", "--sname", "node1@lxw", "--config", "old.yaml", "--data", "node1@lxw")
	back.says("level=WARN", "the files of this node differ from the configuration applied by ")
	m.until("node1 is up with the old file", client, func(d manager.ClusterStatus) bool {
		return d.Nodes[0].Name == "node1@lxw" && d.Nodes[0].State == manager.NodeUp
	})
	m.until("myapp still runs on node3", client, runsOn("myapp", "node3@lxw"))

	// The applied specification survives a stop of all nodes, although they start with old files.
	for _, p := range []*process{back, nodes["node2@lxw"], nodes["node3@lxw"]} {
		p.terminate()
	}
	for _, n := range three {
		m.begin("node", "--sname", n, "--config", "old.yaml", "--data", n, "--start", "myapp")
	}
	m.until("myapp runs by the new list", client, func(d manager.ClusterStatus) bool {
		return runsOn("myapp", "node3@lxw")(d) && *d.Apps[0].TimeoutMS == 500
	})
}

// TestPersistentPermissionSurvivesRestart (B-15): a persistent permission survives a restart of the node.
func TestPersistentPermissionSurvivesRestart(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	clients := m.configure("three.yaml", inOrder+sleeper, three...)
	nodes := m.threeWith("three.yaml")
	client := clients["node2@lxw"]
	at := []string{"--server", "tls://" + client}
	m.until("myapp runs on node1", client, runsOn("myapp", "node1@lxw"))
	m.ready(clients, "myapp")
	if r := m.run(append([]string{"permit", "myapp", "false", "--on", "node1@lxw", "--persist"}, at...)...); r.code != 0 || !strings.HasPrefix(r.out, "kept: myapp not permitted at node1@lxw") {
		t.Fatalf("permit --persist: %+v", r)
	}
	m.until("myapp runs on node2", client, runsOn("myapp", "node2@lxw"))
	nodes["node1@lxw"].terminate()
	again := m.begin("node", "--sname", "node1@lxw", "--config", "three.yaml", "--start", "myapp", "--data", "node1@lxw")
	m.until("node1 is back, not permitted", client, func(d manager.ClusterStatus) bool {
		return len(d.Apps) == 1 && d.Nodes[0].State == manager.NodeUp && len(d.Apps[0].StartedOn) == 3 && !d.Apps[0].Permitted["node1@lxw"]
	})
	m.until("myapp stays on node2", client, runsOn("myapp", "node2@lxw"))
	m.ready(clients)
	if r := m.run(append([]string{"permit", "myapp", "true", "--on", "node1@lxw", "--persist"}, at...)...); r.code != 0 {
		t.Fatalf("permit --persist: %+v", r)
	}
	m.until("myapp runs on node1 again", client, runsOn("myapp", "node1@lxw"))
	again.terminate()
	m.begin("node", "--sname", "node1@lxw", "--config", "three.yaml", "--start", "myapp", "--data", "node1@lxw")
	m.until("node1 has it back after another restart", client, runsOn("myapp", "node1@lxw"))
}

// TestNodeAcceptsFlagsOfAnErlStartScript starts a node with the flags of a typical erl start
// script. The node reports net_ticktime. An app without any description
// is not loaded (B-26).
func TestNodeAcceptsFlagsOfAnErlStartScript(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	clients := m.configure("three.yaml", inOrder+sleeper, three...)
	client := clients["node2@lxw"]
	const eval = "application:load(myapp), application:start(myapp, temporary)."
	for _, n := range three {
		m.begin("erl", "-noshell", "-sname", n, "-config", "three.yaml", "-kernel", "net_ticktime", "30", "-eval", eval, "+K", "true", "--data", n).
			says("net_ticktime affects only messages", "30s")
	}
	m.until("myapp runs on node1", client, runsOn("myapp", "node1@lxw"))
	m.until("all have started it", client, func(d manager.ClusterStatus) bool { return len(d.Apps) == 1 && len(d.Apps[0].StartedOn) == 3 })
	if r := m.run("start", "nosuchapp", "--on", "node1@lxw", "--server", "tls://"+client); r.code != 1 || !strings.Contains(r.errOut, "not loaded") {
		t.Errorf("start of an app that nobody described: %+v", r)
	}
}

// TestNodeSurvivesFailedStarts: a --start or -eval fails at run time. The node logs it, records an
// event and continues (A-49, B-26).
func TestNodeSurvivesFailedStarts(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	client := m.configure("one.yaml", "distributed: [{app: myapp, timeout: 2s, nodes: [node1@lxw]}, {app: bare, timeout: 2s, nodes: [node1@lxw]}]"+sleeper, "node1@lxw")["node1@lxw"]
	p := m.begin("erl", "-sname", "node1@lxw", "-config", "one.yaml", "--data", "data", "--start", "nosuch", "--start", "bare", "--start", "myapp",
		"-eval", "application:start(nobodys), application:takeover(myapp, permanent)")
	m.until("myapp runs", client, runsOn("myapp", "node1@lxw"))
	p.says("app_start_failed", "nosuch", "not loaded")
	p.says("app_start_failed", "bare", "Add the command under apps")
	p.says("application:start(nobodys)", "not loaded")
	for _, want := range []string{`"app":"nosuch"`, `"app":"bare"`, `"app":"nobodys"`} {
		m.awaitEvent(client, "app_start_failed", want)
	}
	if code := p.terminate(); code != 0 {
		t.Errorf("the node ended with %d", code)
	}
}
