package remote

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// A command waits for a status, while a screen takes what it can get now.

// ReachMax is how long a command tries to reach a server or a node.
const ReachMax = 10 * time.Second

// AwaitStatus returns the status of the cluster from the first node that answers.
func (c *Command) AwaitStatus(ctx context.Context) (*status.Document, error) {
	ctx, cancel := context.WithTimeout(ctx, ReachMax)
	defer cancel()
	var lastErr error = &Error{
		Code: NoCluster, Err: fmt.Errorf("no cluster: no node of cluster %q answers", c.Service.Cluster),
		Hint: "NATS answers, but no node does. Check that nodes run, and that --cluster is right",
	}
	nodes, timeout := c.NearNodes(), 4*time.Second // these nodes may hang: leave time for the others
	if len(nodes) == 0 {
		nodes = c.AllNodes(ctx)
	}
	for {
		doc, err := c.FirstStatus(ctx, nodes, timeout)
		if refusal, ok := errors.AsType[NodeError](err); ok {
			lastErr = RequestError(refusal.Node, service.VerbStatus, refusal.Err)
		}
		switch {
		case doc != nil:
			doc.Zone = time.Local
			c.first.CompareAndSwap(nil, doc)
			return doc, nil
		case !c.Service.Conn.IsConnected() && c.LoginError != nil && c.LoginError() != nil:
			return nil, c.LoginError()
		case err != nil && service.Code(err) != service.CodeUnavailable, !bus.Sleep(ctx, RetryPause):
			return nil, lastErr
		}
		nodes, timeout = append(c.NearNodes(), c.AllNodes(ctx)...), ReachMax
	}
}

// StatusEvenWithoutNodes is like AwaitStatus. But an external NATS may have candidates of "regent run" and no node.
// The command then reads the store itself.
func (c *Command) StatusEvenWithoutNodes(ctx context.Context) (*status.Document, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	fromStore := make(chan *status.Document, 1)
	if c.Conn != nil && !c.OnVoters() && c.Service.Key == "" {
		go func() {
			if doc := c.StatusFromStore(ctx); doc != nil && len(c.AllNodes(ctx)) == 0 && ctx.Err() == nil {
				doc.OpenServer = bus.ClearText(c.Service.Conn) != "" && c.Conn.NeedsNoLogin(ctx)
				fromStore <- doc
				cancel()
			}
		}()
	}
	doc, err := c.AwaitStatus(ctx)
	if err != nil && len(fromStore) > 0 {
		return <-fromStore, nil
	}
	return doc, err
}

// AppStatus returns the status of the cluster, and the entry of one app in it.
func (c *Command) AppStatus(ctx context.Context, app policy.App) (*status.Document, *status.App, error) {
	doc, err := c.StatusEvenWithoutNodes(ctx)
	if err != nil {
		return nil, nil, err
	}
	a, err := RequireApp(doc, app)
	return doc, a, err
}

// QuickStatus is like AwaitStatus, but begins with the node whose server the command uses. That node has just
// answered, while other nodes on this machine may be frozen.
func (c *Command) QuickStatus(ctx context.Context) (*status.Document, error) {
	if n, err := node.Parse(c.Service.Conn.ConnectedServerName()); err == nil {
		if doc := c.StatusOf(ctx, n); doc != nil {
			return doc, nil
		}
	}
	return c.AwaitStatus(ctx)
}

const (
	storePatience = 100 * time.Millisecond // a command asks about the quorum if the store takes longer
	electionMax   = 3 * time.Second        // how long a command waits for a leader if enough voters are up
	externalMax   = time.Second            // the same for an external NATS, whose servers the nodes can't count
)

// AwaitQuorumLoss returns the first status that shows a lost quorum, or nil when ctx ends. It waits for
// the end of an election.
func (c *Command) AwaitQuorumLoss(ctx context.Context) *status.Document {
	lastOK := time.Now()
	for pause := storePatience; bus.Sleep(ctx, pause); {
		doc, err := c.QuickStatus(ctx)
		if err != nil || doc.Quorum.OK {
			lastOK, pause = time.Now(), time.Second
			continue
		}
		q, patience := doc.Quorum, electionMax
		if q.Mode == status.External {
			patience = externalMax
		}
		if len(q.Voters) > 0 && len(q.Up) < q.Needed() || time.Since(lastOK) > patience {
			return doc
		}
		pause = storePatience
	}
	return nil
}
