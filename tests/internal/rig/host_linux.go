package rig

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/leftover"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

// Host stands for a machine. Its programs get their own home directory, cookie and state, and no
// settings of regent or NATS from the test's environment. All hosts have the same cookie, and the program lone:
// an app that sleeps, and that fails the test for good if it runs twice.
type Host struct {
	T       *testing.T
	Dir     string   // the home and working directory
	Program string   // the regent of this host
	Env     []string // of two equal names, the later one counts
	User    int      // the UID of the programs; 0 means the test's own user
}

// HostCookie is the cookie of a new host.
var HostCookie = testcookie.Of("host")

// NewHost makes a host. It skips the test under the race detector, which can't look into processes.
func NewHost(t *testing.T) *Host {
	t.Helper()
	scope.System(t)
	if embeddedtest.RaceDetector {
		t.Skip("SKIPPED: the nodes are processes, which have no race detector")
	}
	path := "PATH=" + os.Getenv("PATH") + ":" + loneDir(t)
	h := &Host{T: t, Dir: t.TempDir(), Program: Regent(t)}
	t.Cleanup(func() { h.Remove(h.Dir) })
	leftover.RemoveAfter(t)
	h.Env = append(WithoutSettings(os.Environ()), path, "HOME="+h.Dir, "TMPDIR="+h.File("tmp"), "XDG_STATE_HOME="+h.File("state"),
		"XDG_RUNTIME_DIR="+h.File("run"), "XDG_CONFIG_HOME="+h.File(".config"), "REGENT_COOKIE_FILE="+h.File("cookie"))
	h.Write("cookie", HostCookie)
	Check(t, os.Mkdir(h.File("run"), 0o700), os.Mkdir(h.File("tmp"), 0o700))
	return h
}

// WithoutSettings returns an environment without the variables that lead regent to a cluster or to files.
func WithoutSettings(env []string) []string {
	return slices.DeleteFunc(slices.Clone(env), func(variable string) bool {
		return slices.ContainsFunc([]string{"REGENT_", "NATS_", "XDG_", "HOME="}, func(p string) bool { return strings.HasPrefix(variable, p) })
	})
}

// File returns a path on the host. An absolute path stays as it is.
func (h *Host) File(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(h.Dir, name)
}

// Write writes a file that only its owner may read, and returns its path.
func (h *Host) Write(name, text string) string {
	h.T.Helper()
	Check(h.T, os.WriteFile(h.File(name), []byte(text), 0o600))
	return h.File(name)
}

// Read reads a file that must exist.
func (h *Host) Read(name string) string {
	h.T.Helper()
	text, err := os.ReadFile(h.File(name))
	Check(h.T, err)
	return string(text)
}

// Remove removes a file or a directory. The warden or the app of a killed node may still create files there.
func (h *Host) Remove(name string) {
	h.T.Helper()
	wait.For(h.T, name+" is removed", func() bool { return os.RemoveAll(h.File(name)) == nil })
}

// Configure writes a YAML configuration, with free ports for some nodes on the host lxw. It returns
// their client addresses.
func (h *Host) Configure(name, text string, nodes ...string) (clients map[string]string) {
	h.T.Helper()
	a := NewAddresses(h.T, nodes...)
	h.Write(name, complete(text, a))
	clients = map[string]string{}
	for n := range a {
		clients[n] = a[n].Client
	}
	return clients
}

// Command prepares any program to run on the host.
func (h *Host) Command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = h.Dir, slices.Clip(h.Env)
	if h.User != 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Credential: &syscall.Credential{Uid: uint32(h.User), Gid: uint32(h.User)}}
	}
	return cmd
}

// Begin starts regent in the background.
func (h *Host) Begin(args ...string) *Process {
	h.T.Helper()
	return Start(h.T, h.Command(h.Program, args...))
}

// Run runs regent to its end.
func (h *Host) Run(args ...string) Result {
	h.T.Helper()
	return Run(h.T, h.Command(h.Program, args...))
}

// Must runs regent, which must succeed, and returns its standard output.
func (h *Host) Must(args ...string) string {
	h.T.Helper()
	r := h.Run(args...)
	if r.Code != 0 {
		h.T.Fatalf("regent %s: exit code %d\n%s%s", strings.Join(args, " "), r.Code, r.Out, r.ErrOut)
	}
	return r.Out
}

// Fails runs regent. It must end with this exit code, and print all the words on standard error.
func (h *Host) Fails(code int, words []string, args ...string) {
	h.T.Helper()
	r := h.Run(args...)
	if r.Code != code || slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(r.ErrOut, word) }) {
		h.T.Errorf("regent %s: exit code %d, want %d and %q:\n%s", strings.Join(args, " "), r.Code, code, words, r.ErrOut)
	}
}

// Status runs "regent status" with these flags.
func (h *Host) Status(flags ...string) (doc status.Document, err error) {
	h.T.Helper()
	r := h.Run(append([]string{"status", "--json"}, flags...)...)
	if r.Code != 0 {
		return doc, errors.New(r.ErrOut)
	}
	return doc, json.Unmarshal([]byte(r.Out), &doc)
}

// Until runs "regent status" through the server at this address until ok returns true. The answer
// comes from the first running node of the host, which may be another node.
func (h *Host) Until(what, client string, ok func(status.Document) bool) status.Document {
	h.T.Helper()
	return AwaitStatus(h.T, what, func() (status.Document, error) { return h.Status("--server", "tls://"+client) }, ok)
}

// UntilAll asks each voter for its own status until ok returns true, because their views can differ.
func (h *Host) UntilAll(what string, clients map[string]string, ok func(status.Document) bool) {
	h.T.Helper()
	for name, client := range clients {
		nc := h.Connect(client)
		AwaitStatus(h.T, name+": "+what, func() (doc status.Document, err error) {
			ctx, cancel := context.WithTimeout(h.T.Context(), 5*time.Second)
			defer cancel()
			return doc, service.Client{Conn: nc, Cluster: "default"}.Call(ctx, node.Name(name), service.Request{Verb: service.VerbStatus}, &doc)
		}, ok)
		nc.Close()
	}
}

// Ready waits until [IsReady] holds on every voter.
func (h *Host) Ready(clients map[string]string, apps ...policy.App) {
	h.T.Helper()
	h.UntilAll("ready", clients, IsReady(len(clients), apps...))
}

// Connect waits for the voter at this address, and connects with the rights of a node.
func (h *Host) Connect(client string) (nc *nats.Conn) {
	h.T.Helper()
	login, err := Authority(h.T, strings.TrimSpace(h.Read("cookie"))).Access(cred.Cluster).Options("test")
	Check(h.T, err)
	wait.Seeing(h.T, "a connection to "+client, func() (string, bool) {
		nc, err = nats.Connect("tls://"+client, login...)
		return fmt.Sprint(err), err == nil
	})
	h.T.Cleanup(nc.Close)
	return nc
}
