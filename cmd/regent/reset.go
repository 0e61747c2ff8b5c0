package main

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/status"
)

func newReset() *cobra.Command {
	var f requestFlags
	r := service.Request{Verb: service.VerbReset}
	cmd := &cobra.Command{
		Use:         "reset APP [--on NODE]",
		Annotations: changes(access.Operator),
		Short:       "Forget the crashes and failures of an app",
		Long: `Makes the nodes forget the crashes and failures of an app. Run it after you have fixed their cause.

An app that waits for its next attempt starts at once. If the app has left a better node because
it failed there, it moves back. A stopped app stays stopped.

If the cleanup of the app has failed on a node, that node runs the cleanup again.`,
		Example: `  regent reset myapp
  regent reset myapp --on node2@lxw`,
		PreRunE: readApp(&r),
		RunE:    f.sendOr(&r, "reset at", (*client).resetAll),
	}
	cmd.Flags().StringVar((*string)(&f.node), "on", "", "reset the app only on `NODE` (default: on all its nodes that are up)")
	f.target.bind(cmd)
	return cmd
}

func (c *client) resetAll(ctx context.Context, doc *status.Document, a *status.App, r service.Request) error {
	nodes := nodesToStart(doc, a)
	if len(nodes) == 0 {
		return failure("reset "+string(r.App), "no node of the app's list is up. To see the list, run: regent status")
	}
	for _, n := range slices.Concat(a.Nodes...) {
		if !slices.Contains(nodes, n) {
			warnf(c.command, "%s is not up, so the app is not reset there", n)
		}
	}
	done, err := c.askAll(ctx, nodes, r)
	for _, n := range done {
		err = cmp.Or(err, printf(c.command, "%s reset at %s\n", r.App, n))
	}
	if err == nil && a.State == status.AppStopped {
		return printf(c.command, "%s is stopped. To start it, run: regent start %[1]s\n", r.App)
	}
	return err
}
