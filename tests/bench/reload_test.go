//go:build linux

package bench

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

// After the voters were without a quorum, all nodes read all records at the same time.
func TestAllNodesLoadAtOnce(t *testing.T) {
	measures(t)
	c := newLab(t, "cmd/regent", "tests/bench/stamp").regent(processApp)
	c.calm(false)
	tab := &table{name: "reload", head: []string{"clients", "until all have the records, ms", "CPU of the three voters together, ms"}}
	var clients []*idleClient
	for _, count := range []int{10, 30, 100} {
		for len(clients) < count {
			client := c.idleClient(len(clients))
			defer client.conn.Close()
			client.leaveRecord()
			clients = append(clients, client)
		}
		var took, used series
		for range 3 {
			time.Sleep(quietAfter)
			cpu := cpuTime(t, pidsOf(c.nodes))
			took = append(took, millis(loadAtOnce(t, clients)))
			used = append(used, millis(cpuTime(t, pidsOf(c.nodes))-cpu))
		}
		tab.add(t, fmt.Sprint(count), took.String(), fmt.Sprintf("%.0f", used.median()))
	}
	if starts := len(c.stamps.all()); starts != 1 {
		t.Errorf("the app has started %d times", starts)
	}
	tab.write(t)
}

// leaveRecord writes the record of a session that needs no renewals.
func (c *idleClient) leaveRecord() {
	id := fmt.Sprintf("%036s", c.name.Base())
	rec := policy.SessionRecord{Node: c.name, Session: policy.Session(id), Process: policy.Nonce(id), State: policy.SessionClosed, TTL: policy.Duration(policy.EmbeddedTTL), Seq: 1}
	if _, outcome, err := c.store.CAS(c.t.Context(), policy.Write{Record: policy.Record{Key: policy.NodeKey(c.name), Node: &rec}, ID: id}); outcome != policy.OutcomeOK {
		c.t.Fatalf("%s can't write its record: %v, %v", c.name, outcome, err)
	}
}

// loadAtOnce returns the time until all clients have current records at the same moment.
func loadAtOnce(t *testing.T, clients []*idleClient) time.Duration {
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	defer stop()
	var watchers sync.WaitGroup
	var current atomic.Int64
	begin := time.Now()
	for _, client := range clients {
		watchers.Go(func() {
			has := false
			_ = client.store.Watch(ctx, func(v policy.View) {
				if v.Snapshot {
					if has = true; current.Add(1) == int64(len(clients)) {
						stop()
					}
				} else if v.Lost != "" && has {
					has = false
					current.Add(-1)
				}
			})
		})
	}
	if watchers.Wait(); ctx.Err() == context.DeadlineExceeded {
		t.Fatalf("only %d of %d clients have the records", current.Load(), len(clients))
	}
	return time.Since(begin)
}
