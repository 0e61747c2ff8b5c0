package compat

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// relay watches the instances of the app "a" on all nodes.
type relay struct {
	t     *testing.T
	mu    sync.Mutex
	state []byte        // what the next instance that ends hands over
	last  manager.Start // of the latest instance
}

type runner struct{ *relay }

func (r runner) Start(_ context.Context, s manager.Start) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = s
	return nil
}

func (runner) Run(ctx context.Context) error { <-ctx.Done(); return nil }

func (r runner) HandOver(context.Context) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state, nil
}

func (r *relay) apps(string) map[string]func() manager.Application {
	return map[string]func() manager.Application{"a": func() manager.Application { return runner{r} }}
}

// moves lets the running instance hand over a state during move(), and checks what the next instance in Go gets.
func (r *relay) moves(state, want []byte, move func() error) {
	r.t.Helper()
	r.mu.Lock()
	r.state = state
	before := r.last.Epoch
	r.mu.Unlock()
	rig.Check(r.t, move())
	var s manager.Start
	wait.For(r.t, "the next instance", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		s = r.last
		return s.Epoch > before
	})
	if !bytes.Equal(s.Payload, want) || want == nil && s.Payload != nil {
		r.t.Errorf("epoch %d after epoch %d got %d bytes %.20q, want %d bytes %.20q", s.Epoch, before, len(s.Payload), s.Payload, len(want), want)
	}
}

const threeNodes = "lease: 10s\ndistributed: [{app: a, nodes: [node1@lxw, node2@lxw, node3@lxw]}]\n"

func takeover(c *rig.Cluster, node string) func() error {
	return func() error { return c.Nodes[node].Takeover(c.T.Context(), "a", "") }
}

// node1 is the only voter. So node2 and node3 get all changes in digests.
func TestHandoverBetweenNodes(t *testing.T) {
	r, c := &relay{t: t}, rig.NewCluster(t, threeNodes+"servers: [node1@lxw]\n")
	c.Apps = r.apps
	for _, node := range []string{"node1", "node2", "node3"} {
		c.Boot(node)
	}
	c.Ready()
	c.StartOn("a", "node1", "node2", "node3")
	c.Ready("a")

	largest := bytes.Repeat([]byte{0xff, '1', 0, '\n'}, policy.HandoverMax/4)
	r.moves(largest, largest, takeover(c, "node2"))
	r.moves(append(largest, 0), nil, takeover(c, "node3"))
	r.moves([]byte("stop"), []byte("stop"), func() error {
		n := c.Nodes["node1"]
		return errors.Join(n.StopInCluster(t.Context(), "a"), n.StartInCluster(t.Context(), "a", ""))
	})
	c.Ready("a")
	r.moves(nil, nil, takeover(c, "node3"))
	r.moves([]byte("shutdown"), []byte("shutdown"), func() error { c.Halt("node3"); return nil })
}

// The nodes in Go reach the external NATS with the options of the first release. The node of version 0.1.0 runs
// the app as a command.
func TestHandoverBesideVersion010(t *testing.T) {
	server := rig.StartServer(t, rig.JetStream+"authorization { user: u, password: p }\n")
	r, c := &relay{t: t}, rig.NewCluster(t, "distributed: [{app: a, nodes: [node1@lxw, node2@lxw, node3@lxw]}]\napps: {a: {command: [sleep, '1000']}}\n")
	c.Apps = r.apps
	h := rig.NewHost(t)
	c.Cookie = rig.Cookie(t, h.Read("cookie"))
	external := func(o *manager.Options) {
		o.Server, o.Access = server.URL(""), manager.Access{User: "u", Password: "p"} //lint:ignore SA1019 old programs set them
	}
	c.Boot("node1", external)
	c.Boot("node2", external)
	h.Program = rig.Release(t, version010)
	old := func(args ...string) error {
		if r := h.Run(append(args, "--server", server.URL("u:p"))...); r.Code != 0 {
			return fmt.Errorf("%q: %+v", args, r)
		}
		return nil
	}
	node3 := h.Begin("node", "--sname", "node3@lxw", "--config", c.Dir+"/cluster.yaml", "--server", server.URL("u:p"))
	c.Until("three nodes", "node1", rig.IsReady(3))
	rig.Check(t, old("start", "a"))
	c.Until("the app", "node2", rig.IsReady(3, "a"))

	r.moves([]byte("one"), []byte("one"), takeover(c, "node2"))
	r.moves([]byte("two"), nil, func() error { // the old node has the epoch between
		return errors.Join(old("takeover", "a", "--to", "node3@lxw"), old("backup", "backup.json"), old("verify"), old("takeover", "a", "--to", "node1@lxw"))
	})
	if node3.Terminate() != 0 || bytes.Contains([]byte(node3.Stderr()), []byte("handover")) {
		t.Errorf("the old node says:\n%s", node3.Stderr())
	}
}
