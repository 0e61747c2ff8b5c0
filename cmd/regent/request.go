package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/node"
)

// requestFlags are the flags of a command that sends a request to nodes.
type requestFlags struct {
	target
	node    node.Name // --on; empty: the node on this machine
	all     bool
	timeout time.Duration
}

// bind adds the flags. allHelp is the help of --all; if it is empty, the command has no such flag.
func (f *requestFlags) bind(cmd *cobra.Command, allHelp string) {
	cmd.Flags().StringVar((*string)(&f.node), "on", "", "send the command to `NODE` (default: the node on this machine)")
	if allHelp != "" {
		cmd.Flags().BoolVar(&f.all, "all", false, allHelp)
		atMostOne(cmd, "on", "all")
	}
	f.bindTimeout(cmd)
	f.target.bind(cmd)
}

func (f *requestFlags) bindTimeout(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&f.timeout, "timeout", 0, "give up after `DUR` (default: wait as long as it takes)")
}

var errTimeout = errors.New("not done in time")

// limit applies --timeout.
func (f *requestFlags) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if f.timeout <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, f.timeout, fmt.Errorf("%w (%v)", errTimeout, f.timeout))
}

// run connects to the cluster and calls do().
func (f *requestFlags) run(cmd *cobra.Command, do func(context.Context, *client) error) error {
	if err := checkFlag("--on", f.node, node.Parse); err != nil {
		return err
	}
	ctx, cancel := f.limit(cmd.Context())
	defer cancel()
	c, err := f.open(ctx, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	defer c.close()
	return failed(title(cmd), do(ctx, c))
}

// one sends a request to one node. After success it prints the given text and the node's name.
func (f *requestFlags) one(cmd *cobra.Command, done string, r service.Request) error {
	return f.run(cmd, func(ctx context.Context, c *client) (err error) {
		if f.node == "" {
			if f.node, err = c.localNode(cmd.Name()); err != nil {
				return err
			}
		}
		return c.askAll(ctx, cmd.OutOrStdout(), done, r, f.node)
	})
}

// askAll sends a request to all nodes at once. For each success it prints the given text and the node's
// name. A node that had nothing to do is an error only if no node has succeeded.
func (c *client) askAll(ctx context.Context, out io.Writer, done string, r service.Request, nodes ...node.Name) error {
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() { errs[i] = c.ask(ctx, n, r, nil) })
	}
	all.Wait()
	var failures []error
	for i, err := range errs {
		if err == nil {
			_, err = fmt.Fprintln(out, done, nodes[i])
		}
		if harmless := r.AlreadyDone(err) && slices.Contains(errs, nil); err != nil && !harmless {
			failures = append(failures, err)
		}
	}
	return joinExits(failures)
}
