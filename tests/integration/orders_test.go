//go:build linux

package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// The commands that last, with real processes. tests/machinetest has their corner cases.
func TestOrdersLastThroughRestarts(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("c.yaml", `servers: [node1@lxw]
distributed:
  - {app: web, timeout: 0s, nodes: [node2@lxw, node1@lxw]}
apps:
  web: {command: [lone]}
`, "node1@lxw", "node2@lxw")
	at := clients["node1@lxw"]
	boot := func(n string, more ...string) *rig.Process {
		return m.Begin(append([]string{"node", "--sname", n, "--config", "c.yaml", "--data", "data-" + n, "--new-cluster"}, more...)...)
	}
	says := func(want string, args ...string) {
		t.Helper()
		if r := m.Run(append(args, "--server", "tls://"+at)...); !strings.Contains(fmt.Sprint(r), want) {
			t.Fatalf("%v does not say %q: %v", args, want, r)
		}
	}
	until := func(what string, ok func(web status.App, second status.Node) bool) status.App {
		t.Helper()
		return m.Until(what, at, func(d manager.ClusterStatus) bool { return len(d.Nodes) == 2 && ok(d.Apps[0], d.Nodes[1]) }).Apps[0]
	}
	runsOn := func(n string) status.App {
		t.Helper()
		return until("web runs on "+n, func(a status.App, _ status.Node) bool {
			return a.State == status.AppRunning && string(a.Node) == n && a.PID != 0
		})
	}
	boot("node1@lxw")
	second := boot("node2@lxw")
	m.Until("both nodes are up", at, rig.IsReady(2))
	restartSecond := func(more ...string) {
		t.Helper()
		second.Kill()
		until("node2 is down", func(_ status.App, n status.Node) bool { return n.State == status.NodeDown })
		second = boot("node2@lxw", more...)
		m.Until("both nodes are up", at, rig.IsReady(2))
	}

	says("web runs on node2@lxw; standbys: node1@lxw", "start", "web")
	before := runsOn("node2@lxw")
	says("web restarted on node2@lxw", "restart", "web")
	if after := runsOn("node2@lxw"); after.PID == before.PID || after.Epoch != before.Epoch {
		t.Errorf("before the restart: %+v; after it: %+v", before, after)
	}

	says("web would move to node1@lxw", "drain", "node2@lxw", "--dry-run")
	says("web has moved to node1@lxw", "drain", "node2@lxw", "--reason", "new disk")
	says("no other node can run web", "drain", "node1@lxw")
	restartSecond()
	says("new disk. To end that, run: regent undrain node2@lxw", "status")
	runsOn("node1@lxw")

	says("PAUSED", "pause")
	says("may run apps again", "undrain", "node2@lxw")
	until("the pause holds web", func(a status.App, _ status.Node) bool { return a.Cause == status.CausePaused })
	says("held back the return of web from node1@lxw to node2@lxw", "resume")
	runsOn("node2@lxw")
	says("taken over by node1@lxw", "takeover", "web")

	says("stays stopped", "stop", "web", "--reason", "restore")
	restartSecond("--start", "web")
	says("(with the cookie) from node1@lxw: restore", "why", "web")
	says("regent start web", "restart", "web")
	until("web is started nowhere", func(a status.App, _ status.Node) bool { return a.State == status.AppStopped && len(a.StartedOn) == 0 })

	says("node2@lxw is up", "forget", "node2@lxw")
	second.Kill()
	until("node2 is down", func(_ status.App, n status.Node) bool { return n.State == status.NodeDown })
	says("forgotten", "forget", "node2@lxw")
	m.Until("the status lists one node", at, func(d manager.ClusterStatus) bool { return len(d.Nodes) == 1 })
}

func TestVanishedProgramIsNoticed(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	program := filepath.Join(t.TempDir(), "web")
	if err := os.WriteFile(program, []byte("#!/bin/sh\n: >\"$0.read\"\nexec sleep 1000\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	at := m.Configure("c.yaml", `servers: [node1@lxw]
distributed: [{app: web, nodes: [node1@lxw, node2@lxw]}]
apps: {web: {command: [`+program+`]}}
`, "node1@lxw", "node2@lxw")["node1@lxw"]
	for _, n := range []string{"node1@lxw", "node2@lxw"} {
		m.Begin("node", "--sname", n, "--config", "c.yaml", "--data", "data-"+n, "--new-cluster", "--start", "web")
	}
	m.Until("web runs", at, func(d manager.ClusterStatus) bool {
		return rig.IsReady(2, "web")(d) && rig.RunsOn("web", "node1@lxw")(d)
	})
	wait.For(t, "the shell has read the program", func() bool { _, err := os.Stat(program + ".read"); return err == nil })

	_ = os.Remove(program)
	if r := m.Run("restart", "web", "--server", "tls://"+at); !strings.Contains(fmt.Sprint(r), "web keeps running, because it could not start again") {
		t.Errorf("restart without the program: %v", r)
	}
	m.Until("the standby misses the program", at, func(d manager.ClusterStatus) bool {
		return strings.Contains(fmt.Sprint(explain.Check(&d).Reasons), "node2@lxw is not ready to take over: a start would fail")
	})
}
