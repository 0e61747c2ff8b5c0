package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

func newDrain() *cobra.Command {
	var t target
	var duration days
	var dryRun bool
	r := service.Request{Verb: service.VerbDrain}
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
		PreRunE: cobra.MatchAll(readNode(&r), readDuration(&r, &duration)),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return t.runWithStatus(func(ctx context.Context, c *client, doc *status.Document) error {
				c.warnBeforeDrain(ctx, doc, r.Node)
				if dryRun {
					return printDrainPlan(cmd, doc, r)
				}
				return c.drain(ctx, doc, r)
			})
		},
	}
	fs := cmd.Flags()
	fs.Var(&duration, "for", "end the drain by itself after `DUR`, for example 2h (default: never)")
	fs.BoolVar(&dryRun, "dry-run", false, "only say where each app would go")
	fs.BoolVar(&r.Force, "force", false, "also stop the apps that no other node can run")
	fs.BoolVar(&r.LoseData, "lose-data", false, "also move apps to incomplete copies, and lose their latest writes")
	addReasonFlag(cmd, &r)
	t.bind(cmd)
	return cmd
}

func (c *client) drain(ctx context.Context, before *status.Document, r service.Request) error {
	after, err := c.order(ctx, before, r)
	if err == nil {
		unfollowed := c.awaitClientsOfDrain(ctx, before, after, r.Node)
		printErr := printf(c.command, "%s", drainedText(before, after, r.Node))
		return cmp.Or(unfollowed, printErr)
	}
	if errors.Is(err, machine.RefuseLosesData) { // the other apps have moved
		if after, _ = c.status(ctx); after != nil {
			_ = printf(c.command, "%s%s", movesText(before, after, r.Node), quorumWarning(after, r.Node)) // err matters more
		}
	}
	return err
}

func printDrainPlan(cmd *cobra.Command, doc *status.Document, r service.Request) error {
	if !slices.ContainsFunc(doc.KnownNodes(), func(n status.Node) bool { return n.Name == r.Node }) {
		return fmt.Errorf("there is no node %q: %w", r.Node, service.ErrNoNode)
	}
	if !doc.Quorum.OK {
		return &ExitError{Code: exitNoCluster, What: "drain", Err: fmt.Errorf("%s", doc.Quorum.Problem())}
	}
	steps, cause := explain.StepsOfDrain(doc, policy.Order{Name: string(r.Node), Force: r.Force, LoseData: r.LoseData})
	err := printf(cmd, "%s\n%sthis was a dry run: nothing has changed\n", strings.Join(steps, "\n"), quorumWarning(doc, r.Node))
	if err == nil && cause != "" {
		err = failure("drain", "the drain would be refused").withHint(fmt.Sprintf("to see why, run: regent why %s. To stop such apps, add --force", cause))
	} else if staying := staysWithData(doc, r.Node); err == nil && !r.Force && !r.LoseData && staying != nil {
		err = failure("drain", "some apps would stay").withHint(trouble.MoveWithoutLoss(explain.Mover(doc, staying)) + ". To accept the loss, add --lose-data")
	}
	return err
}

// staysWithData returns an app of node n that has only standbys with incomplete copies, or nil.
func staysWithData(doc *status.Document, n node.Name) *status.App {
	successors := explain.Successors(doc, n)
	for i, a := range doc.Apps {
		if a.Node == n && a.DataOn != "" && successors[a.Name] == "" {
			return &doc.Apps[i]
		}
	}
	return nil
}

// movesText says where the apps of node n have gone. The status after the drain may be nil.
func movesText(before, after *status.Document, n node.Name) string {
	var text strings.Builder
	unseen := after != nil && mayRunLocalAppsUnseen(after, n)
	for _, was := range before.Apps {
		now := after.FindApp(was.Name)
		switch {
		case slices.Contains(was.RunningOn, n) && !unseen:
			fmt.Fprintf(&text, "%s has stopped on %s: it is a local app\n", was.Name, n)
		case now == nil || now.Node == was.Node || was.Node != n && (was.Node != "" || now.From != n):
		case now.Node == "":
			fmt.Fprintf(&text, "%s has left %s, and runs nowhere. See: regent why %[1]s\n", was.Name, n)
		default:
			fmt.Fprintf(&text, "%s has moved to %s%s\n", was.Name, now.Node, lagText(&was, now.Node))
		}
	}
	return text.String()
}

// drainedText is the answer to a drain that has moved all apps.
func drainedText(before, after *status.Document, n node.Name) string {
	var text strings.Builder
	text.WriteString(movesText(before, after, n))
	state := "it runs no app"
	if after != nil && mayRunLocalAppsUnseen(after, n) {
		state = "it does not answer. If it is only cut off, its local apps run until it is back"
	}
	fmt.Fprintf(&text, "%s is drained: %s. To end that, run: regent undrain %[1]s\n", n, state)
	if after == nil {
		return text.String()
	}
	if drain := after.FindNode(n).Drain; drain != nil && drain.Until != 0 {
		fmt.Fprintf(&text, "the drain ends by itself at %s\n", before.TimeText(drain.Until))
	}
	return text.String() + quorumWarning(after, n)
}

// quorumWarning returns a line if the quorum needs node n, and else "".
func quorumWarning(doc *status.Document, n node.Name) string {
	if problem := explain.QuorumLoss(doc, n); problem != "" {
		return fmt.Sprintf("WARNING: don't stop %s now, because %s\n", n, problem)
	}
	return ""
}

func mayRunLocalAppsUnseen(doc *status.Document, name node.Name) bool {
	state := doc.FindNode(name).State
	return (state == status.NodeSuspect || state == status.NodeDown) && slices.ContainsFunc(doc.Apps, func(a status.App) bool { return a.Local() })
}

func newUndrain() *cobra.Command {
	var t target
	var noWait bool
	r := service.Request{Verb: service.VerbUndrain}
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
		PreRunE: readNode(&r),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return t.runWithStatus(func(ctx context.Context, c *client, doc *status.Document) error {
				c.warnBeforeUndrain(doc, r.Node)
				if _, err := c.order(ctx, doc, r); err != nil {
					return err
				}
				text := "%s may run apps again. Apps that prefer this node move back, unless a pause, failback or a takeover holds them. To watch them, run: regent status --watch\n"
				if n := doc.FindNode(r.Node); n.Name != "" && !n.Drained {
					text = "%s was not drained: no change\n"
				}
				if err := printf(cmd, text, r.Node); err != nil || noWait || !slices.Contains(doc.Quorum.Voters, r.Node) {
					return err
				}
				return c.awaitFullVoter(ctx, r.Node)
			})
		},
	}
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "don't wait for a voter's replica")
	cmd.Flags().BoolVar(&r.LoseData, "lose-data", false, loseDataAtStart)
	t.bind(cmd)
	return cmd
}
