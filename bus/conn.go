package bus

import (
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
)

// Settings of every connection. The client library's own defaults are too slow for us: it notices a
// frozen server after four to six minutes and waits two seconds between attempts.
const (
	pingEvery     = time.Second            // a frozen server is noticed after pingEvery*(pingsMax+1)
	pingsMax      = 2                      // unanswered pings before the connection counts as broken
	reconnectWait = 100 * time.Millisecond // wait after each round over all servers
	reconnectMore = 50 * time.Millisecond  // random extra wait, so that not all nodes reconnect at the same moment
	connectMax    = 2 * time.Second        // timeout of one attempt: TCP, TLS and login
	refusedEvery  = time.Second            // shortest time between two calls of Events.Refused
	logEvery      = 10 * time.Second       // shortest time between two log lines of one kind
)

// Options say which servers to connect to, and with which credentials.
type Options struct {
	URLs  []string      // tried in this order
	Name  string        // name of the connection in "nats server report connections"
	TLS   *tls.Config   // nil: decided by the URL and the server
	Login []nats.Option // credentials; also nats.InProcessServer

	// Key returns the nkey for the login and the function that signs with it. Every attempt to
	// connect calls Key. It must not block. nil: no nkey.
	Key func() (public string, sign nats.SignatureHandler)

	// Keyless: log in without Key until a server refuses that. Servers that don't use nkeys refuse
	// a login with one.
	Keyless bool

	InboxPrefix string // prefix of the subjects for replies; empty: _INBOX

	// RefusedFor: Dial gives up after all servers that answer have refused for this long. 0: Dial
	// gives up after one round.
	RefusedFor time.Duration

	// Once: Dial tries every server in URLs once and then gives up. It ignores other servers that
	// these servers report.
	Once bool

	// Alternates are the servers that Alternate tries. Empty: all servers that the connection
	// knows.
	Alternates []string

	Events Events
	Logger *slog.Logger // nil: no log
}

// Events are callbacks for changes of the connection. Each may be nil. The package comment says how
// they are called.
type Events struct {
	// Attempt is called after every failed attempt of Dial, on Dial's goroutine. The error wraps
	// ErrRefused or ErrUnreachable.
	Attempt func(url string, err error)

	// Connected is called after the first connection and after every reconnect.
	Connected func(url, serverName string)

	// Disconnected is called when the connection is lost. It reconnects by itself.
	Disconnected func(err error)

	// Refused is called when a server refuses a reconnect. The error wraps ErrRefused. The
	// connection keeps trying this server and the others.
	Refused func(err error)

	// Forbidden is called when the server denies a permission. what is the server's text: it names
	// the operation and the subject.
	Forbidden func(what string)
}

// Errors of Dial.
var (
	// ErrRefused: a server answers but refuses our credentials or certificate, or we refuse its
	// certificate.
	ErrRefused = errors.New("refused by the NATS server")

	// ErrUnreachable: no server answers.
	ErrUnreachable = errors.New("no NATS server reachable")
)

// Conn is a connection that reconnects until it is closed.
type Conn struct {
	opts Options
	log  *slog.Logger

	ctx  context.Context // ends with Close
	end  context.CancelFunc
	nc   atomic.Pointer[nats.Conn] // set before Dial returns; callbacks may run earlier and find nil
	gone chan struct{}             // closed after the last callback

	keyless   atomic.Bool // see Options.Keyless
	refused   rateLimit
	logged    rateLimit
	forbidden rateLimit
	alternate alternate
}

