//go:build linux

package integration

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
)

// The tests below start nodes with a faulty setup. If waiting can't help, the
// node must exit at once. The exit code gives the kind of error, and the
// message says what to do.

const (
	oneNode   = "distributed: [{app: myapp, timeout: 2s, nodes: [node1@lxw]}]"
	twoNodes  = "distributed: [{app: myapp, timeout: 2s, nodes: [node1@lxw, node2@lxw]}]"
	threeOnes = "distributed: [{app: myapp, timeout: 2s, nodes: [node1@lxw, [node2@lxw, node3@lxw]]}]"
	sleeper   = "\napps: {myapp: {command: [sleep, \"1000\"]}}"
)

var three = []string{"node1@lxw", "node2@lxw", "node3@lxw"}

// alone makes a host with the configuration of a one-node cluster.
func alone(t *testing.T) (m *host, client string) {
	t.Helper()
	m = newHost(t)
	return m, m.Configure("one.yaml", oneNode+sleeper, "node1@lxw")["node1@lxw"]
}

func (m *host) beginNode1(args ...string) *rig.Process {
	m.T.Helper()
	return m.Begin(append([]string{"node", "--sname", "node1@lxw", "--config", "one.yaml", "--data", "data"}, args...)...)
}

// running starts a one-node cluster and waits until it has quorum and a state file.
func (m *host) running(client string) *rig.Process {
	m.T.Helper()
	p := m.beginNode1()
	m.Until("node1 is up", client, func(d manager.ClusterStatus) bool {
		_, err := os.Stat(m.File("data/state.json"))
		return d.Quorum.OK && err == nil
	})
	return p
}

func listenAt(t *testing.T, addr string) {
	t.Helper()
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
}

// Another program uses the node's client port or cluster port. The error
// message must name the address.
func TestPortInUseIsReported(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", threeOnes, three...)
	node := []string{"node", "--sname", "node1@lxw", "--config", "three.yaml"}
	routes := strings.Split(strings.Split(m.Read("three.yaml"), "cluster: \"")[1], "\"")[0]
	for _, addr := range []string{clients["node1@lxw"], routes} {
		t.Run(addr, func(t *testing.T) {
			listenAt(t, addr)
			m.Fails(1, []string{"regent: node node1@lxw: port is taken: " + addr, "\nhint: "}, node...)
		})
	}
}

// TestSecondNodeWithSameNameIsRefused: another process with the same name uses the data
// directory or the port. The new process must not overwrite the live session.
func TestSecondNodeWithSameNameIsRefused(t *testing.T) {
	t.Parallel()
	m, client := alone(t)
	first := m.running(client)
	for _, data := range []string{"data", "other"} {
		m.Fails(7, []string{"regent: node node1@lxw: "}, "node", "--sname", "node1@lxw", "--config", "one.yaml", "--data", data)
	}
	m.Fails(7, []string{fmt.Sprintf("(by pid %d)", first.PID)}, "node", "--sname", "node1@lxw", "--config", "one.yaml", "--data", "data")
	if first.Ended() {
		t.Error("the first node has ended")
	}
	if code := first.Terminate(); code != 0 {
		t.Errorf("the first node ended with %d", code)
	}
}

// TestDataDirectoryOfAnotherNodeIsRefused: a data directory belongs to one node name.
// Another node must not change its files.
func TestDataDirectoryOfAnotherNodeIsRefused(t *testing.T) {
	t.Parallel()
	m, client := alone(t)
	m.Configure("three.yaml", threeOnes+sleeper, three...)
	m.running(client).Terminate()
	before := m.Read("data/state.json")

	m.Fails(1, []string{"state file can't be used", `belongs to node "node1@lxw"`, "\nhint: "},
		"node", "--sname", "node2@lxw", "--config", "three.yaml", "--data", "data")
	if m.Read("data/state.json") != before {
		t.Error("the state file was changed")
	}
	p := m.beginNode1()
	m.Until("node1 is up again", client, func(d manager.ClusterStatus) bool { return d.Quorum.OK })
	p.Terminate()
}

