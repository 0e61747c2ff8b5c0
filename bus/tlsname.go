package bus

// Which name must the certificate of a discovered server have? Servers announce IP addresses. Some certificates have these,
// and others only the name under which the user has listed the cluster. So the attempts try both in turn.

import (
	"cmp"
	"crypto/tls"
	"net"
	"net/url"
	"slices"
	"sync"

	"github.com/nats-io/nats.go"
)

type tlsNames struct {
	mu        sync.Mutex
	listed    string          // in the certificate of the first server; empty: that server has no TLS, or was listed by its IP address
	byAddress map[string]bool // by HOST:PORT; the latest attempt there has used the address
	proved    map[string]bool // that attempt has succeeded
}

// learn takes the first connection.
func (n *tlsNames) learn(nc *nats.Conn) {
	state, _ := nc.TLSConnectionState() // empty without TLS
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listed, n.byAddress, n.proved = state.ServerName, map[string]bool{}, map[string]bool{}
}

// next returns the name for a new attempt; "" is the host of the address. matters is false if there is no choice.
func (n *tlsNames) next(addr string, discovered bool) (name string, matters bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	host, _, _ := net.SplitHostPort(addr)
	if n.listed == "" || !discovered || net.ParseIP(host) == nil {
		return "", n.listed != ""
	}
	if !n.proved[addr] {
		n.byAddress[addr] = !n.byAddress[addr]
	}
	n.proved[addr] = false
	if n.byAddress[addr] {
		return "", true
	}
	return n.listed, true
}

// prove notes a successful attempt.
func (n *tlsNames) prove(nc *nats.Conn) {
	addr := hostAndPort(nc.ConnectedUrl())
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listed != "" {
		n.proved[addr] = true
	}
}

// setTLSName prepares the next attempt at HOST:PORT.
func (c *Conn) setTLSName(o *nats.Options, addr string) {
	if c.access.Embedded || c.opts.TLSName != "" {
		return
	}
	if name, matters := c.tlsNames.next(addr, !c.isListed(addr)); matters {
		o.TLSConfig = cmp.Or(o.TLSConfig.Clone(), &tls.Config{MinVersion: tls.VersionTLS12})
		o.TLSConfig.ServerName = name
	}
}

func (c *Conn) isListed(addr string) bool {
	return slices.ContainsFunc(c.Servers(), func(server string) bool { return hostAndPort(server) == addr })
}

func hostAndPort(server string) string {
	u, err := url.Parse(server)
	if err != nil {
		return server
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "4222"))
}
