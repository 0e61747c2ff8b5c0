//go:build linux

package integration

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/embeddedtest"
	"github.com/regent/regent/tests/leftover"
	"github.com/regent/regent/tests/port"
	"github.com/regent/regent/tests/testcookie"
)

// built holds the directory with the compiled regent binary.
var built struct {
	dir  string
	once sync.Once
	err  error
}

// spawn starts processes from one OS thread that lives as long as the tests. The kernel sends a
// child its Pdeathsig as soon as the thread that started the child ends.
var spawn = make(chan func())

func TestMain(m *testing.M) {
	manager.Main()
	dir, err := os.MkdirTemp("", "regent-integration-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	built.dir = dir
	go func() {
		runtime.LockOSThread()
		for start := range spawn {
			start()
		}
	}()
	code := m.Run()
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

var prebuilt = flag.String("regent", "", "the program to test, on a machine without Go")

// program returns the path of regent. The first test that needs it builds it.
func program(t *testing.T) string {
	t.Helper()
	if *prebuilt != "" {
		return *prebuilt
	}
	path := filepath.Join(built.dir, "regent")
	built.once.Do(func() {
		// Build without a commit hash, so that the version matches the documentation.
		out, err := exec.Command("go", "build", "-buildvcs=false", "-o", path, "github.com/regent/regent/cmd/regent").CombinedOutput()
		if err != nil {
			built.err = fmt.Errorf("build regent: %w\n%s", err, out)
		}
	})
	if built.err != nil {
		t.Fatal(built.err)
	}
	return path
}

// host simulates a separate machine. Its programs get their own home directory, cookie and state,
// and no regent settings from the environment.
type host struct {
	t    *testing.T
	dir  string
	path string
	env  []string
	user int // UID that runs the programs; 0 means the test's own user
}

func newHost(t *testing.T) *host {
	t.Helper()
	if embeddedtest.RaceDetector {
		t.Skip("SKIPPED: the nodes are processes, which have no race detector")
	}
	m := &host{t: t, dir: t.TempDir(), path: program(t)}
	leftover.RemoveAfter(t)
	m.env = append(withoutOurs(os.Environ()), "HOME="+m.dir, "XDG_STATE_HOME="+m.file("state"),
		"XDG_RUNTIME_DIR="+m.file("run"), "XDG_CONFIG_HOME="+m.file("config"), "REGENT_COOKIE_FILE="+m.file("cookie"))
	m.write("cookie", testcookie.Of("host"))
	if err := os.Mkdir(m.file("run"), 0o700); err != nil {
		t.Fatal(err)
	}
	return m
}

// withoutOurs removes variables that would lead the programs to files outside of the test.
func withoutOurs(env []string) (kept []string) {
	for _, kv := range env {
		ours := false
		for _, prefix := range []string{"REGENT_", "NATS_", "XDG_", "HOME="} {
			ours = ours || strings.HasPrefix(kv, prefix)
		}
		if !ours {
			kept = append(kept, kv)
		}
	}
	return kept
}

// file returns a path on the host. Absolute paths stay as they are.
func (m *host) file(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(m.dir, name)
}

func (m *host) write(name, text string) {
	m.t.Helper()
	if err := os.WriteFile(m.file(name), []byte(text), 0o600); err != nil {
		m.t.Fatal(err)
	}
}

func (m *host) read(name string) string {
	m.t.Helper()
	text, err := os.ReadFile(m.file(name))
	if err != nil {
		m.t.Fatal(err)
	}
	return string(text)
}

// configure writes a YAML configuration for nodes on this host, with free ports. It returns their
// client addresses.
func (m *host) configure(name, text string, nodes ...string) (clients map[string]string) {
	m.t.Helper()
	clients = map[string]string{}
	var b strings.Builder
	b.WriteString(text)
	b.WriteString("\nhosts: {lxw: 127.0.0.1}\naddresses:\n")
	ports := port.Free(m.t, 2*len(nodes))
	for i, n := range nodes {
		clients[n] = fmt.Sprintf("127.0.0.1:%d", ports[2*i])
		fmt.Fprintf(&b, "  %s: {client: %q, cluster: \"127.0.0.1:%d\"}\n", n, clients[n], ports[2*i+1])
	}
	m.write(name, b.String())
	return clients
}

// result says how a program ended.
type result struct {
	code        int
	out, errOut string
}

// runMax is the timeout of a command. It is much longer than any command should take.
const runMax = 60 * time.Second

// run runs regent and waits for its end.
func (m *host) run(args ...string) result {
	m.t.Helper()
	p := m.begin(args...)
	giveUp := time.AfterFunc(runMax, p.kill)
	defer giveUp.Stop()
	<-p.done
	return p.result()
}

// waitNotice matches the lines that a command prints only if it takes more than 2 s.
var waitNotice = regexp.MustCompile(`(?m)^(regent: waiting for |hint: press Ctrl-C ).*\n`)

// fails runs regent and checks that it exits with the given code and prints all
// the given words on standard error.
func (m *host) fails(code int, words []string, args ...string) {
	m.t.Helper()
	r := m.run(args...)
	if r.code != code {
		m.t.Errorf("regent %s: exit code %d, want %d\n%s", strings.Join(args, " "), r.code, code, r.errOut)
		return
	}
	for _, w := range words {
		if !strings.Contains(r.errOut, w) {
			m.t.Errorf("regent %s: %q is not in what it says:\n%s", strings.Join(args, " "), w, r.errOut)
		}
	}
}

// process is a process of regent or of another program.
type process struct {
	t           *testing.T
	cmd         *exec.Cmd
	out, errOut buffer
	done        chan struct{} // closed when the process has exited
}

// buffer has the output of a process so far.
type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// begin starts regent in the background. The end of the test kills it.
func (m *host) begin(args ...string) *process {
	m.t.Helper()
	return startAs(m.t, m.user, m.dir, m.env, m.path, args...)
}

func start(t *testing.T, dir string, env []string, path string, args ...string) *process {
	t.Helper()
	return startAs(t, 0, dir, env, path, args...)
}

// startAs starts a program with the given UID. 0 means the test's own user.
func startAs(t *testing.T, user int, dir string, env []string, path string, args ...string) *process {
	t.Helper()
	leftover.RemoveAfter(t)
	p := &process{t: t, cmd: exec.Command(path, args...), done: make(chan struct{})}
	p.cmd.Dir, p.cmd.Env = dir, env
	p.cmd.Stdout, p.cmd.Stderr = &p.out, &p.errOut
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if user != 0 {
		p.cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(user), Gid: uint32(user)}
	}
	// The apps of a killed node keep its output open until they have died too.
	p.cmd.WaitDelay = 5 * time.Second
	started := make(chan error)
	spawn <- func() { started <- p.cmd.Start() }
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = p.cmd.Wait() // ProcessState has the result
		close(p.done)
	}()
	t.Cleanup(func() {
		leftover.Kill(t, p.cmd.Process, dir)
		<-p.done
		if t.Failed() && args[0] == "node" {
			t.Logf("%s %s:\n%s%s", filepath.Base(path), strings.Join(args, " "), &p.out, &p.errOut)
		}
	})
	return p
}