// TestDamagedStateFileIsNotOverwritten: the state file keeps epochs from repeating. A node must
// neither guess its contents nor overwrite a damaged file.
func TestDamagedStateFileIsNotOverwritten(t *testing.T) {
	t.Parallel()
	m, client := alone(t)
	m.running(client).Terminate()
	whole := m.Read("data/state.json")
	for name, text := range map[string]string{
		"empty": "", "truncated": whole[:len(whole)/2], "garbage": "\x00\xff\x00garbage", "other JSON": "[1, 2]",
		"newer": strings.Replace(whole, `"v": 1`, `"v": 99`, 1),
	} {
		t.Run(name, func(t *testing.T) {
			if text == whole {
				t.Fatalf("nothing is damaged in %s", whole)
			}
			m.Write("data/state.json", text)
			m.Fails(1, []string{"regent: node node1@lxw: state file can't be used: ", "data/state.json", "\nhint: "},
				"node", "--sname", "node1@lxw", "--config", "one.yaml", "--data", "data")
			if m.Read("data/state.json") != text {
				t.Error("the damaged file was changed")
			}
		})
	}
	m.Write("data/state.json", whole)
	m.running(client).Terminate()
}

// TestReadableOrWeakCookieIsRefused: a node refuses a cookie that other users
// can read or guess.
func TestReadableOrWeakCookieIsRefused(t *testing.T) {
	t.Parallel()
	m, _ := alone(t)
	m.Write("open", rig.HostCookie)
	if err := os.Chmod(m.File("open"), 0o644); err != nil {
		t.Fatal(err)
	}
	m.Write("weak", "secret")
	m.Write("monotonous", strings.Repeat("ab", 20))
	m.Write("empty", "\n")
	for file, word := range map[string]string{
		"open": "others can access this secret", "weak": "easy to guess", "monotonous": "easy to guess", "empty": "empty cookie",
		"state/../data": "cookie file ", "run": "not a regular file", "one.yaml/cookie": "not a directory",
	} {
		m.Fails(2, []string{"regent: cookie file ", word}, "node", "--sname", "node1@lxw", "--config", "one.yaml", "--cookie-file", file)
	}
}

// nobody is the ID of a user without special rights.
const nobody = 65534

// unprivileged makes a host whose programs run as an ordinary user, so that file permissions apply
// to them. The files belong to that user.
func unprivileged(t *testing.T) *host {
	t.Helper()
	if os.Getuid() != 0 {
		return newHost(t)
	}
	dir, err := os.MkdirTemp("", "regent-nobody-") // only root may enter t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	m := newHost(t)
	m.Env = append(m.Env, "HOME="+dir, "TMPDIR="+dir, "XDG_STATE_HOME="+dir+"/state", "XDG_RUNTIME_DIR="+dir+"/run", "XDG_CONFIG_HOME="+dir+"/config")
	// The repository may be in a directory that the user can't enter.
	rig.Check(t, os.Chmod(dir, 0o755), exec.Command("install", m.Program, dir+"/regent").Run())
	m.Dir, m.Program, m.User = dir, dir+"/regent", nobody
	m.give(".")
	return m
}

// give changes the owner of a file or directory to the user that runs the host's programs.
func (m *host) give(name string) {
	m.T.Helper()
	if m.User != 0 {
		if err := os.Chown(m.File(name), m.User, m.User); err != nil {
			m.T.Fatal(err)
		}
	}
}

