package manager

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

// Foreign is a node of another cluster that has another cookie.
type Foreign struct {
	Node    NodeName
	Cookie  Cookie // the cookie of the other cluster
	Cluster string // default: the name of this node's cluster
	Server  string // NATS URLs of the other cluster, separated by commas
}

// Errors of SetCookie, besides those of the connection (bus.ErrRefused, bus.ErrUnreachable).
var (
	// ErrForeign is wrapped by errors about the values in Foreign.
	ErrForeign = errors.New("invalid foreign node")
	// ErrForeignName: a node of the other cluster has the same name as this node.
	ErrForeignName = errors.New("the other cluster has a node of this name")
)

// SetCookie lets this node exchange messages with a node of another cluster (OTP:
// erlang:set_cookie/2). It makes a separate connection with the cookie of that cluster. The other
// node needs no setting. Only messages cross, not apps. In groups and node lists, the other cluster
// sees only this node. A second call for the same node replaces the first.
func (n *Node) SetCookie(ctx context.Context, f Foreign) error {
	p := n.running()
	if p == nil {
		return ErrNotRunning
	}
	if f.Cluster == "" {
		f.Cluster = n.opts.Cluster
	}
	cluster, err := bus.ParseCluster(f.Cluster)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrForeign, err)
	}
	if _, err := node.Parse(string(f.Node)); err != nil {
		return fmt.Errorf("%w: %w", ErrForeign, err)
	}
	if f.Node == n.plan.self {
		return fmt.Errorf("%w: %w", ErrForeign, ErrForeignName)
	}
	urls, _, err := parseServers(f.Server)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrForeign, err)
	}
	authority, err := cred.Derive(f.Cookie, f.Cluster)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrForeign, err)
	}
	login, err := authority.ConnOptions(cred.Cluster, string(n.plan.self))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrForeign, err)
	}
	conn, err := bus.Dial(ctx, bus.Options{
		URLs: urls, Name: string(n.plan.self) + " (foreign)", Logger: n.log, Login: login,
	})
	if err != nil {
		return err
	}
	route, err := n.foreignRoute(ctx, conn, cluster, p.procs.router)
	if err != nil {
		conn.Close()
		return err
	}
	p.procs.router.add(f.Node, route)
	return nil
}

// foreignRoute receives messages in the other cluster. It also answers pings there, so that the
// other node can send first.
func (n *Node) foreignRoute(ctx context.Context, conn *bus.Conn, cluster bus.Cluster, r *router) (*foreignRoute, error) {
	m := bus.NewMessenger(conn.NATS(), cluster, n.plan.self)
	// This node itself may answer, if both connections lead to the same cluster.
	if who := m.Agent(ctx, n.plan.self); who != "" && who != policy.Nonce(r.runID) {
		return nil, fmt.Errorf("%w: %s", ErrForeignName, n.plan.self)
	}
	// Pings first: when Listen returns, the server knows both subscriptions.
	stopPings, err := bus.New(conn, cluster, n.plan.self, policy.Nonce(r.runID)).AnswerPings()
	if err != nil {
		return nil, err
	}
	stopMessages, err := m.Listen(r.receive)
	if err != nil {
		stopPings()
		return nil, err
	}
	return &foreignRoute{m, func() { stopPings(); stopMessages(); conn.Close() }}, nil
}

// Pauses between attempts to reach another cluster. It may be down for a long time.
const (
	foreignEvery    = time.Second
	foreignEveryMax = 30 * time.Second
	foreignAttempt  = 10 * time.Second
)

// setForeignCookies calls SetCookie for each entry of cookies in the configuration. It retries
// until that succeeds.
func (n *Node) setForeignCookies(ctx context.Context) {
	var trying sync.WaitGroup
	for _, f := range n.opts.Config.Cookies {
		trying.Go(func() { n.setForeignCookie(ctx, f) })
	}
	trying.Wait()
}

func (n *Node) setForeignCookie(ctx context.Context, f config.Foreign) {
	said := ""
	for pause := foreignEvery; ; pause = min(2*pause, foreignEveryMax) {
		err := n.trySetCookie(ctx, f)
		if err == nil {
			n.log.Info("messages to a node of another cluster", "node", f.Node)
			return
		}
		if ctx.Err() != nil {
			return
		}
		if text := err.Error(); text != said {
			said = text
			n.log.Warn("no way yet to a node of another cluster", "node", f.Node, "cause", err)
		}
		if errors.Is(err, ErrForeign) {
			return // the configuration is wrong: don't retry
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

func (n *Node) trySetCookie(ctx context.Context, f config.Foreign) error {
	cookie, err := cred.ReadCookie(f.File)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, foreignAttempt)
	defer cancel()
	return n.SetCookie(ctx, Foreign{Node: f.Node, Cookie: cookie, Cluster: f.Cluster, Server: f.Server})
}
