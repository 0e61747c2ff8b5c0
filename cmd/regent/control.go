package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// readApp returns a PreRunE that puts the argument APP into a request. It also checks --type.
func readApp(r *service.Request) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) (err error) {
		if r.App, err = policy.ParseApp(args[0]); err != nil {
			return usage(title(cmd), "%w", err)
		}
		return checkFlag("--type", r.Type, policy.ParseRestartType)
	}
}

const typeHelp = "what happens when the app ends; `TYPE` is permanent, transient or temporary (default: as configured)"

func newStart() *cobra.Command {
	var f requestFlags
	var all bool
	r := service.Request{Verb: service.VerbStart}
	cmd := &cobra.Command{
		Use:   "start APP [--on NODE | --all]",
		Short: "Start an app",
		Long: `Starts an app, and waits until it runs. Usually you want --all: the first node in the app's list
runs the app, and the other nodes become standbys.

Without --all, the command starts the app on one node only, like application:start in Erlang.
If an earlier node in the list is up, the command waits until you start the app there too.

--type says what the node does when the app ends and is not restarted.
If the app has the setting on_crash_loop, that setting decides instead.
  permanent  the node exits, and a standby takes over
  transient  like permanent, but only if the app has failed
  temporary  the node keeps running`,
		Example: `  regent start myapp --all
  regent start myapp --on node2@lxw --type permanent --timeout 1m`,
		Args:    arguments("APP"),
		PreRunE: readApp(&r),
		RunE: func(*cobra.Command, []string) error {
			if all {
				return f.run(forRequests, func(ctx context.Context, c *client) error { return c.startAll(ctx, r) })
			}
			return f.send(r, fmt.Sprintf("%s started at", r.App))
		},
	}
	cmd.Flags().StringVar((*string)(&r.Type), "type", "", typeHelp)
	cmd.Flags().BoolVar(&all, "all", false, "start the app on all nodes of its list that are up")
	markFlagsExclusive(cmd, "on", "all")
	f.bind(cmd)
	return cmd
}

