package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/status"
)

func (c *client) storeOptions() kv.Options {
	own := c.authority != nil && c.APIPrefix == "" // the account of a role has a prefix
	return kv.Options{Cluster: c.cluster, APIPrefix: c.APIPrefix, Node: clientName, WaitFor: reachMax, AttemptMax: kv.SlowLink, OwnAccount: own}
}

// withStore opens the store and calls use(). It retries after a short outage.
func (c *client) withStore(ctx context.Context, use func(context.Context, *kv.Store) error) error {
	return c.retry(ctx, func(ctx context.Context) error {
		s, err := kv.Bind(ctx, c.nc, c.storeOptions())
		if err != nil {
			return err
		}
		return use(ctx, s)
	})
}

// history reads the events in the order in which they were written. Without a quorum it reads the nodes' own
// files, and says what may be missing. The events may contain repeats. Those before the last may be left out.
func (c *client) history(ctx context.Context, f kv.EventFilter, last lastEvents) (events []audit.Event, _ *audit.Missing, _ error) {
	err := c.unlessNoQuorum(ctx, func(ctx context.Context) (err error) {
		events, err = c.storedHistory(ctx, f, last)
		return err
	})
	if lost, ok := errors.AsType[noQuorumError](err); ok {
		events, missing := c.HistoryFromNodes(ctx, lost.doc, f, audit.FromCopy, audit.FromJournal)
		return events, missing, nil
	}
	return events, nil, err
}

func (c *client) storedHistory(ctx context.Context, f kv.EventFilter, last lastEvents) (events []audit.Event, err error) {
	err = c.retry(ctx, func(limited context.Context) error {
		history, err := kv.FindHistory(limited, c.nc, c.storeOptions())
		if err != nil {
			return err
		}
		defer waitsFor(ctx, remote.Wait{Text: "the history"})()
		events, err = last.read(ctx, history, f) // each request has a time limit, but a long history has none
		return err
	})
	if cause := context.Cause(ctx); err != nil && len(events) > 0 && errors.Is(cause, errTimeout) {
		const hint = "the history may be long, or the link slow. Raise --timeout"
		err = &remote.Error{Code: exitNoCluster, What: title(c.command), Err: fmt.Errorf("%w, after %d events", cause, len(events)), Hint: hint}
	}
	return events, err
}

// historyByTime is like history, but returns the events as people read them: see audit.Timeline.
func (c *client) historyByTime(ctx context.Context, f kv.EventFilter) ([]audit.Event, *audit.Missing, error) {
	events, missing, err := c.history(ctx, f, allEvents)
	if err != nil {
		return nil, nil, err
	}
	return audit.Timeline(events), missing, nil
}

// retry calls try() again while the store is unavailable, for at most service.QuorumMax. The error
// has an exit code.
func (c *client) retry(ctx context.Context, try func(context.Context) error) error {
	defer waitsFor(ctx, remote.Wait{Text: "the store"})()
	ctx, cancel := context.WithTimeoutCause(ctx, service.QuorumMax, service.ErrNoQuorum)
	defer cancel()
	var err error
	remote.Await(ctx, func() bool {
		err = try(ctx)
		return !unavailable(err)
	})
	return storeError(title(c.command), err)
}

func unavailable(err error) bool {
	return errors.Is(err, kv.ErrNoAnswer) || errors.Is(err, kv.ErrNoQuorum) || errors.Is(err, kv.ErrDisconnected)
}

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
		if doc := c.AwaitQuorumLoss(ctx); doc != nil {
			cancel(noQuorumError{doc})
		}
	}()
	err := use(ctx)
	if lost, ok := errors.AsType[noQuorumError](context.Cause(ctx)); ok && err != nil {
		return &remote.Error{Code: exitNoCluster, What: title(c.command), Err: lost}
	}
	return err
}

// warnMissing says on standard error what the history lacks. missing may be nil.
func (c *client) warnMissing(missing *audit.Missing) {
	if missing != nil {
		printError(c.command.ErrOrStderr(), "warning: "+missing.Text, "to see how to bring the quorum back, run: regent status")
	}
}
