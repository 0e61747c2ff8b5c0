package regent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/unstable"
)

const (
	account     = "regent-program" // the NATS account that all peers share
	beginWait   = time.Second      // for a Run that another goroutine is about to call
	redialAfter = 100 * time.Millisecond
	lookEvery   = 10 * time.Millisecond // while NATS waits for the connection
)

var errEnded = errors.New("regent: Run has returned, so there is no NATS")

// NATS makes a new connection to the NATS servers inside the peers. All such connections share one account, with all subjects,
// streams and key-value buckets. The connection prefers this peer's own server, and reconnects until you close it or Run returns.
//
// With Conn, the new connection has the servers and the login of Conn, but none of its handlers.
//
// NATS waits until it is connected, or ctx ends. But if Run has not begun within a second, it returns a connection
// that connects as soon as Run does.
func (c *Cluster) NATS(ctx context.Context) (*nats.Conn, error) {
	nc, err := c.connect()
	if err != nil {
		return nil, err
	}
	for called := time.Now(); !nc.IsConnected(); {
		switch {
		case nc.IsClosed():
			return nil, errEnded
		case c.running.Load() == nil && time.Since(called) > beginWait:
			return nc, nil
		case !async.Sleep(ctx, lookEvery):
			nc.Close()
			return nil, fmt.Errorf("regent: connect to NATS: %w", context.Cause(ctx))
		}
	}
	return nc, nil
}

// connect makes a connection that the end of Run closes.
func (c *Cluster) connect() (*nats.Conn, error) {
	dial := c.connectToPeers
	if c.Conn != nil {
		dial = c.connectLikeConn
	}
	nc, err := dial()
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		nc.Close()
		return nil, errEnded
	}
	c.conns = append(slices.DeleteFunc(c.conns, (*nats.Conn).IsClosed), nc)
	return nc, nil
}

func (c *Cluster) connectToPeers() (*nats.Conn, error) {
	peers, cookie, err := c.settings()
	if err != nil {
		return nil, err
	}
	authority, err := cred.Derive(cookie, unstable.DefaultCluster)
	if err != nil {
		return nil, err
	}
	login, err := authority.NewLogin(cred.Grant{Name: "program at " + c.Self, App: account})
	if err != nil {
		return nil, err
	}
	nc, err := nats.Connect(peers.Self.URL(), nats.SetCustomDialer(dialer{c}), nats.SkipHostLookup(),
		nats.UserJWT(login.Token, login.Sign), nats.Secure(login.TLS()), nats.PingInterval(time.Second),
		nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort(),
		nats.ReconnectWait(redialAfter), nats.ReconnectJitter(0, 0))
	if err != nil {
		return nil, fmt.Errorf("regent: connect to NATS: %w", err)
	}
	return nc, nil
}

// dialer leads each connection to the server that the node uses. That is its own one, unless the node is no voter.
type dialer struct{ cluster *Cluster }

func (d dialer) Dial(network, _ string) (net.Conn, error) {
	r := d.cluster.running.Load()
	if r == nil || r.url.Load() == nil {
		return nil, manager.ErrNotRunning
	}
	_, address, connected := strings.Cut(*r.url.Load(), "://")
	if !connected {
		return nil, manager.ErrNotRunning
	}
	return net.DialTimeout(network, address, nats.DefaultTimeout)
}

func (c *Cluster) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endLocked()
}

func (c *Cluster) endLocked() {
	c.ended = true
	c.running.Store(nil)
	for _, nc := range c.conns {
		nc.Close()
	}
	c.conns = nil
}
