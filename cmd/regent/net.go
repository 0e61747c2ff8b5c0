package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/node"
)

func newNet() *cobra.Command {
	return group(&cobra.Command{
		Use:   "net",
		Short: "Choose which nodes exchange messages (Erlang: net_kernel)",
		Long: `Connects or disconnects two nodes. The processes of connected nodes can exchange messages.
These commands don't change where apps run, and failover still works.`,
		Example: `  regent net connect regent@c --on regent@a
  regent net disconnect regent@c --on regent@a
  regent net allow regent@b --on regent@a`,
	},
		newNetSubcommand(service.VerbAllow, "allowed on", "Add NODE to a node's list of allowed nodes",
			`Adds NODE to the list of nodes with which a node exchanges messages. As soon as the list has
one entry, the node connects only with nodes in the list. Open connections stay. To empty
the list, restart the node.`),
		newNetSubcommand(service.VerbConnect, "connected with", "Connect a node with NODE",
			`Connects a node with NODE. Two nodes also connect when one sends a message to the other.`),
		newNetSubcommand(service.VerbDisconnect, "disconnected from", "Disconnect a node from NODE",
			`Ends the connection with NODE. Links, monitors and calls between the two nodes end with the
reason "noconnection". The next message connects the nodes again.`),
	)
}

func newNetSubcommand(verb, done, short, long string) *cobra.Command {
	var t target
	var on node.Name
	cmd := &cobra.Command{
		Use:         verb + " NODE",
		Annotations: changes(access.Admin),
		Short:       short,
		Long:        long,
		Example:     "  regent net " + verb + " regent@b --on regent@a",
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := node.Parse(args[0])
			if err != nil {
				return withHelp(cmd, usage(title(cmd), "%w", err))
			}
			if err := checkFlag("--on", on, node.Parse); err != nil {
				return err
			}
			return t.run(forRequests, func(ctx context.Context, c *client) (err error) {
				if on, err = c.nodeOrLocal(on); err != nil {
					return err
				}
				if err := c.Ask(ctx, on, service.Request{Verb: verb, Node: n}, nil); err != nil {
					return err
				}
				return printf(cmd, "%s %s %s\n", n, done, on)
			})
		},
	}
	addOnFlag(cmd, &on)
	t.bind(cmd)
	return cmd
}
