package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// requestFlags are the flags of commands that send a request to nodes.
type requestFlags struct {
	target
	on      string
	all     bool
	timeout time.Duration

	node node.Name // node to ask; "": the node on this machine
}

// bind adds the flags. all is the help of --all; without it, the command has no such flag.
func (f *requestFlags) bind(cmd *cobra.Command, all string) {
	f.target.bind(cmd)
	fs := cmd.Flags()
	fs.StringVar(&f.on, "on", "", "give the command to `NODE` (default: the node on this machine)")
	if all != "" {
		fs.BoolVar(&f.all, "all", false, all)
		cmd.MarkFlagsMutuallyExclusive("on", "all")
	}
	f.bindTimeout(cmd)
}

func (f *requestFlags) bindTimeout(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&f.timeout, "timeout", 0, "give up after `DUR` (default: wait as long as it takes)")
}

// limit applies --timeout.
func (f *requestFlags) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if f.timeout <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, f.timeout, fmt.Errorf("%w (%v)", errTimeout, f.timeout))
}

// run connects to the cluster and calls do.
func (f *requestFlags) run(cmd *cobra.Command, do func(context.Context, *client) error) error {
	if f.on != "" {
		var err error
		if f.node, err = node.Parse(f.on); err != nil {
			return usage("--on", "%w", err)
		}
	}
	ctx, cancel := f.limit(cmd.Context())
	defer cancel()
	c, err := f.open(ctx, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	defer c.close()
	return do(ctx, c)
}

// one sends a request to one node. After success it prints done and the name of the node.
func (f *requestFlags) one(cmd *cobra.Command, done, verb string, request any) error {
	return f.run(cmd, func(ctx context.Context, c *client) (err error) {
		n := f.node
		if n == "" {
			if n, err = c.localNode(cmd.Name()); err != nil {
				return err
			}
		}
		if err := c.ask(ctx, n, verb, request, nil); err != nil {
			return err
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s %s\n", done, n)
		return failed(cmd.Name(), err)
	})
}

// parseAppArg checks the name of an app on the command line.
func parseAppArg(cmd *cobra.Command, value string) (policy.App, error) {
	app, err := policy.ParseApp(value)
	if err != nil {
		return "", usage(cmd.Name(), "%w", err)
	}
	return app, nil
}

// parseTypeFlag checks --type.
func parseTypeFlag(value string) (policy.RestartType, error) {
	if value == "" {
		return "", nil
	}
	t, err := policy.ParseRestartType(value)
	if err != nil {
		return "", usage("--type", "%w", err)
	}
	return t, nil
}

const typeFlagHelp = "restart `TYPE`: permanent, transient or temporary (default: the app's own)"

func newStart() *cobra.Command {
	var f requestFlags
	var kind string
	cmd := &cobra.Command{
		Use:   "start APP [--on NODE | --all]",
		Short: "Start an app at a node, as application:start does",
		Long: `Starts an app. With --all, each node of its list that is up can run it: the first one does, and
the others take over if that one dies. With --on, one more node can run it.

The command waits until the app runs somewhere. A better node in the list may be up without
having started the app. Then the app does not run yet. Start it there too, or use --all.`,
		Example: `  regent start myapp --all
  regent start myapp --on node2@lxw --type permanent --timeout 1m`,
		Args: arguments(false, "APP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			app, err := parseAppArg(cmd, args[0])
			if err != nil {
				return err
			}
			restart, err := parseTypeFlag(kind)
			if err != nil {
				return err
			}
			request := service.StartRequest{App: app, Type: restart}
			if !f.all {
				return f.one(cmd, fmt.Sprintf("%s started at", app), service.VerbStart, request)
			}
			return f.run(cmd, func(ctx context.Context, c *client) error { return c.startAll(ctx, cmd.OutOrStdout(), request) })
		},
	}
	f.bind(cmd, "start it on all nodes of its list that are up")
	cmd.Flags().StringVar(&kind, "type", "", typeFlagHelp)
	return cmd
}

// startAll starts the app on all nodes of its list that are up.
func (c *client) startAll(ctx context.Context, out io.Writer, r service.StartRequest) error {
	doc, err := c.status(ctx)
	if err != nil {
		return err
	}
	a, err := findApp(doc, string(r.App))
	if err != nil {
		return err
	}
	nodes := nodesOf(doc, a)
	if len(nodes) == 0 {
		return &ExitError{Code: exitFailed, What: "start " + string(r.App), Err: errors.New("no node of its list is up")}
	}
	return c.askAll(ctx, out, fmt.Sprintf("%s started at", r.App), nodes, service.VerbStart, r, machine.RefuseAlreadyStarted)
}

// findApp returns the app with this name.
func findApp(doc *status.Document, name string) (*status.App, error) {
	for i := range doc.Apps {
		if string(doc.Apps[i].Name) == name {
			return &doc.Apps[i], nil
		}
	}
	return nil, &ExitError{Code: exitFailed, Err: fmt.Errorf("%s: unknown app %s", machine.RefuseNotLoaded, name), Hint: hintNotLoaded}
}

// nodesOf returns the nodes that can run an app and are up. For a local app these are all visible
// nodes.
func nodesOf(doc *status.Document, a *status.App) []node.Name {
	var names []node.Name
	for _, n := range doc.Nodes {
		listed := slices.ContainsFunc(a.Nodes, func(g []node.Name) bool { return slices.Contains(g, n.Name) })
		if n.State == status.NodeUp && (listed || a.Local() && !n.Hidden) {
			names = append(names, n.Name)
		}
	}
	return names
}

func newStop() *cobra.Command {
	var f requestFlags
	cmd := &cobra.Command{
		Use:   "stop APP [--on NODE | --all]",
		Short: "Stop an app at a node, as application:stop does",
		Long: `Stops an app. On the node where it runs, the app stops, and no other node takes over. On another
node, the app runs on, and this node no longer takes over. With --all the command does both on
every node. The app runs again when a node is told to start it, also by --start when a node boots.`,
		Example: `  regent stop myapp --all
  regent stop myapp --on node2@lxw`,
		Args: arguments(false, "APP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			app, err := parseAppArg(cmd, args[0])
			if err != nil {
				return err
			}
			if !f.all {
				return f.one(cmd, fmt.Sprintf("%s stopped at", app), service.VerbStop, service.StopRequest{App: app})
			}
			return f.run(cmd, func(ctx context.Context, c *client) error { return c.stopAll(ctx, cmd.OutOrStdout(), app) })
		},
	}
	f.bind(cmd, "stop it on every node")
	return cmd
}

// stopAll first stops the app on the nodes that run it. That ends the app in the cluster. Then it
// stops the app on the other nodes, so that they don't take over later.
func (c *client) stopAll(ctx context.Context, out io.Writer, app policy.App) error {
	doc, err := c.status(ctx)
	if err != nil {
		return err
	}
	a, err := findApp(doc, string(app))
	if err != nil {
		return err
	}
	runners, others := splitStop(doc, a)
	if len(runners)+len(others) == 0 {
		return &ExitError{Code: exitFailed, What: "stop " + string(app), Err: errors.New("not started at any node")}
	}
	request := service.StopRequest{App: app, All: !a.Local()}
	for _, nodes := range [][]node.Name{runners, others} {
		if err := c.askAll(ctx, out, fmt.Sprintf("%s stopped at", app), nodes, service.VerbStop, request, machine.RefuseNotStarted); err != nil {
			return err
		}
	}
	return nil
}

// splitStop returns two lists of nodes that are up: nodes that run the app, and nodes where it is
// only started.
func splitStop(doc *status.Document, a *status.App) (runners, others []node.Name) {
	for _, n := range doc.Nodes {
		switch {
		case n.State != status.NodeUp:
		case n.Name == a.Node || slices.Contains(a.RunningOn, n.Name):
			runners = append(runners, n.Name)
		case slices.Contains(a.StartedOn, n.Name):
			others = append(others, n.Name)
		}
	}
	return runners, others
}

// askAll sends a request to all nodes at the same time and prints each success. A refusal of the
// kind nothing means that there was nothing to do. It is no error if at least one node succeeded.
func (c *client) askAll(ctx context.Context, out io.Writer, done string, nodes []node.Name, verb string, request any, nothing machine.RefusalKind) error {
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() { errs[i] = c.ask(ctx, n, verb, request, nil) })
	}
	all.Wait()
	for i, n := range nodes {
		if errs[i] == nil {
			fmt.Fprintf(out, "%s %s\n", done, n)
		}
	}
	some := slices.Contains(errs, nil)
	bad := slices.DeleteFunc(errs, func(err error) bool { return err == nil || some && refusedAs(err, nothing) })
	if len(bad) == 0 {
		return nil
	}
	return joinExits(bad)
}

