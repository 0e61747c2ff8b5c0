//go:build linux

package bench

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
)

const appCount, commandCount = 1000, 300

func appNames(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("app%04d", i))
	}
	return names
}

func manyApps(b *lab, n int) (ours, theirs []series) {
	ours, theirs = make([]series, 2), make([]series, 2)
	for i := range few(n) {
		boot, failover := b.failOverMany(goApp, appCount, i == 0 && !*quick)
		ours[0], ours[1] = append(ours[0], millis(boot)), append(ours[1], millis(failover))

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

// The nodes start many processes at once, and must keep their leases.
func TestManyCommands(t *testing.T) {
	if *runs <= 0 {
		t.Skip("SKIPPED: needs all processors for itself: make bench-quick")
	}
	boot, failover := newLab(t, "cmd/regent", "tests/bench/stamp").failOverMany(processApp, commandCount, false)
	t.Logf("%d commands run %v after the boot, and %v after the kill", commandCount, boot, failover)
}

// failOverMany boots a cluster with many apps, and kills the node that runs them.
func (b *lab) failOverMany(k kind, count int, measureIdle bool) (boot, failover time.Duration) {
	names := appNames(count)
	var text strings.Builder
	text.WriteString("sync: {mandatory: [node1@lab, node2@lab, node3@lab], timeout: 20s}\ndistributed:\n")
	for _, name := range names {
		fmt.Fprintf(&text, "  - {app: %s, timeout: 0s, nodes: [node1@lab, node2@lab, node3@lab]}\n", name)
	}
	begin := time.Now()
	c := b.cluster(k, text.String(), names...)
	defer c.end()
	boot = c.stamps.allRunOn("node1@lab", count).Sub(begin)
	for _, n := range c.nodes[1:] { // the two survivors need complete copies of the records
		rig.Await(b.t, n.name+" has a complete copy, and the owner does not lead", func() bool {
			time.Sleep(100 * time.Millisecond) // each status costs CPU
			d, err := c.statusOf(n)
			return err == nil && d.Quorum.OK && d.Quorum.Behind == "" && d.Quorum.Leader != "node1@lab"
		})
	}
	if time.Sleep(settle); measureIdle {
		one := b.regent(k) // the speed of a machine varies by more than the apps cost
		costs := idleCosts(b.t, c.withWardens(), one.withWardens())
		one.end()
		b.note(fmt.Sprintf("node with %d apps", count), "% of a core", costs[0].cpu)
		b.note("node with one app, measured at the same time", "% of a core", costs[1].cpu)
		b.note(fmt.Sprintf("node with %d apps and its warden, resident", count), "MB", costs[0].resident)
	}
	begin = time.Now()
	_ = c.nodes[0].cmd.Process.Kill()
	failover = c.stamps.allRunOn("node2@lab", count).Sub(begin)
	for _, n := range c.nodes {
		log, _ := os.ReadFile(c.logOf(n))
		for _, bad := range []string{"msg=fenced", "msg=app_start_failed", "the leader of the records does not answer"} {
			if bytes.Contains(log, []byte(bad)) {
				b.t.Errorf("%s says: %s", n.name, bad)
			}
		}
	}
	return boot, failover
}

// allRunOn waits until the latest instance of every app has started on the node. It returns the last start.
func (f stampFile) allRunOn(node string, count int) (last time.Time) {
	f.t.Helper()
	rig.Await(f.t, "all apps run on "+node, func() bool {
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
