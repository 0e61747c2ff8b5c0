package manager

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager/internal/fence/guard"
	"github.com/regent/regent/manager/internal/fence/warden"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/fence/proof"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/virtual"
)

// These tests guard the figures of docs/measurements.md by counts that are the same on every machine. Three whole nodes
// use a real NATS server, in virtual time. If a count has to grow, run "make bench" and look at the price.
//
// Some counts depend on the order of goroutines at one instant, so their limits have some room. "go test -v" prints all counts.

// An idle node renews its lease every 10 s, and sends five pulses and four heartbeats a second. The number of apps must not matter.
var idleCost = virtual.Cost{Sessions: 3, Requests: 6, Heartbeats: 63, Pulses: 160, KiloAllocs: 35}

func TestCostOfOneApp(t *testing.T) {
	checkCosts(t, 1, costs{
		boot:     virtual.Cost{RoundTrips: 28, Writes: 15, Sessions: 33, Events: 9, Requests: 85, Heartbeats: 95, Pulses: 160, KiloAllocs: 100},
		idle:     idleCost,
		kill:     virtual.Cost{RoundTrips: 2, Writes: 2, Sessions: 23, Events: 11, Requests: 11, Heartbeats: 47, Others: 3, Pulses: 160, KiloAllocs: 75},
		takeover: virtual.Cost{RoundTrips: 3, Writes: 4, Sessions: 22, Events: 6, Requests: 4, Heartbeats: 50, Pulses: 160, KiloAllocs: 75},
		stop:     virtual.Cost{RoundTrips: 2, Writes: 2, Sessions: 12, Events: 7, Requests: 3, Heartbeats: 28, Pulses: 160, KiloAllocs: 65},
	})
}

func TestCostOfManyApps(t *testing.T) {
	scope.Slow(t)
	checkCosts(t, 100, costs{
		boot:     virtual.Cost{RoundTrips: 45, Writes: 320, Sessions: 33, Events: 306, Requests: 85, Heartbeats: 550, Pulses: 160, KiloAllocs: 520},
		idle:     idleCost,
		kill:     virtual.Cost{RoundTrips: 15, Writes: 200, Sessions: 23, Events: 406, Requests: 11, Heartbeats: 350, Others: 3, Pulses: 160, KiloAllocs: 600},
		takeover: virtual.Cost{RoundTrips: 20, Writes: 400, Sessions: 22, Events: 600, Requests: 4, Heartbeats: 450, Pulses: 160, KiloAllocs: 1100},
		stop:     virtual.Cost{RoundTrips: 20, Writes: 700, Sessions: 12, Events: 601, Requests: 200, Heartbeats: 350, Pulses: 160, KiloAllocs: 900},
	})
}

type costs struct{ boot, idle, kill, takeover, stop virtual.Cost }

func checkCosts(t *testing.T, apps int, most costs) {
	virtual.Test(t, func(t *testing.T, s *virtual.Server) {
		c := &costCluster{t: t, server: s, apps: apps}
		c.prepare()
		s.Check(t, "boot", most.boot, c.boot)
		s.Check(t, "idle", most.idle, func() {})
		n1, n2, n3 := c.nodes[0], c.nodes[1], c.nodes[2]

		warden := c.warden(n1)
		warden.Prepare() // a real warden does that while the kernel ends the node
		s.Check(t, "kill -9", most.kill, func() {
			n1.link.Cut()
			go warden.Certify(t.Context())
			c.awaitApps(n2)
		})
		s.Check(t, "takeover", most.takeover, func() {
			for _, app := range n3.opts.Start {
				go n3.Takeover(t.Context(), app.App, "")
			}
			c.awaitApps(n3)
		})
		s.Check(t, "stop", most.stop, func() {
			n3.stop()
			c.awaitApps(n2)
		})
	})
}

type costCluster struct {
	t      *testing.T
	server *virtual.Server
	apps   int
	nodes  []*costNode
}

type costNode struct {
	*Node
	link    *virtual.Link
	stop    context.CancelFunc
	started chan struct{} // one value for each start of an app
}

type idleApp struct{ started chan<- struct{} }

func (a idleApp) Start(context.Context, Start) error { a.started <- struct{}{}; return nil }
func (idleApp) Run(ctx context.Context) error        { <-ctx.Done(); return nil }

// prepare makes three nodes.
func (c *costCluster) prepare() {
	cookie, err := cred.NewCookie(testcookie.Of("costs"), false)
	if err != nil {
		c.t.Fatal(err)
	}
	var yaml strings.Builder
	yaml.WriteString("lease: 3s\nkv_outage: 1s\nsync: {mandatory: [n1@h, n2@h, n3@h], timeout: 20s}\ndistributed:\n")
	for i := range c.apps {
		fmt.Fprintf(&yaml, "  - {app: a%d, timeout: 0s, nodes: [n1@h, n2@h, n3@h]}\n", i)
	}
	config := configured(c.t, yaml.String())
	for _, name := range []string{"n1@h", "n2@h", "n3@h"} {
		n := &costNode{link: c.server.Link(), started: make(chan struct{}, 2*c.apps)}
		o := Options{
			Name: name, Config: config, Cookie: cookie, DataDir: c.t.TempDir(), Shared: true, Settings: unstable.Settings{NATS: c.access(n.link), NewCluster: true},
			Apps: map[string]func() Application{}, Logger: slog.New(slog.DiscardHandler),
		}
		for _, app := range config.Specs {
			o.Apps[string(app.App)] = func() Application { return idleApp{n.started} }
			o.Start = append(o.Start, StartRequest{App: app.App})
		}
		if n.Node, err = New(o); err != nil {
			c.t.Fatal(err)
		}
		c.nodes = append(c.nodes, n)
	}
}

// boot waits until all apps run on the first node.
func (c *costCluster) boot() {
	for _, n := range c.nodes {
		var ctx context.Context
		var running sync.WaitGroup
		ctx, n.stop = context.WithCancel(c.t.Context())
		running.Go(func() { n.Run(ctx) })
		c.t.Cleanup(running.Wait)
	}
	c.awaitApps(c.nodes[0])
}

// access names a closed port, because a node that has lost its link dials the address.
func (c *costCluster) access(link *virtual.Link) Access {
	return Access{Server: "nats://" + port.Addrs(c.t, 1)[0], User: "anybody", Password: "any", InProcess: link}
}

func (c *costCluster) awaitApps(n *costNode) {
	limit := time.After(time.Minute)
	for i := range c.apps {
		select {
		case <-n.started:
		case <-limit:
			c.t.Fatalf("only %d of %d apps have started on %s", i, c.apps, n.Name())
		}
	}
}

// warden returns the part of a node's warden that talks to the store.
func (c *costCluster) warden(n *costNode) *guard.Certifier {
	watched := warden.Node{NodeRun: proof.NodeRun{Node: n.Name(), Process: n.id, TTL: n.plan.lease.TTL}, Cluster: n.opts.Cluster}
	w := guard.DialCertifier(c.t.Context(), watched, c.access(c.server.Link()), n.log)
	<-w.Conn.Connected
	return w
}
