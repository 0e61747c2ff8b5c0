//go:build linux

package external

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/testcookie"
)

// world is a temporary directory for one cluster. It holds the nodes'
// configuration, cookie and data, and the files that the app writes.
type world struct {
	t       *testing.T
	dir     string
	cluster string
	names   []string
	config  string   // without the list of servers
	env     []string // extra environment variables for commands
	program string   // the binary of new nodes; empty means regentPath
}

const app = "myapp"

// script is the test app. It takes a file lock, logs its NATS login and its
// start, and runs until it is stopped.
const script = `exec 9>>"$WORLD/lock"
flock -n 9 || echo "overlap $REGENT_NODE $REGENT_EPOCH" >>"$WORLD/app.log"
env | grep '^REGENT_NATS_' >>"$WORLD/nats.log"
echo "start $REGENT_NODE $REGENT_EPOCH $REGENT_START_TYPE $$" >>"$WORLD/app.log"
while :; do sleep 0.2; done
`

// newWorld makes a directory for nodes with these names on the host lxw. extra is added to the
// configuration.
func newWorld(t *testing.T, extra string, names ...string) *world {
	t.Helper()
	w := &world{t: t, dir: t.TempDir(), cluster: "default", names: names}
	t.Cleanup(func() { w.remove(w.dir) })
	list := names[0] + "@lxw"
	if others := names[1:]; len(others) > 0 {
		list += ", [" + strings.Join(others, "@lxw, ") + "@lxw]"
	}
	w.config = fmt.Sprintf(`distributed:
  - {app: %s, timeout: 1s, nodes: [%s]}
hosts: {lxw: 127.0.0.1}
apps:
  %s: {command: [/bin/sh, %s], env: {WORLD: %s}}
%s`, app, list, app, filepath.Join(w.dir, "app.sh"), w.dir, extra)
	w.write("cluster.yaml", w.config)
	w.write("app.sh", script)
	w.write("app.log", "")
	w.write("cookie", testcookie.Of("external"))
	for _, sub := range []string{"run", "tmp", "state"} {
		if err := os.Mkdir(filepath.Join(w.dir, sub), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return w
}

func (w *world) path(name string) string { return filepath.Join(w.dir, name) }

// remove removes a file or a directory. The app of a killed node may still create files there.
func (w *world) remove(path string) {
	w.t.Helper()
	within(w.t, patience, path+" is removed", func() bool { return os.RemoveAll(path) == nil })
}

func (w *world) write(name, text string) string {
	w.t.Helper()
	_ = os.Remove(w.path(name)) // a read-only file may already exist
	if err := os.WriteFile(w.path(name), []byte(text), 0o400); err != nil {
		w.t.Fatal(err)
	}
	if err := os.Chmod(w.path(name), map[bool]os.FileMode{true: 0o400, false: 0o600}[name == "cookie" || name == "other"]); err != nil {
		w.t.Fatal(err)
	}
	return w.path(name)
}

// environ returns the environment without variables that point to anything outside the test.
func (w *world) environ() []string {
	env := slices.DeleteFunc(os.Environ(), func(kv string) bool {
		return slices.ContainsFunc([]string{"REGENT_", "NATS_", "XDG_", "HOME=", "TMPDIR="}, func(p string) bool { return strings.HasPrefix(kv, p) })
	})
	return append(append(env, w.env...), "REGENT_COOKIE_FILE="+w.path("cookie"), "HOME="+w.dir, "TMPDIR="+w.path("tmp"),
		"XDG_STATE_HOME="+w.path("state"), "XDG_RUNTIME_DIR="+w.path("run"), "XDG_CONFIG_HOME="+w.path(".config"))
}

// regentProcess is one process of a node, or one command.
type regentProcess struct {
	*process
	t        *testing.T
	name     string
	out, err string // paths of the files with stdout and stderr
}

func (w *world) launch(name string, args ...string) *regentProcess {
	w.t.Helper()
	l := &regentProcess{t: w.t, name: name, out: w.path(name + ".out"), err: w.path(name + ".err")}
	cmd := exec.Command(cmp.Or(w.program, regentPath), args...)
	cmd.Dir, cmd.Env = w.dir, w.environ()
	stdout, err1 := os.OpenFile(l.out, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	stderr, err2 := os.OpenFile(l.err, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err := errors.Join(err1, err2); err != nil {
		w.t.Fatal(err)
	}
	defer func() { _, _ = stdout.Close(), stderr.Close() }() // the process has its own copies
	cmd.Stdout, cmd.Stderr = stdout, stderr
	l.process = start(w.t, cmd)
	w.t.Cleanup(func() {
		l.kill()
		if w.t.Failed() {
			w.t.Logf("log of %s:\n%s", name, tail(l.err))
		}
	})
	return l
}

// node starts a node on the host lxw.
func (w *world) node(name string, flags ...string) *regentProcess {
	w.t.Helper()
	args := []string{"node", "--sname", name + "@lxw", "--config", w.path("cluster.yaml"), "--cluster", w.cluster, "--log-level", "debug"}
	return w.launch(name, append(args, flags...)...)
}

// said returns everything that the process has written to standard error.
func (l *regentProcess) said() string {
	text, err := os.ReadFile(l.err)
	if err != nil {
		l.t.Fatal(err)
	}
	return string(text)
}

// exits waits for the process to exit and checks the exit code.
func (l *regentProcess) exits(limit time.Duration, code int) {
	l.t.Helper()
	select {
	case <-l.done:
		if got := l.ProcessState.ExitCode(); got != code {
			l.t.Errorf("%s ended with %d, want %d:\n%s", l.name, got, code, tail(l.err))
		}
	case <-time.After(limit):
		l.t.Errorf("%s has not ended after %v, want exit %d:\n%s", l.name, limit, code, tail(l.err))
	}
}

// run runs a command and waits for its end. It returns the output and the exit code.
func (w *world) run(args ...string) (stdout, stderr string, code int) {
	w.t.Helper()
	return w.runWith("", args...)
}

// runWith is like w.run, but also feeds the given text to standard input.
func (w *world) runWith(in string, args ...string) (stdout, stderr string, code int) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, regentPath, append(args, "--cluster", w.cluster)...)
	cmd.Dir, cmd.Env = w.dir, w.environ()
	var out, errOut bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(in), &out, &errOut
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		w.t.Fatal(err)
	}
	return out.String(), errOut.String(), cmd.ProcessState.ExitCode()
}

// must runs a command that must succeed.
func (w *world) must(args ...string) string {
	w.t.Helper()
	out, errOut, code := w.run(args...)
	if code != 0 {
		w.t.Fatalf("regent %s: exit %d\n%s%s", strings.Join(args, " "), code, out, errOut)
	}
	return out
}

// ask asks one node for its status, with regent's own client.
func (w *world) ask(nc *nats.Conn, name string) (status.Document, error) {
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*time.Second)
	defer cancel()
	var doc status.Document
	c := service.Client{Conn: nc, Cluster: bus.Cluster(w.cluster)}
	err := c.Call(ctx, node.Name(name+"@lxw"), service.Request{Verb: service.VerbStatus}, &doc)
	return doc, err
}

