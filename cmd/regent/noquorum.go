package main

import (
	"context"
	"errors"

	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/status"
)

// What do the commands that read the store do without a quorum? They notice it at once, and read the
// history from the files of the nodes that answer.

// noQuorumError has the status of a node that has no quorum.
type noQuorumError struct{ doc *status.Document }

func (e noQuorumError) Error() string { return e.doc.Quorum.Problem() }

// unlessNoQuorum calls use(), which reads the store. If a node says that the quorum is lost, it ends use()
// and returns an error with a noQuorumError.
func (c *client) unlessNoQuorum(ctx context.Context, use func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		if doc := c.orders.AwaitQuorumLoss(ctx); doc != nil {
			cancel(noQuorumError{doc})
		}
	}()
	err := use(ctx)
	if lost, ok := errors.AsType[noQuorumError](context.Cause(ctx)); ok && err != nil {
		return &ExitError{Code: exitNoCluster, What: title(c.command), Err: lost}
	}
	return err
}

// warnMissing says on standard error what the history lacks. missing may be nil.
func (c *client) warnMissing(missing *audit.Missing) {
	if missing != nil {
		printError(c.command.ErrOrStderr(), "warning: "+missing.Text, "to see how to bring the quorum back, run: regent status")
	}
}
