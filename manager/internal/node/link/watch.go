package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// Watch has the loops that watch a node's way to the records. policy/voters decides what they change.
type Watch struct {
	Conn    *Connections
	Store   *Store
	Records *kv.Store // only for reads; it works before the node has opened the bucket
	Roster  *roster.Roster
	Agent   *agent.Agent
	Clock   agent.Clock
	Lease   policy.Lease
	Log     *slog.Logger

	handovers voters.Handovers
}

// Server connects the node to another server whenever that helps, until ctx ends.
func (w *Watch) Server(ctx context.Context) {
	for bus.SleepToBeat(ctx, w.Lease.Heartbeat) {
		inProcess := w.Conn.Access.InProcess != nil && w.Roster.Server() != nil
		if !voters.DoubtsServer(inProcess, w.Agent.Status(), w.Lease, w.Agent.FenceByStore(), w.Clock.Now()) {
			continue
		}
		pause := time.Second
		if to := w.betterServer(ctx); to != "" {
			w.moveTo(ctx, to)
			pause = w.Lease.TTL
		}
		bus.Sleep(ctx, pause)
	}
}

// betterServer returns the URL of a server that reads quickly while the node's own server reads nothing, or "".
func (w *Watch) betterServer(ctx context.Context) string {
	var other *nats.Conn
	for _, p := range voters.MoveProbes(w.Lease) {
		if p.Other {
			other = w.Conn.Alternate()
		}
		if w.answers(ctx, p) != p.Answers {
			return ""
		}
	}
	if other != w.Conn.Alternate() {
		return ""
	}
	return other.ConnectedUrl()
}

// answers pings a server, or tries to read a record until the probe's time has passed.
func (w *Watch) answers(ctx context.Context, p voters.Probe) bool {
	ctx, cancel := context.WithTimeout(ctx, p.Within)
	defer cancel()
	if !p.Read {
		return w.Conn.NATS().FlushWithContext(ctx) == nil
	}
	for {
		if _, err := w.Records.ReadVia(ctx, policy.NodeKey(w.Roster.Self), p.Other); err == nil {
			return true
		}
		if !bus.Sleep(ctx, w.Lease.Request/4) {
			return false
		}
	}
}

// moveTo moves all connections of the node to another server.
func (w *Watch) moveTo(ctx context.Context, to string) {
	w.Log.Warn("the NATS server of this node can't reach the records: the node connects to another server", "server", w.Conn.NATS().ConnectedServerName())
	bad := w.Conn.NATS().ConnectedServerId()
	for _, conn := range append([]*bus.Conn{w.Conn.Conn}, w.Conn.extra...) {
		w.leave(ctx, conn, bad, to)
	}
}

// leave reconnects until conn is no longer at the server with the ID bad. A load balancer may choose that server again.
func (w *Watch) leave(ctx context.Context, conn *bus.Conn, bad, to string) {
	limited, cancel := context.WithTimeout(ctx, w.Lease.TTL)
	defer cancel()
	for range voters.MoveTries {
		if d, ok := w.Conn.Access.InProcess.(*dialer); ok { // the connections of a former voter
			d.wanted.Store(&to)
		}
		err := conn.MoveTo(limited, to)
		if err != nil && ctx.Err() == nil {
			w.Log.Warn("could not connect to another server", "err", err)
		}
		if err != nil || conn.NATS().ConnectedServerId() != bad {
			return
		}
	}
}

// Extras moves an extra connection that is alone on a bad server, until ctx ends. No renewal would show that fault,
// but the node would answer no command.
func (w *Watch) Extras(ctx context.Context) {
	for bus.SleepToBeat(ctx, voters.ExtraCheck) {
		for _, conn := range w.Conn.extra {
			if bad := conn.NATS().ConnectedServerId(); w.isStranded(ctx, conn) {
				w.Log.Warn("the NATS server for commands can't reach this node's other server: the node leaves it", "server", conn.NATS().ConnectedServerName())
				w.leave(ctx, conn, bad, w.Conn.NATS().ConnectedUrl())
			}
		}
	}
}

func (w *Watch) isStranded(ctx context.Context, extra *bus.Conn) bool {
	if id := extra.NATS().ConnectedServerId(); id == "" || id == w.Conn.NATS().ConnectedServerId() {
		return false
	}
	for _, p := range voters.ExtraProbes(w.Lease) {
		answers := false
		if p.Read {
			answers = w.answers(ctx, p)
		} else {
			limited, cancel := context.WithTimeout(ctx, p.Within)
			_, err := extra.NATS().RequestWithContext(limited, bus.Cluster(w.Conn.cluster).Ping(w.Roster.Self), nil)
			cancel()
			answers = err == nil
		}
		if answers != p.Answers {
			return false
		}
	}
	return true
}

const (
	leaderEvery = 2 * time.Second // interval between checks of the leader
	leaderPause = 8 * time.Second // extra pause after a change, so that two nodes don't pass the leadership back and forth
)

