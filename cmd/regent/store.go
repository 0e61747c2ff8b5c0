package main

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// bucket opens the bucket with the cluster's records.
func (t *target) bucket(cmd *cobra.Command) (*kv.Store, func(), error) {
	l, err := t.dial(cmd.Context(), cred.Cluster, cmd.ErrOrStderr())
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeoutCause(cmd.Context(), service.QuorumMax, service.ErrNoQuorum)
	defer cancel()
	s, err := kv.Bind(ctx, l.nc, kv.Options{Cluster: string(l.cluster), APIPrefix: l.apiPrefix, Node: clientName, WaitFor: reachMax})
	if err != nil {
		l.close()
		return nil, nil, err
	}
	return s, l.close, nil
}

// revisions reads the revisions of records that the bucket still has. After an outage it starts
// again.
func (l *link) revisions(ctx context.Context) (cells []policy.Cell, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, service.QuorumMax, service.ErrNoQuorum)
	defer cancel()
	s, err := kv.Bind(ctx, l.nc, kv.Options{Cluster: string(l.cluster), APIPrefix: l.apiPrefix})
	if err != nil {
		return nil, err
	}
	err = retry(ctx, func() error {
		cells = nil
		return s.Past(ctx, func(c policy.Cell) error { cells = append(cells, c); return nil })
	})
	return cells, err
}

func (l *link) ledger(ctx context.Context) (*kv.Ledger, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, service.QuorumMax, service.ErrNoQuorum)
	defer cancel()
	return kv.FindLedger(ctx, l.nc, kv.Options{Cluster: string(l.cluster), APIPrefix: l.apiPrefix})
}

// history reads the stored events, in the order in which they were written. After an outage it
// continues where it stopped.
func (l *link) history(ctx context.Context, f kv.EventFilter) (events []audit.Event, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, service.QuorumMax, service.ErrNoQuorum)
	defer cancel()
	ledger, err := l.ledger(ctx)
	if err != nil {
		return nil, err
	}
	var last uint64
	add := func(e audit.Event) error {
		if e.Seq > last {
			last = e.Seq
			events = append(events, e)
		}
		return nil
	}
	err = retry(ctx, func() error { return ledger.Read(ctx, f, add) })
	return events, err
}

// historyByTime is like history, sorted by time. Events before the store was ready, or during an
// outage, were written late.
func (l *link) historyByTime(ctx context.Context, f kv.EventFilter) ([]audit.Event, error) {
	events, err := l.history(ctx, f)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(events, func(a, b audit.Event) int { return a.Time.Compare(b.Time) })
	return events, nil
}

// follow calls each with the stored events and then with new ones, until ctx ends.
func (l *link) follow(ctx context.Context, f kv.EventFilter, each func(audit.Event) error) error {
	ledger, err := l.ledger(ctx)
	if err != nil {
		return err
	}
	ctx, end := l.untilRefused(ctx)
	defer end()
	return ledger.Follow(ctx, f, each)
}

// retry repeats try while the servers are temporarily unavailable.
func retry(ctx context.Context, try func() error) error {
	for {
		if err := try(); !transient(err) || !service.Sleep(ctx, retryPause) {
			return err
		}
	}
}

func transient(err error) bool {
	return errors.Is(err, kv.ErrNoAnswer) || errors.Is(err, kv.ErrNoQuorum) || errors.Is(err, kv.ErrDisconnected)
}

// storeError adds the exit code to an error of a command that uses the bucket.
func storeError(what string, err error) error {
	if _, ok := errors.AsType[*ExitError](err); ok || err == nil {
		return err
	}
	e := &ExitError{Code: exitFailed, What: what, Err: err, Hint: kv.Hint(err)}
	switch {
	case errors.Is(err, kv.ErrNoRights), errors.Is(err, kv.ErrOtherCookie):
		e.Code = exitRefused
	case transient(err), errors.Is(err, kv.ErrNoBucket), errors.Is(err, context.DeadlineExceeded):
		e.Code = exitNoCluster
	}
	return e
}
