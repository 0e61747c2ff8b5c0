package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// requestFlags are the flags of a command that sends a request to nodes.
type requestFlags struct {
	target
	node node.Name // --on; empty: the node on this machine
}

func (f *requestFlags) bind(cmd *cobra.Command) {
	addOnFlag(cmd, &f.node)
	f.target.bind(cmd)
}

func addOnFlag(cmd *cobra.Command, n *node.Name) {
	cmd.Flags().StringVar((*string)(n), "on", "", "send the command to `NODE` (default: the node on this machine)")
}

// send sends a request to the chosen node. After success it prints doneText and the node's name.
func (f *requestFlags) send(r service.Request, doneText string) error {
	if err := checkFlag("--"+nodeFlagOf(f.command), f.node, node.Parse); err != nil {
		return err
	}
	return f.run(forRequests, func(ctx context.Context, c *client) (err error) {
		if f.node, err = c.nodeOrLocal(f.node); err != nil {
			return err
		}
		if err := c.ask(ctx, f.node, r, nil); err != nil {
			return err
		}
		return printf(f.command, "%s %s\n", doneText, f.node)
	})
}

// nodeOrLocal returns the chosen node. If that is empty, it returns the only node on this machine.
func (c *client) nodeOrLocal(chosen node.Name) (node.Name, error) {
	const hint = "choose a node with --on NODE"
	switch {
	case chosen != "":
		return chosen, nil
	case len(c.local) == 0:
		return "", usage(title(c.command), "no node of cluster %q runs on this machine as this user", c.cluster).withHint(hint)
	case len(c.local) == 1:
		return c.local[0], nil
	}
	return "", usage(title(c.command), "several nodes run on this machine: %s", status.Join(c.local, ", ")).withHint(hint)
}
