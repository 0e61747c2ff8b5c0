package manager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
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
	if !n.running.Load() {
		return ErrNotRunning
	}
	f.Cluster = cmp.Or(f.Cluster, n.opts.Cluster)
	login, err := f.access(n.Name())
	if err != nil {
		return fmt.Errorf("%w: %w", ErrForeign, err)
	}
	conn, err := bus.Dial(ctx, login, bus.Options{Name: n.opts.Name + " (foreign)", Logger: n.log})
	if err != nil {
		return err
	}
	if err = f.addRoute(ctx, n.procs.router, conn, n.Name()); err != nil {
		conn.Close()
	}
	return err
}

// access checks f and returns the login for the other cluster.
func (f Foreign) access(self node.Name) (cred.Access, error) {
	_, badCluster := bus.ParseCluster(f.Cluster)
	_, badNode := node.Parse(string(f.Node))
	authority, badCookie := cred.Derive(f.Cookie, f.Cluster)
	switch err := cmp.Or(badCluster, badNode, badCookie); {
	case f.Node == self:
		return cred.Access{}, ErrForeignName
	case err != nil:
		return cred.Access{}, err
	case f.Server == "":
		return cred.Access{}, errors.New("no server URL")
	}
	return authority.Access(cred.Cluster).At(f.Server).Checked()
}

// addRoute makes r send and receive messages in the other cluster. It also answers pings there, so
// that the other node can send first. Closing conn ends both.
func (f Foreign) addRoute(ctx context.Context, r *router, conn *bus.Conn, self node.Name) error {
	cluster, run := bus.Cluster(f.Cluster), policy.Nonce(r.runID)
	m := bus.NewMessenger(conn.NATS(), cluster, self)
	// This node itself may answer, if both connections lead to the same cluster.
	if who := m.Agent(ctx, self); who != "" && who != run {
		return fmt.Errorf("%w: %s", ErrForeignName, self)
	}
	// Pings first: when Listen returns, the server knows both subscriptions.
	if _, err := bus.New(conn, cluster, self, run).AnswerPings(); err != nil {
		return err
	}
	stop, err := m.Listen(r.receive)
	if err == nil {
		r.add(f.Node, m, func() { stop(); conn.Close() })
	}
	return err
}

// The other cluster may be down for a long time.
const (
	foreignPauseMax = 30 * time.Second
	foreignDialMax  = 10 * time.Second
)

// connectForeign calls setCookie for each foreign node of the configuration, until that succeeds.
func connectForeign(ctx context.Context, all []config.Foreign, setCookie func(context.Context, Foreign) error, log *slog.Logger) {
	var trying sync.WaitGroup
	for _, f := range all {
		try := func() error {
			cookie, err := cred.ReadCookie(f.File, true)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(ctx, foreignDialMax)
			defer cancel()
			return setCookie(ctx, Foreign{Node: f.Node, Cookie: cookie, Cluster: f.Cluster, Server: f.Server})
		}
		trying.Go(func() { retryForeign(ctx, try, log.With("node", f.Node)) })
	}
	trying.Wait()
}

func retryForeign(ctx context.Context, try func() error, log *slog.Logger) {
	logged := ""
	for pause := time.Second; ctx.Err() == nil; pause = min(2*pause, foreignPauseMax) {
		err := try()
		if err == nil {
			log.Info("this node can send messages to a node of another cluster")
			return
		}
		if ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			log.Warn("there is no way yet to a node of another cluster", "cause", err)
		}
		if errors.Is(err, ErrForeign) {
			return // the configuration is wrong
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}
