package link

// Does the node reach its servers? Its open connections can't tell: after a pause, TCP stays silent for a long time.

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/policy/harm"
)

// redialEvery is shorter than the second after which TCP repeats a lost attempt.
const redialEvery = 400 * time.Millisecond

// externalNATS is what the first server has said. A server that is cut off no longer names the others.
type externalNATS struct {
	urls      []string
	clustered bool
}

func describeExternal(nc *nats.Conn) externalNATS {
	return externalNATS{urls: nc.Servers(), clustered: nc.ConnectedClusterName() != ""}
}

// knownServers may name a server under several addresses.
func (c *Connections) knownServers() []string {
	all := slices.Concat(c.Servers(), c.external.urls)
	slices.Sort(all)
	return slices.Compact(all)
}

// EnoughAnswer reports whether most servers accept a new connection before ctx ends. They need no quorum for that.
func (c *Connections) EnoughAnswer(ctx context.Context) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	enough := harm.Servers{Listed: len(c.Servers()), External: !c.Access.Embedded, Clustered: c.external.clustered}.Enough()
	answers, answered := make(chan string), map[string]bool{}
	for due := time.After(0); len(answered) < enough; {
		select {
		case <-ctx.Done():
			return false
		case id := <-answers:
			answered[id] = true
		case <-due:
			due = time.After(redialEvery)
			for _, server := range c.knownServers() {
				go c.identify(ctx, server, answers)
			}
		}
	}
	return true
}

// identify sends the ID of the server at an address. A server without JetStream, such as a leaf node, may be cut off with this node.
func (c *Connections) identify(ctx context.Context, server string, to chan<- string) {
	access := c.Access.At(server)
	access.InProcess = nil
	// The attempt has its own time limit. If it ended with ctx, the server would log a failed handshake.
	conn, err := bus.Dial(context.WithoutCancel(ctx), access, bus.Options{Name: c.Opts.Name + " (frozen)", Keyless: c.Opts.Keyless, Once: true})
	if err != nil {
		return
	}
	id := conn.NATS().ConnectedServerId()
	stores, _ := conn.NATS().ConnectedServerJetStream()
	conn.Close()
	if id != "" && (stores || access.Embedded) {
		async.Send(ctx, to, id)
	}
}

// AllOnThisMachine reports whether each server has an address of this machine. It does not ask DNS.
func (c *Connections) AllOnThisMachine() bool {
	name, _ := os.Hostname()
	own := []string{"localhost", name}
	addresses, _ := net.InterfaceAddrs() // after an error, only the names and the loopback addresses count
	for _, a := range addresses {
		ip, _, _ := strings.Cut(a.String(), "/")
		own = append(own, ip)
	}
	for _, server := range c.knownServers() {
		host := hostOf(server)
		ip, _ := netip.ParseAddr(host)
		if !ip.IsLoopback() && !slices.Contains(own, host) {
			return false
		}
	}
	return true
}

func hostOf(server string) string {
	if !strings.Contains(server, "://") {
		server = "nats://" + server
	}
	u, err := url.Parse(server)
	if err != nil {
		return server
	}
	return u.Hostname()
}
