//go:build linux

package integration

import (
	"fmt"
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
)

// A command for any member acts on the whole group, and the group fails over together when its node is
// killed. Another app starts after the group.
func TestAppsStayTogether(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("c.yaml", `servers: [node1@lxw]
distributed:
  - {app: web, timeout: 0s, nodes: [node1@lxw, node2@lxw]}
  - {app: worker, nodes: [node1@lxw]}
apps:
  vip: {command: [lone]}
  web: {command: [lone], with: [vip]}
  worker: {command: [lone], after: [web]}
`, "node1@lxw", "node2@lxw")
	at := clients["node1@lxw"]
	boot := func(n string) *rig.Process {
		return m.Begin("node", "--sname", n, "--config", "c.yaml", "--data", "data-"+n, "--new-cluster")
	}
	says := func(want string, args ...string) {
		t.Helper()
		if r := m.Run(append(args, "--server", "tls://"+at)...); !strings.Contains(fmt.Sprint(r), want) {
			t.Fatalf("%v does not say %q: %v", args, want, r)
		}
	}
	bothAre := func(state status.AppState, on string) {
		t.Helper()
		m.Until("vip and web are "+string(state)+" "+on, at, func(d manager.ClusterStatus) bool {
			vip, web := d.Apps[0], d.Apps[1]
			return vip.State == state && web.State == state && string(vip.Node) == on && web.Node == vip.Node
		})
	}
	boot("node1@lxw")
	second := boot("node2@lxw")
	m.Until("both nodes are up", at, rig.IsReady(2))
	says("not started: web", "start", "worker", "--all")
	says("standbys: node2@lxw", "start", "web")
	bothAre(status.AppRunning, "node1@lxw")
	says("worker runs on node1@lxw", "start", "worker")
	says("each starts after those that it needs: vip, web", "why", "web")
	says("taken over", "takeover", "web", "--to", "node2@lxw")
	bothAre(status.AppRunning, "node2@lxw")
	second.Kill()
	bothAre(status.AppRunning, "node1@lxw")
	says("stopped at node1@lxw", "stop", "vip", "--on", "node1@lxw")
	bothAre(status.AppStopped, "")
	says("worker runs on node1@lxw", "why", "worker")
	says("these apps can't start or fail over: worker", "stop", "web")
}
