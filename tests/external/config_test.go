//go:build linux

package external

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// With an external NATS the configuration has no voters, so "config apply"
// accepts any list of nodes (A-7, B-10). A persistent permission is stored in
// the external bucket (B-15).
func TestConfigApply(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream)
	r := newRun(t, s.URL(""))
	r.command("start", app, "--all")
	first := r.w.waitStart(1, []string{"node1"}, "normal")

	text, err := os.ReadFile(r.w.File("cluster.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	other := strings.Replace(string(text), "[node1@lxw, [node2@lxw, node3@lxw]]", "[node3@lxw, node1@lxw]", 1)
	out := r.command("config", "apply", r.w.Write("other.yaml", other))
	if !strings.Contains(out, "myapp: list from [node1@lxw, {node2@lxw, node3@lxw}] to [node3@lxw, node1@lxw]") || !strings.Contains(out, "applied at node1@lxw, node2@lxw, node3@lxw") {
		t.Errorf("config apply said\n%s", out)
	}
	if now := r.w.starts(); len(now) != 1 || now[0] != first || !first.alive() {
		t.Errorf("it moved something: %v", now)
	}
	// node2 restarts with its old configuration file, but must use the settings
	// from "config apply".
	r.nodes["node2"].Kill()
	r.nodes["node2"] = r.w.node("node2", r.node...)
	r.w.waitUp(r.nc, "node2")

	r.command("permit", app, "false", "--on", "node1@lxw", "--persist")
	r.w.waitStart(2, []string{"node3"}, "takeover")
	r.w.Write("cluster.yaml", other)
	r.nodes["node1"].Terminate()
	r.nodes["node1"] = r.w.node("node1", append(r.node, "--start", app)...)
	wait.For(t, "node1 has it started and is not permitted", func() bool {
		doc, err := r.w.ask(r.nc, "node3")
		return err == nil && slices.Contains(doc.Apps[0].StartedOn, "node1@lxw") && !doc.Apps[0].Permitted["node1@lxw"]
	})
}
