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
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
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

func newTakeover() *cobra.Command {
	var f requestFlags
	cmd := f.appCommand(service.VerbTakeover, "taken over by", (*client).moveToNextBest, &cobra.Command{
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
	})
	cmd.Flags().StringVar((*string)(&f.node), "to", "", "move the app to `NODE` (default: the next best node)")
	cmd.Flags().StringVar((*string)(&f.request.Type), "type", "", typeHelp)
	cmd.Flags().BoolVar(&f.request.LoseData, "lose-data", false, "move the app even to an incomplete copy, and lose its latest writes")
	f.target.bind(cmd)
	return cmd
}

func (c *client) moveToNextBest(ctx context.Context, doc *status.Document, a *status.App, r service.Request) error {
	doc = c.withFreshGroup(ctx, doc, a.Name)
	a = cmp.Or(doc.FindApp(a.Name), a)
	next := explain.Successor(doc, a)
	switch {
	case a.Local():
		return failure("takeover", "%s is a local app, so it can't move", a.Name)
	case !doc.Quorum.OK, a.State == status.AppStopped:
		return notRunningError(doc, a, "takeover")
	case next == "":
		return failure("takeover", "no other node can run %s", a.Name).withHint("to see why, run: regent why " + string(a.Name))
	}
	c.warnIfUnlike(doc, a.Name, next)
	if err := c.ask(ctx, next, r, nil); err != nil {
		return err
	}
	if err := c.awaitClients(ctx, doc, a.Name, next); err != nil {
		return err
	}
	return printf(c.command, "%s taken over by %s%s\n", a.Name, next, lagText(a, next))
}

// lagText continues a sentence about the move of an app to node n. The app is as it was before the move, or nil.
func lagText(before *status.App, n node.Name) string {
	if before != nil {
		for _, c := range before.Candidates {
			catchesUp := before.DataOn != "" && !c.Incomplete // the move has copied the rest
			if c.Node == n && explain.Lag(c) > 0 && !catchesUp {
				return ", whose data was " + trouble.Behind(explain.Lag(c))
			}
		}
	}
	return ""
}

// notRunningError returns the error of a command that needs a running app. The hint says why the app does
// not run, and what helps.
func notRunningError(doc *status.Document, a *status.App, command string) error {
	err := failure(command, "%s", explain.WhyOf(doc, a).Now).withHint(explain.WhyOf(doc, a).Rule)
	if !doc.Quorum.OK {
		err.Code = exitNoCluster
	}
	return err
}

func newPermit() *cobra.Command {
	var f requestFlags
	r := service.Request{Verb: service.VerbPermit}
	cmd := &cobra.Command{
		Use:         "permit APP true|false [--on NODE] [--persist]",
		Annotations: changes(access.Operator),
		Short:       "Permit or forbid a node to run an app",
		Long: `Permits or forbids a node to run an app, like application:permit in Erlang.

false: if the node runs the app, the app moves to a standby. Without a standby, the app stops.
       If the move would lose data, the command refuses.
true:  the app moves back, unless it runs on a node of the same or a higher priority.

The setting lasts until the node restarts. To keep it, add --persist.`,
		Example: `  regent permit myapp false --on regent@a
  regent permit myapp true --on regent@a
  regent permit myapp false --on regent@c --persist`,
		PreRunE: readApp(&r.App),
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

func newRestart() *cobra.Command {
	var f requestFlags
	cmd := f.appCommand(service.VerbRestart, "restarted on", (*client).restart, &cobra.Command{
		Use:   "restart APP",
		Short: "Stop an app and start it again on the same node",
		Long: `Stops a running app, starts it again on the same node, and waits until it has run for a second.
The epoch stays. For a job, the command only ends the run that is under way.

The instances of a local app restart one after the other. If one fails, the rest keep running.`,
		Example: `  regent restart myapp
  regent restart logger --on regent@b`,
	})
	cmd.Flags().StringVar((*string)(&f.node), "on", "", "restart only the instance on `NODE`")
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
		text := "%s restarted on %s\n"
		if a.InRun() && a.Together == nil {
			text = "the run of %s on %s has ended. The job stays scheduled\n"
		} else if a.Job != nil && a.Together == nil {
			text = "%s has no run under way on %s. To start one, run: regent trigger %[1]s\n"
		}
		if err := printf(c.command, text, a.Name, n); err != nil {
			return err
		}
	}
	return nil
}

func newReset() *cobra.Command {
	var f requestFlags
	cmd := f.appCommand(service.VerbReset, "reset at", (*client).resetAll, &cobra.Command{
		Use:   "reset APP [--on NODE]",
		Short: "Forget an app's crashes and failures, after you have fixed the cause",
		Long: `Makes the nodes forget the crashes and failures of an app. Run it after you have fixed their cause.

An app that waits for its next attempt starts at once. If the app has left a better node because
it failed there, it moves back. A stopped app stays stopped.

For a job, the command also ends the warning about its last failed, interrupted or missed run.

If the cleanup of the app has failed on a node, that node runs the cleanup again.

The nodes also forget that they have failed a rehearsal.

Settings that differ between the machines still count, unless you add --accept-settings.`,
		Example: `  regent reset myapp
  regent reset myapp --on regent@b`,
	})
	cmd.Flags().BoolVar(&f.request.AcceptSettings, "accept-settings", false, "also accept the settings that differ between the machines as deliberate")
	cmd.Flags().BoolVar(&f.request.ForgetPorts, "forget-ports", false, "also forget which ports other nodes have reached, after you have closed one on purpose")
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
	if r.AcceptSettings {
		doc = c.withFreshGroup(ctx, doc, a.Name)
	}
	done, err := c.askAll(ctx, nodes, r)
	for _, n := range done {
		err = cmp.Or(err, printf(c.command, "%s reset at %s\n", r.App, n))
	}
	if err == nil && r.AcceptSettings {
		err = printf(c.command, "%s", acceptedText(doc.FindApp(a.Name)))
	}
	if err == nil && a.State == status.AppStopped {
		return printf(c.command, "%s is stopped. To start it, run: regent start %[1]s\n", r.App)
	}
	return err
}

// nodesToStart returns the nodes of an app's list that are up. A local app has no list, and starts on
// all nodes that are not hidden.
func nodesToStart(doc *status.Document, a *status.App) []node.Name {
	listed := slices.Concat(a.Nodes...)
	return doc.NodesWhere(func(n status.Node) bool {
		return n.State == status.NodeUp && (slices.Contains(listed, n.Name) || a.Local() && !n.Hidden)
	})
}
