//go:build linux

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/tests/embeddedtest"
	"github.com/regent/regent/tests/internal/rig"
)

const (
	quietAfter = 4 * time.Second // a node and its warden release memory three seconds after their start
	idle       = 6 * time.Second
)

// cost has one figure for each node of a cluster.
type cost struct{ cpu, resident, shared, private series }

// idleCosts measures several clusters at the same time. A cluster is a list of nodes, and a node is a list of processes.
func idleCosts(t *testing.T, clusters ...[][]int) []cost {
	time.Sleep(quietAfter)
	before, costs := map[int]time.Duration{}, make([]cost, len(clusters))
	for _, nodes := range clusters {
		for _, pids := range nodes {
			before[pids[0]] = cpuTime(t, pids)
		}
	}
	time.Sleep(idle)
	for i, nodes := range clusters {
		for _, pids := range nodes {
			c := &costs[i]
			c.cpu = append(c.cpu, 100*(cpuTime(t, pids)-before[pids[0]]).Seconds()/idle.Seconds())
			c.shared = append(c.shared, megabytes(pids, "RssAnon:")+megabytes(pids[:1], "RssFile:"))
			c.resident, c.private = append(c.resident, megabytes(pids, "VmRSS:")), append(c.private, megabytes(pids, "RssAnon:"))
		}
	}
	return costs
}

func pidsOf(nodes []*node) (pids [][]int) {
	for _, n := range nodes {
		pids = append(pids, []int{n.cmd.Process.Pid})
	}
	return pids
}

// withWardens returns the process IDs of each node and its warden.
func (c *cluster) withWardens() [][]int {
	c.t.Helper()
	pids := pidsOf(c.nodes)
	for i := range pids {
		rig.Await(c.t, "a warden", func() bool {
			pids[i] = append(pids[i], wardensOf(pids[i][0])...)
			return len(pids[i]) > 1
		})
	}
	return pids
}

func wardensOf(parent int) (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, f := range files {
		line, _ := os.ReadFile(f)
		name, _, _ := strings.Cut(string(line), "\x00")
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(f)))
		if (name == "regent-warden" || name == "regent-run-warden") && statusField(pid, "PPid:") == parent {
			pids = append(pids, pid)
		}
	}
	return pids
}

// statusField returns a number from /proc/PID/status, or 0.
func statusField(pid int, name string) (n int) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, after, _ := strings.Cut(string(text), "\n"+name)
	_, _ = fmt.Sscan(after, &n)
	return n
}

func megabytes(pids []int, field string) (sum float64) {
	for _, pid := range pids {
		sum += float64(statusField(pid, field)<<10) / 1e6
	}
	return sum
}

// cpuTime returns the CPU time of all threads of these processes.
func cpuTime(t *testing.T, pids []int) (sum time.Duration) {
	t.Helper()
	for _, pid := range pids {
		files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
		if len(files) == 0 {
			t.Fatalf("process %d has ended", pid)
		}
		for _, f := range files {
			text, _ := os.ReadFile(f)
			var ns int64
			_, _ = fmt.Sscan(string(text), &ns)
			sum += time.Duration(ns)
		}
	}
	return sum
}

// idleServers measures three embedded servers that hold the records and the history, without any node.
func (b *lab) idleServers(t *testing.T) {
	c := embeddedtest.StartCluster(t, 3)
	store, err := kv.Open(t.Context(), c.Client(), kv.Options{Cluster: "default", Replicas: 3})
	if err == nil {
		_, err = kv.OpenHistory(t.Context(), store)
	}
	if err != nil {
		t.Fatal(err)
	}
	cost := idleCosts(t, [][]int{{c.PID(0)}, {c.PID(1)}, {c.PID(2)}})[0]
	b.note("floor: the NATS server of a voter alone", "% of a core", cost.cpu)
	b.note("floor: the NATS server of a voter alone, resident", "MB", cost.resident)
}
