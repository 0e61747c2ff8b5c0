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
)

// TestVoterWithDamagedStoreRejoins: a voter is stopped, its files are damaged as by a bad disk, and
// it starts again. The app must stay on its node with the same epoch. The damaged voter must
// rejoin. If its server can't start, the test deletes its store first, as docs/operations.md says.
func TestVoterWithDamagedStoreRejoins(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	clients := m.configure("three.yaml", longLease+threeOnes+sleeper, three...)
	boot := func(n string) *process {
		return m.begin("node", "--sname", n, "--config", "three.yaml", "--data", "data-"+n, "--start", "myapp")
	}
	nodes := map[string]*process{}
	for _, n := range three {
		nodes[n] = boot(n)
	}
	at := clients["node2@lxw"]
	unmoved := func(d manager.ClusterStatus) bool { return runsWhere("node1@lxw", "normal")(d) && d.Apps[0].Epoch == 1 }
	m.until("the app runs", at, unmoved)
	m.ready(clients, "myapp")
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
		nodes["node3@lxw"].terminate()
		if n := damageFiles(t, m.file("data-node3@lxw/nats"), damage.files, damage.do); n == 0 {
			t.Fatalf("%s: no file to damage", damage.name)
		}
		nodes["node3@lxw"] = boot("node3@lxw")
		how := "rejoined"
		if !m.within(15*time.Second, clients["node3@lxw"], rejoined) {
			how = "rejoined without its store"
			nodes["node3@lxw"].kill()
			if err := os.RemoveAll(m.file("data-node3@lxw/nats")); err != nil {
				t.Fatal(err)
			}
			nodes["node3@lxw"] = boot("node3@lxw")
			m.until(damage.name+": node3 is back without its store", clients["node3@lxw"], rejoined)
		}
		t.Logf("%s: %s", damage.name, how)
		m.until(damage.name+": a quorum, and the app has its first epoch", at, func(d manager.ClusterStatus) bool { return d.Quorum.OK && unmoved(d) })
	}
	for n, p := range nodes {
		if code := p.terminate(); code != 0 {
			t.Errorf("%s ended with %d", n, code)
		}
	}
}

// within asks a node for its status until ok returns true or the time is over.
func (m *host) within(limit time.Duration, client string, ok func(manager.ClusterStatus) bool) bool {
	m.t.Helper()
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if doc, err := m.status(client); err == nil && ok(doc) {
			return true
		}
	}
	return false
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
