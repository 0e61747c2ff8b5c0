package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
)

// readApp returns a PreRunE that reads the argument APP, if it is given.
func readApp(app *policy.App) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) (err error) {
		if len(args) == 0 {
			return nil
		}
		if *app, err = policy.ParseApp(args[0]); err != nil {
			return usage(title(cmd), "%w", err)
		}
		return nil
	}
}

const typeHelp = "what happens when the app ends; `TYPE` is permanent, transient or temporary (default: as configured)"

func newStart() *cobra.Command {
	var f orderFlags
	cmd := &cobra.Command{
		Use:   "start APP [--on NODE]",
		Short: "Start an app",
		Long: `Starts an app in the cluster, and waits until it runs. The first node in the app's list runs the
app, and the other nodes become standbys. The app stays started when nodes restart, until you
run "regent stop".

With --on, the command starts the app on one node only, like application:start in Erlang. That
lasts until the node restarts. If an earlier node in the list is up, the command waits until you
start the app there too.

--type says what the node does when the app ends and is not restarted.
If the app has the setting on_crash_loop, that setting decides instead.
  permanent  the node exits, and a standby takes over
  transient  like permanent, but only if the app has failed
  temporary  the node keeps running`,
		Example: `  regent start myapp
  regent start myapp --on regent@b --type permanent --timeout 1m`,
	}
	cmd.Flags().StringVar((*string)(&f.Type), "type", "", typeHelp)
	f.addOnOrAll(cmd, "start")
	return f.gives(service.VerbStart, cmd)
}

func newStop() *cobra.Command {
	var f orderFlags
	cmd := &cobra.Command{
		Use:   "stop APP [--on NODE]",
		Short: "Stop an app",
		Long: `Stops an app in the cluster, and waits until its processes are gone. The app stays stopped until
you run "regent start". A node that boots with --start does not start it.

In a group, the apps that need this one stop too, and return with it. The others keep running.

With --on, the command acts on one node only, and on a whole group, like application:stop in Erlang.
  - If the node runs the app, the app stops. No other node takes over. But the next start on any
    node ends this stop, even --start at a boot.
  - If the node is a standby, the app keeps running. This node does not take over until it restarts.`,
		Example: `  regent stop myapp --reason "restoring its data"
  regent stop myapp --on regent@b`,
	}
	f.addReasonFlag(cmd)
	f.addOnOrAll(cmd, "stop")
	cmd.Flags().BoolVar(&f.Group, "group", false, "stop all members of the app's group")
	markFlagsExclusive(cmd, "on", "reason")
	return f.gives(service.VerbStop, cmd)
}

func (f *orderFlags) addOnOrAll(cmd *cobra.Command, verb string) {
	cmd.Flags().StringVar((*string)(&f.On), "on", "", verb+" the app only on `NODE`")
	cmd.Flags().Bool("all", false, verb+" the app in the whole cluster; this is the default")
	markFlagsExclusive(cmd, "on", "all")
}

func newTakeover() *cobra.Command {
	var f orderFlags
	cmd := &cobra.Command{
		Use:   "takeover APP [--to NODE]",
		Short: "Move a running app to another node",
		Long: `Moves a running app to one of its standbys, like application:takeover in Erlang. Without --to,
the app moves to the best of the other nodes that can run it. A node that is known to be unfit, or
that has failed its rehearsal, refuses before the app stops.

An app with the key copy_every takes its latest data along. Without that key, or if the copy fails,
a node with an incomplete copy of the data refuses, unless you add --lose-data.

With the key announce, the takeover waits until that command has succeeded. If it fails for a minute,
the app stays on the new node, and the exit code is 1.

The app stays there until you move it again or the node goes down. The app also moves back if
it is started again on the best node of its list, for example when that node restarts.`,
		Example: `  regent takeover myapp
  regent takeover myapp --to regent@c --type permanent --timeout 30s`,
	}
	cmd.Flags().StringVar((*string)(&f.Node), "to", "", "move the app to `NODE` (default: the next best node)")
	cmd.Flags().StringVar((*string)(&f.Type), "type", "", typeHelp)
	cmd.Flags().BoolVar(&f.LoseData, "lose-data", false, "move the app even to an incomplete copy, and lose its latest writes")
	return f.gives(service.VerbTakeover, cmd)
}

