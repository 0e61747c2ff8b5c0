package integration

import (
	"bytes"
	"context"
	"sync"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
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
		if err := n.Unstable().Call(t.Context(), machine.Command{Verb: machine.VerbStop, App: "a", Cluster: true, By: "test"}); err != nil {
			return err
		}
		return n.Unstable().Call(t.Context(), machine.Command{Verb: machine.VerbStart, App: "a", Cluster: true, By: "test"})
	})
	c.Ready("a")
	r.moves(nil, nil, takeover(c, "node3"))
	r.moves([]byte("shutdown"), []byte("shutdown"), func() error { c.Halt("node3"); return nil })
}
