package manager

import (
	"context"
	"log/slog"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/policy"
)

// serverWatch connects the node to another server if its own server answers, but can't reach the records. On such
// a server, a node sees no changes of the records. It can renew its lease through another server, but can't get a new one.
type serverWatch struct {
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
		// Ask the own server twice: an election may have ended just before the other server was asked.
		if w.isCutOff(ctx) && w.canRead(ctx, true) && w.isCutOff(ctx) {
			w.leave(ctx)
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
	fence := w.agent.Fence()
	return w.agent.Status().DoubtsServer || fence > 0 && w.lease.RenewalOverdue(fence.Sub(clock{}.Now()))
}

// isCutOff reports whether the node's server answers a ping, but no read. A slow link delays both.
func (w *serverWatch) isCutOff(ctx context.Context) bool {
	ping, cancel := context.WithTimeout(ctx, w.lease.Request/2)
	defer cancel()
	return w.conn.NATS().FlushWithContext(ping) == nil && !w.canRead(ctx, false)
}

// canRead tries to read a record, for as long as one request may take.
func (w *serverWatch) canRead(ctx context.Context, viaOtherServer bool) bool {
	ctx, cancel := context.WithTimeout(ctx, w.lease.Request)
	defer cancel()
	for {
		if _, err := w.records.ReadVia(ctx, policy.NodeKey(w.agent.Status().Node), viaOtherServer); err == nil {
			return true
		}
		if !bus.Sleep(ctx, w.lease.Request/4) {
			return false
		}
	}
}

// leave moves all connections to the server that has answered.
func (w *serverWatch) leave(ctx context.Context) {
	to := w.conn.Alternate().ConnectedUrl()
	if to == "" || ctx.Err() != nil {
		return
	}
	w.log.Warn("the NATS server of this node can't reach the records: the node connects to another server", "server", w.conn.NATS().ConnectedServerName())
	limited, cancel := context.WithTimeout(ctx, w.lease.TTL)
	defer cancel()
	for _, conn := range append([]*bus.Conn{w.conn.Conn}, w.conn.extra...) {
		if err := conn.MoveTo(limited, to); err != nil && ctx.Err() == nil {
			w.log.Warn("could not connect to another server", "err", err)
		}
	}
}
