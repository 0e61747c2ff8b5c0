package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
)

// This file has the orders for the maintenance of machines.

func newDrain() *cobra.Command {
	var dryRun bool
	var f orderFlags
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all apps off a node, and keep them off",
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
		RunE: func(*cobra.Command, []string) error {
			if dryRun {
				return f.prepare(printDrainPlan)
			}
			return f.prepare(carryOut)
		},
	}
	fs := cmd.Flags()
	fs.Var((*days)(&f.For), "for", "end the drain by itself after `DUR`, for example 2h (default: never)")
	fs.BoolVar(&dryRun, "dry-run", false, "only say where each app would go")
	fs.BoolVar(&f.Force, "force", false, "also stop the apps that no other node can run")
	fs.BoolVar(&f.LoseData, "lose-data", false, "also move apps to incomplete copies, and lose their latest writes")
	f.addReasonFlag(cmd)
	return f.gives(service.VerbDrain, cmd)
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
	var f orderFlags
	cmd := &cobra.Command{
		Use:   "undrain NODE",
		Short: "Let a drained node run apps again",
		Long: `Lets a drained node run apps again. Its local apps start. An app moves back if the node comes
earlier in the app's list, as it does when a node returns.

If an app would then fail over to this node's incomplete copy of its data, the command changes
nothing, unless you add --lose-data.

If the node is a voter, the command then waits until it is up and has a complete replica of the
records. So after exit code 0, you may stop the next machine. If the voter stays down for a
minute, the exit code is 1.`,
		Example: `  regent undrain regent@a`,
	}
	cmd.Flags().BoolVar(&f.NoWait, "no-wait", false, "don't wait for a voter's replica")
	cmd.Flags().BoolVar(&f.LoseData, "lose-data", false, loseDataAtStart)
	return f.gives(service.VerbUndrain, cmd)
}

func newPause() *cobra.Command {
	f := orderFlags{Action: explain.Action{For: service.DefaultPause}}
	cmd := &cobra.Command{
		Use:   "pause [APP]",
		Short: "Hold failovers and moves back for a while; the apps keep running",
		Long: `Holds the automatic moves of one app, or of all apps. A paused app does not fail over, and does not
move back to a better node. If its node dies, the app stays down until that node is back or the
pause ends.

During a pause, a node that loses its lease still freezes or kills its apps. Your own
commands still move apps, and an app that crashes still restarts on its node.`,
		Example: `  regent pause --for 30m --reason "network maintenance"
  regent pause myapp`,
	}
	cmd.Flags().Var((*days)(&f.For), "for", "end the pause by itself after `DUR`")
	f.addReasonFlag(cmd)
	return f.gives(service.VerbPause, cmd)
}

func newResume() *cobra.Command {
	var f orderFlags
	cmd := &cobra.Command{
		Use:   "resume [APP]",
		Short: "End a pause, so that apps fail over and move back again",
		Long: `Ends the pause of one app, or the pause of the whole cluster. The command lists the moves that
had to wait. If a move is still needed, it happens now.

If an app would then fail over to an incomplete copy of its data, the command changes nothing,
unless you add --lose-data. When a pause ends by itself, such an app fails over as usual.`,
		Example: `  regent resume
  regent resume myapp`,
	}
	cmd.Flags().BoolVar(&f.LoseData, "lose-data", false, loseDataAtStart)
	return f.gives(service.VerbResume, cmd)
}

func newForget() *cobra.Command {
	var f orderFlags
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
	return f.gives(service.VerbForget, cmd)
}
