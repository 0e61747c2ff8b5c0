// Package nodes runs a cluster of whole nodes in virtual time, for tests of commands. The nodes use one real NATS server.
// Their apps are in Go, because a process would stop the time.
//
// A minute of the cluster takes about a second, and the speed of the machine changes nothing. So a test tries each command
// once, and lets time pass with time.Sleep. Events of the same instant may change their order.
package nodes

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/virtualtime"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/virtual"
)

// Cluster has the nodes of one test.
type Cluster struct {
	Server *virtual.Server
	Nodes  map[string]*Node // by full name

	t      *testing.T
	yaml   string
	url    string
	cookie manager.Cookie
	mu     sync.Mutex
	copies map[policy.App][]string // the nodes on which each app runs
}

// Node is one run of a node.
type Node struct {
	*manager.Node
	Link *virtual.Link // cut it to lose the machine
	Stop func()        // stops the node in order, and waits for its end
	File string        // its configuration, which the test may change before a reload

	dataDir string
}

// Test runs test in virtual time and in a process of its own, with a cluster that has this YAML configuration. It starts no node.
func Test(t *testing.T, yaml string, test func(*testing.T, *Cluster)) {
	t.Helper()
	virtual.Test(t, func(t *testing.T, s *virtual.Server) {
		for _, variable := range os.Environ() {
			if name, _, _ := strings.Cut(variable, "="); slices.ContainsFunc([]string{"REGENT_", "NATS_", "XDG_"}, func(p string) bool { return strings.HasPrefix(name, p) }) {
				check(t, os.Unsetenv(name))
			}
		}
		// The port is closed. A node that has lost its link dials it.
		c := &Cluster{Server: s, Nodes: map[string]*Node{}, t: t, yaml: yaml, url: "nats://anybody:any@" + port.Addrs(t, 1)[0], copies: map[policy.App][]string{}}
		home, text := t.TempDir(), testcookie.Of("nodes")
		for name, value := range map[string]string{"HOME": home, "XDG_RUNTIME_DIR": home, "TMPDIR": home, "REGENT_COOKIE": text, "NATS_URL": c.url} {
			check(t, os.Setenv(name, value))
		}
		var err error
		c.cookie, err = cred.NewCookie(text, false)
		check(t, err)
		test(t, c)
	})
}

// Boot starts a node, or starts it again with its old files. Each app of the configuration is started there, and idles.
// If an app runs twice, the test fails for good. The functions adjust the node's options.
func (c *Cluster) Boot(name string, change ...func(*manager.Options)) *Node {
	c.t.Helper()
	n := &Node{Link: c.Server.Link()}
	if old := c.Nodes[name]; old != nil {
		n.File, n.dataDir = old.File, old.dataDir
	} else {
		n.File, n.dataDir = c.t.TempDir()+"/regent.yaml", c.t.TempDir()
		check(c.t, os.WriteFile(n.File, []byte(c.yaml), 0o600))
	}
	config, err := manager.LoadConfig(n.File)
	check(c.t, err)
	o := manager.Options{
		Name: name, Config: config, Cookie: c.cookie,
		DataDir: n.dataDir, Shared: true, Apps: map[string]func() manager.Application{},
		Logger: slog.New(slog.NewTextHandler(c.t.Output(), nil)).With("on", name),
		Settings: unstable.Settings{
			NATS: manager.Access{Server: c.url, User: "anybody", Password: "any", InProcess: n.Link}, NewCluster: true,
			ReadConfig: func() (*manager.Config, error) { return manager.LoadConfig(n.File) },
			Abort:      func(_ manager.App, reason error) { c.t.Errorf("%s would end its process: %s", name, reason) },
		},
	}
	for _, spec := range config.Specs {
		o.Apps[string(spec.App)] = func() manager.Application { return idle{c, spec.App, name} }
		o.Start = append(o.Start, manager.StartRequest{App: spec.App})
	}
	for _, f := range change {
		f(&o)
	}
	n.Node, err = manager.New(o)
	check(c.t, err)
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() { n.Run(ctx) })
	n.Stop = func() { cancel(); running.Wait() }
	c.t.Cleanup(n.Stop)
	c.Nodes[name] = n
	return n
}

// Context returns the context with which a command reaches this cluster. The environment has its address and its cookie.
func (c *Cluster) Context() context.Context {
	return virtualtime.WithLink(c.t.Context(), c.Server.Link())
}

// RunsOn returns the node on which an app really runs, or "".
func (c *Cluster) RunsOn(app policy.App) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.Join(c.copies[app], " and ")
}

// idle is an app that only notices a second copy.
type idle struct {
	c    *Cluster
	app  policy.App
	node string
}

func (a idle) Start(context.Context, manager.Start) error {
	c := a.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.copies[a.app] = append(c.copies[a.app], a.node); len(c.copies[a.app]) > 1 {
		promise.Broken(c.t, "%s runs on %s at once", a.app, strings.Join(c.copies[a.app], " and "))
	}
	return nil
}

func (a idle) Run(ctx context.Context) error {
	<-ctx.Done()
	c := a.c
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.copies[a.app], a.node)
	c.copies[a.app] = slices.Delete(c.copies[a.app], i, i+1)
	return nil
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
