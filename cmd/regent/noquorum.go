package main

import (
	"context"
	"errors"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// What do the commands that read the store do without a quorum? They notice it at once, and read the
// history from the files of the nodes that answer.

const (
	storePatience = 100 * time.Millisecond // a command asks about the quorum if the store takes longer
	electionMax   = 3 * time.Second        // how long a command waits for a leader if enough voters are up
	externalMax   = time.Second            // the same for an external NATS, whose servers the nodes can't count
)

// noQuorumError has the status of a node that has no quorum.
type noQuorumError struct{ doc *status.Document }

func (e noQuorumError) Error() string { return e.doc.Quorum.Problem() }

// unlessNoQuorum calls use(), which reads the store. If a node says that the quorum is lost, it ends use()
// and returns an error with a noQuorumError.
func (c *client) unlessNoQuorum(ctx context.Context, use func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		if doc := c.awaitQuorumLoss(ctx); doc != nil {
			cancel(noQuorumError{doc})
		}
	}()
	err := use(ctx)
	if lost, ok := errors.AsType[noQuorumError](context.Cause(ctx)); ok && err != nil {
		return &ExitError{Code: exitNoCluster, What: title(c.command), Err: lost}
	}
	return err
}

// awaitQuorumLoss returns the first status that shows a lost quorum, or nil when ctx ends. It waits for
// the end of an election.
func (c *client) awaitQuorumLoss(ctx context.Context) *status.Document {
	lastOK := time.Now()
	for pause := storePatience; bus.Sleep(ctx, pause); {
		doc, err := c.quickStatus(ctx)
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

// quickStatus is like status, but begins with the node whose server the command uses. That node has just
// answered, while other nodes on this machine may be frozen.
func (c *client) quickStatus(ctx context.Context) (*status.Document, error) {
	if n, err := node.Parse(c.nc.ConnectedServerName()); err == nil {
		if doc, _ := c.remote().FirstStatus(ctx, []node.Name{n}, service.AskMax); doc != nil {
			return doc, nil
		}
	}
	return c.status(ctx)
}

// warnMissing says on standard error what the history lacks. missing may be nil.
func (c *client) warnMissing(missing *audit.Missing) {
	if missing != nil {
		printError(c.command.ErrOrStderr(), "warning: "+missing.Text, "to see how to bring the quorum back, run: regent status")
	}
}