// nodesToStart returns the nodes of an app's list that are up. A local app has no list, and starts on
// all nodes that are not hidden.
func nodesToStart(doc *status.Document, a *status.App) (nodes []node.Name) {
	listed := slices.Concat(a.Nodes...)
	for _, n := range doc.Nodes {
		if n.State == status.NodeUp && (slices.Contains(listed, n.Name) || a.Local() && !n.Hidden) {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}

func (c *client) startAll(ctx context.Context, r service.Request) error {
	doc, a, err := c.appStatus(ctx, r.App)
	if err != nil {
		return err
	}
	nodes := nodesToStart(doc, a)
	if len(nodes) == 0 {
		return failure("start "+string(r.App), "no node of the app's list is up. To see the list, run: regent status")
	}
	started, err := c.askAll(ctx, nodes, r)
	owner := c.ownerOf(ctx, r.App, started)
	for _, n := range started {
		line := fmt.Sprintf("%s started at %s", r.App, n)
		if owner != "" && n != owner {
			line += fmt.Sprintf(" as a standby; the app runs only on %s", owner)
		}
		err = cmp.Or(err, printf(c.command, "%s\n", line))
	}
	return err
}

// ownerOf asks one of the nodes where a distributed app runs. It returns "" if it can't find out.
func (c *client) ownerOf(ctx context.Context, app policy.App, nodes []node.Name) node.Name {
	if doc, _ := c.firstStatus(ctx, nodes, service.AskMax); doc != nil {
		for _, a := range doc.Apps {
			if a.Name == app && a.State == status.AppRunning && !a.Local() {
				return a.Node
			}
		}
	}
	return ""
}

func newStop() *cobra.Command {
	var f requestFlags
	var all bool
	r := service.Request{Verb: service.VerbStop}
	cmd := &cobra.Command{
		Use:   "stop APP [--on NODE | --all]",
		Short: "Stop an app",
		Long: `Stops an app. Usually you want --all, which stops the app on every node.

Without --all, the command acts on one node only, like application:stop in Erlang:
  - If the node runs the app, the app stops. No other node takes over.
  - If the node is a standby, the app keeps running. This node no longer takes over.

The app runs again after "regent start", or when a node boots with --start.`,
		Example: `  regent stop myapp --all
  regent stop myapp --on node2@lxw`,
		Args:    arguments("APP"),
		PreRunE: readApp(&r),
		RunE: func(*cobra.Command, []string) error {
			if all {
				return f.run(forRequests, func(ctx context.Context, c *client) error { return c.stopAll(ctx, r) })
			}
			return f.send(r, fmt.Sprintf("%s stopped at", r.App))
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "stop the app on every node")
	markFlagsExclusive(cmd, "on", "all")
	f.bind(cmd)
	return cmd
}

func nodesToStop(doc *status.Document, a *status.App) (owners, standbys []node.Name) {
	for _, n := range doc.Nodes {
		switch {
		case n.State != status.NodeUp:
		case n.Name == a.Node || slices.Contains(a.RunningOn, n.Name):
			owners = append(owners, n.Name)
		case slices.Contains(a.StartedOn, n.Name):
			standbys = append(standbys, n.Name)
		}
	}
	return owners, standbys
}

// stopAll stops an app where it runs. Then it stops the app on the standbys, so that they don't take over
// later.
func (c *client) stopAll(ctx context.Context, r service.Request) error {
	doc, a, err := c.appStatus(ctx, r.App)
	if err != nil {
		return err
	}
	owners, standbys := nodesToStop(doc, a)
	if len(owners)+len(standbys) == 0 {
		return failure("stop "+string(r.App), "the app is not started on any node")
	}
	r.All = !a.Local()
	for _, nodes := range [][]node.Name{owners, standbys} {
		stopped, err := c.askAll(ctx, nodes, r)
		for _, n := range stopped {
			err = cmp.Or(err, printf(c.command, "%s stopped at %s\n", r.App, n))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func newTakeover() *cobra.Command {
	var f requestFlags
	r := service.Request{Verb: service.VerbTakeover}
	cmd := &cobra.Command{
		Use:   "takeover APP --to NODE",
		Short: "Move a running app to another node",
		Long: `Moves a running app to one of its standbys, like application:takeover in Erlang.

The app stays there until you move it again or the node goes down. The app also moves back if
it is started again on an earlier node of its list, for example when that node restarts.`,
		Example: `  regent takeover myapp --to node3@lxw
  regent takeover myapp --to node3@lxw --type permanent --timeout 30s`,
		Args:    arguments("APP"),
		PreRunE: readApp(&r),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.node == "" {
				return withHelp(cmd, usage("takeover", "--to NODE is missing"))
			}
			if err := checkFlag("--to", f.node, node.Parse); err != nil {
				return err
			}
			return f.send(r, fmt.Sprintf("%s taken over by", r.App))
		},
	}
	cmd.Flags().StringVar((*string)(&f.node), "to", "", "move the app to `NODE`")
	cmd.Flags().StringVar((*string)(&r.Type), "type", "", typeHelp)
	f.bindTimeout(cmd)
	f.target.bind(cmd)
	return cmd
}

func newPermit() *cobra.Command {
	var f requestFlags
	r := service.Request{Verb: service.VerbPermit}
	cmd := &cobra.Command{
		Use:   "permit APP true|false [--on NODE] [--persist]",
		Short: "Permit or forbid a node to run an app",
		Long: `Permits or forbids a node to run an app, like application:permit in Erlang.

false: if the node runs the app, the app moves to a standby. Without a standby, the app stops.
true:  the app moves back, unless it runs on a node of the same or a higher priority.

The setting lasts until the node restarts. To keep it, add --persist.`,
		Example: `  regent permit myapp false --on node1@lxw
  regent permit myapp true --on node1@lxw
  regent permit myapp false --on node3@lxw --persist`,
		Args:    arguments("APP", "true or false"),
		PreRunE: readApp(&r),
		RunE: func(cmd *cobra.Command, args []string) error {
			done, ok := map[string]string{"true": "%s permitted at", "false": "%s not permitted at"}[args[1]]
			if !ok {
				return usage("permit", "invalid value %q: expected true or false", args[1])
			}
			if r.Persist {
				done = "kept: " + done
			}
			r.Permitted = new(args[1] == "true")
			err := f.send(r, fmt.Sprintf(done, r.App))
			unfinished := errors.Is(err, context.Canceled) || errors.Is(err, errTimeout) || errors.Is(err, service.ErrNoQuorum)
			if e, ok := errors.AsType[*ExitError](err); ok && r.Persist && unfinished {
				e.Hint = "the permission may last only until the node restarts. Run this command again when there is a quorum"
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&r.Persist, "persist", false, "keep this setting when the node restarts")
	f.bind(cmd)
	return cmd
}
