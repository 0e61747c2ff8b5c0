package main

import (
	"cmp"
	"context"
	"os"
	"os/user"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
)

// This file gives the commands about an app or a node to package remote, and prints their results.

const loseDataAtStart = "go on even if an app then fails over to an incomplete copy, after its usual wait"

// orderFlags are the flags of a command that gives an order.
type orderFlags struct {
	target
	explain.Action
}

// give is the RunE of such a command.
func (f *orderFlags) give(*cobra.Command, []string) error { return f.prepare(carryOut) }

// prepare connects, and calls then() with the order.
func (f *orderFlags) prepare(then func(context.Context, *client, *remote.Order) error) error {
	if err := checkFlag("--type", f.Type, policy.ParseRestartType); err != nil {
		return err
	}
	if f.Verb != remote.VerbAccept { // that verb suggests a similar node
		if err := checkFlag("--"+nodeFlagOf(f.command), cmp.Or(f.On, f.Node), node.Parse); err != nil {
			return err
		}
	}
	return f.run(forRequests, func(ctx context.Context, c *client) (err error) {
		if f.Verb == service.VerbPermit || f.Verb == remote.VerbAccept {
			if f.Node, err = c.nodeOrLocal(f.Node); err != nil {
				return err
			}
		}
		o, err := c.orders.Prepare(ctx, f.Action)
		if err != nil {
			return err
		}
		return then(ctx, c, o)
	})
}

// carryOut prints each result as soon as it is known.
func carryOut(ctx context.Context, c *client, o *remote.Order) error {
	var printErr error
	_, err := o.Do(ctx, func(text string) {
		if printErr == nil {
			printErr = printf(c.command, "%s", text)
		}
	})
	return cmp.Or(err, printErr)
}

// appCommand makes cmd give an order about the app in its argument.
func (f *orderFlags) appCommand(verb string, cmd *cobra.Command) *cobra.Command {
	f.Verb = verb
	cmd.Annotations, cmd.PreRunE, cmd.RunE = changes(access.Operator), readApp(&f.App), f.give
	return cmd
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

// readNode returns a PreRunE that puts the argument NODE into an action.
func readNode(a *explain.Action) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		a.Node = node.Name(args[0])
		return checkFlag(title(cmd), a.Node, node.Parse)
	}
}

func addReasonFlag(cmd *cobra.Command, a *explain.Action) {
	cmd.Flags().StringVar(&a.Reason, "reason", "", "tell the others why; status and why show this `TEXT`")
}

// readDuration returns a PreRunE that puts the flag --for into an action.
func readDuration(a *explain.Action, d *days) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		a.For = time.Duration(*d)
		if cmd.Flags().Changed("for") && a.For < time.Millisecond {
			return usage("--for", "must be longer than 0")
		}
		return nil
	}
}
