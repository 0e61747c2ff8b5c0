// Package link connects a node to NATS and to the store, and looks for a way out if a server or the leader fails it.
package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/internal/resolve"
	"github.com/regent/regent/manager/internal/node/roster"
)

// refusedFor is how long a node keeps trying while all reachable servers refuse its login. It doesn't
// give up at once, because one of those servers may be about to restart with this node's cookie.
const refusedFor = 3 * time.Second

// Reasons why a node can't take part.
var (
	ErrForbidden = errors.New("the NATS server forbids what a node needs")
	ErrAllRefuse = errors.New("refused: every node that answers has another cookie")
	ErrWrongPort = errors.New("the configuration gives this port")
)

// Connections are the connections of a node to NATS.
type Connections struct {
	*bus.Conn // the main connection, for heartbeats and the store

	Access  cred.Access
	Opts    bus.Options // for extra connections
	extra   []*bus.Conn
	roster  *roster.Roster
	cluster string

	external externalNATS // zero with voters
}

// Connect makes the main connection. It calls onForbidden() if an external NATS forbids a subject
// without which the node can't work.
func Connect(ctx context.Context, a cred.Access, cluster string, r *roster.Roster, log *slog.Logger, onForbidden func(error)) (*Connections, error) {
	if r.Server() != nil {
		a.InProcess = &dialer{roster: r}
	}
	c := &Connections{Access: a, roster: r, cluster: cluster, Opts: bus.Options{Name: string(r.Self), Logger: log, RefusedFor: refusedFor}}
	o := c.Opts
	if !a.Embedded {
		o.OnForbidden = func(text string) {
			log.Error(ErrForbidden.Error(), "server_says", text)
			if vitalPermission.MatchString(text) {
				onForbidden(fmt.Errorf("%w: %s", ErrForbidden, text))
			}
		}
	}
	var err error
	c.Conn, c.Opts.Keyless, err = dial(ctx, a, o)
	if err != nil {
		return nil, err
	}
	if !a.Embedded {
		if err := c.AwaitLimits(ctx); err != nil {
			c.Close()
			return nil, err
		}
		c.followExternal()
	}
	if c.Opts.Keyless {
		log.Warn("no credentials are sent to the external NATS: anybody who reaches that server can act as a node",
			"hint", "give the cluster its own accounts, and move its records there. First read docs/nats.md, If your servers already have streams")
	}
	if addr := bus.ClearText(c.NATS()); addr != "" {
		log.Warn("the NATS server has no TLS: "+bus.ClearTextRisk, "server", addr, "hint", bus.ClearTextHint)
	}
	return c, nil
}

// dial logs in without the cookie's key if the servers refuse that key, because they may want no login at all.
func dial(ctx context.Context, a cred.Access, o bus.Options) (_ *bus.Conn, keyless bool, _ error) {
	conn, err := bus.Dial(ctx, a, o)
	if !errors.Is(err, bus.ErrRefused) || !a.UsesCookieKey() {
		return conn, false, err
	}
	o.Keyless = true
	if !errors.Is(err, nats.ErrNkeysNotSupported) {
		o.RefusedFor = 0 // the first Dial has waited long enough
	}
	conn, err = bus.Dial(ctx, a, o)
	return conn, true, err
}

// vitalPermission matches the permission errors that keep a node from working: any denied subscription,
// or a denied publish to regent's or JetStream's subjects. A denied reply to a client doesn't match.
var vitalPermission = lazy.Compile(`Subscription|"(regent|\$KV|\$JS)\.`)

// DialExtra makes a separate connection for heavy traffic, so that this traffic can't delay
// heartbeats and renewals. Call it only while the node starts.
func (c *Connections) DialExtra(ctx context.Context, purpose string) (*bus.Conn, error) {
	if !c.Access.Embedded && len(c.extra) > 0 { // hosted accounts allow few connections
		return c.extra[0], nil
	}
	o := c.Opts
	o.Name += " (" + purpose + ")"
	conn, err := bus.Dial(ctx, c.Access, o)
	if err == nil {
		c.extra = append(c.extra, conn)
	}
	return conn, err
}

// RedialAll reconnects with the current cookie. The connection that renews the lease comes last.
func (c *Connections) RedialAll(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for _, conn := range c.extra {
		if err := conn.Redial(ctx); err != nil {
			return err
		}
	}
	return c.Redial(ctx)
}

// SetServers gives all connections the current voters. It reports whether these have changed.
func (c *Connections) SetServers(urls []string) bool {
	if slices.Equal(urls, c.Servers()) {
		return false
	}
	for _, conn := range append(slices.Clone(c.extra), c.Conn) {
		_ = conn.SetServers(urls) // fails only for a malformed URL, or a closed connection
	}
	return true
}

// LeaveServer moves the connections away from this node's server, which is about to stop.
func (c *Connections) LeaveServer(ctx context.Context, log *slog.Logger) {
	if c.Access.InProcess == nil {
		return
	}
	if err := c.RedialAll(ctx, time.Second); err != nil {
		log.Debug("could not connect to another server yet", "err", err)
	}
}

// URL returns a server for clients on this host, or "" while there is none.
func (c *Connections) URL() string {
	if server := c.roster.Server(); server != nil {
		return server.ClientURL()
	}
	if d, ok := c.Access.InProcess.(*dialer); ok && d.dialed.Load() != nil {
		return d.dialed.Load().(string)
	}
	return c.NATS().ConnectedUrl()
}

// ServerInUse returns the HOST:PORT of the voter that the node uses, or "" while there is none.
func (c *Connections) ServerInUse() string {
	if server := c.roster.Server(); server != nil {
		return strings.TrimPrefix(server.ClientURL(), "tls://")
	}
	name := c.NATS().ConnectedServerName()
	for _, seat := range c.roster.Seats(c.roster.Get()) {
		if string(seat.Node) == name {
			return seat.Client
		}
	}
	return ""
}

// Close closes all connections.
func (c *Connections) Close() {
	if c.external.stop != nil {
		c.external.stop()
	}
	for _, conn := range c.extra {
		conn.Close()
	}
	c.Conn.Close()
}

// WardenLogin returns the current login for the warden, which reads it with cred.Import.
func (c *Connections) WardenLogin() []byte {
	a := c.Access.At(c.Servers()...)
	if c.Opts.Keyless {
		a = a.WithCookie(nil, cred.Cluster)
	}
	if urls := a.URLs(); a.InProcess != nil {
		a = a.At(append(urls[1:], urls[0])...) // this node's own server comes last: it dies with the node
	}
	return a.Export()
}

// dialer makes the connections of a node that has booted as a voter.
type dialer struct {
	roster *roster.Roster
	dialed atomic.Value // a string: the URL that InProcessConn has dialed last
	dials  atomic.Int64
	wanted atomic.Pointer[string] // the URL that InProcessConn dials next; nil: the next voter
}

// InProcessConn connects to this node's server. If the node is not a voter any more, it dials the voters in turn.
func (d *dialer) InProcessConn() (net.Conn, error) {
	if server := d.roster.Server(); server != nil {
		return server.InProcessConn()
	}
	urls := d.roster.URLs()
	url := urls[int(d.dials.Add(1))%min(len(urls), len(d.roster.Get().Target()))]
	if wanted := d.wanted.Swap(nil); wanted != nil {
		url = *wanted
	}
	d.dialed.Store(url)
	_, addr, _ := strings.Cut(url, "://")
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	return resolve.Dial(ctx, addr)
}
