package main

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func newForget() *cobra.Command {
	var t target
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
		RunE: func(cmd *cobra.Command, args []string) error {
			name := args[0]
			_, notNode := node.Parse(name)
			if _, err := policy.ParseApp(name); err != nil && notNode != nil {
				return usage("forget", "%w", notNode)
			}
			return t.run(forRequests, func(ctx context.Context, c *client) error {
				doc, err := c.statusEvenWithoutNodes(ctx)
				if err != nil {
					return err
				}
				listed := slices.ContainsFunc(doc.Singletons, func(a status.App) bool { return string(a.Name) == name }) // it may look like a node
				if notNode != nil || listed {
					err = c.forgetSingleton(ctx, doc, policy.App(name))
				} else {
					err = c.forgetNode(ctx, cmd, node.Name(name))
				}
				if err != nil {
					return err
				}
				return printf(cmd, "%s is forgotten\n", name)
			})
		},
	}
	t.bind(cmd)
	return cmd
}

func (c *client) forgetNode(ctx context.Context, cmd *cobra.Command, n node.Name) error {
	doc, err := c.status(ctx)
	if err != nil {
		return err
	}
	if _, err := c.order(ctx, doc, service.Request{Verb: service.VerbForget, Node: n}); err != nil {
		return err
	}
	if i := slices.IndexFunc(doc.Apps, func(a status.App) bool { return slices.Contains(slices.Concat(a.Nodes...), n) }); i >= 0 {
		edit := "Remove the node from the file"
		if doc.Apps[i].Job != nil { // without the key nodes, a job keeps the voters of the first boot
			edit = "Give the job the key nodes, without that node"
		}
		warnf(cmd, "the list of %s still has %s. %s, then run: regent apply FILE", doc.Apps[i].Name, n, edit)
	}
	return nil
}

// forgetSingleton asks a node if there is one, because a login with a role can't write to the store.
func (c *client) forgetSingleton(ctx context.Context, doc *status.Document, name policy.App) error {
	switch {
	case doc.FindApp(name) != nil:
		return failure("forget", "%s is an app of the nodes", name).withHint("to forget its failures, run: regent reset " + string(name))
	case doc.Node != "":
		_, err := c.order(ctx, doc, service.Request{Verb: service.VerbForget, App: name})
		return err
	}
	refusal, err := c.remote().Store().ForgetSingleton(ctx, name)
	if refusal != "" {
		return failure("forget", "%s", refusal)
	}
	return storeError("forget", err)
}
