package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/user"
	"slices"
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

// gives completes a command that has its own flags already. By default it needs an operator, and carries the order out.
func (f *orderFlags) gives(verb string, cmd *cobra.Command) *cobra.Command {
	f.Verb = verb
	cmd.PreRunE = f.read
	if cmd.Annotations == nil {
		cmd.Annotations = changes(access.Operator)
	}
	if cmd.RunE == nil {
		cmd.RunE = func(*cobra.Command, []string) error { return f.prepare(carryOut) }
	}
	if slices.Contains([]string{service.VerbStop, service.VerbRestart, service.VerbTakeover, service.VerbPermit, service.VerbReset}, verb) {
		cmd.Flags().BoolP("yes", "y", false, "don't ask if this also interrupts other apps")
	}
	f.bind(cmd)
	return cmd
}

// read takes the app or the node from the first argument, as the usage line says, and checks --for.
func (f *orderFlags) read(cmd *cobra.Command, args []string) (err error) {
	switch placeholderOfArgument(cmd, 0) {
	case "APP":
		err = readApp(&f.App)(cmd, args)
	case "NODE":
		f.Node = node.Name(args[0])
		err = checkFlag(title(cmd), f.Node, node.Parse)
	}
	if err == nil && cmd.Flags().Changed("for") && f.For < time.Millisecond {
		return usage("--for", "must be longer than 0")
	}
	return err
}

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
		o, err := c.Prepare(ctx, f.Action)
		if err != nil {
			return err
		}
		if err := askAboutOthers(f.command, o); err != nil {
			return err
		}
		return then(ctx, c, o)
	})
}

// askAboutOthers names the other apps that an order interrupts. Without a terminal it goes on, because scripts have no --yes.
func askAboutOthers(cmd *cobra.Command, o *remote.Order) error {
	others := o.Others()
	if others == "" {
		return nil
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "regent: %s\n", others)
	if in, ok := cmd.InOrStdin().(*os.File); !ok || !isTerminal(in) {
		return nil
	}
	return confirm(cmd, "Go on?")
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

// userName returns who runs this command, as USER@HOST. Nobody checks it.
func userName() string {
	name := cmp.Or(os.Getenv("SUDO_USER"), os.Getenv("USER"))
	if u, err := user.Current(); name == "" && err == nil {
		name = u.Username
	}
	host, _ := os.Hostname()
	return service.CleanUser(name + "@" + host)
}

func (f *orderFlags) addReasonFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.Reason, "reason", "", "tell the others why; status and why show this `TEXT`")
}
