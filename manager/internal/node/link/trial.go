package link

// Would other settings for an external NATS lead this node to the same cluster?

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/machine"
)

const tryStoreMax = 5 * time.Second

// HintOtherStore says how to move a cluster.
const HintOtherStore = "A restarted node would begin a second cluster there. For such a change, stop all nodes, and copy the file yourself"

var errOtherStore = errors.New("does not lead to the records of this cluster, as with another account or js_domain. " + HintOtherStore)

// Try logs in to each server of next, and looks for the records that have this identity. It asks one server
// after the other, because an account may allow few connections.
func (c *Connections) Try(ctx context.Context, next cred.Access, records policy.Identity, t *applying.Trial) {
	var silent []string
	for _, server := range next.URLs() {
		switch err := c.tryServer(ctx, next.At(server), records); {
		case isUnreachable(err):
			silent = append(silent, server)
		case err != nil:
			t.Refuse("with the new key nats, %s %v", server, err)
			return
		}
	}
	if len(silent) == len(next.URLs()) { // nothing shows that they are servers of this cluster, and a mistake would run each app twice
		t.Refuse("no NATS server answers at %s. If those servers lack the records, a restarted node begins a second cluster there. "+
			"Keep one server in the list that answers, or stop all nodes, and copy the file yourself", next.Server)
		return
	}
	for _, server := range silent {
		if !slices.Contains(c.Access.URLs(), server) {
			t.Doubt("the NATS server %s does not answer", server)
		}
	}
}

// isUnreachable is false if a server has answered, even if only with a failed handshake.
func isUnreachable(err error) bool {
	op, _ := errors.AsType[*net.OpError](err)
	return errors.Is(err, nats.ErrNoServers) || op != nil && op.Op == "dial"
}

// tryServer does what a node does first: it logs in, subscribes, opens the records and writes. The error continues a sentence about the server.
func (c *Connections) tryServer(ctx context.Context, a cred.Access, records policy.Identity) error {
	ctx, forbid := context.WithCancelCause(ctx)
	defer forbid(nil)
	o := bus.Options{Name: c.Opts.Name + " (trial)", Once: true, OnForbidden: func(text string) { forbid(fmt.Errorf("%w: %s", ErrForbidden, text)) }}
	conn, _, err := dial(ctx, a, o)
	if err != nil {
		return fmt.Errorf("does not accept the node: %w", err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, tryStoreMax)
	defer cancel()
	err = c.tryCluster(ctx, conn, a.JetStream, records)
	if cause := context.Cause(ctx); errors.Is(cause, ErrForbidden) {
		return fmt.Errorf("does not accept the node: %w", cause)
	}
	return err
}

func (c *Connections) tryCluster(ctx context.Context, conn *bus.Conn, apiPrefix string, records policy.Identity) error {
	nc, self, cluster := conn.NATS(), c.roster.Self, bus.Cluster(c.cluster)
	if err := kv.CheckConnection(nc, apiPrefix); err != nil {
		return fmt.Errorf("can't be used: %w", err)
	}
	stop, err := bus.New(conn, cluster, self, c.roster.Process).SubscribeHeartbeats(func(machine.Heartbeat) {})
	if err != nil {
		return fmt.Errorf("can't be used: %w", err)
	}
	defer stop()
	store, err := kv.Bind(ctx, nc, kv.Options{Cluster: c.cluster, Node: string(self), APIPrefix: apiPrefix, AttemptMax: kv.SlowLink, WaitFor: time.Second})
	switch {
	case errors.Is(err, kv.ErrNoBucket), err == nil && !store.Identity().Same(records):
		return errOtherStore
	case err != nil:
		return fmt.Errorf("does not show the records of this cluster: %v", err) // without %w: the server has answered
	}
	// A restored copy of the bucket has the same identity, but the nodes don't answer there.
	if _, err := (service.Client{Conn: nc, Cluster: cluster}).Status(ctx, self); errors.Is(err, service.ErrNoNode) {
		return errOtherStore
	}
	if _, err := store.Probe(ctx); err != nil {
		return fmt.Errorf("does not let the node write: %v", err)
	}
	return nil
}