// Dial tries all servers again and again. It gives up when ctx is done, or when all servers that
// answer have refused for RefusedFor. The error wraps ErrRefused if a server refused in the last
// round, else ErrUnreachable.
//
// Dial doesn't use the client library's retry for the first connection, because that retry hides
// which server refused and why.
func Dial(ctx context.Context, o Options) (*Conn, error) {
	c := &Conn{opts: o, log: o.Logger, gone: make(chan struct{}), refused: rateLimit{every: refusedEvery}, logged: rateLimit{every: logEvery}, forbidden: rateLimit{every: logEvery}}
	if c.log == nil {
		c.log = slog.New(slog.DiscardHandler)
	}
	c.keyless.Store(o.Keyless)
	c.ctx, c.end = context.WithCancel(context.WithoutCancel(ctx))
	// ctx cancels attempts only while Dial runs. Later only Close cancels them.
	stop := context.AfterFunc(ctx, c.end)
	if err := c.first(ctx); err != nil {
		c.end()
		return nil, err
	}
	if !stop() {
		c.Close()
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, context.Cause(ctx))
	}
	return c, nil
}

func (c *Conn) first(ctx context.Context) error {
	base, err := c.options()
	if err := errors.Join(err, checkURLs(c.opts.URLs)); err != nil {
		return err
	}
	var refusedSince time.Time
	for {
		err := c.round(ctx, base)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, nats.ErrNkeysNotSupported), c.opts.Once:
			return err // don't retry: the server uses no nkeys, or the caller wants one round only
		case !errors.Is(err, ErrRefused):
			refusedSince = time.Time{}
		case refusedSince.IsZero():
			refusedSince = time.Now()
		}
		if !refusedSince.IsZero() && time.Since(refusedSince) >= c.opts.RefusedFor {
			return err
		}
		select {
		case <-time.After(reconnectDelay()):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", err, context.Cause(ctx))
		}
	}
}

// round tries every server once. It prefers to return the error of a server that refused. Otherwise
// it returns the last error.
func (c *Conn) round(ctx context.Context, base nats.Options) error {
	failed := fmt.Errorf("%w: no address given", ErrUnreachable)
	for _, addr := range c.addresses(base) {
		nc, err := c.connectTo(base, addr)
		if err == nil {
			c.nc.Store(nc)
			c.usePool(nc)
			return nil
		}
		err = classify(addr, err)
		if c.opts.Events.Attempt != nil {
			c.opts.Events.Attempt(addr, err)
		}
		if !errors.Is(failed, ErrRefused) {
			failed = err
		}
		if ctx.Err() != nil {
			break
		}
	}
	return failed
}

// addresses returns the servers to try. A server inside this process has no address.
func (c *Conn) addresses(base nats.Options) []string {
	if base.InProcessServer != nil {
		return []string{"nats://in-process"}
	}
	return c.opts.URLs
}

// usePool lets a connection that was made to one server reconnect to all servers. If the addresses
// can't be mixed (some are for websockets), the connection keeps its one server.
func (c *Conn) usePool(nc *nats.Conn) {
	if nc.Opts.InProcessServer != nil {
		return
	}
	if err := nc.SetServerPool(slices.Concat(c.opts.URLs, nc.DiscoveredServers())); err != nil {
		c.log.Warn("reconnecting to one NATS server only", "cause", err)
	}
}

func (c *Conn) connectTo(o nats.Options, addr string) (*nats.Conn, error) {
	o.Url = addr
	if c.opts.Key != nil && !c.keyless.Load() {
		o.Nkey, o.SignatureCB = c.opts.Key()
	}
	return o.Connect()
}

// ErrURL is wrapped by Dial's error for an invalid address.
var ErrURL = errors.New("invalid NATS address")

func checkURLs(urls []string) error {
	for _, addr := range urls {
		if !strings.Contains(addr, "://") {
			addr = "nats://" + addr
		}
		// Don't show the parser's own error: it may contain a password.
		if u, err := url.Parse(addr); err != nil || u.Hostname() == "" {
			return fmt.Errorf("%w: expected nats://HOST:PORT", ErrURL)
		}
	}
	return nil
}

