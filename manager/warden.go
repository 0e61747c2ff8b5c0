package manager

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/wardenconn"
	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/manager/run/warden"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/proof"
)

// Main must be the first call in main of every program that runs a node, because a node starts
// copies of the program. One copy becomes the command of an app, and dies with the node. Another
// copy is the warden: it kills the apps of a node that was killed, and proves that they are gone.
// Without Main, a program can only run apps in Go, and has no warden.
func Main() {
	osproc.Main()
	warden.Main(newCertifier)
}

// WardenMode says whether a node needs its warden.
type WardenMode string

// Warden modes.
const (
	WardenAuto    WardenMode = "auto"    // start a warden; if none answers within one renewal period, start apps anyway
	WardenOff     WardenMode = "off"     // start no warden; the kernel still kills a node that hangs
	WardenRequire WardenMode = "require" // apps don't start without a warden
)

// groupsDir, below the data directory, has one file for each run of the node. It lists the process
// groups of that run.
const groupsDir = "groups"

// guard makes sure that the apps end if this node is killed or hangs.
// run/samehost/node_killed_linux.go says how.
type guard struct {
	samehost.Prover

	id     policy.Nonce
	lease  policy.Lease
	groups *samehost.Groups
	warden *warden.Client      // nil: no warden
	timer  *samehost.KillTimer // nil: no kernel timer
}

