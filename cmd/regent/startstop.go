package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func newStart() *cobra.Command {
	var f requestFlags
	cmd := f.appCommand(service.VerbStart, "started at", (*client).startInCluster, &cobra.Command{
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
	cmd.Flags().StringVar((*string)(&f.request.Type), "type", "", typeHelp)
	f.bindOnOrAll(cmd, "start")
	return cmd
}

func newStop() *cobra.Command {
	var f requestFlags
	cmd := f.appCommand(service.VerbStop, "stopped at", (*client).stopInCluster, &cobra.Command{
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
	addReasonFlag(cmd, &f.request)
	f.bindOnOrAll(cmd, "stop")
	markFlagsExclusive(cmd, "on", "reason")
	return cmd
}

func (f *requestFlags) bindOnOrAll(cmd *cobra.Command, verb string) {
	cmd.Flags().StringVar((*string)(&f.node), "on", "", verb+" the app only on `NODE`")
	cmd.Flags().Bool("all", false, verb+" the app in the whole cluster; this is the default")
	markFlagsExclusive(cmd, "on", "all")
	f.target.bind(cmd)
}

func (c *client) startInCluster(ctx context.Context, doc *status.Document, a *status.App, r service.Request) error {
	line, err := c.startAndDescribe(ctx, doc, a, r)
	if err != nil {
		return err
	}
	return printf(c.command, "%s\n", line)
}

func (c *client) startAndDescribe(ctx context.Context, doc *status.Document, a *status.App, r service.Request) (line string, _ error) {
	r.Cluster = true
	after, err := c.order(ctx, doc, r)
	if err != nil {
		return "", err
	}
	return startedText(after, a), nil
}

// startedText says where an app runs after its start. The status is nil if no node has answered.
func startedText(doc *status.Document, app *status.App) string {
	a := doc.FindApp(app.Name)
	switch {
	case a == nil:
		return fmt.Sprintf("%s is started", app.Name)
	case len(a.RunningOn) > 0:
		return fmt.Sprintf("%s runs on %s", a.Name, status.Join(a.RunningOn, ", "))
	case a.Node == "":
		return fmt.Sprintf("%s is started, but does not run now. See: regent why %[1]s", a.Name)
	}
	listed := slices.Concat(a.Nodes...)
	standbys := slices.DeleteFunc(slices.Clone(a.StartedOn), func(n node.Name) bool { return n == a.Node || !slices.Contains(listed, n) })
	return fmt.Sprintf("%s runs on %s; standbys: %s", a.Name, a.Node, cmp.Or(status.Join(standbys, ", "), "none"))
}

func (c *client) stopInCluster(ctx context.Context, doc *status.Document, a *status.App, r service.Request) error {
	r.Cluster = true
	if _, err := c.order(ctx, doc, r); err != nil {
		return err
	}
	for _, n := range doc.Nodes {
		if a.Local() && (n.State == status.NodeSuspect || n.State == status.NodeDown) {
			warnf(c.command, "%s does not answer. If it is only cut off, its instance of %s runs until the node is back", n.Name, a.Name)
		}
	}
	if warning := explain.PreviewOf(doc, explain.Action{Verb: "stop", App: a.Name}).Warning; warning != "" {
		warnf(c.command, "%s", warning)
	}
	return printf(c.command, "%s is stopped, and stays stopped when nodes restart. To start it, run: regent start %[1]s\n", a.Name)
}