// options returns the options of the main connection, without a server.
func (c *Conn) options() (nats.Options, error) {
	o, err := c.common()
	if err != nil {
		return o, err
	}
	o.CustomDialer = dialer{c.ctx, c.showKey}
	o.IgnoreDiscoveredServers = c.opts.Once
	o.MaxReconnect = -1
	o.IgnoreAuthErrorAbort = true // a server that refuses us now may soon restart with our cookie
	o.CustomReconnectDelayCB = func(int) time.Duration { return c.betweenRounds() }
	o.ConnectedCB = c.connected
	o.ReconnectedCB = o.ConnectedCB
	o.DisconnectedErrCB = c.disconnected
	o.AsyncErrorCB = func(_ *nats.Conn, sub *nats.Subscription, err error) { c.asyncError(sub, err) }
	o.ClosedCB = func(*nats.Conn) { close(c.gone) }
	return o, nil
}

// common returns the options that the main and the alternate connection share.
func (c *Conn) common() (nats.Options, error) {
	o := nats.GetDefaultOptions()
	for _, opt := range c.opts.Login {
		if err := opt(&o); err != nil {
			return o, fmt.Errorf("credentials: %w", err)
		}
	}
	o.Name = c.opts.Name
	o.InboxPrefix = c.opts.InboxPrefix
	o.Timeout = connectMax
	o.PingInterval = pingEvery
	o.MaxPingsOut = pingsMax
	o.ReconnectBufSize = -1 // no buffer: nothing may be sent late, see the package comment
	o.CustomDialer = dialer{ctx: c.ctx}
	if c.opts.TLS != nil {
		o.Secure = true
		o.TLSConfig = c.opts.TLS
	}
	return o, nil
}

// dialer cancels an attempt when the connection is closed.
type dialer struct {
	ctx    context.Context
	before func() // called before each attempt; may be nil
}

func (d dialer) Dial(network, addr string) (net.Conn, error) {
	if d.before != nil {
		d.before()
	}
	nd := net.Dialer{Timeout: connectMax}
	return nd.DialContext(d.ctx, network, addr)
}

// showKey puts the current key into the connection's options before each reconnect. The library has
// no callback for this, but it reads the key from these options when it answers the server's
// greeting. It calls the dialer before that, on the same goroutine and with the connection's lock
// held. So nobody reads the options during this write, and key and signature belong to the same
// cookie. Before Dial has returned, connectTo sets the key instead.
func (c *Conn) showKey() {
	switch nc := c.nc.Load(); {
	case nc == nil || c.opts.Key == nil:
	case c.keyless.Load():
		nc.Opts.Nkey, nc.Opts.SignatureCB = "", nil
	default:
		nc.Opts.Nkey, nc.Opts.SignatureCB = c.opts.Key()
	}
}

func reconnectDelay() time.Duration { return reconnectWait + rand.N(reconnectMore) }

// betweenRounds runs on the library's reconnect goroutine after all servers have failed. Only here
// can we see that a server refused a reconnect because of TLS: the library has no callback for
// that.
func (c *Conn) betweenRounds() time.Duration {
	if nc := c.nc.Load(); nc != nil {
		err := nc.LastError()
		if Refuses(err) { // the server's configuration may have changed between nkeys and no nkeys
			c.keyless.Store(errors.Is(err, nats.ErrNkeysNotSupported))
		}
		c.maybeRefused(err)
	}
	return reconnectDelay()
}

func (c *Conn) maybeRefused(err error) {
	if !Refuses(err) || c.ctx.Err() != nil {
		return
	}
	if _, ok := c.refused.allow("refused"); !ok {
		return
	}
	c.log.Warn("refused by the NATS server", "cause", err)
	if c.opts.Events.Refused != nil {
		c.opts.Events.Refused(fmt.Errorf("%w: %w", ErrRefused, err))
	}
}

func (c *Conn) connected(nc *nats.Conn) {
	c.log.Info("connected to NATS", "url", redacted(nc.ConnectedUrl()), "server", nc.ConnectedServerName())
	if c.opts.Events.Connected != nil {
		c.opts.Events.Connected(redacted(nc.ConnectedUrl()), nc.ConnectedServerName())
	}
}

func (c *Conn) disconnected(nc *nats.Conn, err error) {
	if nc.IsClosed() {
		return // closed by us
	}
	c.log.Warn("disconnected from NATS", "cause", err)
	if c.opts.Events.Disconnected != nil {
		c.opts.Events.Disconnected(err)
	}
}

