//go:build linux

package bench

import (
	"testing"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/embeddedtest"
)

const (
	quietAfter = 4 * time.Second // a node and its warden release memory three seconds after their start
	idle       = 6 * time.Second

	restingRenewal = 10 * time.Second // between two renewals of an idle node
)

// cost has one figure for each node of a cluster. It covers all processes of the node, but not its apps.
type cost struct {
	cpu                       series // % of a core
	written                   series // GB a day, by the processes; the file system adds more
	memory, private, resident series // MB; memory is the proportional set size
}

func idleVoters(b *lab, n int) (ours, theirs []series) {
	c, e, erl := b.regent(processApp), b.etcd(), b.erlang(processApp, 1)
	defer c.end()
	defer e.end()
	defer erl.end()
	silent, endSilent := bareServers(b.t, embeddedtest.Idle)
	defer endSilent()
	renewing, endRenewing := bareServers(b.t, embeddedtest.Idle, embeddedtest.Talking)
	defer endRenewing()
	period := max(idle, time.Duration(n)*2*time.Second)
	costs := idleCosts(b.t, period, pidsOf(c.nodes), pidsOf(e.nodes), pidsOf(erl.nodes), silent, renewing)
	if costs[0].written.median() == 0 {
		b.t.Errorf("the kernel counts no writes to %s. Set TMPDIR to a directory on a disk", b.dir)
	} else if costs[4].written.median() < 10*costs[3].written.median()+0.1 {
		b.t.Error("the clients of the bare servers write nothing")
	}
	for i, what := range []string{"voter", "etcd", "Erlang"} {
		b.report.idle.add(b.t, costs[i].row(what)...)
	}
	b.report.idleFloors.add(b.t, costs[3].row("the NATS server of a voter alone")...)
	b.report.idleFloors.add(b.t, costs[4].row("the same, with a client that only renews and sends heartbeats")...)
	return []series{costs[0].cpu, costs[0].written, costs[0].memory}, []series{costs[1].cpu, costs[1].written, costs[1].memory}
}

func (c cost) row(what string) []string {
	cell := func(s series) string { return series{s.median()}.String() }
	return []string{what, cell(c.cpu), cell(c.written), cell(c.memory), cell(c.private)}
}

// bareServers starts three embedded servers that hold the records and the history, without any node.
func bareServers(t *testing.T, options ...embeddedtest.Option) (pids []int, end func()) {
	c := embeddedtest.StartCluster(t, 3, options...)
	store, err := kv.Open(t.Context(), c.Client(), kv.Options{Cluster: embeddedtest.ClusterName, Replicas: 3})
	if err == nil {
		_, err = kv.OpenHistory(t.Context(), store)
	}
	rig.Check(t, err)
	return []int{c.PID(0), c.PID(1), c.PID(2)}, func() {
		for i := range 3 {
			c.Stop(i)
		}
	}
}

// idleCosts measures several clusters at the same time. A cluster is a list of the main processes of its nodes.
func idleCosts(t *testing.T, period time.Duration, clusters ...[]int) []cost {
	time.Sleep(quietAfter)
	type start struct {
		pids    []int
		cpu     time.Duration
		written float64
		at      time.Time
	}
	starts, costs := map[int]start{}, make([]cost, len(clusters))
	for _, nodes := range clusters {
		for _, pid := range nodes {
			pids, _ := family(pid)
			starts[pid] = start{pids, cpuTime(t, pids), procSum(pids, "io", "write_bytes:"), time.Now()}
		}
	}
	time.Sleep(period.Round(restingRenewal)) // or the writes would depend on the moment
	for i, nodes := range clusters {
		for _, pid := range nodes {
			c, s := &costs[i], starts[pid]
			seconds := time.Since(s.at).Seconds()
			c.cpu = append(c.cpu, 100*(cpuTime(t, s.pids)-s.cpu).Seconds()/seconds)
			c.written = append(c.written, (procSum(s.pids, "io", "write_bytes:")-s.written)/seconds*24*3600/1e9)
			c.memory, c.private = append(c.memory, megabytes(s.pids, "Pss:")), append(c.private, megabytes(s.pids, "Pss_Anon:"))
			c.resident = append(c.resident, megabytes(s.pids, "Rss:"))
		}
	}
	return costs
}
