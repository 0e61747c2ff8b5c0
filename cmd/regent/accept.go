package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
)

func newAccept() *cobra.Command {
	var yes bool
	f := orderFlags{Action: explain.Action{Verb: remote.VerbAccept}}
	cmd := &cobra.Command{
		Use:         "accept APP [--on NODE]",
		Annotations: changes(access.Operator),
		PreRunE:     readApp(&f.App),
		Short:       "Let an app start on the data that one node has",
		Long: `Declares the data on one node to be the app's current data, although it is missing, foreign, old or incomplete.
Use it after you have restored a backup or replaced a disk, or if the last owner is lost for good.
The command says what may be lost, and asks.

The next start of the app is on that node. From then on, the data of all other nodes counts as old,
until it has been copied again. For a group, the command covers all its apps.

The app must not run on another node. A stopped app stays stopped.`,
		Example: `  regent accept wiki --on regent@b`,
		RunE: func(*cobra.Command, []string) error {
			return f.prepare(func(ctx context.Context, c *client, o *remote.Order) error {
				if err := printf(c.command, "%s", o.LossText()); err != nil {
					return err
				}
				if !yes {
					if err := confirm(c.command, fmt.Sprintf("Accept the data of %s?", o.Node)); err != nil {
						return err
					}
				}
				return carryOut(ctx, c, o)
			})
		},
	}
	cmd.Flags().StringVar((*string)(&f.Node), "on", "", "accept the data of `NODE` (default: the node on this machine)")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "don't ask")
	f.bind(cmd)
	return cmd
}
