//go:build linux

package integration

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// join gives "regent join" its input.
func (m *host) join(input string, flags ...string) rig.Result {
	m.T.Helper()
	cmd := m.Command(m.Program, append([]string{"join", "--dir", "own"}, flags...)...)
	cmd.Stdin = strings.NewReader(input)
	return rig.Run(m.T, cmd)
}

// startAsTold runs the line that init or join has printed.
func (m *host) startAsTold(out string) *rig.Process {
	m.T.Helper()
	line := regexp.MustCompile(`(?m)^  (/.* node .*)$`).FindStringSubmatch(out)
	if line == nil {
		m.T.Fatalf("no line to run in:\n%s", out)
	}
	return rig.Start(m.T, m.Command("sh", "-c", "exec "+line[1]))
}

func TestInitAndJoinWithoutSystemd(t *testing.T) {
	t.Parallel()
	a, b, c := newHost(t), newHost(t), newHost(t)
	padding := strings.Repeat("# a terminal cuts lines of more than 4096 bytes\n", 100)
	a.Configure("cluster.yaml", padding+"distributed: [{app: myapp, nodes: [node1@lxw, node2@lxw, node3@lxw]}]"+sleeper, three...)
	initA := []string{"init", "cluster.yaml", "--dir", "own", "--node", "node1@lxw"}
	a.startAsTold(a.Must(initA...))
	token := a.Must("invite", "--dir", "own")
	b.startAsTold(b.join(token, "--node", "node2@lxw").Out)

	terminal, inner, err := pty.Open()
	rig.Check(t, err)
	defer func() { _ = terminal.Close() }()
	cmd := c.Command(c.Program, "join", "--dir", "own", "--node", "node3@lxw")
	cmd.Stdin = inner
	paste := rig.Start(t, cmd)
	paste.Says("Paste")
	_, err = io.WriteString(terminal, "\r") // the user then fetches the token, which takes longer than a paste may pause
	time.Sleep(2500 * time.Millisecond)
	_, late := io.WriteString(terminal, strings.TrimSpace(token)+"\r")
	rig.Check(t, err, late, inner.Close())
	paste.Exits(0)
	if shown, _ := io.ReadAll(terminal); len(shown) > 0 {
		t.Errorf("the terminal shows %q", shown)
	}
	third := c.startAsTold(paste.Stdout())

	wait.Seeing(t, "init names the next command", func() (string, bool) {
		out := a.Run(initA...).Out
		return out, strings.Contains(out, "quorum ok") && strings.Contains(out, "regent start myapp")
	})
	c.Must("start", "myapp", "--cookie-file", "own/cookie")
	endsWith(t, b.join(token, "--node", "node2@lxw"), "as seen by node2@lxw", "regent doctor --cookie-file "+b.File("own/cookie"))
	for _, name := range []string{"own/cookie", "own/cluster.yaml"} {
		if info, err := os.Stat(c.File(name)); err != nil || info.Mode()&0o077 != 0 || c.Read(name) != a.Read(name) {
			t.Errorf("%s differs, or others can read it: %v", name, err)
		}
	}

	third.Signal(syscall.SIGSTOP) // its ports still answer
	defer third.Kill()
	wait.Seeing(t, "join does not wait for a frozen voter", func() (string, bool) {
		r := b.join(token, "--node", "node2@lxw")
		endsWith(t, r, "as seen by node2@lxw", "regent ")
		return r.Out, strings.Contains(r.Out, "2 of 3 voters are up")
	})
}

// endsWith checks that init or join has printed the state of the cluster, and then the next command.
func endsWith(t *testing.T, r rig.Result, state, next string) {
	t.Helper()
	if before, after, _ := strings.Cut(r.Out, "Next, run:"); r.Code != 0 || !strings.Contains(before, state) || !strings.Contains(after, next) {
		t.Fatalf("want %q and %q, got %+v", state, next, r)
	}
}

