//go:build linux

package bench

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/embeddedtest"
	"github.com/regent/regent/tests/internal/rig"
)

const (
	quietAfter = 4 * time.Second // a node and its warden release memory three seconds after their start
	idle       = 6 * time.Second
)

// cost has one figure for each node of a cluster. It covers all processes of the node, but not its apps.
type cost struct {
	cpu                       series // % of a core
	written                   series // GB a day
	memory, private, resident series // MB; memory is the proportional set size
}

func idleVoters(b *lab, n int) (ours, theirs []series) {
	c, e, erl := b.regent(processApp), b.etcd(), b.erlang(processApp, 1)
	defer c.end()
	defer e.end()
	defer erl.end()
	silent, endSilent := bareServers(b.t, 0)
	defer endSilent()
	renewing, endRenewing := bareServers(b.t, 3)
	defer endRenewing()
	period := max(idle, time.Duration(n)*2*time.Second)
	costs := idleCosts(b.t, period, pidsOf(c.nodes), pidsOf(e.nodes), pidsOf(erl.nodes), silent, renewing)
	if costs[0].written.median() == 0 {
		b.t.Errorf("the kernel counts no writes to %s. Set TMPDIR to a directory on a disk", b.dir)
	}
	for i, what := range []string{"voter", "etcd", "Erlang", "floor: the NATS server of a voter alone", "floor: the same, with the renewals and heartbeats of three nodes"} {
		b.noteIdle(what, costs[i])
	}
	return []series{costs[0].cpu, costs[0].written, costs[0].memory}, []series{costs[1].cpu, costs[1].written, costs[1].memory}
}

func (b *lab) noteIdle(what string, c cost) {
	cell := func(s series) string { return series{s.median()}.String() }
	b.idlers.add(b.t, what, cell(c.cpu), cell(c.written), cell(c.memory), cell(c.private))
}

// bareServers starts three embedded servers that hold the records and the history, without any node.
// Each of the writers writes a small record as often as a node renews its lease, sends a small message as often as
// a node's heartbeat, and receives both from all writers. The writers' own CPU time does not count.
func bareServers(t *testing.T, writers int) (pids []int, end func()) {
	c := embeddedtest.StartCluster(t, 3, embeddedtest.Idle)
	store, err := kv.Open(t.Context(), c.Client(), kv.Options{Cluster: "default", Replicas: 3})
	if err == nil {
		_, err = kv.OpenHistory(t.Context(), store)
	}
	rig.Check(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	lease := policy.NewLease(policy.EmbeddedTTL, policy.EmbeddedKVOutage)
	repeat := func(every time.Duration, do func() error) {
		writing.Go(func() {
			for next := time.Now(); bus.Sleep(ctx, time.Until(next)); next = next.Add(every) {
				if err := do(); err != nil && ctx.Err() == nil {
					t.Errorf("a client of the bare servers: %v", err)
				}
			}
		})
	}
	for i := range writers {
		nc := c.Conn(i)
		own, err := kv.Open(ctx, nc, kv.Options{Cluster: "default", Replicas: 3})
		_, noChanges := nc.Subscribe("regent.default.kv.>", func(*nats.Msg) {})
		_, noBeats := nc.Subscribe("regent.default.hb.*", func(*nats.Msg) {})
		rig.Check(t, err, noChanges, noBeats)
		time.Sleep(lease.Renew / time.Duration(writers)) // nodes don't renew at the same instant
		repeat(lease.Renew, func() error { _, err := own.Probe(ctx); return err })
		repeat(lease.Heartbeat, func() error { return nc.Publish(fmt.Sprint("regent.default.hb.", i), make([]byte, 150)) })
	}
	return []int{c.PID(0), c.PID(1), c.PID(2)}, func() {
		cancel()
		writing.Wait()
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
	time.Sleep(period)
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
