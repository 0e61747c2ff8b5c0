package manager

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy"
)

// refusedFor is how long every server that answers must refuse this node before the node gives up.
// Another node may be about to restart with our cookie.
const refusedFor = 3 * time.Second

func (p *parts) connect(ctx context.Context, remembered policy.Identity) error {
	n := p.node
	var err error
	if p.conn, err = p.dial(ctx); err != nil {
		return err
	}
	p.stops = append(p.stops, p.conn.Close)
	if addr := bus.ClearText(p.conn.NATS()); addr != "" {
		n.log.Warn("the NATS server has no TLS: "+bus.ClearTextRisk, "server", addr, "hint", bus.ClearTextHint)
	}
	n.url = p.conn.NATS().ConnectedUrl()
	if p.server != nil {
		n.url = p.server.ClientURL()
	}
	p.bus = bus.New(p.conn, bus.Cluster(n.opts.Cluster), n.plan.self, p.id)
	p.store = &store{
		nc: p.conn.NATS(), log: n.log, opts: p.storeOptions(remembered),
		fatal: func(err error) { n.end(n.exitFor(err)) }, loaded: p.people.wake,
	}
	p.people.store = p.store
	return nil
}

func (p *parts) dial(ctx context.Context) (*bus.Conn, error) {
	login, err := p.login()
	if err != nil {
		return nil, err
	}
	if p.usesKey() {
		return p.dialWithKey(ctx, login)
	}
	return bus.Dial(ctx, p.busOptions(login))
}

// login uses the cookie for our own servers, and Options for an external NATS.
func (p *parts) login() ([]nats.Option, error) {
	name := string(p.node.plan.self)
	switch {
	case p.node.plan.external:
		return p.node.plan.login.Options()
	case p.server != nil:
		return p.server.ConnOptions(cred.Cluster, name)
	}
	return p.node.authority.ConnOptions(cred.Cluster, name)
}

// usesKey reports whether the node logs in to an external NATS with the key that is derived from
// the cookie, because Options has no login.
func (p *parts) usesKey() bool { return p.node.plan.external && !p.node.plan.login.Shows() }

func (p *parts) busOptions(login []nats.Option) bus.Options {
	n := p.node
	return bus.Options{
		URLs: n.plan.clientURLs, Name: string(n.plan.self), RefusedFor: refusedFor,
		Alternates: n.plan.clientURLs, Logger: n.log, Login: login, InboxPrefix: n.opts.InboxPrefix,
		Events: bus.Events{Attempt: n.attemptFailed(), Forbidden: p.forbidden},
	}
}

// dialExtra makes another connection for heavy traffic, so that it can't delay heartbeats and
// renewals.
func (p *parts) dialExtra(ctx context.Context, what string) (*bus.Conn, error) {
	n := p.node
	login, err := p.login()
	if err != nil {
		return nil, err
	}
	o := bus.Options{
		URLs: n.plan.clientURLs, Name: string(n.plan.self) + " (" + what + ")", RefusedFor: refusedFor, Logger: n.log,
		InboxPrefix: n.opts.InboxPrefix, Login: login,
	}
	if p.usesKey() {
		o.Key, o.Keyless = p.key, !p.cookieKey
	}
	conn, err := bus.Dial(ctx, o)
	if err == nil {
		p.stops, p.extraConns = append(p.stops, conn.Close), append(p.extraConns, conn)
	}
	return conn, err
}

const redialMax = 10 * time.Second

// redial reconnects all connections. The one that renews the lease comes last.
func (p *parts) redial(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for _, conn := range append(slices.Clone(p.extraConns), p.conn) {
		if err := conn.Redial(ctx); err != nil {
			return err
		}
	}
	return nil
}

const waitingEvery = 10 * time.Second

// attemptFailed logs why there is no connection: at once, then every waitingEvery.
func (n *Node) attemptFailed() func(string, error) {
	var next time.Time
	return func(_ string, err error) {
		if now := time.Now(); !now.Before(next) && !errors.Is(err, nats.ErrNkeysNotSupported) {
			next = now.Add(waitingEvery)
			n.log.Warn("waiting for a NATS server", "cause", err)
		}
	}
}
