//go:build linux

package integration

import (
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/creack/pty"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// talkers starts a voter and a node without its own server.
func talkers(t *testing.T) *host {
	t.Helper()
	m := newHost(t)
	clients := m.Configure("two.yaml", `servers: [node1@lxw]
distributed:
  - {app: myapp, timeout: 2s, nodes: [node1@lxw, node2@lxw]}
apps: {myapp: {command: [lone]}}
`, "node1@lxw", "node2@lxw")
	m.Write("exec.yaml", "allow_exec: true\n") // only on node2
	m.Begin("node", "--sname", "node1@lxw", "--config", "two.yaml")
	m.Begin("node", "--sname", "node2@lxw", "--config", "two.yaml", "--config", "exec.yaml")
	m.Until("both nodes are ready", clients["node1@lxw"], rig.IsReady(2))
	for _, n := range []string{"node1@lxw", "node2@lxw"} {
		wait.For(t, n+" answers", func() bool { return m.Run("ping", n).Code == 0 })
	}
	return m
}

// prints runs regent, which must succeed, and returns its output.
func (m *host) prints(args ...string) string {
	m.T.Helper()
	r := m.Run(args...)
	if r.Code != 0 {
		m.T.Errorf("regent %s: exit code %d\n%s", strings.Join(args, " "), r.Code, r.ErrOut)
	}
	return strings.TrimSpace(r.Out)
}

// TestTalk sends messages to real nodes from the command line.
func TestTalk(t *testing.T) {
	t.Parallel()
	m := talkers(t)
	if out := m.prints("ping", "node2@lxw"); !strings.HasPrefix(out, "pong node2@lxw ") {
		t.Errorf("ping: %s", out)
	}
	for args, want := range map[string]string{
		"rpc node1@lxw node":                 `"node1@lxw"`,
		"rpc node2@lxw node":                 `"node2@lxw"`,
		"rpc node2@lxw echo hello":           `"hello"`,
		`rpc node2@lxw echo {"a":[1,2.5]}`:   `{"a":[1,2.5]}`,
		"rpc node2@lxw echo":                 "null",
		"rpc node2@lxw echo 1 two null":      `[1,"two",null]`,
		"rpc node1@lxw inbox":                "[]",
		"send node1@lxw/inbox hello":         "",
		`send node1@lxw/inbox [1]`:           "",
		"rpc node2@lxw functions":            `["apps","echo","exec","functions","inbox","node"]`,
		"rpc node1@lxw echo --timeout 20s x": `"x"`,
	} {
		if out := m.prints(strings.Fields(args)...); out != want && args != "rpc node1@lxw inbox" {
			t.Errorf("regent %s: %s, expected %s", args, out, want)
		}
	}
	var inbox []proc.InboxEntry
	if err := json.Unmarshal([]byte(m.prints("rpc", "node1@lxw", "inbox")), &inbox); err != nil || len(inbox) != 2 || inbox[0].From == nil {
		t.Errorf("inbox: %+v %v", inbox, err)
	}
	if out := m.prints("rpc", "node2@lxw", "apps"); !strings.Contains(out, `"name":"myapp"`) {
		t.Errorf("apps: %s", out)
	}
	m.exec()
	pid, err := proc.ParsePID(m.prints("spawn", "node2@lxw", "echo", "x"))
	if err != nil || pid.Node != "node2@lxw" || pid.Serial == 0 {
		t.Errorf("spawn: %v %v", pid, err)
	}
	// An unknown node is given up long before the timeout.
	m.Fails(1, []string{"no connection to the node", "list the nodes, run: regent nodes"}, "rpc", "node9@lxw", "echo", "--timeout", "1h")
	m.Fails(1, []string{"no connection"}, "ping", "node9@lxw", "--timeout", "1h")
	m.Fails(1, []string{"no such function: nothing", "functions"}, "rpc", "node2@lxw", "nothing")
	m.Fails(1, []string{"no such process: nobody"}, "send", "node2@lxw/nobody", "x")
	for _, args := range []string{
		"ping no-name", "rpc no-name echo", "spawn no-name echo", "send no-name/inbox x", "send node1@lxw x", "send node1@lxw/a,b x",
		"rpc node1@lxw a,b", "remsh no-name", "send node1@lxw/ x", "rpc node1@lxw", "ping",
	} {
		m.Fails(2, nil, strings.Fields(args)...)
	}
	// The command-line client must not be listed as a node.
	if out := m.prints("nodes", "--all"); strings.Contains(out, "cli-") {
		t.Errorf("clients are listed:\n%s", out)
	}
}

// exec runs commands of the operating system. node2 allows that and node1 does not.
func (m *host) exec() {
	m.T.Helper()
	for _, tc := range []struct {
		words []string
		want  string
	}{
		{[]string{"echo", "a b", "5", "true"}, `{"status":0,"output":"a b 5 true\n","truncated":false}`},
		{[]string{"--", "sh", "-c", "exit 3"}, `{"status":3,"output":"","truncated":false}`},
		{[]string{`{"command":["echo"],"timeout_ms":60000}`}, `{"status":0,"output":"\n","truncated":false}`},
	} {
		if out := m.prints(append([]string{"rpc", "node2@lxw", "exec"}, tc.words...)...); out != tc.want {
			m.T.Errorf("exec %q: %s, expected %s", tc.words, out, tc.want)
		}
	}
	// Zero bytes have the longest encoding in JSON. The reply must still fit into
	// one message.
	if out := m.prints("rpc", "node2@lxw", "exec", "--", "head", "-c", "300000", "/dev/zero"); !strings.Contains(out, `"status":0`) || !strings.Contains(out, `"truncated":true`) {
		m.T.Errorf("300,000 zeros: %d bytes, beginning with %.40s", len(out), out)
	}
	m.Fails(1, []string{"not allowed on this node", "allow_exec: true"}, "rpc", "node1@lxw", "exec", "echo", "x")
	m.Fails(1, []string{"had not ended in time, and was killed"}, "rpc", "node2@lxw", "exec", `{"command":["sleep","1000"],"timeout_ms":100}`)
	m.Fails(1, []string{"not in PATH", "the command runs without a shell"}, "rpc", "node2@lxw", "exec", "echo a b")
	m.Fails(1, []string{"no command"}, "rpc", "node2@lxw", "exec", "[]")
	m.Fails(1, []string{"timeout_ms is -1"}, "rpc", "node2@lxw", "exec", `{"command":["echo"],"timeout_ms":-1}`)
}

// TestNet checks "net connect", "disconnect" and "allow". An allow list affects
// only the node on which it was set.
func TestNet(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := talkers(t)
	if out := m.prints("net", "connect", "node2@lxw", "--on", "node1@lxw"); out != "node2@lxw connected with node1@lxw" {
		t.Errorf("connect: %s", out)
	}
	if out := m.prints("net", "disconnect", "node2@lxw", "--on", "node1@lxw"); out != "node2@lxw disconnected from node1@lxw" {
		t.Errorf("disconnect: %s", out)
	}
	m.Fails(1, []string{"not connected to node2@lxw"}, "net", "disconnect", "node2@lxw", "--on", "node1@lxw")
	m.Fails(1, []string{"node9@lxw is down, or the name is wrong"}, "net", "connect", "node9@lxw", "--on", "node1@lxw")
	m.prints("net", "connect", "node1@lxw", "--on", "node2@lxw") // connects again
	m.prints("net", "disconnect", "node1@lxw", "--on", "node2@lxw")
	m.prints("net", "allow", "node1@lxw", "--on", "node2@lxw")
	m.prints("net", "connect", "node1@lxw", "--on", "node2@lxw")
	m.prints("ping", "node1@lxw")
	m.Fails(1, []string{"disallowed node"}, "ping", "node2@lxw")
	m.Fails(2, nil, "net", "connect", "no-name")
	m.Fails(2, nil, "net", "forget", "node1@lxw")
	// The "net" commands do not affect apps.
	m.prints("start", "myapp", "--all")
	if out := m.prints("nodes", "--known"); !strings.Contains(out, "node1@lxw") || !strings.Contains(out, "node2@lxw") {
		t.Errorf("known: %s", out)
	}
	m.Fails(2, nil, "nodes", "--known", "--all")
}

// TestRemsh runs "regent remsh" in a terminal and types commands.
func TestRemsh(t *testing.T) {
	t.Parallel()
	m := talkers(t)
	tty, inner, err := pty.Open()
	rig.Check(t, err)
	cmd := m.Command(m.Program, "remsh", "node2@lxw")
	cmd.Env, cmd.SysProcAttr = append(cmd.Env, "TERM=xterm"), &syscall.SysProcAttr{Setsid: true, Setctty: true}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = inner, inner, inner
	shell := rig.Start(t, cmd)
	record := exec.Command("cat")
	record.Stdin = tty
	screen := rig.Start(t, record)
	t.Cleanup(func() { _, _ = tty.Close(), inner.Close() })
	count := func(text string, n int) {
		t.Helper()
		wait.For(t, fmt.Sprintf("%q is %d times on the screen", text, n), func() bool { return strings.Count(screen.Stdout(), text) >= n })
	}
	typed := func(keys string) {
		t.Helper()
		if _, err := io.WriteString(tty, keys); err != nil {
			t.Fatal(err)
		}
	}
	count("(node2@lxw)> ", 1)
	typed("ec\t'a b'\r") // Tab completes
	count(`"a b"`, 1)
	typed("\x1b[A\r") // Up repeats the last line
	count(`"a b"`, 2)
	typed("spawn no\t\r")
	count("<node2@lxw/", 1)
	typed("nothing\r")
	count("no such function: nothing", 1)
	typed("send inbox 'good day'\r")
	typed("inbox\r")
	count(`"value":"good day"`, 1)
	typed("\x04") // Ctrl-D exits the shell
	shell.Exits(0)
}

// TestRemshReadsLines: without a terminal, remsh reads a script and prints no prompt.
func TestRemshReadsLines(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := talkers(t)
	cmd := m.Command(m.Program, "remsh", "node1@lxw")
	cmd.Stdin = strings.NewReader("node\n\necho 1 2\nexit\necho 3\n")
	out, err := cmd.Output()
	if err != nil || string(out) != "\"node1@lxw\"\n[1,2]\n" {
		t.Errorf("%q %v", out, err)
	}
}
