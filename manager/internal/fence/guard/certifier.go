package guard

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/fence/warden"
	"github.com/regent/regent/manager/internal/fence/wardenconn"
	"github.com/regent/regent/manager/internal/resource/floatingip"
	"github.com/regent/regent/manager/internal/resource/mount"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// Certifier runs in the warden. It writes the node's proof of death to the store.
type Certifier struct {
	watched warden.Node
	access  cred.Access
	log     *slog.Logger
	Conn    *wardenconn.Conn

	readAhead atomic.Pointer[policy.Record] // the node's record as Prepare has read it; may be outdated
	written   *policy.SessionRecord         // the record with the proof, once it is in the store
}

const (
	wardenRetry = 500 * time.Millisecond // pause between attempts to connect or to write to the history

	// The first attempt to write the proof is short: if the node has led the store, nobody answers it.
	certifyMin, certifyMax = 50 * time.Millisecond, 400 * time.Millisecond
)

// NewCertifier is for warden.Main.
func NewCertifier(watched warden.Node, log *slog.Logger) (warden.Certifier, error) {
	access, err := cred.Import(watched.Credentials, watched.Cluster)
	if err != nil {
		return nil, fmt.Errorf("read the node's credentials: %w", err)
	}
	c := DialCertifier(context.Background(), watched, access, log)
	go c.avoidOwnServer()
	return c, nil
}

// DialCertifier connects in the background.
func DialCertifier(ctx context.Context, watched warden.Node, access cred.Access, log *slog.Logger) *Certifier {
	// The limit grows with the lease, because a node with a long lease may be far from the store.
	name, longest := string(watched.Node), max(certifyMax, policy.NewLease(watched.TTL, 0).Request)
	return &Certifier{watched: watched, access: access, log: log, Conn: wardenconn.Dial(ctx, wardenconn.Options{
		Access: access, Bus: bus.Options{Name: name + " warden", RedialPause: policy.FailoverHeadStart},
		Store: kv.Options{Cluster: watched.Cluster, Node: name, APIPrefix: access.JetStream, AttemptMax: longest},
		Log:   log, Pause: wardenRetry, First: certifyMin, Longest: longest,
	})}
}

// avoidOwnServer keeps the connection at another voter, if one is up. The node's own server dies with the node, and
// a failover would then wait for a new connection.
func (c *Certifier) avoidOwnServer() {
	<-c.Conn.Connected
	nc := c.Conn.NATS()
	for connected := nc.StatusChanged(nats.CONNECTED); ; <-connected {
		for pause := wardenRetry; len(c.access.URLs()) > 1 && nc.ConnectedServerName() == string(c.watched.Node); pause = min(2*pause, time.Minute) {
			if time.Sleep(pause); nc.ConnectedServerName() == string(c.watched.Node) {
				_ = c.Conn.Redial(context.Background()) // fails only after Certify has closed the connection
			}
		}
	}
}

// Renew implements warden.Certifier.
func (c *Certifier) Renew(credentials json.RawMessage) error {
	access, err := cred.Import(credentials, c.watched.Cluster)
	if err != nil || access.Cookie() == nil || c.access.Cookie() == nil {
		return err
	}
	c.access.Cookie().Set(access.Cookie().Get())
	if !async.Closed(c.Conn.Connected) { // the connection is being made, and will use the new keys
		return nil
	}
	return c.Conn.NATS().ForceReconnect()
}

// Prepare implements warden.Certifier.
func (c *Certifier) Prepare() {
	if async.Closed(c.Conn.Connected) {
		ctx, cancel := context.WithTimeout(context.Background(), certifyMax)
		defer cancel()
		if record, err := c.Conn.Store.Read(ctx, policy.NodeKey(c.watched.Node)); err == nil {
			c.readAhead.Store(&record)
		}
	}
}

// ReleaseDisks shuts the node's disks down, and unmounts them. The warden calls it.
func (c *Certifier) ReleaseDisks(ctx context.Context) error {
	return mount.FinishRun(ctx, c.watched.Process, c.log)
}

// Certify implements warden.Certifier.
func (c *Certifier) Certify(ctx context.Context) error {
	floatingip.RemoveLeftovers()
	if err := c.ReleaseDisks(ctx); err != nil {
		return err
	}
	if !async.Receive(ctx, c.Conn.Connected) {
		return fmt.Errorf("no connection: %w", context.Cause(ctx))
	}
	defer c.Conn.Close()
	if record := c.readAhead.Load(); record != nil {
		readAhead := func(context.Context, policy.Key) (policy.Record, error) { return *record, nil }
		_ = c.Conn.Attempt(ctx, func(ctx context.Context) error { return c.markDead(ctx, readAhead) })
	}
	if c.written == nil && c.Conn.Prove(ctx, func(ctx context.Context) error { return c.markDead(ctx, c.Conn.Store.Read) }) != nil {
		return context.Cause(ctx)
	}
	if c.written != nil { // the nodes report the death too, but perhaps no other node runs
		time.Sleep(policy.FailoverHeadStart)
		c.Conn.Report(ctx, c.written.Node, c.written.Death)
	}
	return nil
}

// markDead writes the proof of death into the node's record, by compare-and-set. It returns nil once the
// record no longer shows this run as alive. It is safe to repeat after an unanswered write: the next
// read shows whether that write has arrived, and only one write can replace a given revision.
func (c *Certifier) markDead(ctx context.Context, read func(context.Context, policy.Key) (policy.Record, error)) error {
	record, err := read(ctx, policy.NodeKey(c.watched.Node))
	if err != nil {
		return err
	}
	w, over := c.watched.MarkDead(record, policy.TimeOf(time.Now()), ClockID(c.watched.Process+"/warden"), samehost.Boottime())
	if over {
		if r := record.Node; r != nil && r.Process == c.watched.Process && r.Death.Proof == policy.ProofWarden {
			c.announce(r, record.Rev) // our write arrived, but its answer was lost
		}
		return nil
	}
	w.ID, w.Record.Node.Death.Shortage = uuid.NewString(), warden.ShortageIn(ctx)
	rev, outcome, err := c.Conn.Store.CAS(ctx, w)
	if outcome != policy.OutcomeOK {
		return cmp.Or(err, errors.New("the record has changed"))
	}
	c.announce(w.Record.Node, rev)
	return nil
}

// announce tells the other nodes that the proof is in the store, so that they read the record sooner. If this message
// is lost, the record still proves the death.
func (c *Certifier) announce(written *policy.SessionRecord, rev policy.Revision) {
	c.written = written
	news := machine.Certified{Node: written.Node, Session: written.Session, Process: written.Process, Rev: rev}
	if err := bus.PublishDeath(c.Conn.NATS(), bus.Cluster(c.watched.Cluster), news); err != nil {
		c.log.Warn("can't tell the other nodes that this node and its apps have ended", "err", err)
	}
}
