//go:build linux

package integration

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

// Only the later member names the data, but the first one writes it, and stops last. No copy is due by the interval.
const copiedGroup = `apps:
  counter: {nodes: [node1@lxw, node2@lxw, node3@lxw], takeover: never}
  files: {with: [counter], data: DATA, copy_every: 1h}
`

// copiedCounter is a cluster whose app counts in a file, and fails the test if it ever starts on an earlier count.
type copiedCounter struct {
	*rig.Cluster
	count atomic.Int64
}

func bootCopiedCounter(t *testing.T, dirOf func(node string) string, change ...func(*manager.Options)) *copiedCounter {
	if _, err := exec.LookPath("rsync"); err != nil {
		t.Skip("needs rsync")
	}
	c := &copiedCounter{Cluster: rig.NewCluster(t, copiedGroup)}
	file := filepath.Join(c.Dir, "cluster.yaml")
	text, err := os.ReadFile(file)
	rig.Check(t, err)
	rig.Check(t, os.MkdirAll(dirOf("node1"), 0o755))
	rig.Check(t, os.WriteFile(filepath.Join(dirOf("node1"), "count"), []byte("0"), 0o644))
	c.Apps = func(node string) map[string]func() manager.Application {
		count := func(ctx context.Context, _ manager.Start) error {
			return c.run(ctx, filepath.Join(dirOf(node), "count"))
		}
		idle := func(ctx context.Context, _ manager.Start) error { <-ctx.Done(); return nil }
		return map[string]func() manager.Application{
			"counter": func() manager.Application { return manager.Func(count) },
			"files":   func() manager.Application { return manager.Func(idle) },
		}
	}
	for _, name := range []string{"node1", "node2", "node3"} {
		rig.Check(t, os.WriteFile(file, []byte(strings.Replace(string(text), "DATA", dirOf(name), 1)), 0o600))
		c.Boot(name, change...)
	}
	c.StartOn("counter", "node1", "node2", "node3")
	return c
}

func (c *copiedCounter) run(ctx context.Context, file string) error {
	found, err := os.ReadFile(file)
	if want := strconv.FormatInt(c.count.Load(), 10); string(found) != want {
		c.T.Errorf("%s has %q, but the app has counted to %s (%v)", file, found, want, err)
	}
	for runs := true; runs; {
		runs = async.Sleep(ctx, 50*time.Millisecond)
		if err := os.WriteFile(file, fmt.Append(nil, c.count.Add(1)), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// awaitOwner also waits until the app has counted there, and each standby that is up fits.
func (c *copiedCounter) awaitOwner(name string, fits func(status.Candidate) bool) {
	c.T.Helper()
	for asked := range c.Nodes {
		c.Until("the group runs on "+name, asked, func(s manager.ClusterStatus) bool {
			files := s.FindApp("files")
			ok := files != nil && files.State == status.AppRunning && files.Node == node.Name(name+"@lxw")
			for standby := range c.Nodes {
				ok = ok && (standby == name || fits(files.Candidate(node.Name(standby+"@lxw"))))
			}
			return ok
		})
	}
	before := c.count.Load()
	wait.For(c.T, "the app counts", func() bool { return c.count.Load() > before })
}

func hasCopy(c status.Candidate) bool {
	return c.Copy.Made != 0 && c.Copy.Failure == "" && c.Copy.Aside == "" && !c.Incomplete
}

func TestPlannedMovesBringTheDataOfAGroup(t *testing.T) {
	t.Parallel()
	for _, mode := range []status.Mode{status.Embedded, status.External} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			root := t.TempDir()
			var options []func(*manager.Options)
			if mode == status.External {
				url := natstest.Start(t, &server.Options{JetStream: true}).ClientURL()
				options = append(options, func(o *manager.Options) { o.NATS = manager.Access{}.At(url) })
			}
			c := bootCopiedCounter(t, func(node string) string { return filepath.Join(root, node, "files") }, options...)
			c.awaitOwner("node1", hasCopy)
			rig.Check(t, c.Nodes["node3"].Takeover(t.Context(), "counter", ""))
			c.awaitOwner("node3", hasCopy)
			rig.Check(t, c.Nodes["node2"].Unstable().Call(t.Context(), machine.Command{Verb: machine.VerbDrain, Node: "node2@lxw"}))
			rig.Check(t, c.Nodes["node2"].Unstable().Call(t.Context(), machine.Command{Verb: machine.VerbDrain, Node: "node3@lxw"}))
			c.awaitOwner("node1", hasCopy)
			rig.Check(t, c.Nodes["node2"].Unstable().Call(t.Context(), machine.Command{Verb: machine.VerbUndrain, Node: "node2@lxw"}))
			c.awaitOwner("node1", func(s status.Candidate) bool { return s.Node != "node2@lxw" || !s.Standing.Unable() })
			c.Halt("node1")
			c.awaitOwner("node2", hasCopy)
		})
	}
}

func TestASharedDirectoryIsNeverReplacedByACopy(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "files")
	c := bootCopiedCounter(t, func(string) string { return dir })
	isShared := func(c status.Candidate) bool { return c.Copy.Failure == appdata.Shared }
	c.awaitOwner("node1", isShared)
	rig.Check(t, c.Nodes["node3"].Takeover(t.Context(), "counter", ""))
	c.awaitOwner("node3", isShared)
}
