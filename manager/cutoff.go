package manager

import (
	"context"
	"log/slog"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// serverWatch connects the node to another server if its own server answers, but can't reach the records. On such
// a server, a node sees no changes of the records. It can renew its lease through another server, but can't get a new one.
type serverWatch struct {
	self    node.Name
	conn    *connections
	own     *seat
	agent   *agent.Agent
	records *kv.Store // only for reads; it works before the node has opened the bucket
	lease   policy.Lease
	log     *slog.Logger
}

func (w *serverWatch) run(ctx context.Context) {
	for bus.SleepToBeat(ctx, w.lease.Heartbeat) {
		if !w.hasDoubts() {
			continue
		}
		pause := time.Second
		if to := w.betterServer(ctx); to != "" {
			w.moveTo(ctx, to)
			pause = w.lease.TTL
		}
		bus.Sleep(ctx, pause)
	}
}

// hasDoubts returns false for a connection inside this process: that one stays where it is.
func (w *serverWatch) hasDoubts() bool {
	if w.conn.access.InProcess != nil && w.own.server.Load() != nil {
		return false
	}
	fence := w.agent.FenceByStore()
	return w.agent.Status().DoubtsServer || fence > 0 && w.lease.RenewalOverdue(fence.Sub(clock{}.Now()))
}

// betterServer returns the URL of a server that reads quickly while the node's own server reads nothing, or "". It
// asks both servers twice. Otherwise the end of an election, or a store that is slow everywhere, could move hundreds of nodes.
func (w *serverWatch) betterServer(ctx context.Context) string {
	if !w.isCutOff(ctx) || !w.canRead(ctx, true, w.lease.Request) || !w.isCutOff(ctx) {
		return ""
	}
	if other := w.conn.Alternate(); w.canRead(ctx, true, w.lease.Request/2) && other == w.conn.Alternate() {
		return other.ConnectedUrl()
	}
	return ""
}

// isCutOff reports whether the node's server answers a ping, but no read. A slow link delays both.
func (w *serverWatch) isCutOff(ctx context.Context) bool {
	ping, cancel := context.WithTimeout(ctx, w.lease.Request/2)
	defer cancel()
	return w.conn.NATS().FlushWithContext(ping) == nil && !w.canRead(ctx, false, w.lease.Request)
}

// canRead tries to read a record, until the limit has passed.
func (w *serverWatch) canRead(ctx context.Context, viaOtherServer bool, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		if _, err := w.records.ReadVia(ctx, policy.NodeKey(w.self), viaOtherServer); err == nil {
			return true
		}
		if !bus.Sleep(ctx, w.lease.Request/4) {
			return false
		}
	}
}

// moveTo moves all connections of the node to another server.
func (w *serverWatch) moveTo(ctx context.Context, to string) {
	w.log.Warn("the NATS server of this node can't reach the records: the node connects to another server", "server", w.conn.NATS().ConnectedServerName())
	limited, cancel := context.WithTimeout(ctx, w.lease.TTL)
	defer cancel()
	for _, conn := range append([]*bus.Conn{w.conn.Conn}, w.conn.extra...) {
		if w.conn.access.InProcess != nil { // the connections of a former voter are dialed by its seat
			w.own.wanted.Store(&to)
		}
		if err := conn.MoveTo(limited, to); err != nil && ctx.Err() == nil {
			w.log.Warn("could not connect to another server", "err", err)
		}
	}
}
