//go:build linux

package bench

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/regent/regent/tests/kit/wait"
)

const appCount = 1000

func appNames(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("app%04d", i))
	}
	return names
}

func manyApps(b *lab, n int) (ours, theirs []series) {
	ours, theirs = make([]series, 2), make([]series, 2)
	for i := range few(n) {
		c, boot := b.bootMany(goApp, appCount)
		if i == 0 && !*quick {
			voter := idleCosts(b.t, idle, pidsOf(c.nodes))[0]
			b.report.idle.add(b.t, voter.row(fmt.Sprintf("voter, with %d apps inside the nodes", appCount))...)
		}
		ours[0], ours[1] = append(ours[0], millis(boot)), append(ours[1], millis(c.failOverMany(appCount)))
		c.end()

		begin := time.Now()
		e := b.erlang(goApp, appCount)
		theirs[0] = append(theirs[0], millis(e.stamps.allRunOn(e.nodes[0].name, appCount).Sub(begin)))
		e.awaitReady()
		begin = time.Now()
		_ = e.nodes[0].cmd.Process.Kill()
		theirs[1] = append(theirs[1], millis(e.stamps.allRunOn(e.nodes[1].name, appCount).Sub(begin)))
		e.end()
	}
	return ours, theirs
}

func manyCommands(count int) func(*lab, int) (ours, theirs []series) {
	return func(b *lab, n int) (ours, theirs []series) {
		ours, theirs = make([]series, 1), make([]series, 1)
		var inside series
		for range few(n) {
			c, _ := b.bootMany(processApp, count)
			time.Sleep(quietAfter)
			ours[0] = append(ours[0], millis(c.failOverMany(count)))
			c.end()
			for range 3 {
				time.Sleep(settle) // the kernel still cleans up after the last processes
				theirs[0] = append(theirs[0], millis(b.bareStart(count)))
			}
			if !*quick {
				c, _ = b.bootMany(goApp, count)
				time.Sleep(quietAfter)
				inside = append(inside, millis(c.failOverMany(count)))
				c.end()
			}
		}
		if !*quick {
			plain, withLogins := b.leastFailovers(count, 2*few(n))
			b.noteFloor(fmt.Sprintf("a loop without a node kills %d commands, then claims, starts and records each", count), plain)
			b.noteFloor(fmt.Sprintf("the same for %d commands with their login files", count), withLogins)
			b.noteFloor(fmt.Sprintf("failover of %d apps inside the node, which start no process", count), inside)
		}
		return ours, theirs
	}
}

// bootMany boots a cluster with many apps. All run on the first node.
func (b *lab) bootMany(k kind, count int) (c *cluster, boot time.Duration) {
	names := appNames(count)
	var text strings.Builder
	text.WriteString("sync: {mandatory: [node1@lab, node2@lab, node3@lab], timeout: 20s}\ndistributed:\n")
	for _, name := range names {
		fmt.Fprintf(&text, "  - {app: %s, timeout: 0s, nodes: [node1@lab, node2@lab, node3@lab]}\n", name)
	}
	begin := time.Now()
	c = b.cluster(k, text.String(), names...)
	boot = c.stamps.allRunOn("node1@lab", count).Sub(begin)
	for _, n := range c.nodes[1:] { // the two survivors need complete replicas of the records
		wait.For(b.t, n.name+" has a complete copy, and the owner does not lead", func() bool {
			time.Sleep(100 * time.Millisecond) // each status costs CPU
			d, err := c.statusOf(n)
			return err == nil && d.Quorum.OK && d.Quorum.Behind == "" && d.Quorum.Leader != "node1@lab"
		})
	}
	time.Sleep(settle)
	return c, boot
}

// failOverMany kills the node that runs the apps. The other nodes must keep their leases while they start so many apps.
func (c *cluster) failOverMany(count int) time.Duration {
	begin := time.Now()
	_ = c.nodes[0].cmd.Process.Kill()
	failover := c.stamps.allRunOn("node2@lab", count).Sub(begin)
	for _, n := range c.nodes {
		log, _ := os.ReadFile(c.logOf(n))
		for _, bad := range []string{"msg=fenced", "msg=app_start_failed", "the leader of the records does not answer"} {
			if bytes.Contains(log, []byte(bad)) {
				c.t.Errorf("%s says: %s", n.name, bad)
			}
		}
	}
	return failover
}

// allRunOn waits until the latest instance of every app has started on the node. It returns the last start.
func (f stampFile) allRunOn(node string, count int) (last time.Time) {
	f.t.Helper()
	wait.For(f.t, "all apps run on "+node, func() bool {
		time.Sleep(100 * time.Millisecond) // the nodes need the CPU
		there := map[string]bool{}
		for _, s := range f.all() {
			if s.node != node {
				delete(there, s.app)
			} else if there[s.app] = true; s.at.After(last) {
				last = s.at
			}
		}
		return len(there) == count
	})
	return last
}
