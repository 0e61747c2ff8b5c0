package manager

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/google/uuid"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/run/lastresort"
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
	warden.Main(func(l warden.AgentRun, log *slog.Logger) (warden.Certifier, error) { return newCertifier(l, log) })
}

// WardenMode says whether a node needs its warden.
type WardenMode string

// Warden modes.
const (
	WardenAuto    WardenMode = "auto"    // start a warden; if there is none for one renewal period, apps start without it
	WardenOff     WardenMode = "off"     // no warden: only the lease and the kernel's timer
	WardenRequire WardenMode = "require" // apps don't start without a warden
)

// guard makes sure that the apps end if this node is killed or hangs. It implements
// agent.LastResort and agent.Prover.
type guard struct {
	*prover

	groups *samehost.Groups
	warden *warden.Client    // nil: no warden
	timer  *lastresort.Timer // nil: no kernel timer
}

// startGuard creates the groups file and the kernel timer, and starts the warden. login says how the
// warden connects to the cluster.
func startGuard(opts *Options, dataDir string, id policy.Nonce, lease policy.Lease, login json.RawMessage, log *slog.Logger) (*guard, error) {
	groups, err := samehost.CreateGroups(filepath.Join(dataDir, groupsDir), id)
	if err != nil {
		return nil, err
	}
	g := &guard{prover: newProver(lease.Renew, log), groups: groups}
	if opts.Shared {
		return g, nil
	}
	if g.timer, err = lastresort.New(); g.timer == nil {
		log.Info("there is no kernel timer on this system: nothing kills a node that hangs", "cause", err)
	}
	if opts.Warden == WardenOff {
		return g, nil
	}
	g.warden, err = warden.Start(warden.Options{
		Run:    warden.AgentRun{Cluster: opts.Cluster, Node: node.Name(opts.Name), Agent: id, TTL: lease.TTL, Credentials: login},
		Groups: groups, Renew: lease.Renew, Late: lease.Late, Log: log,
		Required: opts.Warden == WardenRequire, Cgroup: samehost.CgroupName(id),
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
		g.log.Warn("the kernel can't kill this process if it hangs", "err", err)
	}
	g.warden.Arm(time.Duration(at))
}

// close ends the warden. All apps must have ended.
func (g *guard) close() {
	g.timer.Close()
	g.warden.Close()
	_ = g.groups.Close()
}

func (g *guard) ledger() osproc.Ledger {
	if g.warden != nil {
		return g.warden
	}
	return g.groups
}

func (g *guard) cgroups() osproc.Cgroups {
	if g.warden != nil {
		return g.warden
	}
	return nil
}

// certifier runs in the warden. It writes to the records that this node's processes have ended.
type certifier struct {
	run   warden.AgentRun
	login cred.Access
	log   *slog.Logger
	stop  context.CancelFunc
	open  chan *recordsConn // holds the connection as soon as there is one
	sent  time.Duration     // when the first certificate was sent that the store has not refused; 0: none yet
	cert  *audit.Event      // the certificate that this process wrote; nil: none
}

type recordsConn struct {
	conn   *bus.Conn
	store  *kv.Store
	ledger *kv.Ledger
}

func newCertifier(l warden.AgentRun, log *slog.Logger) (*certifier, error) {
	login, err := cred.Import(l.Credentials, l.Cluster)
	if err != nil {
		return nil, fmt.Errorf("what the agent says of the cluster: %w", err)
	}
	ctx, stop := context.WithCancel(context.Background())
	c := &certifier{run: l, login: login, log: log, stop: stop, open: make(chan *recordsConn, 1)}
	go c.connect(ctx)
	return c, nil
}

// connectAgain is the pause after a failed attempt: this node may be the first of its cluster.
const connectAgain = 500 * time.Millisecond

func (c *certifier) connect(ctx context.Context) {
	for ctx.Err() == nil {
		if r, err := c.tryConnect(ctx); err == nil {
			c.open <- r
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(connectAgain):
		}
	}
}

func (c *certifier) tryConnect(ctx context.Context) (*recordsConn, error) {
	conn, err := bus.Dial(ctx, c.login, bus.Options{Name: string(c.run.Node) + " warden"})
	if err != nil {
		return nil, err
	}
	store, err := kv.Bind(ctx, conn.NATS(), kv.Options{Cluster: c.run.Cluster, Node: string(c.run.Node), APIPrefix: c.login.JetStream})
	if err != nil {
		conn.Close()
		return nil, err
	}
	return &recordsConn{conn, store, kv.BindLedger(store)}, nil
}

// Renew implements warden.Certifier.
func (c *certifier) Renew(text json.RawMessage) error {
	login, err := cred.Import(text, c.run.Cluster)
	if err != nil || login.Cookie() == nil || c.login.Cookie() == nil {
		return err
	}
	c.login.Cookie().Set(login.Cookie().Get())
	select {
	case now := <-c.open:
		c.open <- now
		return now.conn.NATS().ForceReconnect()
	default: // the connection is being made, and will use the new keys
		return nil
	}
}

// Close implements warden.Certifier.
func (c *certifier) Close() {
	c.stop()
	select {
	case r := <-c.open:
		r.conn.Close()
	default:
	}
}

// Certify implements warden.Certifier (transition S4). The processes are gone when it is called. It
// replaces exactly the revision of the node's record that it has read. So it can't declare a newer
// run of the node dead.
func (c *certifier) Certify(ctx context.Context) error {
	var r *recordsConn
	select {
	case r = <-c.open:
	case <-ctx.Done():
		return fmt.Errorf("no connection: %w", context.Cause(ctx))
	}
	defer r.conn.Close()
	for said := ""; ; {
		done, err := c.attempt(ctx, r)
		if done {
			if c.cert != nil {
				c.write(ctx, r)
			}
			return nil
		}
		if err != nil && err.Error() != said { // log each error once, not a hundred times a second
			said = err.Error()
			c.log.Warn("certificate", "err", err)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(certifyAgain):
		}
	}
}

// A new leader of the store is there within half a second, so attempts are short.
const (
	certifyMax   = 400 * time.Millisecond
	certifyAgain = 10 * time.Millisecond
)

// attempt reads and writes the record once. It is done if the record says that this run of the node
// is over, or belongs to another run. After any other result, Certify tries again: the next read
// shows whether a write without an answer has arrived, and the next write makes a late one fail.
func (c *certifier) attempt(ctx context.Context, r *recordsConn) (done bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, certifyMax)
	defer cancel()
	cell, err := r.store.Read(ctx, policy.NodeKey(c.run.Node))
	if err != nil {
		return false, err
	}
	w, over := proof.Life{Node: c.run.Node, Agent: c.run.Agent, TTL: c.run.TTL}.Certificate(cell)
	if over {
		if c.sent != 0 && cell.Node != nil && cell.Node.Agent == c.run.Agent && cell.Node.State == policy.SessionDead {
			c.cert = c.event(*cell.Node, c.sent) // our write arrived, but its answer was lost
		}
		return true, nil
	}
	w.ID = uuid.NewString()
	sent := cmp.Or(c.sent, samehost.Boottime())
	rev, outcome, err := r.store.CAS(ctx, w)
	if outcome != policy.OutcomeRefused {
		c.sent = sent
	}
	if outcome != policy.OutcomeOK {
		return false, err
	}
	c.announce(r, *w.Cell.Node, rev)
	c.cert = c.event(*w.Cell.Node, c.sent)
	return true, nil
}

