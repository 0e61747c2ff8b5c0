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
	"github.com/regent/regent/tests/internal/rig"
)

func TestMissingProgramOfACheckOrCleanupStopsNoApp(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	for key, setting := range map[string]string{"ready": "{exec: [%s]}", "cleanup": "[%s]"} {
		t.Run(key, func(t *testing.T) {
			t.Parallel()
			m, program := newHost(t), filepath.Join(t.TempDir(), "helper")
			at := m.Configure("c.yaml", "servers: [node1@lxw]\ndistributed: [{app: web, nodes: [node1@lxw, node2@lxw]}]\n", "node1@lxw", "node2@lxw")["node1@lxw"]
			define := func(n, program string) {
				m.Write(n+".yaml", fmt.Sprintf("apps: {web: {command: [sleep, '1000'], %s: "+setting+"}}", key, program))
			}
			boot := func(n, program string) {
				define(n, program)
				m.Begin("node", "--sname", n, "--config", "c.yaml", "--config", n+".yaml", "--data", "data-"+n, "--new-cluster", "--start", "web")
			}
			says := func(want string, args ...string) {
				t.Helper()
				if r := m.Run(append(args, "--server", "tls://"+at)...); !strings.Contains(fmt.Sprint(r), want) {
					t.Errorf("%v does not say %q: %v", args, want, r)
				}
			}
			boot("node1@lxw", "/bin/true")
			m.Until("web runs", at, rig.RunsOn("web", "node1@lxw"))
			boot("node2@lxw", program)
			var pid int
			m.Until("the standby misses the program", at, func(d manager.ClusterStatus) bool {
				pid = d.Apps[0].PID
				return strings.Contains(fmt.Sprint(explain.Check(&d).Reasons), "node2@lxw is not ready to take over: a start would fail")
			})
			says("no other node", "drain", "node1@lxw")

			define("node1@lxw", "/bin/ture")
			says("could not start with the new settings", "reload", "--yes", "--on", "node1@lxw")

			if err := os.Symlink("/bin/true", program); err != nil {
				t.Fatal(err)
			}
			m.Until("the standby is fit, and web has never stopped", at, func(d manager.ClusterStatus) bool {
				return len(explain.UnableStandbys(&d.Apps[0])) == 0 && d.Apps[0].PID == pid
			})
		})
	}
}