// Leader calls checkLeader regularly until ctx ends. It is not needed on an external NATS.
func (w *Watch) Leader(ctx context.Context) {
	for bus.SleepToBeat(ctx, leaderEvery) {
		if w.checkLeader(ctx) {
			w.handovers.Add(w.Clock.Now())
			agent.Sleep(ctx, leaderPause)
		}
	}
}

// checkLeader does what voters.Roster.ChangeLeader says. It returns true if it has changed something.
func (w *Watch) checkLeader(ctx context.Context) bool {
	b, err := w.Store.Bucket()
	if err != nil {
		return false
	}
	l := voters.Leadership{Arbiter: w.Roster.Config.Arbiter, Handovers: w.handovers, Status: w.Agent.Status(), Singletons: b.WatchedSingletons(), Fence: w.Agent.FenceByStore()}
	if !w.Roster.Get().MayChangeLeader(l, w.Lease, w.Clock.Now()) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, AskStoreMax)
	defer cancel()
	q, err := b.Quorum(ctx)
	if err != nil || !q.OK {
		return false
	}
	l.Leader, l.Led, l.Status, l.Fence = node.Name(q.Leader), q.Led, w.Agent.Status(), w.Agent.FenceByStore()
	for _, p := range q.Peers {
		l.Followers = append(l.Followers, voters.Follower{Node: node.Name(p.Name), Current: p.Current, Offline: p.Offline})
	}
	change, to := w.Roster.Get().ChangeLeader(l, w.Lease, w.Clock.Now())
	if change == voters.LeaderStuck {
		w.Log.Warn("the leader of the records does not answer: another voter takes its place", "leader", q.Leader)
	} else if change == voters.KeepLeader || !w.Store.HasCompleteCopy(ctx, to) {
		return false
	}
	err = b.StepDown(ctx, string(to))
	w.Log.Debug("asked the leader of the records to step down", "from", q.Leader, "to", to, "err", err)
	return err == nil
}

// probeAgain is the pause after all voters have accepted the node. The handshakes of many waiting nodes would slow the voters down.
const probeAgain = 10 * time.Second

// ProbeVoters finds out why the node gets no session. It returns an error if the other voters refuse
// this node's cookie, or if the configuration gives a voter the port of another node. Otherwise it returns nil when
// the node has a session.
func (w *Watch) ProbeVoters(ctx context.Context) error {
	var refusedSince time.Time
	var warned sync.Map // the keys are names of voters
	for pause := time.Second; agent.Sleep(ctx, pause) && w.Agent.Status().Session == ""; {
		var accepted, refused, failed atomic.Bool
		var wrongName atomic.Pointer[error]
		round, cancel := context.WithTimeout(ctx, 3*time.Second)
		async.Each(w.Roster.Peers(w.Roster.Get()), func(_ int, v embedded.Peer) {
			if v.Name == string(w.Agent.Status().Node) {
				return
			}
			switch name, err := embedded.ProbePeer(round, w.Roster.Keys.Get(), v.ClusterAddr); {
			case name == v.Name:
				accepted.Store(true)
			case errors.Is(err, embedded.ErrOtherCookie):
				refused.Store(true)
				w.Agent.Post(machine.RefusedBy{Node: node.Name(v.Name)})
			case err == nil && w.mixup(v, name).MayPass():
				failed.Store(true)
				if _, before := warned.Swap(v.Name, nil); !before {
					w.Log.Warn("another node has the address of a voter: this node keeps trying", "voter", v.Name, "address", v.ClusterAddr, "found", name,
						"hint", "that is normal for a moment after a container was replaced. If it lasts, correct DNS, or the keys hosts and addresses")
				}
			case err == nil:
				wrongName.Store(new(fmt.Errorf("the node at %s is %s, but %w to %s", v.ClusterAddr, name, ErrWrongPort, v.Name)))
				cancel()
			default:
				failed.Store(true)
			}
		})
		cancel()
		if pause = time.Second; accepted.Load() && !refused.Load() && !failed.Load() {
			pause = probeAgain
		}
		switch {
		case wrongName.Load() != nil:
			return *wrongName.Load()
		case accepted.Load() || !refused.Load():
			refusedSince = time.Time{}
		case refusedSince.IsZero():
			refusedSince = time.Now()
		case time.Since(refusedSince) >= refusedFor:
			return ErrAllRefuse
		}
	}
	return nil
}

func (w *Watch) mixup(dialed embedded.Peer, reached string) voters.Mixup {
	now := w.Roster.Get()
	m := voters.Mixup{Founded: now.Fixed()}
	m.Dialed, _, _ = net.SplitHostPort(dialed.ClusterAddr) // the roster has only valid addresses
	for _, v := range w.Roster.Peers(now) {
		if v.Name == reached {
			m.Reached, _, _ = net.SplitHostPort(v.ClusterAddr)
		}
	}
	return m
}
