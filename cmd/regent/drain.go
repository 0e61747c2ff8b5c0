package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
)

func newDrain() *cobra.Command {
	var duration days
	var dryRun bool
	f := orderFlags{Action: explain.Action{Verb: service.VerbDrain}}
	cmd := &cobra.Command{
		Use:         "drain NODE",
		Annotations: changes(access.Operator),
		Short:       "Move all apps off a node, and keep them off",
		Long: `Moves all apps off a node, and waits until they run on other nodes. The node's local
apps stop. You can then stop the node without a failover.

If a job has a run under way, the command waits for its end: at most for the job's timeout, or
for one hour if it has none. With --force, the run stops at once.

The node stays drained, even if it restarts, until you run "regent undrain" or --for is over.

If no other node can run one of the apps, the command changes nothing, unless you add --force.

An app with the key copy_every takes its latest data along. Without that key, or if the copy fails,
an app stays if the other nodes have only incomplete copies of its data, unless you add --lose-data.
The command moves the other apps, names the one that stays, and exits with 1.`,
		Example: `  regent drain regent@a --dry-run
  regent drain regent@a --for 2h --reason "new disk"`,
		PreRunE: cobra.MatchAll(readNode(&f.Action), readDuration(&f.Action, &duration)),
		RunE: func(*cobra.Command, []string) error {
			if dryRun {
				return f.prepare(printDrainPlan)
			}
			return f.prepare(carryOut)
		},
	}
	fs := cmd.Flags()
	fs.Var(&duration, "for", "end the drain by itself after `DUR`, for example 2h (default: never)")
	fs.BoolVar(&dryRun, "dry-run", false, "only say where each app would go")
	fs.BoolVar(&f.Force, "force", false, "also stop the apps that no other node can run")
	fs.BoolVar(&f.LoseData, "lose-data", false, "also move apps to incomplete copies, and lose their latest writes")
	addReasonFlag(cmd, &f.Action)
	f.bind(cmd)
	return cmd
}

func printDrainPlan(_ context.Context, c *client, o *remote.Order) error {
	text, err := o.DrainPlan()
	if text == "" {
		return err
	}
	printErr := printf(c.command, "%sthis was a dry run: nothing has changed\n", text)
	return cmp.Or(printErr, err)
}

func newUndrain() *cobra.Command {
	f := orderFlags{Action: explain.Action{Verb: service.VerbUndrain}}
	cmd := &cobra.Command{
		Use:         "undrain NODE",
		Annotations: changes(access.Operator),
		Short:       "Let a drained node run apps again",
		Long: `Lets a drained node run apps again. Its local apps start. An app moves back if the node comes
earlier in the app's list, as it does when a node returns.

If an app would then fail over to this node's incomplete copy of its data, the command changes
nothing, unless you add --lose-data.

If the node is a voter, the command then waits until it is up and has a complete replica of the
records. So after exit code 0, you may stop the next machine. If the voter stays down for a
minute, the exit code is 1.`,
		Example: `  regent undrain regent@a`,
		PreRunE: readNode(&f.Action),
		RunE:    f.give,
	}
	cmd.Flags().BoolVar(&f.NoWait, "no-wait", false, "don't wait for a voter's replica")
	cmd.Flags().BoolVar(&f.LoseData, "lose-data", false, loseDataAtStart)
	f.bind(cmd)
	return cmd
}