// waitUp waits until the named node reports that every node is up with a
// session, and that nothing is pending.
func (w *world) waitUp(nc *nats.Conn, name string) status.Document {
	w.t.Helper()
	var doc status.Document
	within(w.t, 40*time.Second, name+" sees all nodes up", func() bool {
		var err error
		doc, err = w.ask(nc, name)
		up := 0
		for _, n := range doc.Nodes {
			if n.State == status.NodeUp && n.Session != "" {
				up++
			}
		}
		return err == nil && doc.Quorum.OK && len(doc.Waiting) == 0 && up == len(w.names)
	})
	return doc
}

// waitStatus waits until "regent status" shows a quorum and ok() returns true.
// It retries, because the status shows no quorum if the store answers late.
func (w *world) waitStatus(what string, ok func(status.Document) bool, login ...string) (doc status.Document) {
	w.t.Helper()
	var last string
	defer func() {
		if w.t.Failed() {
			w.t.Logf("the last status: %s", strings.Join(strings.Fields(last), " "))
		}
	}()
	within(w.t, time.Minute, what, func() bool {
		out, errOut, code := w.run(append([]string{"status", "--json"}, login...)...)
		last = out + errOut
		doc = status.Document{}
		return code == 0 && json.Unmarshal([]byte(out), &doc) == nil && doc.Quorum.OK && ok(doc)
	})
	return doc
}

// waitSessions waits until exactly these nodes are up, each with a session. It returns the
// sessions. The names must be sorted.
func (w *world) waitSessions(names []string, login ...string) map[string]string {
	w.t.Helper()
	sessions := map[string]string{}
	w.waitStatus(fmt.Sprintf("exactly %v are up with a session", names), func(doc status.Document) bool {
		clear(sessions)
		for _, n := range doc.Nodes {
			if n.State == status.NodeUp && n.Session != "" {
				sessions[n.Name.Base()] = string(n.Session)
			}
		}
		return slices.Equal(slices.Sorted(maps.Keys(sessions)), names)
	}, login...)
	return sessions
}

// starts returns the instances listed in the app's log of starts.
func (w *world) starts() []instance {
	w.t.Helper()
	text, err := os.ReadFile(w.path("app.log"))
	if err != nil {
		w.t.Fatal(err)
	}
	var all []instance
	for line := range strings.Lines(string(text)) {
		var i instance
		if n, _ := fmt.Sscanf(line, "start %s %d %s %d\n", &i.node, &i.epoch, &i.kind, &i.pid); n != 4 {
			w.t.Fatalf("the app wrote %q", line)
		}
		all = append(all, i)
	}
	return all
}

type instance struct {
	node  string
	epoch uint64
	kind  string
	pid   int
}

// alive reports whether the instance's process is running.
func (i instance) alive() bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", i.pid))
	_, after, ok := bytes.Cut(stat, []byte(") "))
	return err == nil && ok && after[0] != 'Z' && after[0] != 'X'
}

// waitStart waits for the app's n-th start. It checks the node and the start
// type.
func (w *world) waitStart(limit time.Duration, n int, nodes []string, kind string) instance {
	w.t.Helper()
	within(w.t, limit, fmt.Sprintf("start %d of the app, as %s on one of %v", n, kind, nodes), func() bool { return len(w.starts()) >= n })
	all := w.starts()
	last := all[len(all)-1]
	if len(all) != n || !slices.Contains(nodes, strings.TrimSuffix(last.node, "@lxw")) || last.kind != kind {
		w.t.Fatalf("starts: %v, want the last of %d to be %s on one of %v", all, n, kind, nodes)
	}
	if n > 1 && last.epoch <= all[n-2].epoch {
		w.t.Fatalf("starts: %v: the epoch did not grow", all)
	}
	return last
}
