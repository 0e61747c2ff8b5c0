package main

import (
	"context"
	"errors"
	"slices"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/audit"
)

func (c *client) storeOptions() kv.Options {
	return kv.Options{Cluster: c.cluster, APIPrefix: c.apiPrefix, Node: clientName, WaitFor: reachMax}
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

// history reads the stored events, in the order in which they were written.
func (c *client) history(ctx context.Context, f kv.EventFilter) (events []audit.Event, err error) {
	err = c.retry(ctx, func(ctx context.Context) error {
		history, err := kv.FindHistory(ctx, c.nc, c.storeOptions())
		if err != nil {
			return err
		}
		events = nil
		return history.Read(ctx, f, func(e audit.Event) error {
			events = append(events, e)
			return nil
		})
	})
	return events, err
}

// historyByTime is like history, but sorted by time. Nodes write the events of an outage late.
func (c *client) historyByTime(ctx context.Context, f kv.EventFilter) ([]audit.Event, error) {
	events, err := c.history(ctx, f)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(events, func(a, b audit.Event) int { return a.Time.Compare(b.Time) })
	return events, nil
}

// retry calls try() again while the store is unavailable, for at most service.QuorumMax. The error
// has an exit code.
func (c *client) retry(ctx context.Context, try func(context.Context) error) error {
	defer waitsFor(ctx, step{text: "the store"})()
	ctx, cancel := context.WithTimeoutCause(ctx, service.QuorumMax, service.ErrNoQuorum)
	defer cancel()
	for {
		if err := try(ctx); !unavailable(err) || !bus.Sleep(ctx, retryPause) {
			return storeError(title(c.command), err)
		}
	}
}

func unavailable(err error) bool {
	return errors.Is(err, kv.ErrNoAnswer) || errors.Is(err, kv.ErrNoQuorum) || errors.Is(err, kv.ErrDisconnected)
}
