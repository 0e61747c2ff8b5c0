//go:build linux

package integration

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/leftover"
	"github.com/regent/regent/tests/kit/wait"
)

// The end of a test kills the only node, so its warden can't reach the store.
func TestWardenAndCgroupsEndWithTheirTest(t *testing.T) {
	t.Parallel()
	var wardens []int
	var cgroup string
	t.Cleanup(func() { // runs after the cleanups of the host
		for _, pid := range wardens {
			wait.For(t, "the warden is gone", func() bool {
				p, err := samehost.Find(pid)
				return err != nil || p.Gone()
			})
		}
		if _, err := os.Stat(cgroup); err == nil {
			t.Errorf("%s is left", cgroup)
		}
	})
	m := newHost(t)
	url := m.Configure("one.yaml", `lease: 60s
distributed: [{app: web, nodes: [node1@lxw]}]
apps: {web: {command: [lone]}}`, "node1@lxw")["node1@lxw"]
	m.beginNode1("--start", "web", "--new-cluster")
	m.Until("web runs", url, rig.RunsOn("web", "node1@lxw"))
	files, _ := filepath.Glob(m.File("data/groups/*"))
	if wardens = leftover.Wardens(m.Dir); len(wardens) != 1 || len(files) != 1 {
		t.Fatalf("wardens: %v, groups files: %v", wardens, files)
	}
	cgroup = regexp.MustCompile(`/.*/regent-[^/]+`).FindString(m.Read(files[0]))
}
