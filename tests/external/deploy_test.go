//go:build linux

package external

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// sleepers sets up nodes with an app that only sleeps.
func sleepers(t *testing.T, names ...string) *world {
	t.Helper()
	w := newWorld(t, "", names...)
	var list []string
	for _, name := range names {
		list = append(list, name+"@lxw")
	}
	w.Write("cluster.yaml", fmt.Sprintf("distributed:\n  - {app: myapp, timeout: 5s, nodes: [%s]}\nhosts: {lxw: 127.0.0.1}\napps:\n  myapp: {command: [/bin/sleep, infinity]}\n", strings.Join(list, ", ")))
	return w
}

// TestDeploySingle runs two nodes on one external server, with flags in place of the key "nats".
func TestDeploySingle(t *testing.T) {
	t.Parallel()
	w := sleepers(t, "node1", "node2")
	s := rig.NewServer(t, "nats1", rig.JetStream)
	tr := newTranscript(t, w, "single", "regent ", rig.Regent(t)+" ", "nats://nats.example:4222", s.URL(""), "nats.conf", s.Conf, "~/.regent.cookie", w.File("cookie"))
	tr.run("regent cookie creds --stanza >> nats.conf")
	tr.typed("nats-server --signal reload")
	s.Boot()
	rig.AwaitHealthy(s)
	tr.begin("regent node --sname node1@lxw --config cluster.yaml --server nats://nats.example:4222 --start myapp")
	tr.begin("regent node --sname node2@lxw --config cluster.yaml --server nats://nats.example:4222 --start myapp")
	w.runsAt("node1@lxw", "--server", s.URL(""))
	tr.look("regent status --server nats://nats.example:4222")
	said := tr.run("regent cookie creds --role operator --name alice --dir alice --server nats://nats.example:4222")
	tr.typed("nats-server --signal reload")
	letIn(s, said)
	tr.run("regent stop myapp --creds alice")
	tr.look("regent events --creds alice | grep alice")
	tr.run("regent cookie revoke alice")
	tr.look("regent doctor --server nats://nats.example:4222")
	tr.check()
}

// TestDeployOperator follows docs/nats.md for three external servers in operator
// mode. The nodes have the minimal permissions.
func TestDeployOperator(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	op := newOperator(t)
	servers := rig.StartServers(t, op.conf)
	w := sleepers(t, "node1", "node2")
	w.Write("node.creds", string(newCreds(t, op.account, least(w.cluster))))
	w.context("prod", fmt.Sprintf(`{"description":"","url":%q,"creds":%q}`, rig.URLs(servers), w.File("node.creds")))
	const page = "nats://s1.example:4222,nats://s2.example:4222"
	tr := newTranscript(t, w, "operator", "regent ", rig.Regent(t)+" ", page, servers[0].URL("")+","+servers[1].URL(""), "~/.regent.cookie", w.File("cookie"))
	tr.begin("regent node --sname node1@lxw --config cluster.yaml --server " + page + " --creds node.creds --start myapp")
	tr.begin("regent node --sname node2@lxw --config cluster.yaml --server " + page + " --creds node.creds --start myapp")
	w.runsAt("node1@lxw", "--context", "prod")
	tr.look("regent status --context prod")
	tr.run("regent takeover myapp --to node2@lxw --context prod")
	tr.look("regent doctor --config cluster.yaml --context prod")
	tr.run("regent backup cluster.json --context prod")
	tr.check()
}

// runsAt waits until the app runs on a node and all nodes are known.
func (w *world) runsAt(name string, login ...string) {
	w.T.Helper()
	wait.For(w.T, "the app runs at "+name, func() bool {
		out, _, code := w.run(append([]string{"status"}, login...)...)
		if code != 0 || !strings.Contains(out, "myapp  running  "+name) || strings.Count(out, "  up  ") != len(w.names) {
			return false
		}
		doc, _, code := w.run(append([]string{"status", "--json"}, login...)...)
		return code == 0 && strings.Contains(doc, `"started_on":["`+strings.Join(w.names, `@lxw","`)+`@lxw"]`)
	})
}

// computer simulates a machine: it has its own network namespace and home
// directory.
type computer struct {
	name, ns string
	w        *world
}

