// Package managertest runs a cluster of real nodes inside a test, and breaks it. docs/embed.md shows such a test.
//
// One more, hidden node is the voter, so there is always a quorum. If Options.Config lists servers, there are as many
// such voters. They set the raft timers of every nats-server in the process. This package is meant for users.
package managertest

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/resolve"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/internal/fence/guard"
	"github.com/regent/regent/manager/internal/fence/warden"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/fence/proof"
	"github.com/regent/regent/policy/status"
)

const patience = 90 * time.Second // only ends a test that has failed

// Cluster is a running cluster. It ends with the test. Call its methods from the test's goroutine: they fail the test.
type Cluster struct {
	t     testing.TB
	opts  manager.Options // DataDir has the directories of all nodes
	nodes map[manager.NodeName]*member
}

type member struct {
	*manager.Node
	end   context.CancelCauseFunc
	ended context.Context // its cause says why Run has returned
	cut   atomic.Bool
	conns sync.Map // the keys are net.Conn
}

// Start starts a cluster, and returns when all nodes are connected. It uses only these fields of o:
//
//   - Apps and Functions.
//   - Config, with all hosts on this machine. Default: each app runs on node1@test, node2@test or node3@test, in this
//     order, with a failover timeout of 0.
//   - Start. Default: all Apps.
//   - Logger. Default: [Logger].
func Start(t testing.TB, o manager.Options) *Cluster {
	t.Helper()
	c := &Cluster{t: t, nodes: map[manager.NodeName]*member{}, opts: manager.Options{
		Apps: o.Apps, Functions: o.Functions, Start: o.Start, Logger: cmp.Or(o.Logger, Logger(t)), DataDir: t.TempDir(), Shared: true,
		Settings: unstable.Settings{
			NewCluster: true,
			Abort:      func(_ manager.App, reason error) { t.Log("a real node would now end its process:", reason) }, // no failure: the machine may be busy
		},
	}}
	yaml := []byte("distributed: [")
	for app := range o.Apps {
		if yaml = fmt.Appendf(yaml, "{app: %q, timeout: 0s, nodes: [node1@test, node2@test, node3@test]},", app); o.Start == nil {
			c.opts.Start = append(c.opts.Start, manager.StartRequest{App: manager.App(app)})
		}
	}
	var err error
	if o.Config == nil {
		o.Config, err = config.Load(func(string) ([]byte, error) { return append(yaml, ']'), nil }, "managertest.yaml")
	}
	if c.check(err); len(o.Config.Specs) == 0 {
		t.Fatal("managertest: no app is distributed. Set Options.Apps, and name the apps in Options.Config if you set it")
	}
	later := c.onThisMachine(*o.Config)
	first, nodes := *later, later.DistributedNodes()
	first.Sync, c.opts.Config = policy.Sync{Mandatory: nodes, Timeout: policy.Infinite, Defined: true}, &first // no app starts before all nodes are up
	c.opts.Cookie, err = manager.LoadCookie(filepath.Join(c.opts.DataDir, "cookie"))
	c.check(err)
	c.boot(first.Servers...)
	c.boot(nodes...)
	c.opts.Config, c.opts.NewCluster = later, false
	return c
}

// onThisMachine replaces the voters and the addresses, and removes what reaches outside of the test.
func (c *Cluster) onThisMachine(cfg config.Config) *config.Config {
	voters, host := max(len(cfg.Servers), 1), cfg.DistributedNodes()[0].Host()
	cfg.Servers, cfg.Arbiter, cfg.Watchdog, cfg.Cookies = nil, "", "", nil
	cfg.Hosts, cfg.Addresses = map[string]string{}, map[manager.NodeName]config.Address{}
	for i := range voters {
		voter := manager.NodeName(fmt.Sprintf("managertest%d@%s", i, host))
		cfg.Servers, cfg.Addresses[voter] = append(cfg.Servers, voter), config.Address{Node: voter, Client: c.freeAddress(), Cluster: c.freeAddress()}
	}
	for _, name := range cfg.Nodes() {
		cfg.Hosts[name.Host()] = "127.0.0.1"
	}
	return &cfg
}

// boot starts nodes. At the end of the test they stop together, so that no app fails over between them.
func (c *Cluster) boot(names ...manager.NodeName) {
	c.t.Helper()
	c.t.Cleanup(func() {
		async.Each(names, func(_ int, name manager.NodeName) {
			if m := c.nodes[name]; m != nil {
				m.setCut(false)
				m.end(nil)
				<-m.ended.Done()
			}
		})
	})
	for _, name := range names {
		c.run(name)
	}
}

func (c *Cluster) run(name manager.NodeName) {
	c.t.Helper()
	o := c.opts
	if o.Name, o.DataDir = string(name), filepath.Join(o.DataDir, string(name)); o.Config.Addresses[name].Client != "" {
		o.Hidden, o.Start = true, nil
	}
	n, err := manager.New(o)
	c.check(err)
	m := &member{Node: n}
	ctx, end := context.WithCancelCause(context.WithValue(context.Background(), resolve.OnDial{}, m.onDial))
	ended, exited := context.WithCancelCause(context.Background())
	m.end, m.ended, c.nodes[name] = end, ended, m
	go func() { exited(fmt.Errorf("%s has ended: %s", name, n.Run(ctx).Reason)) }()
	if !async.Receive(ended, n.Connected()) {
		c.check(context.Cause(ended))
	}
}

