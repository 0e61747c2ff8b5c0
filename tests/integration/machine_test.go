//go:build linux

package integration

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

var threeVoters = []string{"node1@lxw", "node2@lxw", "node3@lxw"}

func bootThree(h *rig.Host, command string) (nodes []*rig.Process, clients map[string]string) {
	clients = h.Configure("c.yaml", "distributed: [{app: web, timeout: 0s, nodes: [node1@lxw, node2@lxw, node3@lxw]}]\napps: {web: {command: "+command+"}}", threeVoters...)
	for _, name := range threeVoters {
		nodes = append(nodes, h.Begin("node", "--sname", name, "--config", "c.yaml", "--new-cluster", "--start", "web"))
	}
	h.Ready(clients, "web")
	return nodes, clients
}

func TestAppThatGetsTheShutdownSignalFirstFailsOver(t *testing.T) {
	t.Parallel()
	h := rig.NewHost(t)
	nodes, clients := bootThree(h, `[sh, -c, "trap 'kill $!; wait; exit 0' TERM; (: >trapped-$REGENT_NODE; exec lone) & wait"]`)
	on := func(name string) int {
		wait.For(t, "web has its trap and its child on "+name, func() bool { _, err := os.Stat(h.File("trapped-" + name)); return err == nil })
		return h.Until("web runs on "+name, clients["node3@lxw"], func(d status.Document) bool {
			return string(d.Apps[0].Node) == name && d.Apps[0].State == status.AppRunning && d.Apps[0].PID != 0
		}).Apps[0].PID
	}
	rig.Check(t, syscall.Kill(on("node1@lxw"), syscall.SIGTERM))
	nodes[0].Says("app_exited")
	nodes[0].Terminate()

	rig.Check(t, syscall.Kill(on("node2@lxw"), syscall.SIGTERM)) // this time the node stays
	h.Until("web has ended", clients["node3@lxw"], func(d status.Document) bool { return d.Apps[0].Ended })
	wait.Seeing(t, "the check names the end", func() (string, bool) { // another node may answer, and learn of it later
		out := h.Run("status", "--check").Out
		return out, strings.Contains(out, "web has ended by itself")
	})
}

func TestTwinOfAVoterExits(t *testing.T) {
	t.Parallel()
	h := rig.NewHost(t)
	_, clients := bootThree(h, `[lone]`)
	free := rig.NewAddresses(t, "node1@lxw")["node1@lxw"]
	elsewhere := rig.NewHost(t)
	elsewhere.Write("c.yaml", h.Read("c.yaml"))
	elsewhere.Write("moved.yaml", strings.Replace(h.Read("c.yaml"), clients["node1@lxw"], free.Client, 1))
	for _, flags := range [][]string{{"--config", "c.yaml", "--listen", free.Client}, {"--config", "moved.yaml"}} {
		elsewhere.Fails(7, []string{"a live node has this name"}, append([]string{"node", "--sname", "node1@lxw", "--cluster-listen", free.Cluster}, flags...)...)
	}
	h.Ready(clients, "web")
}

func TestTwinOnTheSameMachineExitsEvenIfAllPortsDiffer(t *testing.T) {
	t.Parallel()
	h := rig.NewHost(t)
	h.Configure("c.yaml", "servers: [node1@lxw]", "node1@lxw")
	h.Configure("other.yaml", "servers: [node1@lxw, node2@lxw, node3@lxw]", threeVoters...)
	h.Begin("node", "--sname", "node1@lxw", "--config", "c.yaml", "--new-cluster")
	wait.For(t, "the node answers", func() bool { return h.Run("nodes").Code == 0 })
	h.Fails(7, []string{"runs on this machine already"}, "node", "--sname", "node1@lxw", "--config", "other.yaml", "--data", "other")
}

func TestCommandsFindTheirNodeInAnyEnvironment(t *testing.T) {
	t.Parallel()
	h := newNetwork(t).machine("") // a command without any settings asks all nodes of its user
	h.Configure("c.yaml", "servers: [node1@lxw]", "node1@lxw")
	h.Begin("node", "--sname", "node1@lxw", "--config", "c.yaml", "--new-cluster")
	wait.For(t, "the node answers", func() bool { return h.Run("nodes").Code == 0 })

	h.Remove("run")
	h.Must("nodes")
	wait.For(t, "the file is back", func() bool { files, _ := os.ReadDir(h.File("run/regent")); return len(files) == 1 })

	other, path := t.TempDir(), "PATH="+os.Getenv("PATH")
	for name, env := range map[string][]string{
		"nothing":           {path},
		"another home":      {path, "HOME=" + other},
		"a login":           {path, "HOME=" + other, "XDG_RUNTIME_DIR=/run/user/54321"},
		"other directories": slices.Concat(h.Env, []string{"XDG_RUNTIME_DIR=" + other, "TMPDIR=" + other, "HOME=" + other}),
	} {
		if _, err := os.Stat("/etc/regent/cookie"); err == nil && name != "other directories" {
			continue // root would use that cookie
		}
		command := *h
		command.Env = env
		if r := command.Run("nodes"); r.Code != 0 || !strings.Contains(r.Out, "node1@lxw") {
			t.Errorf("with %s: %+v", name, r)
		}
	}
	separate := *h
	separate.Env = slices.Concat(h.Env, []string{"XDG_RUNTIME_DIR=" + other, fmt.Sprintf("REGENT_COOKIE_FILE=%s/cookie", other)})
	separate.Fails(5, []string{"no node"}, "nodes")
}