// The node must report an unreadable cookie file or an unwritable data
// directory.
func TestMissingFilePermissionsAreReported(t *testing.T) {
	t.Parallel()
	m := unprivileged(t)
	m.Configure("one.yaml", oneNode, "node1@lxw")
	m.Write("cookie", rig.HostCookie)
	m.Write("closed", rig.HostCookie)
	for _, f := range []string{"one.yaml", "cookie", "closed"} {
		m.give(f)
	}
	closed := func(name string, mode os.FileMode) {
		t.Helper()
		if err := os.Chmod(m.File(name), mode); err != nil {
			t.Fatal(err)
		}
	}
	closed("closed", 0)
	node := []string{"node", "--sname", "node1@lxw", "--config", "one.yaml"}
	m.Fails(2, []string{"regent: cookie file ", "closed", "permission denied"}, append(node, "--cookie-file", m.File("closed"))...)

	for _, dir := range []string{"readonly", "readonly-store"} {
		if err := os.Mkdir(m.File(dir), 0o700); err != nil {
			t.Fatal(err)
		}
		m.give(dir)
	}
	node = append(node, "--cookie-file", m.File("cookie"))
	closed("readonly", 0o500)
	m.Fails(1, []string{"regent: node node1@lxw: ", "permission denied"}, append(node, "--data", "readonly")...)
	m.Fails(1, []string{"regent: node node1@lxw: make data directory: ", "permission denied"}, append(node, "--data", "readonly/below")...)
	if err := os.MkdirAll(m.File("readonly-store/nats"), 0o700); err != nil {
		t.Fatal(err)
	}
	m.give("readonly-store/nats")
	closed("readonly-store/nats", 0o500)
	m.Fails(1, []string{"regent: node node1@lxw: ", "permission denied"}, append(node, "--data", "readonly-store")...)
}

// TestBadConfigurationIsRefusedEarly: a configuration that can't work is refused before the node
// creates any file.
func TestBadConfigurationIsRefusedEarly(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	m.Configure("one.yaml", oneNode, "node1@lxw")
	m.Configure("two.yaml", twoNodes, "node1@lxw", "node2@lxw")
	m.Write("mixed.yaml", "distributed: [{app: myapp, nodes: [node1@lxw, node2@lxw.example, node3@lxw]}]\n")
	for _, tt := range []struct {
		words []string
		args  []string
	}{
		{[]string{"two voters, node1@lxw and node2@lxw", "\nhint: add arbiter: NODE"}, []string{"--sname", "node1@lxw", "--config", "two.yaml"}},
		{[]string{"mixed.yaml:1:", "long name", "\nhint: the names in a cluster must be all short"}, []string{"--sname", "node1@lxw", "--config", "mixed.yaml"}},
		{[]string{"one.yaml:1:", "short", "\nhint: the names in a cluster must be all short"}, []string{"--name", "node1@lxw.example", "--config", "one.yaml"}},
		{[]string{"is a long name: give it with --name"}, []string{"--sname", "node1@lxw.example", "--config", "one.yaml"}},
	} {
		m.Fails(2, tt.words, append([]string{"node", "--data", "data"}, tt.args...)...)
	}
	if _, err := os.Stat(m.File("data")); err == nil {
		t.Error("a node that was refused has made its data directory")
	}
}

// TestBadValuesAreUsageErrors: an invalid value gives exit code 2, before the
// node creates any file. The message names the place in the file or expression.
func TestBadValuesAreUsageErrors(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	m.Configure("one.yaml", oneNode+sleeper, "node1@lxw")
	node := []string{"node", "--sname", "node1@lxw", "--data", "nothing", "--config"}
	for _, tt := range []struct{ rule, kernel, want string }{
		{"A-2", "{distributed, [{myapp, soon, [n@h]}]}", "bad.config:2:25: expected milliseconds or infinity for Timeout, found soon"},
		{"B-11", "{distributed, [{myapp, -1, [n@h]}]}", "bad.config:2:25: Timeout must not be negative"},
		{"A-10", "{sync_nodes_timeout, 0}", "bad.config:2:23: sync_nodes_timeout must be greater than 0"},
		{"A-10", "{sync_nodes_mandatory, n@h}", "bad.config:2:25: expected a list of nodes"},
		{"A-49", "{permissions, [{myapp, maybe}]}", "bad.config:2:25: expected true or false for the permission"},
	} {
		m.Write("bad.config", "[{kernel, [\n "+tt.kernel+"]}].")
		m.Fails(2, []string{tt.want}, append(node, "bad.config")...)
		m.Fails(2, []string{tt.want}, "erl", "-sname", "node1@lxw", "-config", "bad", "--data", "nothing")
	}
	m.Write("type.yaml", oneNode+"\napps: {myapp: {command: [x], type: forever}}")
	for _, tt := range []struct {
		want string
		args []string
	}{
		{"type.yaml:2:", append(node, "type.yaml")}, // invalid restart type
		{"forever", append(node, "one.yaml", "--start", "myapp:forever")},
		{"forever", []string{"start", "myapp", "--type", "forever"}},
		{"forever", []string{"takeover", "myapp", "--to", "node1@lxw", "--type", "forever"}},
		{"column 29: ", []string{"erl", "-sname", "node1@lxw", "-config", "one.yaml", "--data", "nothing", "-eval", "application:takeover(myapp, forever)"}},
		{"maybe", []string{"permit", "myapp", "maybe", "--on", "node1@lxw"}}, // invalid permission value
		{"column 27: ", []string{"erl", "-sname", "node1@lxw", "-config", "one.yaml", "--data", "nothing", "-eval", "application:permit(myapp, maybe)"}},
	} {
		m.Fails(2, []string{"regent: ", tt.want}, tt.args...)
	}
	if _, err := os.Stat(m.File("nothing")); err == nil {
		t.Error("a node that was refused has made its data directory")
	}
}

