package bus

import (
	"slices"
	"sync"

	"github.com/nats-io/nats.go"
)

// alternate is the second connection. It is made when it is first needed.
type alternate struct {
	mu      sync.Mutex
	nc      *nats.Conn // nil: no connection
	dialing bool
	closed  bool
	wg      sync.WaitGroup
}

// Alternate returns a connection to another server than the one that NATS is connected to. So a
// node can still work when only the link to its first server is cut. Alternate never blocks: it
// returns nil while it makes a connection in the background. Call it each time you need the
// connection, because the old one may be closed or replaced.
func (c *Conn) Alternate() *nats.Conn {
	a := &c.alternate
	a.mu.Lock()
	defer a.mu.Unlock()
	if c.elsewhere(a.nc) {
		return a.nc
	}
	if !a.dialing && !a.closed {
		a.dialing = true
		a.wg.Go(c.dialAlternate)
	}
	return nil
}

// elsewhere reports whether nc is connected to another server than the primary connection. The
// primary connection may have moved to that server since.
func (c *Conn) elsewhere(nc *nats.Conn) bool {
	return nc != nil && nc.IsConnected() && nc.ConnectedServerId() != c.NATS().ConnectedServerId()
}

// dialAlternate dials all other servers at the same time and keeps the first connection. One server
// that doesn't answer must not delay a renewal.
func (c *Conn) dialAlternate() {
	urls := c.otherServers()
	made := make(chan *nats.Conn, len(urls))
	for _, addr := range urls {
		c.alternate.wg.Go(func() { made <- c.dialOther(addr) })
	}
	var found *nats.Conn
	for range urls {
		nc := <-made
		switch {
		case nc == nil:
		case found == nil:
			found = nc
			c.alternate.replace(nc)
		default:
			nc.Close()
		}
	}
	c.alternate.doneDialing()
}

func (c *Conn) otherServers() []string {
	urls := c.opts.Alternates
	if len(urls) == 0 {
		urls = c.NATS().Servers()
	}
	here := c.NATS().ConnectedUrl()
	return slices.DeleteFunc(slices.Clone(urls), func(addr string) bool { return addr == here })
}

// dialOther makes a connection that does not reconnect: Alternate makes a new one instead. It
// returns nil if it can't connect, or if addr leads to the same server as the primary connection.
func (c *Conn) dialOther(addr string) *nats.Conn {
	o, err := c.common()
	if err != nil {
		return nil
	}
	o.AllowReconnect = false
	o.InProcessServer = nil
	o.Name += " (alternate)"
	o.AsyncErrorCB = func(_ *nats.Conn, sub *nats.Subscription, err error) { c.asyncError(sub, err) }
	nc, err := c.connectTo(o, addr)
	if err != nil {
		c.log.Debug("no alternate connection", "cause", classify(addr, err))
		return nil
	}
	if !c.elsewhere(nc) {
		nc.Close()
		return nil
	}
	return nc
}

// replace closes the old connection and keeps nc.
func (a *alternate) replace(nc *nats.Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.nc != nil {
		a.nc.Close()
	}
	if a.closed {
		nc.Close()
		return
	}
	a.nc = nc
}

func (a *alternate) doneDialing() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.dialing = false
}

// forget closes the connection. The next call of Alternate makes another.
func (a *alternate) forget() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.nc != nil {
		a.nc.Close()
		a.nc = nil
	}
}

// close also waits for attempts to connect that still run.
func (a *alternate) close() {
	a.mu.Lock()
	a.closed = true
	if a.nc != nil {
		a.nc.Close()
	}
	a.mu.Unlock()
	a.wg.Wait()
}
