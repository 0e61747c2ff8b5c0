package integration

import (
	"testing"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy"
)

// TestInProcessNodesFailOverAndTakeOver runs the example app: a start on node1, a graceful stop of node1, a
// failover after the failover timeout, and a takeover when node1 returns.
func TestInProcessNodesFailOverAndTakeOver(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	for _, name := range []string{"node1", "node2", "node3"} {
		c.Boot(name)
	}
	c.StartOn("myapp", "node1", "node2", "node3")
	if e := c.j.last(); e.node != "node1" || e.s.StartType != policy.StartNormal {
		t.Fatalf("runs on %s as %s, want node1, normal", e.node, e.s.StartType)
	}
	c.Ready("myapp")
	stopped := time.Now()
	if e := c.Halt("node1"); e.Code != 0 {
		t.Fatalf("node1 ended with %+v", e)
	}
	c.eventually("failover", func() bool { return len(c.j.running()) == 1 })
	if e := c.j.last(); e.node == "node1" || e.s.StartType != policy.StartFailover || e.at.Sub(stopped) < 2*time.Second {
		t.Fatalf("failover to %s as %s after %v", e.node, e.s.StartType, e.at.Sub(stopped))
	}
	c.Boot("node1")
	c.StartOn("myapp", "node1")
	if e := c.j.last(); e.node != "node1" || e.s.StartType != policy.StartTakeover {
		t.Fatalf("after the return it runs on %s as %s", e.node, e.s.StartType)
	}
	c.Until("node1 has a quorum and one app", "node1", func(d manager.ClusterStatus) bool { return d.Quorum.OK && len(d.Apps) == 1 })
}