// kill sends SIGKILL and waits for the end.
func (p *process) kill() {
	_ = p.cmd.Process.Signal(syscall.SIGKILL) // fails if the process has already exited
	<-p.done
}

// terminate sends SIGTERM and returns the exit code.
func (p *process) terminate() int {
	p.t.Helper()
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // fails if the process has already exited
	return p.end()
}

// end waits for the process to exit and returns the exit code.
func (p *process) end() int {
	p.t.Helper()
	select {
	case <-p.done:
	case <-time.After(runMax):
		p.t.Fatalf("%v runs on", p.cmd.Args)
	}
	return p.cmd.ProcessState.ExitCode()
}

// says waits for a line on standard error that contains all the given words.
func (p *process) says(words ...string) {
	p.t.Helper()
	for deadline := time.Now().Add(runMax); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		for line := range strings.SplitSeq(p.errOut.String(), "\n") {
			if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) }) {
				return
			}
		}
	}
	p.t.Fatalf("%v does not say %q within %v:\n%s", p.cmd.Args, words, runMax, &p.errOut)
}

func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func (p *process) result() result {
	return result{p.cmd.ProcessState.ExitCode(), p.out.String(), p.errOut.String()}
}

// status runs "regent status" through the server at this address. The answer comes from the first
// running node of the host, which may be another node.
func (m *host) status(client string) (manager.ClusterStatus, error) {
	m.t.Helper()
	var doc manager.ClusterStatus
	r := m.run("status", "--json", "--server", "tls://"+client)
	if r.code != 0 {
		return doc, errors.New(r.errOut)
	}
	return doc, json.Unmarshal([]byte(r.out), &doc)
}

// ready waits until the status of every voter satisfies isReady. It asks each
// voter, because their views can differ.
func (m *host) ready(clients map[string]string, apps ...policy.App) {
	m.t.Helper()
	m.untilAll("ready", clients, isReady(len(clients), apps...))
}

// untilAll asks each voter for its own status until ok returns true.
func (m *host) untilAll(what string, clients map[string]string, ok func(manager.ClusterStatus) bool) {
	m.t.Helper()
	for name, client := range clients {
		m.until("the server of "+name+" is up", client, func(manager.ClusterStatus) bool { return true })
		c := m.client(client)
		c.until(name+": "+what, func() bool {
			ctx, cancel := context.WithTimeout(m.t.Context(), 5*time.Second)
			defer cancel()
			doc, err := c.svc.Status(ctx, manager.NodeName(name))
			return err == nil && len(doc.Apps) > 0 && ok(*doc)
		})
		c.nc.Close()
	}
}

// awaitEvent waits until the history has an event of this type with this text. Nodes write events
// in the background.
func (m *host) awaitEvent(client, kind, text string) {
	m.t.Helper()
	within(m.t, "the history has "+kind+" with "+text, func() bool {
		lines := strings.Split(m.run("events", "--json", "--server", "tls://"+client).out, "\n")
		return slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, kind) && strings.Contains(line, text) })
	})
}

// until polls the status until ok() returns true. It skips the empty status of
// a booting node.
func (m *host) until(what, client string, ok func(manager.ClusterStatus) bool) manager.ClusterStatus {
	m.t.Helper()
	var doc manager.ClusterStatus
	var err error
	for deadline := time.Now().Add(runMax); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if doc, err = m.status(client); err == nil && len(doc.Apps) > 0 && ok(doc) {
			return doc
		}
	}
	m.t.Fatalf("not within %v: %s: %+v, %v", runMax, what, doc, err)
	return doc
}
