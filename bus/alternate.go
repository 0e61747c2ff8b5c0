package bus

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/async"
)

// alternatesMax is 2, because two of five voters may fail together. One of them may have the main connection, and the
// other one an alternate connection.
const alternatesMax = 2

// alternatesIdleMax is how long unused alternate connections stay open. Their pings cost the voters CPU time.
const alternatesIdleMax = time.Minute

// alternates holds the connections that Conn.Alternate returns. They are dialed on first use.
type alternates struct {
	mu      sync.Mutex
	conns   []*nats.Conn // the preferred one comes first; the list is replaced and never changed
	idle    *time.Timer  // closes the connections; nil before their first use
	dialing sync.Mutex   // locked while dialAlternates runs

	askedAt atomic.Pointer[time.Time] // the last call of Conn.Alternate
	found   atomic.Bool               // there has been one
}

func (a *alternates) list() []*nats.Conn {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.conns
}

func (a *alternates) noteUse() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.idle == nil {
		a.idle = time.AfterFunc(alternatesIdleMax, a.closeAll)
	}
	a.idle.Reset(alternatesIdleMax)
}

// edit replaces the list. change() gets a copy, and must not block.
func (a *alternates) edit(change func([]*nats.Conn) []*nats.Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conns = change(slices.Clone(a.conns))
}

// close closes some connections, and removes them from the list.
func (a *alternates) close(conns ...*nats.Conn) {
	a.edit(func(all []*nats.Conn) []*nats.Conn {
		return slices.DeleteFunc(all, func(nc *nats.Conn) bool { return slices.Contains(conns, nc) })
	})
	for _, nc := range conns {
		nc.Close()
	}
}

// Alternate returns a second connection, to a different server. So a node can
// still work when only the link to its first server is cut. Alternate never blocks: it returns nil
// while it connects in the background. Call it for each use, because the connection may be replaced.
func (c *Conn) Alternate() *nats.Conn {
	c.alternates.askedAt.Store(new(time.Now()))
	return c.firstAlternate()
}

// spare is like Alternate, for a caller that never stops asking. It closes a second connection that nobody else needs,
// because an account may allow few.
func (c *Conn) spare() *nats.Conn {
	nc, askedAt := c.firstAlternate(), c.alternates.askedAt.Load()
	if nc != nil && (askedAt == nil || time.Since(*askedAt) > alternatesIdleMax) {
		c.alternates.close(slices.DeleteFunc(slices.Clone(c.alternates.list()), func(other *nats.Conn) bool { return other == nc })...)
	}
	return nc
}

func (c *Conn) firstAlternate() *nats.Conn {
	c.alternates.noteUse()
	for _, nc := range c.alternates.list() {
		if c.atOtherServer(nc) {
			return nc
		}
	}
	c.dialInBackground()
	return nil
}

// HadAlternate reports whether the addresses have ever led to a second server.
func (c *Conn) HadAlternate() bool { return c.alternates.found.Load() }

// AlternateFailed tells Alternate to prefer another server, because a request through this connection had no success.
func (c *Conn) AlternateFailed(nc *nats.Conn) {
	c.alternates.edit(func(all []*nats.Conn) []*nats.Conn {
		if len(all) > 0 && all[0] == nc {
			return append(all[1:], nc)
		}
		return all
	})
	c.dialInBackground()
}

func (c *Conn) atOtherServer(nc *nats.Conn) bool {
	return nc.IsConnected() && nc.ConnectedServerId() != c.current.Load().id
}

func (c *Conn) dialInBackground() {
	if c.alternates.dialing.TryLock() {
		go c.dialAlternates()
	}
}

// dialAlternates replaces the useless connections. It dials all other servers at the same time and keeps the
// first that answer. One server that doesn't answer must not delay the renewal of the lease.
func (c *Conn) dialAlternates() {
	a := &c.alternates
	defer a.dialing.Unlock()
	a.close(slices.DeleteFunc(slices.Clone(a.list()), c.atOtherServer)...)
	kept := a.list()
	async.Each(c.Servers(), func(_ int, addr string) {
		uses := func(nc *nats.Conn) bool { return nc.ConnectedUrl() == addr }
		if len(kept) >= alternatesMax || addr == c.current.Load().url || slices.ContainsFunc(kept, uses) || c.ctx.Err() != nil {
			return
		}
		_ = c.dialAlternate(addr, len(kept)) // it logs its error
	})
	if !c.access.Embedded && c.clustered && len(c.Servers()) <= alternatesMax {
		c.dialUnlisted(len(kept))
	}
}

// balancerTries is how often an address is dialed in the hope for another server.
const balancerTries = 6

// dialUnlisted finds alternates if the list has too few servers. A listed address may belong to a load balancer,
// and the servers may have named others. It dials one at a time, because an account may allow few connections.
func (c *Conn) dialUnlisted(old int) {
	goesOn := func() bool { return len(c.alternates.list()) < alternatesMax && c.ctx.Err() == nil }
	for _, addr := range c.Servers() {
		for try := 0; try < balancerTries && goesOn(); try++ {
			if c.dialAlternate(addr, old) != nil {
				break
			}
		}
	}
	if !goesOn() {
		return
	}
	for _, addr := range c.NATS().Servers() {
		if goesOn() && !c.isListed(hostAndPort(addr)) && errors.Is(c.dialAlternate(addr, old), ErrRefused) {
			_ = c.dialAlternate(addr, old) // with the other name for TLS
		}
	}
}

// dialAlternate keeps the new connection only if it is at a new server. old is as in alternates.add.
func (c *Conn) dialAlternate(addr string, old int) error {
	nc, err := c.connectTo(addr, func(o *nats.Options) {
		o.AllowReconnect = false // Alternate makes a new connection instead
		o.InProcessServer = nil
		o.Name += " (alternate)"
		c.setTLSName(o, hostAndPort(addr))
	})
	if err != nil {
		c.log.Debug("can't open a spare connection to another NATS server", "cause", err)
		return err
	}
	c.tlsNames.prove(nc)
	if !c.atOtherServer(nc) || !c.alternates.add(nc, old) {
		nc.Close()
	}
	return nil
}

// add puts a new connection before the old ones, which may have failed. old is their number. add returns false if
// the list is full, or has that server already.
func (a *alternates) add(nc *nats.Conn, old int) (added bool) {
	a.edit(func(all []*nats.Conn) []*nats.Conn {
		sameServer := func(other *nats.Conn) bool { return other.ConnectedServerId() == nc.ConnectedServerId() }
		if added = len(all) < alternatesMax && !slices.ContainsFunc(all, sameServer); added {
			a.found.Store(true)
			return slices.Insert(all, max(len(all)-old, 0), nc)
		}
		return all
	})
	return added
}

// closeAll waits for a running dialAlternates, which could otherwise leave a connection open.
func (a *alternates) closeAll() {
	a.dialing.Lock()
	defer a.dialing.Unlock()
	a.close(a.list()...)
}
