package manager

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/regent/regent/manager/internal/node/keys"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
)

// Unstable is not for users. It returns the node with further methods, which regent's own commands and tests need.
// Any release may change them.
func (n *Node) Unstable() unstableNode { return unstableNode{n} }

type unstableNode struct{ *Node }

// Call gives any command to the node and waits for the answer. Methods such as StartApp are shorthands for
// Call. If the verb is unknown, the error wraps ErrOptions.
func (n unstableNode) Call(ctx context.Context, c machine.Command) error {
	if !n.running.Load() {
		return ErrNotRunning
	}
	if c.Verb == machine.VerbTakeover {
		c.Problem = n.standbys.WhyNotTakeOver(c.App)
	}
	err := n.agent.Call(ctx, c)
	if err == nil && c.Verb == machine.VerbReset {
		n.runners.Copies.Reset(c.App)
		err = errors.Join(n.jobs.Reset(ctx, c.App), n.standbys.Reset(ctx, c.App))
	}
	if errors.Is(err, machine.RefuseNoVerb) {
		return fmt.Errorf("%w: %w", ErrOptions, err)
	}
	return orNotRunning(err)
}

// View returns what this node knows, without asking the store or other nodes. The result is about 20 ms old,
// or older with many apps or a busy machine. It shows the effect of every call that has returned. Don't change
// the result. For output to people or other programs, use Status.
func (n unstableNode) View() *machine.Status {
	if n.running.Load() {
		return n.agent.Status()
	}
	return &machine.Status{Node: n.Name()}
}

// Views yields the view now and after each change, until ctx ends.
func (n unstableNode) Views(ctx context.Context) iter.Seq[*machine.Status] {
	return n.agent.Statuses(ctx)
}

// Hangs reports whether the node has stopped working, like /healthz. A node that waits for others, or has
// no quorum, does not hang.
func (n unstableNode) Hangs() bool { return len(n.reporter.Unhealthy()) > 0 }

// Note adds an event to the history of the cluster.
func (n unstableNode) Note(e audit.Event) {
	if n.running.Load() {
		n.agent.Note(e)
	}
}

// URL is the NATS address for clients on this host. It is valid once Connected is closed. It changes
// if the voters change, and is empty while the node has no connection.
func (n unstableNode) URL() string {
	select {
	case <-n.connected:
		return n.conn.URL()
	default:
		return ""
	}
}

// Reload gives this node new definitions of its apps. New apps appear, and removed apps go unless they are started.
// If an app runs here and its command, environment, user, checks, limits or cleanup have changed, the app restarts here.
// Reload returns when these apps run again. The result also names each change that is not applied, with what to do.
//
// After ErrConfig nothing has changed. After ErrStartFailed the changes are applied, but an app did not start again.
// Don't change c afterwards.
func (n unstableNode) Reload(ctx context.Context, c *Config) ([]config.Change, error) {
	if !n.running.Load() {
		return nil, ErrNotRunning
	}
	changes, err := n.reloader.Reload(ctx, c, nil)
	return changes, orNotRunning(err)
}

// CookieState returns which cookies the node uses and accepts.
func (n unstableNode) CookieState() (access.Cookies, error) {
	if !n.running.Load() {
		return access.Cookies{}, ErrNotRunning
	}
	return n.cookies.Current(), nil
}

// ChangeCookies changes the cookies of the running node, without stopping anything. It makes one
// step: accept a new cookie, use it, or drop the old one. To replace the cookie of a cluster, make
// each step on all nodes before the next step. "regent cookie rotate" does this.
//
// The node looks for a new cookie in Options.Cookies, and remembers the step over restarts. After
// unstable.ErrNoCookie, ErrCookieStep or ErrCookieKey nothing has changed.
func (n unstableNode) ChangeCookies(ctx context.Context, want access.Cookies) (access.Cookies, error) {
	if !n.running.Load() {
		return access.Cookies{}, ErrNotRunning
	}
	return n.cookies.Change(ctx, want, keys.Users{
		Conn: n.conn, Server: n.server.Load, Store: n.store, Apps: n.appLogins,
		RenewWarden: n.guard.Warden.Renew, OutageMax: n.plan.lease.KVOutage,
	})
}
