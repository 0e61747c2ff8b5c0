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
	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/manager/run/warden"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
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

	connected chan struct{} // closed when conn and store are set
	conn      *bus.Conn
	store     *kv.Store

	patience  time.Duration                 // the timeout of the last attempt
	readAhead atomic.Pointer[policy.Record] // the node's record as Prepare has read it; may be outdated
	written   *policy.SessionRecord         // the record with the proof, once it is in the store
}

const (
	wardenRetry  = 500 * time.Millisecond // pause between attempts to connect or to write to the history
	certifyRetry = 10 * time.Millisecond  // pause between attempts to write the proof; short, because a failover is waiting

	// Each attempt may take twice as long as the one before. The first is short: if the node has led the store, nobody answers it.
	certifyMin, certifyMax = 50 * time.Millisecond, 400 * time.Millisecond
)

func newCertifier(watched warden.Node, log *slog.Logger) (warden.Certifier, error) {
	access, err := cred.Import(watched.Credentials, watched.Cluster)
	if err != nil {
		return nil, fmt.Errorf("read the node's credentials: %w", err)
	}
	c := &certifier{watched: watched, access: access, log: log, connected: make(chan struct{})}
	go func() {
		for c.connect(context.Background()) != nil { // in a new cluster the store does not exist yet
			time.Sleep(wardenRetry)
		}
		close(c.connected)
		c.avoidOwnServer()
	}()
	return c, nil
}

// avoidOwnServer keeps the connection at another voter, if one is up. The node's own server dies with the node, and
// a failover would then wait for a new connection.
func (c *certifier) avoidOwnServer() {
	nc := c.conn.NATS()
	for connected := nc.StatusChanged(nats.CONNECTED); ; <-connected {
		for pause := wardenRetry; len(c.access.URLs()) > 1 && nc.ConnectedServerName() == string(c.watched.Node); pause = min(2*pause, time.Minute) {
			if time.Sleep(pause); nc.ConnectedServerName() == string(c.watched.Node) {
				_ = c.conn.Redial(context.Background()) // fails only after Certify has closed the connection
			}
		}
	}
}

func (c *certifier) connect(ctx context.Context) (err error) {
	name := string(c.watched.Node)
	if c.conn, err = bus.Dial(ctx, c.access, bus.Options{Name: name + " warden", RedialPause: policy.FailoverHeadStart}); err != nil {
		return err
	}
	c.store, err = kv.Bind(ctx, c.conn.NATS(), kv.Options{Cluster: c.watched.Cluster, Node: name, APIPrefix: c.access.JetStream, AttemptMax: c.patienceMax()})
	if err != nil {
		c.conn.Close()
	}
	return err
}

// patienceMax grows with the lease, because a node with a long lease may be far from the store.
func (c *certifier) patienceMax() time.Duration {
	return max(certifyMax, policy.NewLease(c.watched.TTL, 0).Request)
}

// Renew implements warden.Certifier.
func (c *certifier) Renew(credentials json.RawMessage) error {
	access, err := cred.Import(credentials, c.watched.Cluster)
	if err != nil || access.Cookie() == nil || c.access.Cookie() == nil {
		return err
	}
	c.access.Cookie().Set(access.Cookie().Get())
	select {
	case <-c.connected:
		return c.conn.NATS().ForceReconnect()
	default: // the connection is being made, and will use the new keys
		return nil
	}
}

// Prepare implements warden.Certifier.
func (c *certifier) Prepare() {
	select {
	case <-c.connected:
		ctx, cancel := context.WithTimeout(context.Background(), certifyMax)
		defer cancel()
		if record, err := c.store.Read(ctx, policy.NodeKey(c.watched.Node)); err == nil {
			c.readAhead.Store(&record)
		}
	default:
	}
}

// Certify implements warden.Certifier.
func (c *certifier) Certify(ctx context.Context) error {
	select {
	case <-c.connected:
	case <-ctx.Done():
		return fmt.Errorf("no connection: %w", context.Cause(ctx))
	}
	defer c.conn.Close()
	if record := c.readAhead.Load(); record != nil {
		_ = c.markDead(ctx, func(context.Context, policy.Key) (policy.Record, error) { return *record, nil })
	}
	if c.written == nil {
		err := c.retry(ctx, certifyRetry, "the proof of death is not in the store yet", func() error { return c.markDead(ctx, c.store.Read) })
		if err != nil || c.written == nil {
			return err
		}
	}
	// The nodes report the death too, but perhaps no other node runs.
	time.Sleep(policy.FailoverHeadStart)
	for _, event := range audit.ReportDeath(c.written.Node, c.written.Death) {
		_ = c.retry(ctx, wardenRetry, "the proof of death is not in the history yet", func() error {
			_, err := kv.BindHistory(c.store).Append(ctx, event)
			return err
		})
	}
	return nil
}

// retry calls attempt() until it succeeds or ctx ends. It does not log the same error twice in a row.
func (c *certifier) retry(ctx context.Context, pause time.Duration, warning string, attempt func() error) error {
	for logged := ""; ctx.Err() == nil; time.Sleep(pause) {
		err := attempt()
		if err == nil {
			return nil
		}
		if err.Error() != logged {
			logged = err.Error()
			c.log.Warn(warning, "err", err)
		}
	}
	return context.Cause(ctx)
}

// markDead writes the proof of death into the node's record, by compare-and-set. It returns nil once the
// record no longer shows this run as alive. It is safe to repeat after an unanswered write: the next
// read shows whether that write has arrived, and only one write can replace a given revision.
func (c *certifier) markDead(ctx context.Context, read func(context.Context, policy.Key) (policy.Record, error)) error {
	c.patience = min(max(2*c.patience, certifyMin), c.patienceMax())
	ctx, cancel := context.WithTimeout(ctx, c.patience)
	defer cancel()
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
	rev, outcome, err := c.store.CAS(ctx, w)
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