// announce tells all nodes at once. Only the record counts as proof.
func (c *certifier) announce(r *recordsConn, dead policy.SessionRecord, rev policy.Revision) {
	cert := machine.Certified{Node: dead.Node, Session: dead.Session, Agent: dead.Agent, Rev: rev}
	if err := bus.PublishDeath(r.conn.NATS(), bus.Cluster(c.run.Cluster), cert); err != nil {
		c.log.Warn("certificate", "err", err)
	}
}

func (c *certifier) event(dead policy.SessionRecord, sent time.Duration) *audit.Event {
	life := c.run.Agent + "/warden"
	return &audit.Event{
		Time: time.Now().UTC().Truncate(time.Millisecond), Type: audit.Certified, Node: dead.Node, Detail: "its warden killed its processes",
		Session: dead.Session, Op: string(machine.OpCertify), By: c.run.Node, Life: life, N: 1,
		Clock: clock{life}.Name(), Mono: samehost.Boottime(), Sent: sent,
	}
}

// write adds the certificate to the history. It retries until ctx ends: nobody waits for this
// process any more.
func (c *certifier) write(ctx context.Context, r *recordsConn) {
	for {
		_, err := r.ledger.Append(ctx, *c.cert)
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			c.log.Warn("the certificate is not in the history", "err", err)
			return
		case <-time.After(connectAgain):
		}
	}
}
