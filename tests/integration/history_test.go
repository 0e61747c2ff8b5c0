package integration

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy/status"
)

// Somebody deletes the history while the nodes run. They create it again.
func TestDeletedHistoryIsRecreated(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	for _, n := range []string{"node1", "node2", "node3"} {
		c.boot(n)
	}
	c.startOn("myapp", "node1", "node2", "node3")
	c.ready("myapp")
	js, err := jetstream.New(c.dial("test").NATS())
	if err != nil {
		t.Fatal(err)
	}
	const history = "regent_default_events"
	hasEvents := func() bool {
		s, err := js.Stream(t.Context(), history)
		return err == nil && s.CachedInfo().State.Msgs > 0
	}
	c.eventually("the history has events", hasEvents)
	if err := js.DeleteStream(t.Context(), history); err != nil {
		t.Fatal(err)
	}
	if err := c.nodes["node2"].n.Takeover(t.Context(), "myapp", ""); err != nil {
		t.Fatal(err)
	}
	c.eventually("the history has events again", hasEvents)
}

// The history has no leader: its only copy is on a node that is down. A node
// that starts now runs apps anyway.
func TestAppsRunWithoutTheHistory(t *testing.T) {
	t.Parallel()
	c := configuredCluster(t, "distributed: [{app: myapp, timeout: 0s, nodes: [node1@lxw, node2@lxw, node3@lxw]}]\n")
	nodes := []string{"node1", "node2", "node3"}
	for _, n := range nodes {
		c.boot(n)
	}
	c.startOn("myapp", nodes...)
	c.ready("myapp")
	js, err := jetstream.New(c.dial("test").NATS())
	if err != nil {
		t.Fatal(err)
	}
	var holder string
	c.eventually("the history has one copy", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		s, err := js.Stream(ctx, "regent_default_events")
		if err != nil {
			return false
		}
		info := s.CachedInfo()
		if info.Config.Replicas > 1 {
			info.Config.Replicas = 1
			_, _ = js.UpdateStream(ctx, info.Config) // repeated until it works
			return false
		}
		holder, _, _ = strings.Cut(info.Cluster.Leader, "@")
		return holder != "" && len(info.Cluster.Replicas) == 0
	})
	for _, n := range nodes {
		c.halt(n)
	}
	nodes = slices.DeleteFunc(nodes, func(n string) bool { return n == holder })
	for _, n := range nodes {
		c.boot(n)
	}
	c.startOn("myapp", nodes...)
	// The nodes keep failing to write their events. They must still be able to read the records.
	c.eventually("the node can read the records for a second", func() bool {
		for range 20 {
			if c.nodes[nodes[0]].n.View().Apps[0].Cause == status.CauseStore {
				return false
			}
			time.Sleep(50 * time.Millisecond)
		}
		return true
	})
}