// TestDeployMachines runs the configuration of docs/install.md without the packages. The machines are network
// namespaces, connected by a switch. They share only the program.
func TestDeployMachines(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	if _, err := exec.LookPath("ip"); err != nil || os.Geteuid() != 0 {
		t.Skip("SKIPPED: machines are network namespaces, which need root and iproute2")
	}
	machines := newMachines(t, "a", "b", "c")
	a, b := machines[0], machines[1]
	config := guide.Cluster(t)
	tr := newTranscript(t, a.w, "machines", "regent ", rig.Regent(t)+" ", "~/.regent.cookie", a.w.File(".regent.cookie"), "~/.local/state/", a.w.File("state")+"/")
	on := func(m *computer) *transcript { tr.at = m; return tr }
	for _, m := range machines {
		m.w.Write("cluster.yaml", config+"\n"+rig.ShortLease) // the transcript has exact epochs, so no pause may end the lease
	}
	on(a).run("regent cookie init")
	cookie, err := os.ReadFile(a.w.File(".regent.cookie"))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range machines[1:] {
		on(m).typed("scp a:.regent.cookie ~/.regent.cookie")
		if err := os.WriteFile(m.w.File(".regent.cookie"), cookie, 0o400); err != nil {
			t.Fatal(err)
		}
	}
	on(a).run("regent doctor --config cluster.yaml --sname regent@a || true")
	for _, m := range machines {
		on(m).begin(fmt.Sprintf("regent node --sname regent@%s --config cluster.yaml --start myapp", m.name))
	}
	settle := func() {
		for _, m := range machines {
			m.waits(t, "running  regent@a", "quorum ok")
		}
	}
	settle()
	on(b).look("regent status")
	rotates(machines)
	settle()
	on(a).typed("ip link set eth0 down")
	a.ip(t, "link", "set", "eth0", "down")
	b.waits(t, "running  regent@b", "regent@a  down", "quorum ok")
	on(b).look("regent status")
	tr.check()
}

// rotates rotates the cookie while the nodes run, and records the commands and
// their output.
func rotates(machines []*computer) {
	a := machines[0]
	tr := newTranscript(a.w.T, a.w, "rotation", "regent ", a.w.Program+" ", "~/.regent.cookie", a.w.File(".regent.cookie"))
	tr.at = a
	tr.run("regent cookie init --cookie-file ~/.regent.cookie.next")
	next, err := os.ReadFile(a.w.File(".regent.cookie.next"))
	if err != nil {
		tr.t.Fatal(err)
	}
	for _, m := range machines[1:] {
		tr.at = m
		tr.typed("scp a:.regent.cookie.next ~/.regent.cookie.next")
		if err := os.WriteFile(m.w.File(".regent.cookie.next"), next, 0o400); err != nil {
			tr.t.Fatal(err)
		}
	}
	tr.at = a
	tr.run("regent cookie rotate")
	for _, m := range machines {
		tr.at = m
		tr.typed("mv -f ~/.regent.cookie.next ~/.regent.cookie")
		if err := os.Rename(m.w.File(".regent.cookie.next"), m.w.File(".regent.cookie")); err != nil {
			tr.t.Fatal(err)
		}
	}
	tr.at = machines[1]
	tr.look("regent apps")
	tr.check()
}

// newMachines makes network namespaces with the addresses 10.0.0.1, 10.0.0.2 and so on.
func newMachines(t *testing.T, names ...string) []*computer {
	t.Helper()
	id := fmt.Sprintf("rgx%d", os.Getpid())
	sw := id + "-sw"
	ip(t, "netns", "add", sw)
	t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", sw).Run() })
	ip(t, "-n", sw, "link", "add", "br0", "type", "bridge")
	ip(t, "-n", sw, "link", "set", "br0", "up")
	var all []*computer
	for i, name := range names {
		m := &computer{name: name, ns: id + "-" + name, w: newWorld(t, "", "node1")}
		ip(t, "netns", "add", m.ns)
		t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", m.ns).Run() })
		ip(t, "-n", sw, "link", "add", "name", "to-"+name, "type", "veth", "peer", "name", "eth0", "netns", m.ns)
		ip(t, "-n", sw, "link", "set", "to-"+name, "master", "br0", "up")
		m.ip(t, "address", "add", fmt.Sprintf("10.0.0.%d/24", i+1), "dev", "eth0")
		m.ip(t, "link", "set", "eth0", "up")
		m.ip(t, "link", "set", "lo", "up")
		all = append(all, m)
	}
	return all
}

func ip(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		t.Fatalf("ip %v: %v\n%s", args, err, out)
	}
}

func (m *computer) ip(t *testing.T, args ...string) {
	t.Helper()
	ip(t, append([]string{"-n", m.ns}, args...)...)
}

// environ returns the environment of a machine with all files in their usual places.
func (m *computer) environ() []string {
	var env []string
	for _, kv := range m.w.Env {
		if !strings.HasPrefix(kv, "REGENT_COOKIE_FILE=") {
			env = append(env, kv)
		}
	}
	return env
}

// waits waits until the status on this machine contains all the given strings,
// and its node has a complete copy of the records.
func (m *computer) waits(t *testing.T, parts ...string) {
	t.Helper()
	wait.For(t, fmt.Sprintf("%s sees %v", m.name, parts), func() bool {
		cmd := exec.CommandContext(t.Context(), "ip", "netns", "exec", m.ns, rig.Regent(t), "status")
		cmd.Env, cmd.Dir = m.environ(), m.w.Dir
		out, err := cmd.Output()
		for _, part := range parts {
			if err != nil || !strings.Contains(string(out), part) {
				return false
			}
		}
		return !strings.Contains(string(out), "replica of the records is incomplete")
	})
}
