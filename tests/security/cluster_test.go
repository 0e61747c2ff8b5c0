package security

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// cluster has three nodes, each with a server. myapp runs on the first node.
type cluster struct {
	authority *cred.Authority
	nodes     []*manager.Node
	routes    []string      // addresses for connections between the servers
	http      string        // address of the first node's metrics
	app       manager.Start // the argument of myapp's Start call
}

// victim is an app that sends the argument of its Start call to the channel.
type victim chan manager.Start

func (v victim) Start(_ context.Context, s manager.Start) error { v <- s; return nil }
func (v victim) Run(ctx context.Context) error                  { <-ctx.Done(); return nil }

func startCluster(t *testing.T) *cluster {
	t.Helper()
	nodes := rig.NewCluster(t, "distributed: [{app: myapp, timeout: 1s, nodes: [node1@lxw, node2@lxw, node3@lxw]}]")
	c, started := &cluster{authority: nodes.Authority(), http: port.Addrs(t, 1)[0]}, make(victim, 10)
	for _, name := range []string{"node1", "node2", "node3"} {
		c.routes = append(c.routes, nodes.Addresses[name+"@lxw"].Cluster)
		c.nodes = append(c.nodes, nodes.Boot(name, func(o *manager.Options) {
			if name == "node1" {
				o.HTTP = c.http
			}
			o.NewCluster, o.Start = true, []manager.StartRequest{{App: "myapp"}}
			o.Apps = map[string]func() manager.Application{"myapp": func() manager.Application { return started }}
		}))
	}
	t.Cleanup(func() {
		for name, n := range nodes.Nodes {
			if len(n.Exit) > 0 {
				t.Errorf("%s has ended: %+v", name, nodes.Halt(name))
			}
		}
	})
	wait.For(t, "the cluster has settled", func() bool { return c.settled(t.Context()) })
	for len(started) > 0 { // another node may have run the app before the first node was up
		c.app = <-started
	}
	return c
}

// settled reports whether all nodes have complete copies and see the app run on the first node.
// That node must not lead the store: it would soon resign, and requests would get lost.
func (c *cluster) settled(ctx context.Context) bool {
	first := c.nodes[0].Name()
	for _, n := range c.nodes {
		doc, err := n.Status(ctx)
		if q := doc.Quorum; err != nil || !q.OK || q.Behind != "" || q.Leader == "" || q.Leader == string(first) {
			return false
		}
		if len(doc.Apps) != 1 || doc.Apps[0].State != status.AppRunning || doc.Apps[0].Node != first {
			return false
		}
	}
	return true
}

// connect connects to a server. The end of the test closes the connection.
func connect(t *testing.T, url string, opts ...nats.Option) *nats.Conn {
	t.Helper()
	nc, err := nats.Connect(url, append(opts, nats.IgnoreDiscoveredServers(), nats.Timeout(wait.Patience))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

// asNode connects with all rights in the cluster's account.
func (c *cluster) asNode(t *testing.T, url string) *nats.Conn {
	t.Helper()
	opts, err := c.authority.Access(cred.Cluster).Options("node")
	if err != nil {
		t.Fatal(err)
	}
	return connect(t, url, opts...)
}

// asApp connects with the login of the app's instance.
func (c *cluster) asApp(t *testing.T) *nats.Conn {
	t.Helper()
	url, _, _ := strings.Cut(c.app.NATS.URL, ",")
	return connect(t, url, nats.UserJWT(c.app.NATS.Token, c.app.NATS.Sign), nats.Secure(c.app.NATS.TLS()))
}

// asOther connects as another app.
func (c *cluster) asOther(t *testing.T, url string) *nats.Conn {
	t.Helper()
	l, err := c.authority.NewLogin(cred.Grant{Name: "other", App: "other"})
	if err != nil {
		t.Fatal(err)
	}
	return connect(t, url, nats.UserJWT(l.Token, l.Sign), nats.Secure(l.TLS()))
}

// recorder records all messages of an account.
type recorder struct {
	nc *nats.Conn
	mu sync.Mutex
	b  strings.Builder
}

func listen(t *testing.T, nc *nats.Conn) *recorder {
	t.Helper()
	e := &recorder{nc: nc}
	_, err := nc.Subscribe(">", func(m *nats.Msg) {
		e.mu.Lock()
		defer e.mu.Unlock()
		fmt.Fprintf(&e.b, "%s %s\n", m.Subject, m.Data)
	})
	if err == nil {
		err = nc.FlushTimeout(wait.Patience)
	}
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func (e *recorder) heard(word string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return strings.Contains(e.b.String(), word)
}

// lines returns the messages that contain the given word.
func (e *recorder) lines(word string) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	var found strings.Builder
	for line := range strings.Lines(e.b.String()) {
		if strings.Contains(line, word) {
			found.WriteString(line)
		}
	}
	return found.String()
}

// subject returns the subject of a received message, if the subject contains word. It ignores
// message bodies, because voters send each other the names of the apps' streams.
func (e *recorder) subject(word string) string {
	for line := range strings.Lines(e.lines(word)) {
		if on, _, _ := strings.Cut(line, " "); strings.Contains(on, word) {
			return on
		}
	}
	return ""
}

// wait fails the test if no message with the word arrives.
func (e *recorder) wait(t *testing.T, word string) {
	t.Helper()
	wait.For(t, "a message with "+word, func() bool { return e.heard(word) })
}