func newTakeover() *cobra.Command {
	var f requestFlags
	var to, kind string
	cmd := &cobra.Command{
		Use:   "takeover APP --to NODE",
		Short: "Move a running app to a node, as application:takeover does",
		Long: `Moves a running app to another node, also to one that comes later in its list. The app must be
started there too. It stays there until you move it again, that node goes down, or the app is
started again on a better node, for example when that node restarts.`,
		Example: `  regent takeover myapp --to node3@lxw
  regent takeover myapp --to node3@lxw --type permanent --timeout 30s`,
		Args: arguments(false, "APP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			app, err := parseAppArg(cmd, args[0])
			if err != nil {
				return err
			}
			restart, err := parseTypeFlag(kind)
			if err != nil {
				return err
			}
			if to == "" {
				return withHelp(cmd, usage("takeover", "--to NODE is missing"))
			}
			if f.node, err = node.Parse(to); err != nil {
				return usage("--to", "%w", err)
			}
			return f.one(cmd, fmt.Sprintf("%s taken over by", app), service.VerbTakeover, service.TakeoverRequest{App: app, Type: restart})
		},
	}
	f.target.bind(cmd)
	cmd.Flags().StringVar(&to, "to", "", "move it to `NODE`")
	cmd.Flags().StringVar(&kind, "type", "", typeFlagHelp)
	f.bindTimeout(cmd)
	return cmd
}

