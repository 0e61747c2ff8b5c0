//go:build linux

package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	protocol "github.com/regent/regent/policy/machine"
	nodename "github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/wait"
)

// Three hundred whole nodes don't fit on two cores. So the voters are real, and each client sends and
// receives the messages of an idle node, but decides nothing.
func TestManyNodes(t *testing.T) {
	measures(t)
	c := newLab(t, "cmd/regent", "tests/bench/stamp").regent(processApp)
	c.calm(false)
	tab := &table{name: "nodes", head: []string{
		"clients", "messages a second that the voters send", "MB a second", "CPU of the three voters together, % of a core", "slowest renewal of a client, ms",
	}}
	system, err := bus.Dial(t.Context(), c.login(cred.System, 0), bus.Options{Name: "bench"})
	if err != nil {
		t.Fatal(err)
	}
	defer system.Close()
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	var slowest atomic.Int64
	pids, started := pidsOf(c.nodes), 0
	for _, count := range []int{0, 30, 100, 200, 300} {
		for ; started < count; started++ {
			client := c.idleClient(started)
			clients.Go(func() { client.run(ctx, &slowest) })
		}
		time.Sleep(quietAfter)
		slowest.Store(0)
		before, cpu := sent(t, system.NATS()), cpuTime(t, pids)
		time.Sleep(idle)
		after, used := sent(t, system.NATS()), cpuTime(t, pids)-cpu
		perSecond := func(format string, n float64) string { return fmt.Sprintf(format, n/idle.Seconds()) }
		tab.add(t, fmt.Sprint(count), perSecond("%.0f", float64(after.Msgs-before.Msgs)), perSecond("%.1f", float64(after.Bytes-before.Bytes)/1e6),
			perSecond("%.0f", 100*used.Seconds()), fmt.Sprint(time.Duration(slowest.Load()).Milliseconds()))
	}
	d, err := c.statusOf(c.nodes[0])
	up := 0
	for _, n := range d.Nodes {
		if n.State.Alive() {
			up++
		}
	}
	if err != nil || up != started+3 || len(c.stamps.all()) != 1 {
		t.Errorf("%d of %d nodes are up, and the app has started %d times: %v", up, started+3, len(c.stamps.all()), err)
	}
	tab.write(t)
}

// sent returns what the three servers have sent so far, to clients and to one another.
func sent(t *testing.T, nc *nats.Conn) (sum server.DataStats) {
	inbox := nc.NewInbox()
	answers, err := nc.SubscribeSync(inbox)
	if err != nil || nc.PublishRequest("$SYS.REQ.SERVER.PING", inbox, nil) != nil {
		t.Fatal("can't ask the servers")
	}
	for range 3 {
		var s server.ServerStatsMsg
		if msg, err := answers.NextMsg(wait.Patience); err != nil || json.Unmarshal(msg.Data, &s) != nil {
			t.Fatalf("a server does not answer: %v", err)
		}
		sum.Msgs, sum.Bytes = sum.Msgs+s.Stats.Sent.Msgs, sum.Bytes+s.Stats.Sent.Bytes
	}
	return sum
}

type idleClient struct {
	t     *testing.T
	conn  *bus.Conn
	store *kv.Store
	name  nodename.Name
}

func (c *cluster) idleClient(i int) *idleClient {
	name := nodename.Name(fmt.Sprintf("client%d@lab", i))
	conn, err := bus.Dial(c.t.Context(), c.login(cred.Cluster, i), bus.Options{Name: string(name)})
	if err != nil {
		c.t.Fatal(err)
	}
	store, err := kv.Bind(c.t.Context(), conn.NATS(), kv.Options{Cluster: "default"})
	voter := nodename.Token(conn.NATS().ConnectedServerName())
	if err == nil {
		_, err = conn.NATS().Subscribe("regent.default.digest."+voter, func(*nats.Msg) {})
	}
	if err == nil {
		_, err = conn.NATS().Request("regent.default.node."+voter+".digest", nil, wait.Patience)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return &idleClient{c.t, conn, store, name}
}

func (c *idleClient) run(ctx context.Context, slowest *atomic.Int64) {
	defer c.conn.Close()
	lease, id := policy.NewLease(policy.EmbeddedTTL, policy.EmbeddedKVOutage), fmt.Sprintf("%036s", c.name.Base())
	var heartbeats sync.WaitGroup
	defer heartbeats.Wait()
	heartbeats.Go(func() {
		out := bus.New(c.conn, "default", c.name, policy.Nonce(id))
		b := protocol.Heartbeat{Node: c.name, Process: policy.Nonce(id), Session: policy.Session(id), Phase: protocol.PhaseUp, Capability: protocol.Numbered, Edition: 1, Full: true}
		for ; ctx.Err() == nil; bus.Sleep(ctx, lease.Heartbeat) {
			b.N, b.Seq = b.N+1, b.Seq+150
			_ = out.PublishHeartbeat(b)
			b.Full = false
		}
	})
	rec := policy.SessionRecord{Node: c.name, Session: policy.Session(id), Process: policy.Nonce(id), State: policy.SessionLive, TTL: policy.Duration(lease.TTL)}
	var rev policy.Revision
	for begin := (time.Time{}); ctx.Err() == nil; bus.Sleep(ctx, lease.Renew-time.Since(begin)) {
		rec.Seq, begin = rec.Seq+1, time.Now()
		w := policy.Write{Record: policy.Record{Key: policy.NodeKey(c.name), Node: &rec}, Expect: rev, ID: fmt.Sprint(id, rec.Seq)}
		next, outcome, err := c.store.CAS(ctx, w)
		if rev = next; outcome != policy.OutcomeOK && ctx.Err() == nil {
			c.t.Errorf("%s has lost its lease: %v, %v", c.name, outcome, err)
			return
		}
		slowest.Store(max(slowest.Load(), int64(time.Since(begin))))
	}
}
