package bus

import (
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"
)

// alternate holds the connection that Conn.Alternate returns. It is dialed on first use.
type alternate struct {
	nc      atomic.Pointer[nats.Conn] // may be nil; nats.go allows Close on nil
	dialing sync.Mutex                // locked while dialAlternate runs
}

// Alternate returns a second connection, to a different server. So a node can
// still work when only the link to its first server is cut. Alternate never blocks: it returns nil
// while it connects in the background. Call it for each use, because the connection may be replaced.
func (c *Conn) Alternate() *nats.Conn {
	if nc := c.alternate.nc.Load(); c.atOtherServer(nc) {
		return nc
	}
	if c.alternate.dialing.TryLock() {
		go c.dialAlternate()
	}
	return nil
}

func (c *Conn) atOtherServer(nc *nats.Conn) bool {
	return nc != nil && nc.IsConnected() && nc.ConnectedServerId() != c.NATS().ConnectedServerId()
}

// dialAlternate dials all other servers at the same time and keeps the first connection. One server
// that doesn't answer must not delay the renewal of the lease.
func (c *Conn) dialAlternate() {
	defer c.alternate.dialing.Unlock()
	var attempts sync.WaitGroup
	var found atomic.Bool
	for _, addr := range c.Servers() {
		if addr == c.NATS().ConnectedUrl() || c.ctx.Err() != nil {
			continue
		}
		attempts.Go(func() {
			nc, err := c.connectTo(addr, func(o *nats.Options) {
				o.AllowReconnect = false // Alternate makes a new connection instead
				o.InProcessServer = nil
				o.Name += " (alternate)"
			})
			switch {
			case err != nil:
				c.log.Debug("can't open a spare connection to another NATS server", "cause", err)
			case c.atOtherServer(nc) && !found.Swap(true):
				c.alternate.nc.Swap(nc).Close()
			default:
				nc.Close()
			}
		})
	}
	attempts.Wait()
}

// close waits for a running dialAlternate, which could otherwise leave a connection open.
func (a *alternate) close() {
	a.dialing.Lock()
	defer a.dialing.Unlock()
	a.nc.Swap(nil).Close()
}
