package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/status"
)

func newRestart() *cobra.Command {
	var f requestFlags
	r := service.Request{Verb: service.VerbRestart}
	cmd := &cobra.Command{
		Use:         "restart APP",
		Annotations: changes(access.Operator),
		Short:       "Stop an app and start it again on the same node",
		Long: `Stops a running app, starts it again on the same node, and waits until it has run for a second.
The epoch stays.

The copies of a local app restart one after the other. If one fails, the rest keep running.`,
		Example: `  regent restart myapp
  regent restart logger --on node2@lxw`,
		PreRunE: readApp(&r),
		RunE:    f.sendOr(&r, "restarted on", (*client).restart),
	}
	cmd.Flags().StringVar((*string)(&f.node), "on", "", "restart only the copy on `NODE`")
	f.target.bind(cmd)
	return cmd
}

func (c *client) restart(ctx context.Context, doc *status.Document, a *status.App, r service.Request) error {
	nodes := a.Hosts()
	if len(nodes) == 0 {
		return notRunningError(doc, a, "restart")
	}
	for _, n := range nodes {
		if err := c.ask(ctx, n, r, nil); err != nil {
			return err
		}
		if err := printf(c.command, "%s restarted on %s\n", a.Name, n); err != nil {
			return err
		}
	}
	return nil
}
