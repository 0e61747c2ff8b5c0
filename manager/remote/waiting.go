package remote

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// RetryPause is the time between two looks at the cluster.
const RetryPause = 200 * time.Millisecond

// Await calls done() until that returns true. It returns false if ctx ends first.
func Await(ctx context.Context, done func() bool) bool {
	for !done() {
		if !async.Sleep(ctx, RetryPause) {
			return false
		}
	}
	return true
}

// AwaitWithin is like Await, but also returns false after the limit. A call of done() that is under way may finish.
func AwaitWithin(ctx context.Context, limit time.Duration, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return Await(ctx, done)
}

// Why has a command not finished yet?

// pingMax is the time after which a node is reported as not answering.
const pingMax = 700 * time.Millisecond

// Holdup says why a command has not finished. Its texts complete "waiting for".
type Holdup struct {
	Obstacle string // the connection, a silent node or the quorum, with the way out. Nothing else is known then
	Changes  []explain.Awaited
}

// WhyWaiting names the most basic problem, or else the changes of the apps. The parameters say what the command waits for;
// nodes and apps may be empty.
func (c Client) WhyWaiting(ctx context.Context, what string, nodes []node.Name, apps []policy.App) Holdup {
	if !c.Service.Conn.IsConnected() {
		return Holdup{Obstacle: "NATS: the connection was lost, and the command connects again. Check that the nodes run"}
	}
	if silent := c.silentNodes(ctx, nodes); len(silent) > 0 {
		return Holdup{Obstacle: status.Join(silent, ", ") + ": no answer. The node may be frozen, down or cut off. Check its process and its network"}
	}
	asked := slices.Concat(nodes, c.NearNodes())
	if len(asked) == 0 {
		asked = c.AllNodes(ctx)
	}
	doc, _ := c.FirstStatus(ctx, asked, service.AskMax)
	switch {
	case doc == nil:
		return Holdup{Obstacle: what + ": no node answers. Check that the nodes run, and that --cluster is right"}
	case !doc.Quorum.OK:
		return Holdup{Obstacle: "the voters: " + doc.Quorum.Problem()}
	}
	doc.Zone = time.Local
	return Holdup{Changes: explain.AwaitedOf(doc, apps)}
}

// silentNodes returns the nodes that don't answer a ping.
func (c Client) silentNodes(ctx context.Context, nodes []node.Name) []node.Name {
	ctx, cancel := context.WithTimeout(ctx, pingMax)
	defer cancel()
	silent := async.Map(nodes, func(n node.Name) node.Name {
		if _, err := c.Service.Conn.RequestWithContext(ctx, c.Service.Cluster.Ping(n), nil); errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrNoResponders) {
			return n
		}
		return ""
	})
	return slices.DeleteFunc(silent, func(n node.Name) bool { return n == "" })
}

// AwaitedCopies names the long copies that hold up moves now.
func (c *Command) AwaitedCopies(ctx context.Context) Holdup {
	doc, err := c.AwaitStatus(ctx)
	if err != nil {
		return Holdup{}
	}
	return Holdup{Changes: explain.AwaitedCopies(doc)}
}

// awaitsCopy keeps a time limit from counting the time in which a move waits for a copy.
func (c *Command) awaitsCopy(ctx context.Context) bool {
	doc, err := c.AwaitStatus(ctx)
	return err == nil && slices.ContainsFunc(doc.Apps, func(a status.App) bool { return a.CopyRound.ID != 0 })
}
