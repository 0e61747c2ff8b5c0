package bus

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/async"
)

// The defaults of nats.go are too slow for us: it notices a frozen server after four to six minutes,
// and waits two seconds between attempts.
const (
	pingEvery       = time.Second
	pingsMax        = 2                      // the connection is broken after this many unanswered pings
	reconnectWait   = 100 * time.Millisecond // after each round over all servers
	reconnectJitter = 50 * time.Millisecond  // so that not all nodes reconnect at the same moment
)

var connectMax = 2 * time.Second // for one attempt: TCP, TLS and login; a test changes it

// Options say how a connection behaves. Callbacks may be nil. They must not block or close the
// connection.
type Options struct {
	Name   string       // shown by "nats server report connections"
	Logger *slog.Logger // nil: no log

	// RefusedFor is how long Dial keeps trying while the servers refuse the login. If RefusedFor
	// is set, Dial also logs why it waits.
	RefusedFor time.Duration
	// RedialPause comes before each attempt to reconnect. It lets more urgent connections go first when a server has died.
	RedialPause time.Duration
	// Once makes Dial try each listed server once, and ignore discovered servers.
	Once bool
	// Keyless makes the connection log in without the key that is derived from the cookie, until a
	// server requires that key. A server that is not set up for public keys (nkeys) refuses any login
	// with a key.
	Keyless bool
	// TLSName is the name that the certificate of a server must have. Empty: the host in its URL.
	TLSName string

	// OnRefused is called when the servers refuse a reconnect. The connection keeps trying.
	OnRefused func(err error, since time.Time)
	// OnForbidden is called when the server denies a permission. The text names the operation and the
	// subject.
	OnForbidden func(text string)
}

// Errors of Dial.
var (
	// ErrRefused means that a server refuses our login or certificate, or that we refuse its certificate.
	ErrRefused     = errors.New("refused by the NATS server")
	ErrUnreachable = errors.New("no NATS server reachable")
)

// Conn is a connection that reconnects until it is closed. While it is disconnected, publishing
// fails at once: a write that the caller has given up must not happen half a minute later.
type Conn struct {
	access cred.Access
	opts   Options
	log    *limitedLog

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	nc     atomic.Pointer[nats.Conn] // set before Dial returns; callbacks may run earlier and find nil
	closed chan struct{}             // closed after the last callback

	keyless      atomic.Bool
	refusedSince atomic.Pointer[time.Time] // nil if no server has refused since the last connect
	alternates   alternates
	tlsNames     tlsNames
	clustered    bool                       // the first server is part of a cluster
	current      atomic.Pointer[serverInfo] // the server of the main connection. It is a copy, because nats.go holds its lock while it dials
	wanted       atomic.Pointer[url.URL]    // the server for the next attempt to reconnect; nil: any
	servers      atomic.Pointer[[]string]   // see SetServers
	dialed       atomic.Pointer[net.Conn]   // the latest socket
	greeting     atomic.Pointer[[]string]   // the addresses in the latest greeting; see greetedConn
}

// serverInfo names a server. It is empty while there is no connection.
type serverInfo struct{ id, url string }

func serverOf(nc *nats.Conn) *serverInfo {
	return &serverInfo{nc.ConnectedServerId(), nc.ConnectedUrl()}
}

// Dial tries all servers until one accepts the login, or ctx ends, or Options tell it to give up.
// The error wraps ErrRefused if a server refused in the last round, else ErrLimit or ErrUnreachable.
func Dial(ctx context.Context, a cred.Access, o Options) (*Conn, error) {
	a, err := a.Checked()
	if err != nil {
		return nil, err
	}
	c := &Conn{access: a, opts: o, log: newLimitedLog(o.Logger), closed: make(chan struct{})}
	c.keyless.Store(o.Keyless)
	c.servers.Store(new(a.URLs()))
	c.ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { // ctx cancels attempts only while Dial runs
		c.cancel()
		if conn := c.dialed.Load(); conn != nil {
			_ = (*conn).SetDeadline(time.Now()) // nats.go would wait for a silent server until connectMax
		}
	})
	if err := c.connect(ctx); err != nil {
		c.cancel()
		return nil, err
	}
	if !stop() {
		c.Close()
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, context.Cause(ctx))
	}
	return c, nil
}