// startGuard creates the groups file and the kernel timer, and starts the warden. The login says how the
// warden connects to the cluster.
func startGuard(opts *Options, dataDir string, id policy.Nonce, lease policy.Lease, login json.RawMessage, log *slog.Logger) (*guard, error) {
	groups, err := samehost.CreateGroups(filepath.Join(dataDir, groupsDir), id)
	if err != nil {
		return nil, err
	}
	g := &guard{Prover: samehost.Prover{Patience: lease.Renew, Log: log}, id: id, lease: lease, groups: groups}
	var cleanupsOf string
	if lease.Cleanup > 0 {
		cleanupsOf = groups.Path()
		if err := cmp.Or(groups.EnableCleanups(), syncDir(dataDir)); err != nil {
			g.close()
			return nil, fmt.Errorf("create the directory for cleanups: %w", err)
		}
	}
	if opts.Shared {
		return g, nil
	}
	if g.timer, err = samehost.NewKillTimer(); err != nil {
		log.Info("there is no kernel timer on this system: nothing kills a node that hangs", "cause", err)
	}
	if opts.Warden == WardenOff {
		return g, nil
	}
	g.warden, err = warden.Start(warden.Options{
		Node:   warden.Node{NodeRun: proof.NodeRun{Node: node.Name(opts.Name), Process: id, TTL: lease.TTL}, Cluster: opts.Cluster, Credentials: login, CleanupsOf: cleanupsOf, Watchdog: opts.Config.Watchdog},
		Groups: groups, Renew: lease.Renew, Late: lease.Late, Log: log,
		Required: opts.Warden == WardenRequire || opts.Config.Watchdog != "",
	})
	if err != nil {
		g.close()
		return nil, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	return g, nil
}

// Arm tells the kernel and the warden when to kill this process if it hangs.
func (g *guard) Arm(at machine.Instant) {
	if err := g.timer.Arm(time.Duration(at)); err != nil {
		g.Log.Warn("can't set the kernel timer that kills this process if it hangs", "err", err)
	}
	g.warden.Arm(time.Duration(at))
}

// close ends the warden. All apps must have ended.
func (g *guard) close() {
	g.timer.Close()
	g.warden.Close()
	samehost.RemoveCgroups(g.id)
	_ = g.groups.Close()
}

// recorder returns where commands must record their process groups.
func (g *guard) recorder() osproc.Groups {
	if g.warden != nil {
		return g.warden
	}
	return g.groups
}

// certifier runs in the warden. It writes the node's proof of death to the store.
type certifier struct {
	watched warden.Node
	access  cred.Access
	log     *slog.Logger
	conn    *wardenconn.Conn

	readAhead atomic.Pointer[policy.Record] // the node's record as Prepare has read it; may be outdated
	written   *policy.SessionRecord         // the record with the proof, once it is in the store
}

const (
	wardenRetry = 500 * time.Millisecond // pause between attempts to connect or to write to the history

	// The first attempt to write the proof is short: if the node has led the store, nobody answers it.
	certifyMin, certifyMax = 50 * time.Millisecond, 400 * time.Millisecond
)

func newCertifier(watched warden.Node, log *slog.Logger) (warden.Certifier, error) {
	access, err := cred.Import(watched.Credentials, watched.Cluster)
	if err != nil {
		return nil, fmt.Errorf("read the node's credentials: %w", err)
	}
	c := dialCertifier(context.Background(), watched, access, log)
	go c.avoidOwnServer()
	return c, nil
}

func dialCertifier(ctx context.Context, watched warden.Node, access cred.Access, log *slog.Logger) *certifier {
	// The limit grows with the lease, because a node with a long lease may be far from the store.
	name, longest := string(watched.Node), max(certifyMax, policy.NewLease(watched.TTL, 0).Request)
	return &certifier{watched: watched, access: access, log: log, conn: wardenconn.Dial(ctx, wardenconn.Options{
		Access: access, Bus: bus.Options{Name: name + " warden", RedialPause: policy.FailoverHeadStart},
		Store: kv.Options{Cluster: watched.Cluster, Node: name, APIPrefix: access.JetStream, AttemptMax: longest},
		Log:   log, Pause: wardenRetry, First: certifyMin, Longest: longest,
	})}
}

// avoidOwnServer keeps the connection at another voter, if one is up. The node's own server dies with the node, and
// a failover would then wait for a new connection.
func (c *certifier) avoidOwnServer() {
	<-c.conn.Connected
	nc := c.conn.NATS()
	for connected := nc.StatusChanged(nats.CONNECTED); ; <-connected {
		for pause := wardenRetry; len(c.access.URLs()) > 1 && nc.ConnectedServerName() == string(c.watched.Node); pause = min(2*pause, time.Minute) {
			if time.Sleep(pause); nc.ConnectedServerName() == string(c.watched.Node) {
				_ = c.conn.Redial(context.Background()) // fails only after Certify has closed the connection
			}
		}
	}
}

// Renew implements warden.Certifier.
func (c *certifier) Renew(credentials json.RawMessage) error {
	access, err := cred.Import(credentials, c.watched.Cluster)
	if err != nil || access.Cookie() == nil || c.access.Cookie() == nil {
		return err
	}
	c.access.Cookie().Set(access.Cookie().Get())
	select {
	case <-c.conn.Connected:
		return c.conn.NATS().ForceReconnect()
	default: // the connection is being made, and will use the new keys
		return nil
	}
}

// Prepare implements warden.Certifier.
func (c *certifier) Prepare() {
	select {
	case <-c.conn.Connected:
		ctx, cancel := context.WithTimeout(context.Background(), certifyMax)
		defer cancel()
		if record, err := c.conn.Store.Read(ctx, policy.NodeKey(c.watched.Node)); err == nil {
			c.readAhead.Store(&record)
		}
	default:
	}
}

// Certify implements warden.Certifier.
func (c *certifier) Certify(ctx context.Context) error {
	select {
	case <-c.conn.Connected:
	case <-ctx.Done():
		return fmt.Errorf("no connection: %w", context.Cause(ctx))
	}
	defer c.conn.Close()
	if record := c.readAhead.Load(); record != nil {
		readAhead := func(context.Context, policy.Key) (policy.Record, error) { return *record, nil }
		_ = c.conn.Attempt(ctx, func(ctx context.Context) error { return c.markDead(ctx, readAhead) })
	}
	if c.written == nil && c.conn.Prove(ctx, func(ctx context.Context) error { return c.markDead(ctx, c.conn.Store.Read) }) != nil {
		return context.Cause(ctx)
	}
	if c.written != nil { // the nodes report the death too, but perhaps no other node runs
		time.Sleep(policy.FailoverHeadStart)
		c.conn.Report(ctx, c.written.Node, c.written.Death)
	}
	return nil
}

// markDead writes the proof of death into the node's record, by compare-and-set. It returns nil once the
// record no longer shows this run as alive. It is safe to repeat after an unanswered write: the next
// read shows whether that write has arrived, and only one write can replace a given revision.
func (c *certifier) markDead(ctx context.Context, read func(context.Context, policy.Key) (policy.Record, error)) error {
	record, err := read(ctx, policy.NodeKey(c.watched.Node))
	if err != nil {
		return err
	}
	w, over := c.watched.MarkDead(record, policy.TimeOf(time.Now()), clockID(c.watched.Process+"/warden"), samehost.Boottime())
	if over {
		if r := record.Node; r != nil && r.Process == c.watched.Process && r.Death.Proof == policy.ProofWarden {
			c.announce(r, record.Rev) // our write arrived, but its answer was lost
		}
		return nil
	}
	w.ID, w.Record.Node.Death.Shortage = uuid.NewString(), warden.ShortageIn(ctx)
	rev, outcome, err := c.conn.Store.CAS(ctx, w)
	if outcome != policy.OutcomeOK {
		return cmp.Or(err, errors.New("the record has changed"))
	}
	c.announce(w.Record.Node, rev)
	return nil
}

// announce tells the other nodes that the proof is in the store, so that they read the record sooner. If this message
// is lost, the record still proves the death.
func (c *certifier) announce(written *policy.SessionRecord, rev policy.Revision) {
	c.written = written
	news := machine.Certified{Node: written.Node, Session: written.Session, Process: written.Process, Rev: rev}
	if err := bus.PublishDeath(c.conn.NATS(), bus.Cluster(c.watched.Cluster), news); err != nil {
		c.log.Warn("can't tell the other nodes that this node and its apps have ended", "err", err)
	}
}
