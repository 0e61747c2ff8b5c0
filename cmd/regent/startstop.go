package main

import (
	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
)

func newStart() *cobra.Command {
	var f orderFlags
	cmd := f.appCommand(service.VerbStart, &cobra.Command{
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
	})
	cmd.Flags().StringVar((*string)(&f.Type), "type", "", typeHelp)
	f.bindOnOrAll(cmd, "start")
	return cmd
}

func newStop() *cobra.Command {
	var f orderFlags
	cmd := f.appCommand(service.VerbStop, &cobra.Command{
		Use:   "stop APP [--on NODE]",
		Short: "Stop an app",
		Long: `Stops an app in the cluster, and waits until its processes are gone. The app stays stopped until
you run "regent start". A node that boots with --start does not start it.

With --on, the command acts on one node only, like application:stop in Erlang.
  - If the node runs the app, the app stops. No other node takes over. But the next start on any
    node ends this stop, even --start at a boot.
  - If the node is a standby, the app keeps running. This node does not take over until it restarts.`,
		Example: `  regent stop myapp --reason "restoring its data"
  regent stop myapp --on regent@b`,
	})
	addReasonFlag(cmd, &f.Action)
	f.bindOnOrAll(cmd, "stop")
	markFlagsExclusive(cmd, "on", "reason")
	return cmd
}

func (f *orderFlags) bindOnOrAll(cmd *cobra.Command, verb string) {
	cmd.Flags().StringVar((*string)(&f.On), "on", "", verb+" the app only on `NODE`")
	cmd.Flags().Bool("all", false, verb+" the app in the whole cluster; this is the default")
	markFlagsExclusive(cmd, "on", "all")
	f.bind(cmd)
}