func newPermit() *cobra.Command {
	var f requestFlags
	var persist bool
	cmd := &cobra.Command{
		Use:   "permit APP true|false [--on NODE] [--persist]",
		Short: "Permit or forbid a node to run an app, as application:permit does",
		Long: `Permits or forbids a node to run an app. If the app runs there and you forbid it, the app moves
to another node. If no other node can run it, it stops. If you permit the node again, the app
returns, unless it runs on a node that is as good or better.

The permission lasts until the node restarts. With --persist, the node also has it after each
restart.`,
		Example: `  regent permit myapp false --on node1@lxw
  regent permit myapp true --on node1@lxw
  regent permit myapp false --on node3@lxw --persist`,
		Args: arguments(false, "APP", "true or false"),
		RunE: func(cmd *cobra.Command, args []string) error {
			app, err := parseAppArg(cmd, args[0])
			if err != nil {
				return err
			}
			if args[1] != "true" && args[1] != "false" {
				return usage("permit", "invalid value %q: expected true or false", args[1])
			}
			permitted := args[1] == "true"
			done := fmt.Sprintf("%s permitted at", app)
			if !permitted {
				done = fmt.Sprintf("%s not permitted at", app)
			}
			if persist {
				done = "kept: " + done
			}
			err = f.one(cmd, done, service.VerbPermit, service.PermitRequest{App: app, Permitted: &permitted, Persist: persist})
			unfinished := errors.Is(err, context.Canceled) || errors.Is(err, errTimeout) || errors.Is(err, errNoQuorum)
			if e, ok := errors.AsType[*ExitError](err); ok && persist && unfinished {
				e.Hint = "the permission may last only until the node restarts. Run this command again when there is a quorum"
			}
			return err
		},
	}
	f.bind(cmd, "")
	cmd.Flags().BoolVar(&persist, "persist", false, "keep this permission when the node restarts")
	return cmd
}
