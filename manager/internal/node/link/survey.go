package link

// What do the servers of an external NATS look like? Only a new connection to each can tell.

import (
	"context"
	"crypto/x509"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/voters/replica"
)

// balancerVisits is how often a survey dials an address that may belong to a load balancer.
const balancerVisits = 8

// survey calls visit() once for each server that it reaches. It uses one connection at a time.
func (c *Connections) survey(ctx context.Context, visit func(*nats.Conn)) {
	seen := map[string]bool{}
	try := func(server string) bool {
		conn, err := c.logIn(ctx, server)
		if err != nil {
			return false
		}
		defer conn.Close()
		if id := conn.NATS().ConnectedServerId(); !seen[id] {
			seen[id] = true
			visit(conn.NATS())
		}
		return true
	}
	lacksServers := func() bool { return c.Clustered() && len(seen) < replica.Wanted }
	listed := c.Servers()
	for _, server := range listed {
		answers := try(server)
		for i := 1; i < balancerVisits && answers && lacksServers() && len(listed) < replica.Wanted; i++ {
			answers = try(server)
		}
	}
	for _, server := range c.knownServers() {
		if lacksServers() && !slices.Contains(listed, server) {
			try(server)
		}
	}
}

// Chains implements keys.Servers.
func (c *Connections) Chains(ctx context.Context) map[string][][]*x509.Certificate {
	if _, err := c.NATS().TLSConnectionState(); err != nil {
		return nil
	}
	chains := map[string][][]*x509.Certificate{}
	c.survey(ctx, func(nc *nats.Conn) {
		state, _ := nc.TLSConnectionState() // empty without TLS
		chains[nc.ConnectedServerName()] = state.VerifiedChains
	})
	return chains
}

// Reconnects implements keys.Servers.
func (c *Connections) Reconnects() uint64 { return c.NATS().Stats().Reconnects }

const (
	roomCheck   = 2 * time.Second
	roomRecount = time.Minute
)

// Room keeps Store.Room current while the records have too few replicas, until ctx ends.
func (w *Watch) Room(ctx context.Context) {
	for bus.SleepToBeat(ctx, roomCheck) {
		b, cluster := w.Store.Opened(), w.Conn.NATS().ConnectedClusterName()
		if b == nil || cluster == "" || !b.LacksReplicas() {
			continue
		}
		count := w.Conn.countRoom(ctx, cluster)
		w.Store.room.Store(max(count, w.Store.room.Load())) // a server that is down has not left
		if w.Store.Room() >= replica.Wanted {
			return
		}
		bus.Sleep(ctx, roomRecount)
	}
}

// countRoom returns how many servers of a NATS cluster could hold a replica of this account.
func (c *Connections) countRoom(ctx context.Context, cluster string) (count int64) {
	allowed := true
	c.survey(ctx, func(nc *nats.Conn) {
		if !c.holdsStore(nc) || nc.ConnectedClusterName() != cluster {
			return
		}
		count++
		if count == replica.Wanted {
			allowed = c.allowsReplicas(ctx, nc)
		}
	})
	if !allowed {
		return 1
	}
	return count
}

// allowsReplicas is false if the account has tiers, but none for three replicas. nc must not be a connection of
// the node, because the login may lack the right to ask.
func (c *Connections) allowsReplicas(ctx context.Context, nc *nats.Conn) bool {
	ctx, cancel := context.WithTimeout(ctx, tryStoreMax)
	defer cancel()
	info, _ := kv.Assume(nc, kv.Options{Cluster: c.cluster, APIPrefix: c.Access.JetStream}).AccountLimits(ctx) // after an error, there are no tiers
	_, hasTier := info.Tiers["R3"]
	return hasTier || len(info.Tiers) == 0
}

// Room returns how many servers could hold a replica, or 0 if nobody has counted them.
func (s *Store) Room() int { return int(s.room.Load()) }
