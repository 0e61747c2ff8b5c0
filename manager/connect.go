package manager

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// refusedFor is how long a node keeps trying while all reachable servers refuse its login. It doesn't
// give up at once, because one of those servers may be about to restart with this node's cookie.
const refusedFor = 3 * time.Second

const hintRights = "give this NATS user all rights in an account that only this cluster uses (regent cookie creds --stanza prints one), or at least the rights that docs/nats.md lists"

// connections are the connections of a node to NATS.
type connections struct {
	*bus.Conn // the main connection, for heartbeats and the store

	access cred.Access
	opts   bus.Options // for extra connections
	extra  []*bus.Conn
}

// connect makes the main connection. It calls onForbidden() if an external NATS forbids a subject
// without which the node can't work.
func connect(ctx context.Context, a cred.Access, name string, log *slog.Logger, onForbidden func(Exit)) (*connections, error) {
	c := &connections{access: a, opts: bus.Options{Name: name, Logger: log, RefusedFor: refusedFor}}
	o := c.opts
	if !a.Embedded {
		o.OnForbidden = func(text string) {
			const reason = "the NATS server forbids what a node needs"
			log.Error(reason, "server_says", text)
			if vitalPermission.MatchString(text) {
				onForbidden(Exit{Code: ExitRefused, Reason: reason + ": " + text, Hint: hintRights})
			}
		}
	}
	var err error
	c.Conn, err = bus.Dial(ctx, a, o)
	if errors.Is(err, bus.ErrRefused) && a.UsesCookieKey() { // the servers may want no login at all
		o.Keyless, c.opts.Keyless = true, true
		if !errors.Is(err, nats.ErrNkeysNotSupported) {
			o.RefusedFor = 0 // the first Dial has waited long enough
		}
		c.Conn, err = bus.Dial(ctx, a, o)
	}
	if err != nil {
		return nil, err
	}
	if o.Keyless {
		log.Warn("no credentials are sent to the external NATS: anybody who reaches that server can act as a node",
			"hint", "give the cluster its own accounts, and move its records there. See docs/nats.md, One external server")
	}
	if addr := bus.ClearText(c.NATS()); addr != "" {
		log.Warn("the NATS server has no TLS: "+bus.ClearTextRisk, "server", addr, "hint", bus.ClearTextHint)
	}
	return c, nil
}

// vitalPermission matches the permission errors that keep a node from working: any denied subscription,
// or a denied publish to regent's or JetStream's subjects. A denied reply to a client doesn't match.
var vitalPermission = regexp.MustCompile(`Subscription|"(regent|\$KV|\$JS)\.`)

// dialExtra makes a separate connection for heavy traffic, so that this traffic can't delay
// heartbeats and renewals. Call it only while the node starts.
func (c *connections) dialExtra(ctx context.Context, purpose string) (*bus.Conn, error) {
	o := c.opts
	o.Name += " (" + purpose + ")"
	conn, err := bus.Dial(ctx, c.access, o)
	if err == nil {
		c.extra = append(c.extra, conn)
	}
	return conn, err
}

// redialAll reconnects with the current cookie. The connection that renews the lease comes last.
func (c *connections) redialAll(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for _, conn := range c.extra {
		if err := conn.Redial(ctx); err != nil {
			return err
		}
	}
	return c.Redial(ctx)
}

// setServers gives all connections the current voters. It reports whether these have changed.
func (c *connections) setServers(urls []string) bool {
	if slices.Equal(urls, c.Servers()) {
		return false
	}
	for _, conn := range append(slices.Clone(c.extra), c.Conn) {
		_ = conn.SetServers(urls) // fails only for a malformed URL, or a closed connection
	}
	return true
}

// leaveServer moves the connections away from this node's server, which is about to stop.
func (c *connections) leaveServer(ctx context.Context, log *slog.Logger) {
	if c.access.InProcess == nil {
		return
	}
	if err := c.redialAll(ctx, time.Second); err != nil {
		log.Debug("could not connect to another server yet", "err", err)
	}
}

// Close closes all connections.
func (c *connections) Close() {
	for _, conn := range c.extra {
		conn.Close()
	}
	c.Conn.Close()
}

// wardenLogin returns the current login for the warden, which reads it with cred.Import.
func (c *connections) wardenLogin() []byte {
	a := c.access.At(c.Servers()...)
	if c.opts.Keyless {
		a = a.WithCookie(nil, cred.Cluster)
	}
	if urls := a.URLs(); a.InProcess != nil {
		a = a.At(append(urls[1:], urls[0])...) // this node's own server comes last: it dies with the node
	}
	return a.Export()
}

// probeVoters finds out why the node gets no session. It returns an Exit if the other voters refuse
// this node's cookie, or if another node listens at a voter's address. Otherwise it returns nil when
// the node has a session.
func probeVoters(ctx context.Context, r *roster, a *agent.Agent) *Exit {
	var refusedSince time.Time
	for agent.Sleep(ctx, time.Second) && a.Status().Session == "" {
		var accepted, refused atomic.Bool
		var wrongName atomic.Pointer[Exit]
		var probes sync.WaitGroup
		round, cancel := context.WithTimeout(ctx, 3*time.Second)
		for _, v := range r.peers(r.get()) {
			if v.Name == string(a.Status().Node) {
				continue
			}
			probes.Go(func() {
				switch name, err := embedded.ProbePeer(round, r.keys.Get(), v.ClusterAddr); {
				case name == v.Name:
					accepted.Store(true)
				case errors.Is(err, embedded.ErrOtherCookie):
					refused.Store(true)
					a.Post(machine.RefusedBy{Node: node.Name(v.Name)})
				case err == nil:
					wrongName.Store(&Exit{
						Code: ExitConfig, Reason: fmt.Sprintf("the node at %s is %s, but the configuration gives this port to %s", v.ClusterAddr, name, v.Name),
						Hint: "all nodes need the same configuration of nodes, hosts, ports and addresses. Run: regent config check FILE...",
					})
					cancel()
				}
			})
		}
		probes.Wait()
		cancel()
		switch {
		case wrongName.Load() != nil:
			return wrongName.Load()
		case accepted.Load() || !refused.Load():
			refusedSince = time.Time{}
		case refusedSince.IsZero():
			refusedSince = time.Now()
		case time.Since(refusedSince) >= refusedFor:
			return &Exit{Code: ExitRefused, Reason: "refused: every node that answers has another cookie", Hint: hintCookie}
		}
	}
	return nil
}
