//go:build linux

package external

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

// voters is a test cluster with embedded NATS servers. The configuration says
// which nodes are voters.
type voters struct {
	*world
	addresses map[string][2]int // client port and cluster port
	nodes     map[string]*rig.Process
}

func newVoters(t *testing.T, names ...string) *voters {
	t.Helper()
	// Use a long lease. On a busy machine a node may stall for longer than the
	// default lease. Its warden would kill the node, and these tests do not
	// restart it.
	v := &voters{world: newWorld(t, "lease: 20s\n", names...), addresses: map[string][2]int{}, nodes: map[string]*rig.Process{}}
	for _, name := range names {
		v.place(name)
	}
	return v
}

// place gives a node its own ports.
func (v *voters) place(name string) {
	v.T.Helper()
	p := port.Free(v.T, 2)
	v.addresses[name] = [2]int{p[0], p[1]}
}

// configure writes the configuration of all nodes, with the given nodes as
// voters.
func (v *voters) configure(servers ...string) {
	v.T.Helper()
	var text strings.Builder
	text.WriteString(v.config)
	text.WriteString("servers: [" + strings.Join(servers, "@lxw, ") + "@lxw]\naddresses:\n")
	for _, name := range slices.Sorted(maps.Keys(v.addresses)) {
		a := v.addresses[name]
		text.WriteString(fmt.Sprintf("  %s@lxw: {client: \"127.0.0.1:%d\", cluster: \"127.0.0.1:%d\"}\n", name, a[0], a[1]))
	}
	v.Write("cluster.yaml", text.String())
}

// boot starts nodes.
func (v *voters) boot(names []string, flags ...string) {
	v.T.Helper()
	for _, name := range names {
		v.nodes[name] = v.node(name, flags...)
	}
}

// healthy waits until one node reports a quorum, the given number of servers,
// and a session for each listed node.
func (v *voters) healthy(asked string, servers int, nodes ...string) {
	v.T.Helper()
	v.waitStatus(fmt.Sprintf("%s sees %d servers and %v", asked, servers, nodes), func(doc status.Document) bool {
		up := 0
		for _, n := range doc.Nodes {
			if n.State == status.NodeUp && n.Session != "" && slices.Contains(nodes, n.Name.Base()) {
				up++
			}
		}
		return doc.Quorum.Servers == servers && up == len(nodes)
	}, "--server", v.tls(asked))
}

func (v *voters) tls(name string) string {
	return fmt.Sprintf("tls://127.0.0.1:%d", v.addresses[name][0])
}

// stopAll stops all nodes gracefully. The first node stops last, without a quorum, so it can't
// close its session. At its next start it proves that its old process is dead.
func (v *voters) stopAll() {
	v.T.Helper()
	names := slices.Sorted(maps.Keys(v.nodes))
	slices.Reverse(names)
	for _, name := range names {
		n := v.nodes[name]
		if n.Ended() {
			continue
		}
		if code := n.Terminate(); code != 0 {
			v.T.Errorf("%s ended with %d after SIGTERM", name, code)
		}
	}
}

func (v *voters) data(name string) string {
	return filepath.Join(v.File("state"), "regent", name+"@lxw")
}

// epoch returns the epoch of the app's record, as the node at url reports it.
func (w *world) epoch(url string) uint64 {
	w.T.Helper()
	var doc status.Document
	if err := json.Unmarshal([]byte(w.must("status", "--json", "--server", url)), &doc); err != nil || len(doc.Apps) != 1 {
		w.T.Fatalf("status: %+v, %v", doc, err)
	}
	return uint64(doc.Apps[0].Epoch)
}

// restarted waits until the app runs with a higher epoch than before.
func (w *world) restarted(url string, before uint64) {
	w.T.Helper()
	wait.For(w.T, fmt.Sprintf("the app runs with an epoch above %d", before), func() bool {
		all := w.starts()
		return len(all) > 0 && w.epoch(url) > before && all[len(all)-1].epoch == w.epoch(url)
	})
}

