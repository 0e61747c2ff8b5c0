//go:build linux

package integration

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// TestApply takes apps through their whole life with "regent apply". They must start exactly as often as the command says.
func TestApply(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("c.yaml", inOrder+announcer, three...)
	m.threeWith("c.yaml")
	m.Ready(clients, "myapp")
	original, starts := m.Read("c.yaml"), ""
	edit := func(old, new string) { m.Write("c.yaml", strings.ReplaceAll(m.Read("c.yaml"), old, new)) }
	add := func(app, more string) {
		edit("distributed: [", "distributed: [{app: "+app+", nodes: [node2@lxw, node3@lxw]}, ")
		edit("apps:\n", "apps:\n  "+app+": {"+more+"command: [sh, -c, 'echo $REGENT_NODE "+app+" >>starts; exec lone']}\n")
	}
	says := func(code int, command string, words ...string) {
		t.Helper()
		r := m.Run(strings.Fields(command)...)
		t.Logf("$ regent %s\n%s%s", command, r.Out, r.ErrOut)
		if r.Code != code || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(r.Out+r.ErrOut, w) }) {
			t.Fatalf("exit code %d, want %d and %q", r.Code, code, words)
		}
	}
	started := func(lines ...string) {
		t.Helper()
		starts += strings.Join(lines, "\n") + "\n"
		m.Until("these starts: "+starts, clients["node1@lxw"], func(manager.ClusterStatus) bool {
			got, _ := os.ReadFile(m.File("starts"))
			return slices.Equal(slices.Sorted(strings.Lines(string(got))), slices.Sorted(strings.Lines(starts)))
		})
		wait.For(t, "nothing to apply", func() bool { return strings.Contains(m.Run("apply").Out, "nothing to apply") })
	}
	started("node1@lxw first")
	says(2, "apply nowhere.yaml", "no such file")

	add("api", "after: [db], ")
	add("db", "")
	edit("V: first", "V: second")
	says(0, "apply --dry-run", "restart myapp on node1@lxw", "start db on node2@lxw\n  start api")
	says(1, "apply", "nothing was changed", "--yes")
	says(0, "apply --yes", "api runs on node2@lxw")
	started("node1@lxw second", "node2@lxw db", "node2@lxw api")

	edit("after: [db]", "with: [db]")
	says(0, "apply --yes", "stop db: its group changes")
	started("node2@lxw db", "node2@lxw api")

	edit("nodes: [node2@lxw, node3@lxw]", "nodes: [node1@lxw, node3@lxw]")
	says(0, "apply --yes", "move db, api to node1@lxw")
	started("node1@lxw db", "node1@lxw api")

	edit("env:", "evn:")
	says(2, "apply --yes", "c.yaml:", "evn", "nothing was changed")

	says(0, "stop myapp")
	m.Write("c.yaml", original)
	says(0, "apply --yes", "stop db: the files no longer have it", "myapp was stopped")
	m.Until("only myapp is left", clients["node1@lxw"], func(d manager.ClusterStatus) bool { return len(d.Apps) == 1 && len(d.Files) == 0 })

	t.Log("an app returns, and the command is interrupted before its start")
	add("db", "")
	says(0, "config apply c.yaml")
	says(0, "reload --on node3@lxw")
	says(0, "apply --yes", "db runs on node2@lxw")
	started("node2@lxw db")

	t.Log("a local app must say so")
	edit("apps:\n", "apps:\n  log: {command: [sh, -c, 'echo $REGENT_NODE log >>starts; exec sleep 1000']}\n")
	says(1, "apply --yes", "nothing was changed", "log has no key nodes", "nodes: all", "nodes: each")
	edit("log: {", "log: {nodes: each, ")
	says(0, "apply --yes", "start log on node1@lxw, node2@lxw, node3@lxw")
	started("node1@lxw log", "node2@lxw log", "node3@lxw log")

	add("disk", "cleanup: ['true'], ")
	edit("apps:\n", "allow_exec: true\napps:\n")
	says(1, "apply --yes", "disk need a longer lease", "allow_exec is not applied")
	m.Until("db runs on", clients["node1@lxw"], rig.RunsOn("db", "node2@lxw"))
}

// A node that is silent during an apply keeps the app that the others remove.
func TestSecondApplyRemovesWhatASilentNodeKept(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("c.yaml", inOrder+announcer, three...)
	nodes := m.threeWith("c.yaml")
	m.Ready(clients, "myapp")
	first, third, original := clients["node1@lxw"], clients["node3@lxw"], m.Read("c.yaml")
	apply := func(file string) {
		t.Helper()
		m.Write("c.yaml", file)
		r := m.Run("apply", "--yes", "--server", first)
		t.Logf("$ regent apply\n%s%s", r.Out, r.ErrOut)
		if r.Code != 0 {
			t.Fatalf("exit code %d", r.Code)
		}
	}
	apply(strings.NewReplacer(
		"distributed: [", "distributed: [{app: db, nodes: [node2@lxw, node3@lxw]}, ",
		"apps:\n", "apps:\n  db: {command: [lone]}\n").Replace(original))
	m.Until("db runs", first, rig.RunsOn("db", "node2@lxw"))

	pause(t, nodes["node3@lxw"].PID)
	m.Until("node3 is silent", first, func(d manager.ClusterStatus) bool { return d.Quorum.OK && !d.FindNode("node3@lxw").State.Alive() })
	apply(original)
	signal(t, syscall.SIGCONT, nodes["node3@lxw"].PID)
	m.Until("node3 has read the stop, and has other settings", first, func(d manager.ClusterStatus) bool {
		return d.Quorum.OK && d.FindNode("node3@lxw").State.Alive() && len(d.Apps) == 1 && len(d.Files) > 0
	})
	t.Log(m.Run("status", "--server", first).Out)

	apply(original)
	m.Until("only myapp is left", third, func(d manager.ClusterStatus) bool { return len(d.Apps) == 1 && len(d.Files) == 0 })
}
