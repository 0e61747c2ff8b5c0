//go:build linux

package integration

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// The node must find its voter, read the records and claim the app, although each answer takes longer than the usual timeout.
func TestDistantNodeBootsAndRunsAnApp(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	const config = "servers: [node1@lxw]\ndistributed: [{app: myapp, nodes: [node2@lxw]}]" + sleeper
	voter := m.Configure("near.yaml", config, "node1@lxw")["node1@lxw"]
	far := port.Far(t, voter, 420*time.Millisecond)
	m.Write("far.yaml", strings.Replace(m.Read("near.yaml"), voter, far, 1))
	m.Begin("node", "--sname", "node1@lxw", "--config", "near.yaml", "--data", "data1", "--new-cluster")
	m.Begin("node", "--sname", "node2@lxw", "--config", "far.yaml", "--data", "data2", "--start", "myapp")
	m.Until("the app runs", voter, runsWhere("node2@lxw", ""))
	if r := m.Run("events", "--server", far); r.Code != 0 || !strings.Contains(r.Out, "node_up") {
		t.Errorf("the history from far away: %+v", r)
	}
}

// Reading this history takes longer than a command waits for a store that does not answer.
func TestLongHistoryIsReadFromFarAway(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	voter := m.Configure("c.yaml", "servers: [node1@lxw]\ndistributed: [{app: myapp, nodes: [node1@lxw]}]"+sleeper, "node1@lxw")["node1@lxw"]
	m.Begin("node", "--sname", "node1@lxw", "--config", "c.yaml", "--data", "data", "--new-cluster", "--start", "myapp")
	m.Until("the app runs", voter, runsWhere("node1@lxw", ""))
	m.awaitEvent(voter, "app_started", "myapp")
	store, err := kv.Bind(t.Context(), m.Connect(voter), kv.Options{Cluster: "default"})
	rig.Check(t, err)
	history, err := kv.OpenHistory(t.Context(), store)
	rig.Check(t, err)
	const batches, size = 12, 500
	for range batches {
		exit := audit.Event{Time: time.Now(), Type: audit.AppExited, App: "myapp", Node: "node1@lxw"}
		rig.Check(t, history.AppendAll(t.Context(), slices.Repeat([]audit.Event{exit}, size)...))
	}
	far := port.Far(t, voter, 350*time.Millisecond)
	r := m.Run("events", "--server", far)
	if r.Code != 0 || strings.Count(r.Out, "app_exited") != batches*size || !strings.Contains(r.ErrOut, "waiting for the history") {
		t.Errorf("exit code %d, %d lines: %s", r.Code, strings.Count(r.Out, "\n"), r.ErrOut)
	}
	if r := m.Run("events", "--app", "myapp", "--server", far, "--timeout", "25s"); r.Code != 5 || !strings.Contains(r.ErrOut, "the link slow. Raise --timeout") {
		t.Errorf("with a timeout: %+v", r)
	}
	if r := m.whyWithHistory("myapp", "--server", voter); r.Code != 0 || !strings.Contains(r.Out, "the last move, at") {
		t.Errorf("why has lost the move among the later events: %+v", r)
	}
}

// The records and the history each fill the link for longer than the lease. The node must renew in between.
func TestBurstsOnASlowLinkCostNoLease(t *testing.T) {
	if !*long {
		t.Skip("SKIPPED: takes three minutes, and a stall of the machine would cost a lease, too: make long")
	}
	t.Parallel()
	for _, roundTrip := range []time.Duration{420 * time.Millisecond, 10 * time.Millisecond} {
		t.Run(roundTrip.String(), func(t *testing.T) {
			t.Parallel()
			const rate, keys, batches, size = 250_000, 700, 8, 500
			m := newHost(t)
			const config = rig.ShortLease + "servers: [node1@lxw]\ndistributed: [{app: myapp, nodes: [node2@lxw]}]" + sleeper
			voter := m.Configure("near.yaml", config, "node1@lxw")["node1@lxw"]
			far := port.Narrow(t, voter, roundTrip, rate)
			m.Write("far.yaml", strings.Replace(m.Read("near.yaml"), voter, far, 1))
			m.Begin("node", "--sname", "node1@lxw", "--config", "near.yaml", "--data", "data1", "--new-cluster")
			m.awaitEvent(voter, "node_up", "node1@lxw")
			nc := m.Connect(voter)
			store, err := kv.Bind(t.Context(), nc, kv.Options{Cluster: "default", Attempt: kv.SlowLink})
			rig.Check(t, err)
			for i := range keys {
				_, _, err := store.CASKey(t.Context(), fmt.Sprint("filler.", i), make([]byte, 4000), 0, "")
				rig.Check(t, err)
			}
			for range batches {
				exit := audit.Event{Time: time.Now(), Type: audit.AppExited, App: "chatty", Node: "node1@lxw", Detail: strings.Repeat("x", 500)}
				rig.Check(t, kv.BindHistory(store).AppendAll(t.Context(), slices.Repeat([]audit.Event{exit}, size)...))
			}
			m.Begin("node", "--sname", "node2@lxw", "--config", "far.yaml", "--data", "data2", "--start", "myapp")
			before := m.Until("the app runs", voter, runsWhere("node2@lxw", "")).Apps[0]

			// A node reloads the records when one of them has vanished.
			var acks atomic.Int64
			_, err = nc.Subscribe("$JS.ACK.>", func(*nats.Msg) { acks.Add(1) })
			rig.Check(t, err)
			_, err = nc.Request("$JS.API.STREAM.PURGE."+store.Stream(), []byte(`{"filter":"$KV.`+store.Bucket()+`.filler.0"}`), wait.Patience)
			rig.Check(t, err)
			const acksEach = keys / 16
			wait.For(t, "the far node reloads, like the near one", func() bool { return acks.Load() > acksEach+1 })
			for _, flags := range [][]string{nil, {"--app", "chatty"}} {
				if r := m.Run(append([]string{"events", "--server", far}, flags...)...); r.Code != 0 || strings.Count(r.Out, "chatty") != batches*size {
					t.Errorf("%v: exit code %d, %d lines: %s", flags, r.Code, strings.Count(r.Out, "\n"), r.ErrOut)
				}
			}
			wait.For(t, "both nodes have all records", func() bool { return acks.Load() >= 2*acksEach })
			after := m.Until("the app runs", voter, runsWhere("node2@lxw", "")).Apps[0]
			if events := m.Must("events", "--node", "node2@lxw", "--server", voter); after.Epoch != before.Epoch || strings.Count(events, "app_started") != 1 || strings.Contains(events, "fenced") {
				t.Errorf("the app has not kept running:\n%s", events)
			}
		})
	}
}