// connect makes the first connection. It has its own retry loop, because nats.go would hide which server
// refused, and why.
func (c *Conn) connect(ctx context.Context) error {
	var refusedSince time.Time
	for {
		err := c.tryEachServer()
		if err == nil || c.opts.Once || errors.Is(err, nats.ErrNkeysNotSupported) {
			return err
		}
		if !errors.Is(err, ErrRefused) && !errors.Is(err, ErrLimit) {
			refusedSince = time.Time{}
		} else if refusedSince = cmp.Or(refusedSince, time.Now()); time.Since(refusedSince) >= c.opts.RefusedFor {
			return err
		}
		if !Sleep(ctx, reconnectDelay()) {
			return fmt.Errorf("%w: %w", err, context.Cause(ctx))
		}
	}
}

// Sleep waits for the duration d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool { return async.Sleep(ctx, d) }

// SleepToBeat is for work that repeats every period. It sleeps until the next multiple of the period. So all such work
// of a process wakes at the same moments, which costs far less than waking for each.
func SleepToBeat(ctx context.Context, period time.Duration) bool {
	return Sleep(ctx, async.UntilBeat(period))
}

// tryEachServer stops at the first success. If all servers fail, it returns the first refusal, or else
// the last error.
func (c *Conn) tryEachServer() error {
	urls := c.access.URLs()
	if c.access.InProcess != nil {
		urls = []string{"nats://in-process"}
	}
	failure := fmt.Errorf("%w: no address given", ErrUnreachable)
	for _, addr := range urls {
		nc, err := c.connectTo(addr, c.reconnectForever)
		if err == nil {
			cluster := nc.ConnectedClusterName()
			c.clustered = cluster != "" && cluster != nc.ConnectedServerName() // a single leaf node gives its own name
			c.tlsNames.learn(nc)
			c.current.Store(serverOf(nc))
			c.nc.Store(nc)
			if c.access.InProcess != nil {
				return nil
			}
			if err := nc.SetServerPool(slices.Concat(urls, nc.DiscoveredServers(), c.namedInGreeting())); err != nil {
				c.log.Warn("can't use the list of NATS servers: if the connection breaks, only one server is tried", "cause", err) // the list mixes websocket and other URLs
			}
			return nil
		}
		if c.opts.RefusedFor > 0 && !errors.Is(err, nats.ErrNkeysNotSupported) {
			c.log.warn("waiting", "waiting for a NATS server", "cause", err)
		}
		if !errors.Is(failure, ErrRefused) {
			failure = err
		}
		if c.ctx.Err() != nil {
			break
		}
	}
	return failure
}