// TestBackupMovesClusterToExternalNATS moves a cluster from embedded servers to an external NATS,
// with backup and restore. Only the backup file still has the epochs.
func TestBackupMovesClusterToExternalNATS(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := newVoters(t, three...)
	v.configure(three...)
	v.boot(three)
	v.healthy("node1", 3, three...)
	v.must("start", app, "--all", "--server", v.tls("node1"))
	v.waitStart(1, []string{"node1"}, "normal")
	v.must("takeover", app, "--to", "node2@lxw", "--server", v.tls("node1"))
	before := v.waitStart(2, []string{"node2"}, "takeover").epoch
	v.must("backup", v.File("cluster.json"), "--server", v.tls("node1"))
	v.stopAll()
	for _, name := range three {
		v.Remove(v.data(name))
	}

	s := rig.StartServer(t, rig.JetStream+v.must("cookie", "creds", "--stanza"))
	v.boot(three, "--server", s.URL(""), "--new-cluster")
	v.waitSessions(v.names, "--server", s.URL(""))
	if out := v.must("restore", v.File("cluster.json"), "--server", s.URL(""), "--dry-run"); !strings.Contains(out, fmt.Sprintf("its next epoch is above %d", policy.Epoch(before)+policy.RestoreGap)) {
		t.Errorf("restore --dry-run:\n%s", out)
	}
	v.must("restore", v.File("cluster.json"), "--server", s.URL(""))
	if out := v.must("restore", v.File("cluster.json"), "--server", s.URL("")); !strings.Contains(out, "the backup is not newer") {
		t.Errorf("a second restore:\n%s", out)
	}
	v.must("start", app, "--all", "--server", s.URL(""))
	v.restarted(s.URL(""), before)
	v.stopAll()
}

// TestReplacingAVoterStopsNoApp: the machine of a voter is lost. A new machine with the same name and address
// and an empty disk takes its place. No other node restarts and no app stops. Then the voter moves
// to another address, and the other nodes restart one after the other.
func TestReplacingAVoterStopsNoApp(t *testing.T) {
	t.Parallel()
	v := newVoters(t, three...)
	v.configure(three...)
	v.boot(three)
	v.healthy("node1", 3, three...)
	v.must("start", app, "--all", "--server", v.tls("node1"))
	v.restarted(v.tls("node1"), 0)
	first := v.starts()
	v.waitForCopies("node1", 3)
	v.nodes["node3"].Kill()
	v.Remove(v.data("node3"))
	v.boot([]string{"node3"}, "--start", app)
	v.healthy("node3", 3, three...)
	v.waitForCopies("node1", 3)
	if now := v.starts(); !slices.Equal(now, first) || !now[0].alive() {
		t.Fatalf("the app moved: %v", now)
	}

	v.nodes["node3"].Kill()
	v.place("node3")
	v.configure(three...)
	v.boot([]string{"node3"}, "--start", app)
	for _, name := range []string{"node2", "node1"} {
		if code := v.nodes[name].Terminate(); code != 0 {
			t.Errorf("%s ended with %d after SIGTERM", name, code)
		}
		v.boot([]string{name}, "--start", app)
		v.healthy(name, 3, three...)
		v.waitForCopies(name, 3)
	}
	v.stopAll()
}

// waitForCopies waits until all servers have complete copies of the records.
func (v *voters) waitForCopies(asked string, servers int) {
	v.T.Helper()
	wait.For(v.T, "all servers have everything", func() bool {
		out, _, code := v.run("doctor", "--server", v.tls(asked))
		return code == 0 && strings.Contains(out, fmt.Sprintf("bucket regent_default has the right settings and %d replicas", servers)) &&
			strings.Contains(out, "copies: every voter has a complete replica")
	})
}

// TestRestartWithNewCookieKeepsRecords restarts all nodes with another cookie. The records stay, and the old cookie
// is refused.
func TestRestartWithNewCookieKeepsRecords(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := newVoters(t, three...)
	v.configure(three...)
	v.boot(three)
	v.healthy("node1", 3, three...)
	v.must("start", app, "--all", "--server", v.tls("node1"))
	before := v.epoch(v.tls("node1"))
	history := v.waitEvents("app_started", "--app", app, "--server", v.tls("node1"))
	v.stopAll()
	old, err := os.ReadFile(v.File("cookie"))
	if err != nil {
		t.Fatal(err)
	}
	v.Write("cookie", testcookie.Of("another"))
	v.boot(three, "--start", app)
	v.healthy("node1", 3, three...)
	v.restarted(v.tls("node1"), before)
	out := v.must("events", "--app", app, "--server", v.tls("node1"))
	for event := range strings.Lines(history) {
		if !strings.Contains(out, event) {
			t.Errorf("with the new cookie the history lacks\n%sIt is\n%s", event, out)
		}
	}
	v.Write("cookie", string(old))
	if _, errOut, code := v.run("status", "--server", v.tls("node1")); code != 4 {
		t.Errorf("the old cookie ended with %d:\n%s", code, errOut)
	}
	v.stopAll()
}
