package rig

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/managertest"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

// Cluster runs the nodes node1, node2 and node3 of the host lxw inside this process. Each voter has
// its own server. The methods name a node without its host.
type Cluster struct {
	T         *testing.T
	Dir       string // has cluster.yaml and the data directories
	Cookie    manager.Cookie
	Addresses Addresses
	Nodes     map[string]*Node
	Apps      func(node string) map[string]func() manager.Application // the Go apps of a node; may be nil

	log *slog.Logger
}

// Node is a running node of a [Cluster].
type Node struct {
	*manager.Node
	Stop context.CancelFunc
	Exit chan manager.Exit
}

// NewCluster writes a configuration from YAML, with free ports. It starts nothing.
func NewCluster(t *testing.T, yaml string) *Cluster {
	t.Helper()
	scope.System(t)
	KeepUpWithNodes()
	c := &Cluster{
		T: t, Dir: t.TempDir(), Cookie: Cookie(t, testcookie.Of("cluster")), Nodes: map[string]*Node{},
		Addresses: NewAddresses(t, "node1@lxw", "node2@lxw", "node3@lxw"), log: managertest.Logger(t),
	}
	Check(t, os.WriteFile(filepath.Join(c.Dir, "cluster.yaml"), []byte(complete(yaml, c.Addresses)), 0o600))
	t.Cleanup(func() {
		for _, n := range c.Nodes {
			n.Stop()
		}
		for name := range c.Nodes {
			c.Halt(name)
		}
	})
	return c
}

// Cookie makes a cookie from its text.
func Cookie(t testing.TB, text string) manager.Cookie {
	t.Helper()
	c, err := cred.NewCookie(text, false)
	Check(t, err)
	return c
}

// Authority returns the keys of the cluster "default" with this cookie.
func Authority(t testing.TB, cookie string) *cred.Authority {
	t.Helper()
	a, err := cred.Derive(Cookie(t, cookie), "default")
	Check(t, err)
	return a
}

// Authority returns the cluster's keys.
func (c *Cluster) Authority() *cred.Authority {
	c.T.Helper()
	a, err := cred.Derive(c.Cookie, "default")
	Check(c.T, err)
	return a
}

// Config loads the configuration anew.
func (c *Cluster) Config() *manager.Config {
	c.T.Helper()
	cfg, err := manager.LoadConfig(filepath.Join(c.Dir, "cluster.yaml"))
	Check(c.T, err)
	return cfg
}

// Boot starts a node, which ends with the test. The functions adjust the node's options.
func (c *Cluster) Boot(name string, change ...func(*manager.Options)) *manager.Node {
	c.T.Helper()
	c.Nodes[name] = c.Begin(name, change...)
	return c.Nodes[name].Node
}

// Begin starts a node. The caller must wait for its end.
func (c *Cluster) Begin(name string, change ...func(*manager.Options)) *Node {
	c.T.Helper()
	o := manager.Options{
		Name: name + "@lxw", Config: c.Config(), Cookie: c.Cookie, DataDir: filepath.Join(c.Dir, name), Shared: true,
		Logger: c.log,
	}
	if c.Apps != nil {
		o.Apps = c.Apps(name)
	}
	for _, f := range change {
		f(&o)
	}
	made, err := manager.New(o)
	Check(c.T, err)
	ctx, stop := context.WithCancel(context.Background())
	n := &Node{Node: made, Stop: stop, Exit: make(chan manager.Exit, 1)}
	go func() { n.Exit <- made.Run(ctx) }()
	return n
}

// Halt stops a node, if it runs.
func (c *Cluster) Halt(name string) manager.Exit {
	n := c.Nodes[name]
	if n == nil {
		return manager.Exit{}
	}
	delete(c.Nodes, name)
	n.Stop()
	exit := <-n.Exit
	if c.T.Failed() { // it may have ended long ago
		c.T.Logf("%s has ended with %+v", name, exit)
	}
	awaitSpawn()
	return exit
}

// Ends waits until a node ends by itself.
func (c *Cluster) Ends(n *Node) manager.Exit {
	c.T.Helper()
	defer n.Stop()
	select {
	case e := <-n.Exit:
		return e
	case <-time.After(wait.Patience):
		n.Stop()
		c.T.Fatalf("%s has not ended within %v, but with %+v when it was told to", n.Name(), wait.Patience, <-n.Exit)
		return manager.Exit{}
	}
}

// Dial connects to node2's server with the rights of a node.
func (c *Cluster) Dial(name string) *bus.Conn {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(c.T.Context(), wait.Patience)
	defer cancel()
	conn, err := bus.Dial(ctx, c.Authority().Access(cred.Cluster).At(c.Nodes["node2"].Unstable().URL()), bus.Options{Name: name})
	Check(c.T, err)
	c.T.Cleanup(conn.Close)
	return conn
}

// Until asks a node for its status until ok returns true.
func (c *Cluster) Until(what, name string, ok func(manager.ClusterStatus) bool) manager.ClusterStatus {
	c.T.Helper()
	return AwaitStatus(c.T, what, func() (manager.ClusterStatus, error) { return c.Nodes[name].Status(c.T.Context()) }, ok)
}

// Ready waits until [IsReady] holds on every node, because their views can differ.
func (c *Cluster) Ready(apps ...policy.App) {
	c.T.Helper()
	for name := range c.Nodes {
		c.Until(name+" is ready", name, IsReady(len(c.Nodes), apps...))
	}
}

// StartOn starts an app on some nodes at the same time, and waits until all calls have returned.
func (c *Cluster) StartOn(app policy.App, names ...string) {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(c.T.Context(), wait.Patience)
	defer cancel()
	var wg sync.WaitGroup
	for _, name := range names {
		n := c.Nodes[name]
		wg.Go(func() {
			<-n.Connected()
			err := n.StartApp(ctx, app, "")
			for errors.Is(err, manager.ErrGivenUp) { // on a busy machine, the first election can take longer than a call waits
				if err = n.StartApp(ctx, app, ""); errors.Is(err, manager.ErrAlreadyStarted) {
					err = nil
				}
			}
			if err != nil {
				c.T.Errorf("start %s on %s: %v", app, name, err)
			}
		})
	}
	wg.Wait()
}
