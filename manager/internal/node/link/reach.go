package link

// Does the node reach its servers? Its open connections can't tell: after a pause, TCP stays silent for a long time.

import (
	"context"
	"encoding/json"
	"errors"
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
	"github.com/regent/regent/policy/fence/harm"
)

// redialEvery is shorter than the second after which TCP repeats a lost attempt.
const redialEvery = 400 * time.Millisecond

// knownServers may name a server under several addresses.
func (c *Connections) knownServers() []string {
	urls, _ := c.external.known()
	return union(c.Servers(), urls)
}

// answerKind says how a server has answered. Each kind is counted by itself, because one server may give several.
type answerKind int

const (
	accepted answerKind = iota // a server of the store has accepted the login
	full                       // a listed server allows no more connections, and so has not told its name
	relayed                    // the store itself has answered through a leaf node, which is enough
)

type answer struct {
	kind   answerKind
	server string
}

// EnoughAnswer reports whether most servers accept a new connection before ctx ends. They need no quorum for that.
func (c *Connections) EnoughAnswer(ctx context.Context) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	_, size := c.external.known()
	enough := harm.Servers{Listed: max(len(c.Servers()), size), External: !c.Access.Embedded, Clustered: c.Clustered()}.Enough()
	answers, answered := make(chan answer), map[answerKind][]string{}
	for due := time.After(0); ; {
		select {
		case <-ctx.Done():
			return false
		case a := <-answers:
			answered[a.kind] = union(answered[a.kind], []string{a.server})
			if a.kind == relayed || len(answered[a.kind]) >= enough {
				return true
			}
		case <-due:
			due = time.After(redialEvery)
			for _, server := range c.knownServers() {
				go func() {
					if a, ok := c.ask(ctx, server); ok {
						async.Send(ctx, answers, a)
					}
				}()
			}
		}
	}
}

func (c *Connections) ask(ctx context.Context, server string) (a answer, ok bool) {
	// The attempt has its own time limit. If it ended with ctx, the server would log a failed handshake.
	conn, err := c.logIn(context.WithoutCancel(ctx), server)
	if err != nil {
		return answer{full, server}, errors.Is(err, bus.ErrLimit) && c.external.direct && slices.Contains(c.Servers(), server)
	}
	defer conn.Close()
	if !c.holdsStore(conn.NATS()) {
		return answer{relayed, server}, c.storeAnswers(ctx, conn.NATS())
	}
	id := conn.NATS().ConnectedServerId()
	return answer{accepted, id}, id != ""
}

// logIn makes a new connection. Servers announce IP addresses, which their certificates may lack.
func (c *Connections) logIn(ctx context.Context, server string) (*bus.Conn, error) {
	access := c.Access.At(server)
	access.InProcess = nil
	o := bus.Options{Name: c.Opts.Name + " (probe)", Keyless: c.Opts.Keyless, Once: true}
	if net.ParseIP(hostOf(server)) != nil && !slices.Contains(c.Servers(), server) {
		o.TLSName = c.external.tlsName
	}
	conn, err := bus.Dial(ctx, access, o)
	if errors.Is(err, bus.ErrRefused) && o.TLSName != "" {
		o.TLSName = ""
		return bus.Dial(ctx, access, o)
	}
	return conn, err
}

// storeAnswers sends a request that a restricted user may send too. A server on the small side of a split answers with an error.
func (c *Connections) storeAnswers(ctx context.Context, nc *nats.Conn) bool {
	ctx, cancel := context.WithTimeout(ctx, harm.ServersMax) // or unanswered requests would pile up with their connections
	defer cancel()
	msg, err := nc.RequestWithContext(ctx, c.apiPrefix()+".STREAM.INFO.KV_regent_"+c.cluster, nil)
	if err != nil {
		return false
	}
	const unavailable = 503
	var reply struct{ Error struct{ Code int } }
	return json.Unmarshal(msg.Data, &reply) == nil && reply.Error.Code != unavailable
}

// mayHideServers reports whether the store may be on servers whose addresses the node does not know.
func (c *Connections) mayHideServers() bool {
	e := &c.external
	urls, _ := e.known()
	return !e.direct || !e.local || c.Clustered() && len(urls) < 2
}

// AllOnThisMachine reports whether each server of the store has an address of this machine. It does not ask DNS.
func (c *Connections) AllOnThisMachine() bool {
	if !c.Access.Embedded && c.mayHideServers() {
		return false
	}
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