func TestFailureToCreateDataDirectoryIsReported(t *testing.T) {
	t.Parallel()
	m, _ := alone(t)
	for dir, why := range map[string]string{
		"one.yaml/data": "not a directory", "/proc/regent/data": "no such file or directory", "/dev/null": "not a directory",
	} {
		m.Fails(1, []string{"regent: node node1@lxw: make data directory: mkdir ", why},
			"node", "--sname", "node1@lxw", "--config", "one.yaml", "--data", m.File(dir))
	}
}

func TestFullDiskIsReportedAtStart(t *testing.T) {
	t.Parallel()
	m, _ := alone(t)
	m.fullDisk("full")
	m.Fails(1, []string{"regent: node node1@lxw: ", "no space left on device"},
		"node", "--sname", "node1@lxw", "--config", "one.yaml", "--data", m.File("full/data"))
}

// fullDisk mounts a file system and fills it.
func (m *host) fullDisk(name string) {
	m.T.Helper()
	dir := m.File(name)
	if err := os.Mkdir(dir, 0o700); err != nil {
		m.T.Fatal(err)
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=64k"); err != nil {
		m.T.Skipf("SKIPPED: a full disk needs the right to mount one: %v", err)
	}
	m.T.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			m.T.Error(err)
		}
	})
	f, err := os.Create(m.File(name + "/ballast"))
	if err != nil {
		m.T.Fatal(err)
	}
	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}
	_ = f.Close()
}

// A command must fail if it names an unknown app, an unknown node, or a node
// that is down.
func TestCommandsRefuseUnknownAppsAndNodes(t *testing.T) {
	t.Parallel()
	m, client := alone(t)
	node := m.running(client)
	for _, tt := range []struct {
		word string
		args []string
	}{
		{`there is no app "nosuchapp" (not loaded)`, []string{"start", "nosuchapp", "--on", "node1@lxw"}},
		{`there is no app "nosuchapp" (not loaded)`, []string{"start", "nosuchapp", "--all"}},
		{`there is no app "nosuchapp" (not loaded)`, []string{"stop", "nosuchapp", "--on", "node1@lxw"}},
		{`there is no app "nosuchapp" (not loaded)`, []string{"takeover", "nosuchapp", "--to", "node1@lxw"}},
		{`there is no app "nosuchapp" (not loaded)`, []string{"permit", "nosuchapp", "false", "--on", "node1@lxw"}},
		{"no such node is running", []string{"start", "myapp", "--on", "node9@lxw"}},
		{"no such node is running", []string{"stop", "myapp", "--on", "node9@lxw"}},
		{"no such node is running", []string{"takeover", "myapp", "--to", "node9@lxw"}},
		{"no such node is running", []string{"permit", "myapp", "true", "--on", "node9@lxw"}},
	} {
		m.Fails(1, []string{"regent: ", tt.word, "\nhint: "}, append(tt.args, "--server", "tls://"+client)...)
	}
	if code := node.Terminate(); code != 0 {
		t.Errorf("the node ended with %d", code)
	}
}
