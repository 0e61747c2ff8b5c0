package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
)

func newForget() *cobra.Command {
	f := orderFlags{Action: explain.Action{Verb: service.VerbForget}}
	cmd := &cobra.Command{
		Use:         "forget NODE|NAME",
		Annotations: changes(access.Admin),
		Short:       "Remove a lost node or a retired singleton from the status",
		Long: `Removes a node that is down from the status. First make sure that the node is really off, and
not only cut off from the network. The other nodes no longer wait for its local apps to end.
If the node boots again, the status lists it again.

A voter must be replaced first. See: regent voters --help

With the NAME of a "regent run" that runs nowhere, the command removes that name and its failure
from the status and the metrics, until it runs again. Its epoch and the result of its job stay.`,
		Example: `  regent forget regent@d
  regent forget old-worker`,
		RunE: func(_ *cobra.Command, args []string) error {
			var notNode, notApp error
			f.Node, notNode = node.Parse(args[0])
			f.App, notApp = policy.ParseApp(args[0])
			if notNode != nil && notApp != nil {
				return usage("forget", "%w", notNode)
			}
			if notNode != nil {
				f.Node = ""
			}
			return f.prepare(func(ctx context.Context, c *client, o *remote.Order) error {
				return storeError("forget", carryOut(ctx, c, o))
			})
		},
	}
	f.bind(cmd)
	return cmd
}
