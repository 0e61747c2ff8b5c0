package manager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/kv"
)

// dialWithKey connects to an external NATS with the key that is derived from the cookie. If the
// servers refuse the key, it tries without a login, and warns if that works.
func (p *parts) dialWithKey(ctx context.Context, login []nats.Option) (*bus.Conn, error) {
	o := p.busOptions(login)
	o.Key = p.key
	conn, err := bus.Dial(ctx, o)
	if !errors.Is(err, bus.ErrRefused) {
		p.cookieKey = err == nil
		return conn, err
	}
	o.Keyless = true
	if !errors.Is(err, nats.ErrNkeysNotSupported) {
		o.RefusedFor = 0 // the first attempt has waited long enough
	}
	if conn, err = bus.Dial(ctx, o); err != nil {
		return nil, err
	}
	p.node.log.Warn("no credentials are sent to the external NATS: whoever reaches it can act as a node", "hint", "give the cluster accounts of its own, and take the records along: docs/deploy.md, One external server")
	return conn, nil
}

func (p *parts) key() (string, nats.SignatureHandler) { return p.node.authority.NKey(cred.Cluster) }

// forbidden is called when a NATS server refuses a subject. A node without a session ends, because
// it could never get one. A node with a session continues as long as its lease.
func (p *parts) forbidden(what string) {
	n := p.node
	if !n.plan.external {
		return
	}
	n.log.Error("the NATS server forbids what a node needs", "server_says", what)
	ours := func(prefix string) bool { return strings.Contains(what, `"`+prefix) }
	if !strings.Contains(what, "Subscription") && !slices.ContainsFunc([]string{"regent.", "$KV.", "$JS."}, ours) {
		return // the inbox of a client
	}
	if n.View().Session == "" {
		n.end(Exit{Code: ExitRefused, Reason: "the NATS server forbids what a node needs: " + what, Hint: hintRights})
	}
}

const hintRights = "give this NATS user all rights in an account that only this cluster uses (regent cookie creds --stanza prints one), or at least the rights that docs/deploy.md lists"

// Limits for a change of the cookie on an external NATS.
const (
	bucketChangeMax = 5 * time.Second // for writing the new cookie to the bucket
	keyTrialMax     = 5 * time.Second // for trying the new key on all servers
)

// changeCookiesExternal changes the cookies on an external NATS. The bucket comes first: it accepts
// both cookies while any node uses the old one, so this does no harm if the step fails later. Then
// connections and warden use the new key, if the servers accept keys from the cookie.
func (p *parts) changeCookiesExternal(ctx context.Context, t cookieStep) error {
	n := p.node
	a, err := n.authorityOf(t.own, t.also)
	if err != nil {
		return err
	}
	login, err := p.newWardenLogin(t.own, t.also)
	if err != nil {
		return err
	}
	shown := p.cookieKey && t.reconnect
	if shown {
		if err := p.tryKey(ctx, a); err != nil {
			return err
		}
	}
	bucket, cancel := context.WithTimeout(ctx, bucketChangeMax)
	defer cancel()
	if err := p.store.changeCookies(bucket, a.Fingerprint(), a.Fingerprints()); err != nil {
		return err
	}
	before, kept := n.authority.Get(), n.cookies.file
	if err := p.saveCookies(t.file); err != nil {
		return err
	}
	n.authority.Set(a)
	if !shown {
		return nil
	}
	limit := n.plan.lease.KVOutage / 2 // there must be time to reconnect with the old key, too
	if err := p.redial(ctx, limit); err != nil {
		n.authority.Set(before)
		if back := errors.Join(p.saveCookies(kept), p.redial(context.WithoutCancel(ctx), limit)); back != nil {
			n.log.Error("the node uses the old cookie again", "err", back)
		}
		return err
	}
	p.guard.warden.Renew(login)
	return nil
}

// tryKey connects with the new key to every server that the node may use, and writes to the bucket.
// The server may refuse the key, or it may belong to a user in another account or without rights.
// The node would then lose its session.
func (p *parts) tryKey(ctx context.Context, a *cred.Authority) error {
	ctx, cancel := context.WithTimeout(ctx, keyTrialMax)
	defer cancel()
	servers := p.conn.NATS().Servers()
	answers := make(chan error, len(servers))
	for _, addr := range servers {
		go func() { answers <- p.tryKeyAt(ctx, a, addr) }()
	}
	var refused, away []error
	for range servers {
		switch err := <-answers; {
		case errors.Is(err, bus.ErrUnreachable):
			away = append(away, err) // the server may be down, or its address may be only for other clients
		case err != nil:
			refused = append(refused, err)
		}
	}
	if len(away) == len(servers) {
		refused = away
	}
	if len(refused) > 0 {
		return fmt.Errorf("%w: %w", ErrCookieKey, refused[0])
	}
	return nil
}

func (p *parts) tryKeyAt(ctx context.Context, a *cred.Authority, addr string) error {
	n, authority := p.node, cred.NewCurrentAuthority(a)
	login, err := n.plan.login.Options()
	if err != nil {
		return err
	}
	conn, err := bus.Dial(ctx, bus.Options{
		URLs: []string{addr}, Name: string(n.plan.self) + " (another cookie)", Once: true, Login: login, InboxPrefix: n.opts.InboxPrefix,
		Key: func() (string, nats.SignatureHandler) { return authority.NKey(cred.Cluster) },
	})
	if err != nil {
		return err
	}
	defer conn.Close()
	bucket, err := kv.Bind(ctx, conn.NATS(), kv.Options{Cluster: n.opts.Cluster, Node: n.opts.Name, APIPrefix: n.opts.JetStream})
	if err != nil {
		return fmt.Errorf("%s: %w", addr, err)
	}
	if ours := p.store.identity(); bucket.Identity() != ours {
		return fmt.Errorf("%s: by it there is another bucket, %s, not %s", addr, bucket.Identity(), ours)
	}
	if _, err := bucket.Probe(ctx); err != nil {
		return fmt.Errorf("%s: by it nothing can be written: %w", addr, err)
	}
	return nil
}
