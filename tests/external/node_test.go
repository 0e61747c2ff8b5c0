//go:build linux

package external

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// world is a temporary directory for one cluster. It holds the nodes'
// configuration, cookie and data, and the files that the app writes.
type world struct {
	*rig.Host
	cluster string
	names   []string
	config  string // without the list of servers
}

const app = "myapp"

// script is the test app. It takes a file lock, logs its NATS login and its
// start, and runs until it is stopped.
const script = rig.TakeLock + `
take_lock "$WORLD/lock" || echo "epoch $REGENT_EPOCH on $REGENT_NODE" >>"$WORLD/overlaps"
env | grep '^REGENT_NATS_' >>"$WORLD/nats.log"
echo "start $REGENT_NODE $REGENT_EPOCH $REGENT_START_TYPE $$" >>"$WORLD/app.log"
while :; do sleep 0.2; done
`

// newWorld makes a directory for nodes with these names on the host lxw. extra is added to the
// configuration.
func newWorld(t *testing.T, extra string, names ...string) *world {
	t.Helper()
	w := &world{Host: rig.NewHost(t), cluster: "default", names: names}
	t.Cleanup(func() { rig.NoOverlaps(t, w.File("overlaps")) })
	rig.WatchThaws(t, w.Dir)
	list := names[0] + "@lxw"
	if others := names[1:]; len(others) > 0 {
		list += ", [" + strings.Join(others, "@lxw, ") + "@lxw]"
	}
	w.config = fmt.Sprintf(`distributed:
  - {app: %s, timeout: 1s, nodes: [%s]}
hosts: {lxw: 127.0.0.1}
apps:
  %s: {command: [/bin/sh, %s], env: {WORLD: %s}}
%s`, app, list, app, filepath.Join(w.Dir, "app.sh"), w.Dir, extra)
	w.Write("cluster.yaml", w.config)
	w.Write("app.sh", script)
	w.Write("app.log", "")
	return w
}

// node starts a node on the host lxw.
func (w *world) node(name string, flags ...string) *rig.Process {
	w.T.Helper()
	args := []string{"node", "--sname", name + "@lxw", "--config", w.File("cluster.yaml"), "--cluster", w.cluster, "--log-level", "debug"}
	return w.Begin(append(args, flags...)...)
}

// run runs a command and waits for its end. It returns the output and the exit code.
func (w *world) run(args ...string) (stdout, stderr string, code int) {
	w.T.Helper()
	return w.runWith("", args...)
}

// runWith is like w.run, but also feeds the given text to standard input.
func (w *world) runWith(in string, args ...string) (stdout, stderr string, code int) {
	w.T.Helper()
	cmd := w.Command(w.Program, append(args, "--cluster", w.cluster)...)
	cmd.Stdin = strings.NewReader(in)
	r := rig.Run(w.T, cmd)
	return r.Out, r.ErrOut, r.Code
}

// must runs a command that must succeed.
func (w *world) must(args ...string) string {
	w.T.Helper()
	out, errOut, code := w.run(args...)
	if code != 0 {
		w.T.Fatalf("regent %s: exit %d\n%s%s", strings.Join(args, " "), code, out, errOut)
	}
	return out
}

// ask asks one node for its status, with regent's own client.
func (w *world) ask(nc *nats.Conn, name string) (status.Document, error) {
	ctx, cancel := context.WithTimeout(w.T.Context(), 2*time.Second)
	defer cancel()
	var doc status.Document
	c := service.Client{Conn: nc, Cluster: bus.Cluster(w.cluster)}
	err := c.Call(ctx, node.Name(name+"@lxw"), service.Request{Verb: service.VerbStatus}, &doc)
	return doc, err
}

// waitUp waits until the named node reports that every node is up with a
// session, and that nothing is pending.
func (w *world) waitUp(nc *nats.Conn, name string) status.Document {
	w.T.Helper()
	var doc status.Document
	wait.For(w.T, name+" sees all nodes up", func() bool {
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
func (w *world) waitStatus(what string, ok func(status.Document) bool, login ...string) status.Document {
	w.T.Helper()
	return rig.AwaitStatus(w.T, what, func() (status.Document, error) { return w.Status(append(login, "--cluster", w.cluster)...) },
		func(doc status.Document) bool { return doc.Quorum.OK && ok(doc) })
}

// waitShownRunning waits until the status shows that the app runs. On a busy machine, the status lags behind the start.
func (w *world) waitShownRunning(login ...string) status.Document {
	w.T.Helper()
	return w.waitStatus("the app runs", func(doc status.Document) bool {
		a := doc.FindApp(app)
		return a != nil && a.State == status.AppRunning
	}, login...)
}

// waitSessions waits until exactly these nodes are up, each with a session. It returns the
// sessions. The names must be sorted.
func (w *world) waitSessions(names []string, login ...string) map[string]string {
	w.T.Helper()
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
	w.T.Helper()
	text, err := os.ReadFile(w.File("app.log"))
	if err != nil {
		w.T.Fatal(err)
	}
	var all []instance
	for line := range strings.Lines(string(text)) {
		var i instance
		if n, _ := fmt.Sscanf(line, "start %s %d %s %d\n", &i.node, &i.epoch, &i.kind, &i.pid); n != 4 {
			w.T.Fatalf("the app wrote %q", line)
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
func (w *world) waitStart(n int, nodes []string, kind string) instance {
	w.T.Helper()
	wait.For(w.T, fmt.Sprintf("start %d of the app, as %s on one of %v", n, kind, nodes), func() bool { return len(w.starts()) >= n })
	all := w.starts()
	last := all[len(all)-1]
	if len(all) != n || !slices.Contains(nodes, strings.TrimSuffix(last.node, "@lxw")) || last.kind != kind {
		w.T.Fatalf("starts: %v, want the last of %d to be %s on one of %v", all, n, kind, nodes)
	}
	if n > 1 && last.epoch <= all[n-2].epoch {
		w.T.Fatalf("starts: %v: the epoch did not grow", all)
	}
	return last
}

// waitEvents waits until the output of "regent events" matches the pattern, and returns it. Nodes
// write their events in the background, so an event can be missing right after it has happened.
func (w *world) waitEvents(pattern string, flags ...string) (out string) {
	w.T.Helper()
	wait.For(w.T, "the history has "+pattern, func() bool {
		out = w.must(append([]string{"events"}, flags...)...)
		return regexp.MustCompile(pattern).MatchString(out)
	})
	return out
}