// All nodes share one machine, and $NATS_URL names none of them. Each command must still report on its own node.
func TestRepeatedJoinReportsOnItsOwnNode(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	m.Configure("cluster.yaml", `
servers: [node1@lxw]
sync: {mandatory: [node1@lxw, node2@lxw], timeout: infinity}
distributed: [{app: myapp, nodes: [node1@lxw, node2@lxw]}]`+sleeper, "node1@lxw")
	repeat := func(state, next string, run func() rig.Result) {
		t.Helper()
		m.startAsTold(run().Out)
		env, r := m.Env, rig.Result{}
		m.Env = append(slices.Clone(env), "NATS_URL=no url")
		wait.For(t, "the node runs", func() bool { r = run(); return !strings.Contains(r.Out, "The node does not run") })
		endsWith(t, r, state, next)
		m.Env = env
	}
	repeat("as seen by node1@lxw", "| ssh lxw", func() rig.Result { return m.Run("init", "cluster.yaml", "--dir", "first", "--node", "node1@lxw") })
	token := m.Must("invite", "--dir", "first")
	repeat("as seen by node2@lxw", "regent start myapp --cookie-file "+m.File("own/cookie"), func() rig.Result { return m.join(token, "--node", "node2@lxw") })
}

func TestInitReplacesOnlyTheSample(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	m.Configure("one.yaml", "servers: [node1@lxw]", "node1@lxw")
	sample, err := os.ReadFile("../../packaging/cluster.yaml")
	rig.Check(t, err, os.Mkdir(m.File("own"), 0o700))
	args := []string{"init", "one.yaml", "--dir", "own", "--node", "node1@lxw"}
	m.Write("own/cluster.yaml", string(sample)+"# my notes\n")
	m.Fails(1, []string{"has other contents", "rename that file"}, args...)
	m.Write("own/cluster.yaml", string(sample))
	if r := m.Run(args...); r.Code != 0 || m.Read("own/cluster.yaml") != m.Read("one.yaml") {
		t.Errorf("isSample in cmd/regent needs the checksum of packaging/cluster.yaml: %+v", r)
	}
}

func TestInitAndJoinRefuse(t *testing.T) {
	t.Parallel()
	m, other := newHost(t), newHost(t)
	m.Configure("three.yaml", "servers: [node1@lxw, node2@lxw, node3@lxw]\nsync: {optional: [node4@lxw]}", three...)
	m.Write("two.yaml", "servers: [node1@lxw, node2@lxw]")
	m.Write("empty.yaml", "")
	m.Write("part.config", "[].")
	m.Write("whole.config", `["part.config"].`)
	for args, words := range map[string]string{
		"missing.yaml": "no such file", "two.yaml": "two voters", "empty.yaml": "names no node", "whole.config": "only one file",
		"three.yaml --node node9@lxw": "node9@lxw is in no list", "three.yaml --node node4@lxw": "node4@lxw is no voter",
	} {
		m.Fails(2, []string{words}, strings.Fields("init --dir own "+args)...)
	}
	if _, err := os.Stat(m.File("own")); err == nil {
		t.Error("a refusal has left files")
	}
	m.Fails(1, []string{"regent init FILE"}, "invite", "--dir", "own")

	m.Must("init", "three.yaml", "--dir", "own", "--node", "node1@lxw")
	other.Configure("one.yaml", "servers: [node1@lxw]", "node1@lxw")
	other.Must("init", "one.yaml", "--dir", "first", "--node", "node1@lxw")
	token, cookie := other.Must("invite", "--dir", "first"), m.Read("own/cookie")
	m.Fails(1, []string{"already belongs to a cluster", "cluster.yaml"}, "init", other.File("one.yaml"), "--dir", "own", "--node", "node1@lxw")
	for h, words := range map[*host]string{m: "already belongs to a cluster", other: "would start a second cluster"} {
		if r := h.join(token, "--node", "node1@lxw"); r.Code == 0 || !strings.Contains(r.ErrOut, words) {
			t.Errorf("want %q, got %+v", words, r)
		}
	}
	if m.Read("own/cookie") != cookie || m.Read("own/cluster.yaml") != m.Read("three.yaml") {
		t.Error("a file was overwritten")
	}
}