// asyncError handles refused logins, denied permissions and slow consumers.
func (c *Conn) asyncError(sub *nats.Subscription, err error) {
	if Refuses(err) {
		c.maybeRefused(err)
		return
	}
	if errors.Is(err, nats.ErrPermissionViolation) {
		what := strings.TrimPrefix(err.Error(), nats.ErrPermissionViolation.Error()+": ")
		if _, ok := c.forbidden.allow(what); ok && c.opts.Events.Forbidden != nil {
			c.opts.Events.Forbidden(what)
		}
	}
	if n, ok := c.logged.allow(err.Error()); ok {
		subject := ""
		if sub != nil {
			subject = sub.Subject
		}
		c.log.Warn("NATS error", "cause", err, "subject", subject, "suppressed", n)
	}
}

// classify wraps err with ErrRefused or ErrUnreachable. It removes a password from the address.
func classify(addr string, err error) error {
	addr = redacted(addr)
	if Refuses(err) {
		return fmt.Errorf("%w: %s: %w", ErrRefused, addr, err)
	}
	return fmt.Errorf("%w: %s: %w", ErrUnreachable, addr, err)
}

// redacted returns addr without its password or token.
func redacted(addr string) string {
	u, err := url.Parse(addr)
	if err != nil || u.User == nil {
		return addr
	}
	if _, login := u.User.Password(); !login {
		u.User = url.User("xxxxx") // a token
	}
	return u.Redacted()
}

// refusals are the library's errors that mean that a server answered, but refused us or was refused
// by us.
var refusals = []error{
	nats.ErrAuthorization, nats.ErrAuthExpired, nats.ErrAuthRevoked, nats.ErrAccountAuthExpired,
	nats.ErrSecureConnRequired, nats.ErrSecureConnWanted, nats.ErrNkeysNotSupported,
}

// Refuses reports whether err, from the client library, means that a server answered and refused
// us.
func Refuses(err error) bool {
	if err == nil {
		return false
	}
	if slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) }) {
		return true
	}
	// During the login the library returns the server's text, not one of these errors.
	if strings.Contains(strings.ToLower(err.Error()), "user authentication ") {
		return true
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return true
	}
	// A TLS alert from the server, such as "unknown certificate authority", has no type of its own.
	// Only the name of the operation identifies it.
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}

// NATS returns the connection for package kv and for services. Don't close it and don't replace its
// handlers.
func (c *Conn) NATS() *nats.Conn { return c.nc.Load() }

// Drain handles messages that have arrived, sends pending ones and closes the connection. If ctx
// ends first, Drain closes at once and returns ctx's error.
func (c *Conn) Drain(ctx context.Context) error {
	defer c.Close()
	if err := c.NATS().Drain(); err != nil {
		return fmt.Errorf("drain: %w", err)
	}
	select {
	case <-c.gone:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("drain: %w", context.Cause(ctx))
	}
}

// Redial reconnects with the current credentials. Subscriptions stay. Publishing fails meanwhile,
// as after any lost connection. Redial returns when the connection is up again, or with the error
// of ctx.
func (c *Conn) Redial(ctx context.Context) error {
	c.alternate.forget()
	nc := c.NATS()
	changed := nc.StatusChanged(nats.CONNECTED, nats.CLOSED)
	defer nc.RemoveStatusListener(changed)
	if err := nc.ForceReconnect(); err != nil {
		return fmt.Errorf("connect anew: %w", err)
	}
	for {
		select {
		case status := <-changed:
			if status == nats.CONNECTED {
				return nil
			}
			return fmt.Errorf("connect anew: %w", nats.ErrConnectionClosed)
		case <-ctx.Done():
			return fmt.Errorf("connect anew: %w", context.Cause(ctx))
		}
	}
}

// Close closes both connections and returns after the last callback of Events.
func (c *Conn) Close() {
	c.end()
	c.alternate.close()
	c.NATS().Close()
	<-c.gone
}
