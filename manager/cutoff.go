package manager

import (
	"context"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// serverWatch connects the node to another server if policy/voters/server.go says so.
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
		inProcess := w.conn.access.InProcess != nil && w.own.server.Load() != nil
		if !voters.DoubtsServer(inProcess, w.agent.Status(), w.lease, w.agent.FenceByStore(), clock{}.Now()) {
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

// betterServer returns the URL of a server that reads quickly while the node's own server reads nothing, or "".
func (w *serverWatch) betterServer(ctx context.Context) string {
	var other *nats.Conn
	for _, p := range voters.MoveProbes(w.lease) {
		if p.Other {
			other = w.conn.Alternate()
		}
		if w.answers(ctx, p) != p.Answers {
			return ""
		}
	}
	if other != w.conn.Alternate() {
		return ""
	}
	return other.ConnectedUrl()
}

// answers pings a server, or tries to read a record until the probe's time has passed.
func (w *serverWatch) answers(ctx context.Context, p voters.Probe) bool {
	ctx, cancel := context.WithTimeout(ctx, p.Within)
	defer cancel()
	if !p.Read {
		return w.conn.NATS().FlushWithContext(ctx) == nil
	}
	for {
		if _, err := w.records.ReadVia(ctx, policy.NodeKey(w.self), p.Other); err == nil {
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
