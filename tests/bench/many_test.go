//go:build linux

package bench

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

var apps = flag.Int("apps", 300, "TestManyApps: so many")

// TestManyApps starts a cluster with many apps and kills the node that runs them. The other nodes
// have much to do at once, but must keep their leases.
func TestManyApps(t *testing.T) {
	b := newLab(t, "tests/bench/gonode")
	var text strings.Builder
	text.WriteString("sync: {mandatory: [node1@lab, node2@lab, node3@lab], timeout: 20s}\ndistributed:\n")
	for i := range *apps {
		fmt.Fprintf(&text, "  - {app: app%04d, timeout: 0s, nodes: [node1@lab, node2@lab, node3@lab]}\n", i)
	}
	begin := time.Now()
	c := b.cluster(goApp, text.String())
	c.allRunOn("node1@lab", "cold start", begin)
	begin = time.Now()
	if err := c.nodes[0].cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	c.allRunOn("node2@lab", "failover", begin)
	for _, n := range c.nodes {
		if log, err := os.ReadFile(c.logOf(n)); err != nil || bytes.Contains(log, []byte("msg=fenced")) {
			t.Errorf("%s lost its lease (%v)", n.name, err)
		}
	}
}

// allRunOn waits until the last start of every app was on this node.
func (c *cluster) allRunOn(node, what string, begin time.Time) {
	c.t.Helper()
	var first, last time.Duration
	until(c.t, what, func() bool {
		time.Sleep(50 * time.Millisecond) // a pause, since the nodes need the CPU
		on := map[string]string{}
		first = 0
		for _, s := range c.stamps.all() {
			on[s.app] = s.node
			if last = s.at.Sub(begin); first == 0 && last > 0 {
				first = last
			}
		}
		for _, n := range on {
			if n != node {
				return false
			}
		}
		return len(on) == *apps
	})
	c.t.Logf("%s of %d apps: the first began after %s ms, the last after %s ms", what, *apps, ms(first), ms(last))
}
