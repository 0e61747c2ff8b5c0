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
	if *failovers <= 0 {
		t.Skip("SKIPPED: needs all processors for itself: make bench")
	}
	t.Run("go", func(t *testing.T) { manyApps(t, goApp, "tests/bench/gonode") })
	t.Run("commands", func(t *testing.T) { manyApps(t, processApp, "cmd/regent", "tests/bench/stamp") })
}

func manyApps(t *testing.T, k kind, programs ...string) {
	b := newLab(t, programs...)
	var names []string
	var text strings.Builder
	text.WriteString("sync: {mandatory: [node1@lab, node2@lab, node3@lab], timeout: 20s}\ndistributed:\n")
	for i := range *apps {
		names = append(names, fmt.Sprintf("app%04d", i))
		fmt.Fprintf(&text, "  - {app: %s, timeout: 0s, nodes: [node1@lab, node2@lab, node3@lab]}\n", names[i])
	}
	begin := time.Now()
	c := b.cluster(k, text.String(), names...)
	c.allRunOn("node1@lab", "cold start", begin)
	for _, n := range c.nodes[1:] { // the two survivors need complete copies of the records to elect a leader
		until(t, n.name+" has a complete copy of the records", func() bool {
			d, err := c.statusOf(n)
			return err == nil && d.Quorum.OK && d.Quorum.Behind == ""
		})
	}
	begin = time.Now()
	if err := c.nodes[0].cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	c.allRunOn("node2@lab", "failover", begin)
	for _, n := range c.nodes {
		log, err := os.ReadFile(c.logOf(n))
		if err != nil {
			t.Fatal(err)
		}
		for _, bad := range []string{"msg=fenced", "msg=app_start_failed", "the leader of the records does not answer"} {
			if bytes.Contains(log, []byte(bad)) {
				t.Errorf("%s says: %s", n.name, bad)
			}
		}
	}
}

// allRunOn waits until the latest instance of every app has started on the
// given node.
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
