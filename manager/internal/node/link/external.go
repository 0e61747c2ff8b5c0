package link

// Which servers does an external NATS have? The node must learn that early: a server that is cut off no longer names the others.

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/async"
)

// externalNATS is what the servers have said since the node's start.
type externalNATS struct {
	// These describe the first server.
	direct  bool   // see holdsStore
	local   bool   // it sees the node at a loopback address, so no proxy leads to another machine
	tlsName string // the host name in its certificate

	stop func()

	mu   sync.Mutex
	urls []string
	size int // the largest result of countServers
}

// followExternal keeps c.external current until Close.
func (c *Connections) followExternal() {
	e, nc := &c.external, c.NATS()
	e.direct = c.holdsStore(nc)
	if ip, err := nc.GetClientIP(); err == nil {
		e.local = ip.IsLoopback() && c.Access.Proxy == ""
	}
	if state, err := nc.TLSConnectionState(); err == nil {
		e.tlsName = state.ServerName
	}
	news := make(chan struct{}, 1)
	note := func(nc *nats.Conn) {
		e.add(nc.Servers(), 0)
		async.Offer(news, struct{}{})
	}
	nc.SetDiscoveredServersHandler(note)
	note(nc)
	e.stop = async.Start(context.Background(), func(ctx context.Context) {
		for async.Receive(ctx, news) {
			// Two servers of a cluster must answer anyway, and they are most of three.
			if urls, _ := e.known(); len(urls) > max(3, len(c.Servers())) {
				e.add(nil, c.countServers(ctx, urls))
			}
		}
	})
}

func (e *externalNATS) add(urls []string, size int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.urls = union(e.urls, urls)
	e.size = max(e.size, size)
}

func (e *externalNATS) known() (urls []string, size int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.urls, e.size
}

func union(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// countServers asks for names, because a server announces each address of its machine. It uses one connection at a time.
func (c *Connections) countServers(ctx context.Context, urls []string) int {
	names := map[string]bool{}
	for _, server := range urls {
		conn, err := c.logIn(ctx, server)
		if err != nil {
			continue
		}
		if name := conn.NATS().ConnectedServerName(); c.holdsStore(conn.NATS()) {
			names[name] = true
		}
		conn.Close()
	}
	return len(names)
}

// holdsStore is false for a server that only passes requests on, such as a leaf node. That server may be cut off with this node.
func (c *Connections) holdsStore(nc *nats.Conn) bool {
	stores, _ := nc.ConnectedServerJetStream()
	rest, isStandard := strings.CutPrefix(c.apiPrefix(), "$JS.")
	domain, hasDomain := strings.CutSuffix(rest, ".API")
	elsewhere := isStandard && hasDomain && domain != nc.ConnectedDomain()
	return c.Access.Embedded || stores && !elsewhere
}

func (c *Connections) apiPrefix() string {
	return cmp.Or(strings.TrimSuffix(c.Access.JetStream, "."), "$JS.API")
}