func (m *member) setCut(cut bool) {
	m.cut.Store(cut)
	m.conns.Range(func(conn, _ any) bool { m.onDial(conn.(net.Conn)); return true })
}

func (m *member) onDial(conn net.Conn) {
	if m.conns.Store(conn, nil); m.cut.Load() {
		_ = conn.Close()
	}
}

func (c *Cluster) check(err error) {
	if c.t.Helper(); err != nil {
		c.t.Fatal("managertest: ", err)
	}
}

func (c *Cluster) member(name manager.NodeName) *member {
	if c.t.Helper(); c.nodes[name] == nil {
		c.check(fmt.Errorf("there is no node %q. The nodes are %v", name, c.opts.Config.DistributedNodes()))
	}
	return c.nodes[name]
}

// Node returns a node, for calls such as Takeover. After Kill and Revive, call Node again.
func (c *Cluster) Node(name manager.NodeName) *manager.Node { c.t.Helper(); return c.member(name).Node }

// Await waits until a distributed app runs on a node, and all standbys that the test has not broken can take over.
func (c *Cluster) Await(app manager.App, on manager.NodeName) {
	c.t.Helper()
	if _, ok := c.opts.Config.Spec(app); !ok {
		c.check(fmt.Errorf("there is no distributed app %q", app))
	}
	isUp := func(n explain.WhyNode) bool { return c.nodes[n.Node].isUp() }
	for m, begun := c.member(on), time.Now(); ; time.Sleep(5 * time.Millisecond) {
		for _, a := range m.Unstable().View().Apps {
			if a.Name == app && a.State == manager.AppRunning && a.Node == on && !slices.ContainsFunc(explain.UnableStandbys(&a), isUp) && !c.isSeenElsewhere(app, on) {
				return
			}
		}
		if c.check(context.Cause(m.ended)); time.Since(begun) > patience {
			c.check(fmt.Errorf("%s does not run on %s after %v: %+v", app, on, patience, m.Unstable().View().Apps))
		}
	}
}

// isSeenElsewhere reports whether the view of a node lags. The next Await could take its old instance for a new one.
func (c *Cluster) isSeenElsewhere(app manager.App, on manager.NodeName) bool {
	for name, m := range c.nodes {
		runsThere := func(a status.App) bool { return a.Name == app && a.State == manager.AppRunning && a.Node == name }
		if name != on && m.isUp() && slices.ContainsFunc(m.Unstable().View().Apps, runsThere) {
			return true
		}
	}
	return false
}

func (m *member) isUp() bool { return m != nil && !m.cut.Load() && m.ended.Err() == nil }

// Kill ends a node like kill -9: the others need not wait for its lease. The contexts of its apps end with
// manager.ErrFenced, and PrepStop, HandOver and Stop are not called. Its apps move back after any number of kills.
func (c *Cluster) Kill(name manager.NodeName) {
	c.t.Helper()
	m := c.member(name)
	m.setCut(true)
	m.end(agent.ErrCrash)
	<-m.ended.Done()
	keys, _ := cred.Derive(c.opts.Cookie, unstable.DefaultCluster) // the node has done both without an error
	lease, _ := c.opts.Config.Timing(false)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	dead := warden.Node{NodeRun: proof.NodeRun{Node: name, Process: m.Processes().RunID(), TTL: lease.TTL}, Cluster: unstable.DefaultCluster}
	c.check(guard.DialCertifier(ctx, dead, keys.Access(cred.Cluster).At(c.nodes[c.opts.Config.Servers[0]].Unstable().URL()), c.opts.Logger).Certify(ctx))
}

// CutOff cuts a node's network. The node kills its apps before its lease ends, and then they fail over. That takes
// 3 s, or the lease of Options.Config. Connections that the apps have made themselves stay up.
// After a second cut, the node's apps stay away from it for ten minutes, unless they have the key failback.
func (c *Cluster) CutOff(name manager.NodeName) { c.t.Helper(); c.member(name).setCut(true) }

// Revive undoes Kill and CutOff. A node that has ended starts again, with its old data directory.
func (c *Cluster) Revive(name manager.NodeName) {
	c.t.Helper()
	if c.member(name).setCut(false); c.nodes[name].ended.Err() != nil {
		c.run(name)
	}
}

// Logger returns a logger that writes to the log of a test. It drops lines that come after the end of the test.
func Logger(t testing.TB) *slog.Logger {
	r, w := io.Pipe()
	copied := async.Go(func() { _, _ = io.Copy(t.Output(), r) })
	t.Cleanup(func() { _ = w.Close(); <-copied })
	return slog.New(slog.NewTextHandler(w, nil))
}