// connectTo makes one attempt, for the main or the alternate connection.
func (c *Conn) connectTo(addr string, adjust func(*nats.Options)) (*nats.Conn, error) {
	login, err := c.access.Options(c.opts.Name)
	if err != nil {
		return nil, err
	}
	nc, err := nats.Connect(addr, append(login, func(o *nats.Options) error {
		o.InboxPrefix = c.access.InboxPrefix
		o.Timeout = connectMax
		o.PingInterval, o.MaxPingsOut = pingEvery, pingsMax
		o.ReconnectBufSize = -1                                      // don't buffer messages while disconnected
		o.CustomDialer, o.SkipHostLookup = dialFunc(c.dialTCP), true // the lookup of nats.go has no time limit
		o.AsyncErrorCB = c.asyncError
		if c.opts.TLSName != "" {
			o.Secure = true
			o.TLSConfig = cmp.Or(o.TLSConfig.Clone(), &tls.Config{MinVersion: tls.VersionTLS12})
			o.TLSConfig.ServerName = c.opts.TLSName
		}
		c.setKey(o)
		adjust(o)
		return nil
	})...)
	switch {
	case c.access.Embedded && cred.OtherCookie(err): // the TLS error is long, and does not name the cause
		return nil, fmt.Errorf("%w: %s has another cookie, or belongs to another cluster", ErrRefused, addr)
	case NoGreeting(err) && !c.access.Embedded && !c.access.TLSFirst && c.opts.RefusedFor > 0: // a node logs this while it waits
		return nil, fmt.Errorf("%w: %s: %w (%s)", ErrUnreachable, addr, err, TLSFirstHint)
	case tooManyConnections(err):
		return nil, errConnections
	case Refuses(err):
		return nil, fmt.Errorf("%w: %s: %w", ErrRefused, addr, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %s: %w", ErrUnreachable, addr, err)
	}
	return nc, nil
}

// reconnectForever sets the options of the main connection.
func (c *Conn) reconnectForever(o *nats.Options) {
	o.MaxReconnect = -1
	o.IgnoreAuthErrorAbort = true // a server that refuses us now may soon restart with our cookie
	o.IgnoreDiscoveredServers = c.opts.Once
	o.CustomReconnectDelayCB = c.afterAllServersFailed
	o.ReconnectToServerCB = c.chooseServer
	// The login key changes with the cookie, but nats.go has no callback to fetch a new key. So the
	// dialer sets the key. This is safe: nats.go dials before it reads the key, and holds the
	// connection's lock during both steps.
	o.CustomDialer = dialFunc(func(network, addr string) (net.Conn, error) {
		if nc := c.NATS(); nc != nil {
			Sleep(c.ctx, c.opts.RedialPause)
			c.setKey(&nc.Opts)
			c.setTLSName(&nc.Opts, addr)
		}
		return c.dialTCP(network, addr)
	})
	o.ConnectedCB = func(nc *nats.Conn) {
		c.refusedSince.Store(nil)
		c.tlsNames.prove(nc)
		c.current.Store(serverOf(nc))
		addr := nc.ConnectedUrl()
		if c.access.InProcess != nil {
			addr = "in-process" // nats.go adds the default port, which is not the server's
		}
		c.log.Info("connected to NATS", "url", addr, "server", nc.ConnectedServerName())
	}
	o.ReconnectedCB = o.ConnectedCB
	o.DisconnectedErrCB = func(nc *nats.Conn, err error) {
		if c.current.Store(&serverInfo{}); !nc.IsClosed() {
			c.log.Warn("disconnected from NATS", "cause", err)
		}
	}
	o.ClosedCB = func(*nats.Conn) { close(c.closed) }
}

type dialFunc func(network, addr string) (net.Conn, error)

func (f dialFunc) Dial(network, addr string) (net.Conn, error) { return f(network, addr) }

func (c *Conn) dialTCP(_, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(c.ctx, connectMax)
	defer cancel()
	conn, err := dialThrough(ctx, c.access.Proxy, addr)
	if err != nil {
		return nil, err
	}
	if c.dialed.Store(&conn); c.access.Embedded {
		return &greetedConn{Conn: conn, named: &c.greeting}, nil
	}
	return conn, nil
}

// setKey makes the next attempt use the key of the current cookie.
func (c *Conn) setKey(o *nats.Options) {
	switch {
	case !c.access.UsesCookieKey():
	case c.keyless.Load():
		o.Nkey, o.SignatureCB = "", nil
	default:
		o.Nkey, o.SignatureCB = c.access.CookieKey()
	}
}

func reconnectDelay() time.Duration { return reconnectWait + rand.N(reconnectJitter) }

// afterAllServersFailed returns the pause before the next attempts. Only this callback can see that a
// reconnect failed because of TLS.
func (c *Conn) afterAllServersFailed(int) time.Duration {
	if err := c.NATS().LastError(); Refuses(err) {
		c.keyless.Store(errors.Is(err, nats.ErrNkeysNotSupported)) // the server's configuration may have changed
		c.refused(err)
	}
	return reconnectDelay()
}

func (c *Conn) refused(err error) {
	if c.ctx.Err() != nil {
		return
	}
	c.log.warn("refused", ErrRefused.Error(), "cause", err)
	since := cmp.Or(c.refusedSince.Load(), new(time.Now()))
	c.refusedSince.CompareAndSwap(nil, since)
	if c.opts.OnRefused != nil {
		c.opts.OnRefused(fmt.Errorf("%w: %w", ErrRefused, err), *since)
	}
}

// asyncError handles refused logins, denied permissions and slow consumers.
func (c *Conn) asyncError(_ *nats.Conn, sub *nats.Subscription, err error) {
	if Refuses(err) {
		c.refused(err)
		return
	}
	subject := ""
	if sub != nil {
		subject = sub.Subject
	}
	logged := c.log.warn(err.Error(), "NATS error", "cause", err, "subject", subject)
	if logged && errors.Is(err, nats.ErrPermissionViolation) && c.opts.OnForbidden != nil {
		c.opts.OnForbidden(strings.TrimPrefix(err.Error(), nats.ErrPermissionViolation.Error()+": "))
	}
}

var refusals = []error{
	nats.ErrAuthorization, nats.ErrAuthExpired, nats.ErrAuthRevoked, nats.ErrAccountAuthExpired,
	nats.ErrSecureConnRequired, nats.ErrSecureConnWanted, nats.ErrNkeysNotSupported,
	// During a login, nats.go reports these two instead of ErrAuthExpired and ErrAuthRevoked.
	errors.New("nats: " + nats.AUTHENTICATION_EXPIRED_ERR), errors.New("nats: " + nats.AUTHENTICATION_REVOKED_ERR),
}

// Refuses reports whether an error of nats.go is about a refused login or certificate.
func Refuses(err error) bool {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return true
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return true // a TLS alert from the server has no type of its own
	}
	return slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

// NATS returns the connection of nats.go. Don't close it and don't replace its handlers.
func (c *Conn) NATS() *nats.Conn { return c.nc.Load() }

// Access returns the login of the connection, with all servers that it knows.
func (c *Conn) Access() cred.Access {
	return c.access.At(slices.Concat(c.Servers(), c.NATS().DiscoveredServers(), c.namedInGreeting())...)
}

// Clustered reports whether the first server was part of a cluster.
func (c *Conn) Clustered() bool { return c.clustered }

// Servers returns the servers of Dial, or of the last SetServers.
func (c *Conn) Servers() []string { return slices.Clone(*c.servers.Load()) }

// SetServers replaces the servers for later reconnects. The connection stays where it is.
func (c *Conn) SetServers(urls []string) error {
	if c.servers.Store(&urls); c.access.InProcess != nil {
		return nil
	}
	return c.NATS().SetServerPool(urls)
}

// Redial reconnects with the current cookie, and waits until that is done. Subscriptions are kept.
func (c *Conn) Redial(ctx context.Context) error {
	c.alternates.close(c.alternates.list()...)
	return c.reconnect(ctx)
}

// MoveTo reconnects to one of the known servers, and waits until that is done. If that server does not answer, another one is used.
func (c *Conn) MoveTo(ctx context.Context, server string) error {
	wanted, err := url.Parse(server)
	if err != nil {
		return fmt.Errorf("reconnect: %w", err)
	}
	if known := c.NATS().Servers(); !c.access.Embedded && !slices.Contains(known, server) { // a server that is cut off stops naming the others
		_ = c.NATS().SetServerPool(append(known, server)) // after an error, another server is used
	}
	c.wanted.Store(wanted)
	return c.reconnect(ctx)
}

// chooseServer returns nil to let nats.go choose.
func (c *Conn) chooseServer(known []nats.Server, _ nats.ServerInfo) (*nats.Server, time.Duration) {
	wanted := c.wanted.Swap(nil)
	if i := slices.IndexFunc(known, func(s nats.Server) bool { return wanted != nil && s.URL.Host == wanted.Host }); i >= 0 {
		return &known[i], 0
	}
	return nil, 0
}

func (c *Conn) reconnect(ctx context.Context) error {
	nc := c.NATS()
	changed := nc.StatusChanged(nats.CONNECTED, nats.CLOSED)
	defer nc.RemoveStatusListener(changed)
	if err := nc.ForceReconnect(); err != nil {
		return fmt.Errorf("reconnect: %w", err)
	}
	select {
	case status := <-changed:
		if status == nats.CONNECTED {
			return nil
		}
		return fmt.Errorf("reconnect: %w", nats.ErrConnectionClosed)
	case <-ctx.Done():
		return fmt.Errorf("reconnect: %w", context.Cause(ctx))
	}
}

// Close closes the main and the alternate connections. It returns after the last callback.
func (c *Conn) Close() {
	c.cancel()
	c.alternates.closeAll()
	c.NATS().Close()
	<-c.closed
}

// ClearText returns the address of nc's server if nc sends to another machine without TLS, else "".
// This deserves a warning, not an error: an external NATS may belong to somebody else, and an
// encrypted VPN can't be seen from here.
func ClearText(nc *nats.Conn) string {
	if _, err := nc.TLSConnectionState(); err == nil {
		return ""
	}
	addr := nc.ConnectedAddr()
	there, _, err := net.SplitHostPort(addr)
	if err != nil || net.ParseIP(there).IsLoopback() || isOwnAddress(net.ParseIP(there)) {
		return "" // this machine, or the server runs in this process
	}
	if here, _, err := net.SplitHostPort(nc.LocalAddr()); err == nil && here == there {
		return ""
	}
	return addr
}

// Texts for the warning about a connection without TLS.
const (
	ClearTextRisk = "others in the network can read and change what is sent, and read passwords"
	ClearTextHint = "give the NATS servers a certificate (tls { … } in their configuration), and name its CA with --tlsca"
)
