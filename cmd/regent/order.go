package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/user"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// An order is a command for the whole cluster that lasts: start, stop, drain, pause and their opposites.
// Any node can take it.

const loseDataAtStart = "go on even if an app then fails over to an incomplete copy, after its usual wait"

// order gives an order to a node that is up. It returns the status afterwards, or nil if no node answers.
func (c *client) order(ctx context.Context, doc *status.Document, r service.Request) (*status.Document, error) {
	n := explain.NodeForOrders(doc)
	r.User = userName()
	if err := r.CheckOrder(); err != nil {
		return nil, usage(r.Verb, "%w", err)
	}
	err := c.ask(ctx, n, r, nil)
	if e, ok := errors.AsType[*ExitError](err); ok {
		e.What = r.Verb // the node that took the order does not matter
	}
	if err != nil {
		return nil, err
	}
	after, _ := c.remote().FirstStatus(ctx, []node.Name{n}, reachMax)
	return after, nil
}

// giveOrder returns a RunE that sends an order, and prints text(). That gets the status from before and from after the order.
func (t *target) giveOrder(r *service.Request, text func(before, after *status.Document) string) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		return t.runWithStatus(func(ctx context.Context, c *client, before *status.Document) error {
			after, err := c.order(ctx, before, *r)
			if err != nil {
				return err
			}
			return printf(cmd, "%s", text(before, after))
		})
	}
}

// userName returns who runs this command, as USER@HOST. Nobody checks it.
func userName() string {
	name := cmp.Or(os.Getenv("SUDO_USER"), os.Getenv("USER"))
	if u, err := user.Current(); name == "" && err == nil {
		name = u.Username
	}
	host, _ := os.Hostname()
	return service.CleanUser(name + "@" + host)
}

// readNode returns a PreRunE that puts the argument NODE into a request.
func readNode(r *service.Request) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		r.Node = node.Name(args[0])
		return checkFlag(title(cmd), r.Node, node.Parse)
	}
}

func addReasonFlag(cmd *cobra.Command, r *service.Request) {
	cmd.Flags().StringVar(&r.Reason, "reason", "", "tell the others why; status and why show this `TEXT`")
}

// readDuration returns a PreRunE that puts the flag --for into a request.
func readDuration(r *service.Request, d *days) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		if r.ForMS = time.Duration(*d).Milliseconds(); cmd.Flags().Changed("for") && r.ForMS <= 0 {
			return usage("--for", "must be longer than 0")
		}
		return nil
	}
}