func newPermit() *cobra.Command {
	var f orderFlags
	cmd := &cobra.Command{
		Use:   "permit APP true|false [--on NODE] [--persist]",
		Short: "Permit or forbid a node to run an app",
		Long: `Permits or forbids a node to run an app, like application:permit in Erlang.

false: if the node runs the app, the app moves to a standby. Without a standby, the app stops.
       If the move would lose data, the command refuses.
true:  the app moves back, unless it runs on a node of the same or a higher priority.

The setting lasts until the node restarts. To keep it, add --persist.`,
		Example: `  regent permit myapp false --on regent@a
  regent permit myapp true --on regent@a
  regent permit myapp false --on regent@c --persist`,
		RunE: func(_ *cobra.Command, args []string) error {
			if args[1] != "true" && args[1] != "false" {
				return usage("permit", "invalid value %q: expected true or false", args[1])
			}
			f.Permitted = args[1] == "true"
			return f.prepare(carryOut)
		},
	}
	cmd.Flags().BoolVar(&f.Persist, "persist", false, "keep this setting when the node restarts")
	addOnFlag(cmd, &f.Node)
	return f.gives(service.VerbPermit, cmd)
}

func newRestart() *cobra.Command {
	var f orderFlags
	cmd := &cobra.Command{
		Use:   "restart APP",
		Short: "Stop an app and start it again on the same node",
		Long: `Stops a running app, starts it again on the same node, and waits until it has run for a second.
The epoch stays. For a job, the command only ends the run that is under way.
In a group, the apps that need this one restart too. The others keep running.

The instances of a local app restart one after the other. If one fails, the rest keep running.`,
		Example: `  regent restart myapp
  regent restart logger --on regent@b`,
	}
	cmd.Flags().StringVar((*string)(&f.On), "on", "", "restart only the instance on `NODE`")
	return f.gives(service.VerbRestart, cmd)
}

func newReset() *cobra.Command {
	var f orderFlags
	cmd := &cobra.Command{
		Use:   "reset APP [--on NODE]",
		Short: "Forget an app's crashes and failures, after you have fixed the cause",
		Long: `Makes the nodes forget the crashes and failures of an app. Run it after you have fixed their cause.
Without this command, they forget them when the app has run well for a minute.

An app that waits for its next attempt starts at once. If the app has left a better node because
it failed there, it moves back. A stopped app stays stopped.

For a job, the command also ends the warning about its last failed, interrupted or missed run.

If the cleanup of the app has failed on a node, that node runs the cleanup again.

The nodes also forget that they have failed a rehearsal.

Settings that differ between the machines still count, unless you add --accept-settings.`,
		Example: `  regent reset myapp
  regent reset myapp --on regent@b`,
	}
	cmd.Flags().BoolVar(&f.AcceptSettings, "accept-settings", false, "also accept the settings that differ between the machines as deliberate")
	cmd.Flags().BoolVar(&f.ForgetPorts, "forget-ports", false, "also forget which ports other nodes have reached, after you have closed one on purpose")
	cmd.Flags().StringVar((*string)(&f.On), "on", "", "reset the app only on `NODE` (default: on all its nodes that are up)")
	return f.gives(service.VerbReset, cmd)
}

func newAccept() *cobra.Command {
	var f orderFlags
	cmd := &cobra.Command{
		Use:   "accept APP [--on NODE]",
		Short: "Let an app start on the data that one node has",
		Long: `Declares the data on one node to be the app's current data, although it is missing, foreign, old or incomplete.
Use it after you have restored a backup or replaced a disk, or if the last owner is lost for good.
The command says what may be lost, and asks.

The next start of the app is on that node. From then on, the data of all other nodes counts as old,
until it has been copied again. For a group, the command covers all its apps, unless the others run on.

The app must not run on another node. A stopped app stays stopped.`,
		Example: `  regent accept wiki --on regent@b`,
		RunE: func(*cobra.Command, []string) error {
			return f.prepare(func(ctx context.Context, c *client, o *remote.Order) error {
				if err := printf(c.command, "%s", o.LossText()); err != nil {
					return err
				}
				if err := confirm(c.command, fmt.Sprintf("Accept the data of %s?", o.Node)); err != nil {
					return err
				}
				return carryOut(ctx, c, o)
			})
		},
	}
	cmd.Flags().StringVar((*string)(&f.Node), "on", "", "accept the data of `NODE` (default: the node on this machine)")
	cmd.Flags().BoolP("yes", "y", false, "don't ask")
	return f.gives(remote.VerbAccept, cmd)
}
