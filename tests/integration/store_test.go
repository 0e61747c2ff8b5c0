//go:build linux

package integration

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// TestVoterWithDamagedStoreRejoins: a voter is stopped, its files are damaged as by a bad disk, and
// it starts again. The app must stay on its node with the same epoch. The damaged voter must
// rejoin. If its server can't start, the test deletes its store first, as docs/operations.md says.
func TestVoterWithDamagedStoreRejoins(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", threeOnes+sleeper, three...)
	boot := func(n string) *rig.Process {
		return m.Begin("node", "--sname", n, "--config", "three.yaml", "--data", "data-"+n, "--start", "myapp")
	}
	nodes := map[string]*rig.Process{}
	for _, n := range three {
		nodes[n] = boot(n)
	}
	at := clients["node2@lxw"]
	unmoved := func(d manager.ClusterStatus) bool { return runsWhere("node1@lxw", "normal")(d) && d.Apps[0].Epoch == 1 }
	m.Until("the app runs", at, unmoved)
	m.Ready(clients, "myapp")
	rejoined := func(d manager.ClusterStatus) bool {
		for _, n := range d.Nodes {
			if n.Name == "node3@lxw" {
				return n.State == status.NodeUp && n.Session != ""
			}
		}
		return false
	}
	for _, damage := range []struct {
		name  string
		files string // suffix of the damaged files
		do    func(text []byte) []byte
	}{
		{"blocks cut in half", ".blk", func(text []byte) []byte { return text[:len(text)/2] }},
		{"empty descriptions", "meta.inf", func([]byte) []byte { return nil }},
		{"garbage for raft state", ".idx", func(text []byte) []byte { return []byte(strings.Repeat("\xa5", len(text))) }},
	} {
		nodes["node3@lxw"].Terminate()
		if n := damageFiles(t, m.File("data-node3@lxw/nats"), damage.files, damage.do); n == 0 {
			t.Fatalf("%s: no file to damage", damage.name)
		}
		nodes["node3@lxw"] = boot("node3@lxw")
		how := "rejoined"
		if !wait.Within(15*time.Second, func() bool {
			doc, err := m.Status("--server", "tls://"+clients["node3@lxw"])
			return err == nil && rejoined(doc)
		}) {
			how = "rejoined without its store"
			nodes["node3@lxw"].Kill()
			if err := os.RemoveAll(m.File("data-node3@lxw/nats")); err != nil {
				t.Fatal(err)
			}
			nodes["node3@lxw"] = boot("node3@lxw")
			m.Until(damage.name+": node3 is back without its store", clients["node3@lxw"], rejoined)
		}
		t.Logf("%s: %s", damage.name, how)
		m.Until(damage.name+": a quorum, and the app has its first epoch", at, func(d manager.ClusterStatus) bool { return d.Quorum.OK && unmoved(d) })
	}
	for n, p := range nodes {
		if code := p.Terminate(); code != 0 {
			t.Errorf("%s ended with %d", n, code)
		}
	}
}

func damageFiles(t *testing.T, dir, suffix string, do func([]byte) []byte) (n int) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || !strings.HasSuffix(path, suffix) {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil || len(text) == 0 {
			return err
		}
		n++
		return os.WriteFile(path, do(text), 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}
