package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/regent/regent/manager"
)

const (
	countEvery = 500 * time.Millisecond // pause between two counts
	openMax    = 10 * time.Second       // timeout for opening the state; the cluster is slow just after a voter dies
)

// counter is the app. One value is one instance, and at most one instance runs in the cluster.
type counter struct {
	out   io.Writer
	start manager.Start
	state *state
	count int
}

// Start continues from the count of the previous instance, even if that one crashed. It writes the
// count with its own epoch. From then on no older instance can write.
func (c *counter) Start(ctx context.Context, s manager.Start) error {
	c.start = s
	ctx, cancel := context.WithTimeout(ctx, openMax)
	defer cancel()
	var err error
	if c.state, err = openState(ctx, s); err != nil {
		return fmt.Errorf("open the state: %w", err)
	}
	if c.count, err = c.state.write(ctx, func(last int) int { return last }); err != nil {
		c.state.conn.Close()
		return fmt.Errorf("take the state over: %w", err)
	}
	c.say("started as %s from %q with epoch %d at %d", s.StartType, s.From, s.Epoch, c.count)
	return nil
}

// Run counts until ctx ends. If Run returns an error, the instance has failed.
func (c *counter) Run(ctx context.Context) error {
	defer c.state.conn.Close()
	tick := time.NewTicker(countEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			c.say("stopped at %d: %v", c.count, context.Cause(ctx))
			return nil
		case <-tick.C:
		}
		next := c.count + 1 // not the saved count + 1: an earlier, unanswered write may have been stored
		if _, err := c.state.write(ctx, func(int) int { return next }); err != nil {
			if ctx.Err() != nil {
				continue
			}
			return err
		}
		c.count = next
		c.say("count %d", c.count)
	}
}

func (c *counter) say(format string, args ...any) {
	fmt.Fprintf(c.out, "%s on %s: %s\n", c.start.App, c.start.Node, fmt.Sprintf(format, args...))
}
