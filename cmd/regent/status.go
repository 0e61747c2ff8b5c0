package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

const nodesColumnHelp = `The column NODES shows where an app may run:
  a > b   node a has a higher priority than node b
  {a,b}   both nodes have the same priority
  (a)     the node is down, or the app was not started there
  a!      the node is not permitted to run the app`

func newStatus() *cobra.Command {
	var t target
	var watch bool
	var interval time.Duration
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show nodes and apps on one screen",
		Long:  "Shows which nodes are up, and which node runs each app.\n\n" + nodesColumnHelp,
		Example: `  regent status
  regent status --watch
  regent status --json | jq '.apps[] | select(.state != "running")'`,
		Args: arguments(),
		RunE: func(*cobra.Command, []string) error {
			if !watch {
				interval = 0
			} else if interval <= 0 {
				return usage("--interval", "must be longer than 0")
			}
			return t.printStatus(interval, func(d *status.Document) (any, string) { return d, statusText(d) })
		},
	}
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "keep refreshing until Ctrl-C")
	cmd.Flags().DurationVar(&interval, "interval", time.Second, "with --watch: refresh every `DUR`")
	addJSONFlag(cmd)
	t.bind(cmd)
	return cmd
}

func newApps() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "apps",
		Short: "List the apps of the cluster",
		Long:  "Lists the apps, and the node that runs each one.\n\n" + nodesColumnHelp,
		Example: `  regent apps
  regent apps --json`,
		Args: arguments(),
		RunE: func(*cobra.Command, []string) error {
			return t.printStatus(0, func(d *status.Document) (any, string) {
				return status.AppList{Schema: status.Schema, Apps: d.Apps}, appTable(d.Apps)
			})
		},
	}
	addJSONFlag(cmd)
	t.bind(cmd)
	return cmd
}

func newNodes() *cobra.Command {
	var t target
	var hidden, all, known bool
	cmd := &cobra.Command{
		Use:   "nodes",
		Short: "List the nodes of the cluster",
		Long:  `Lists the nodes of the cluster. A node that is down stays in the list for a day.`,
		Example: `  regent nodes
  regent nodes --all --json
  regent nodes --known`,
		Args: arguments(),
		RunE: func(*cobra.Command, []string) error {
			return t.printStatus(0, func(d *status.Document) (any, string) {
				nodes := visible(d.Nodes, hidden, all)
				if known {
					nodes = knownNodes(d)
				}
				return status.NodeList{Schema: status.Schema, Nodes: nodes}, nodeTable(nodes, d.MoreNodes)
			})
		},
	}
	cmd.Flags().BoolVar(&hidden, "hidden", false, "list only hidden nodes")
	cmd.Flags().BoolVar(&all, "all", false, "list hidden nodes too")
	cmd.Flags().BoolVar(&known, "known", false, "list hidden nodes too, and configured nodes that never ran")
	markFlagsExclusive(cmd, "hidden", "all", "known")
	addJSONFlag(cmd)
	t.bind(cmd)
	return cmd
}

// visible selects nodes like nodes(visible), nodes(hidden) and nodes(connected) in Erlang.
func visible(nodes []status.Node, hidden, all bool) []status.Node {
	return slices.DeleteFunc(append([]status.Node{}, nodes...), func(n status.Node) bool { return !all && n.Hidden != hidden })
}

// knownNodes returns all nodes, and adds those that the status only mentions by name.
func knownNodes(d *status.Document) []status.Node {
	nodes, mentioned := slices.Clone(d.Nodes), slices.Clone(d.WaitingFor)
	for _, a := range d.Apps {
		mentioned = append(mentioned, slices.Concat(a.Nodes...)...)
	}
	for _, name := range mentioned {
		if !slices.ContainsFunc(nodes, func(n status.Node) bool { return n.Name == name }) {
			nodes = append(nodes, status.Node{Name: name, State: status.NodeDown, Host: name.Host(), Running: []policy.App{}})
		}
	}
	slices.SortFunc(nodes, func(a, b status.Node) int { return cmp.Compare(a.Name, b.Name) })
	return nodes
}

// statusFormat chooses what a command prints of the status.
type statusFormat func(*status.Document) (document any, text string)

// printStatus prints the status once if the interval is 0, and else again and again until Ctrl-C.
func (t *target) printStatus(interval time.Duration, format statusFormat) error {
	watch := interval > 0
	return t.run(forRequests, func(ctx context.Context, c *client) error {
		ctx, cancel := c.cancelOnLoginRefusal(ctx)
		defer cancel()
		for {
			var doc any
			var text string
			switch d, err := c.status(ctx); {
			case errors.Is(context.Cause(ctx), bus.ErrRefused):
				return t.refusedError(context.Cause(ctx))
			case watch && ctx.Err() != nil:
				return nil
			case err == nil:
				doc, text = format(d)
			case watch && !wantsJSON(t.command): // show the outage, and keep watching
				text = oneLine(err.Error()) + "\n"
			default:
				return err
			}
			if !watch {
				return printResult(t.command, doc, text)
			}
			if err := printResult(t.command, doc, frame(t.command.OutOrStdout(), text)); err != nil {
				return err
			}
			bus.Sleep(ctx, interval)
		}
	})
}

// frame returns one screen of --watch. On a terminal it overwrites the old screen from the top left and
// clears the rest. This flickers less than clearing the screen first.
func frame(w io.Writer, text string) string {
	if !acceptsEscapes(w) {
		return text + "\n"
	}
	return "\x1b[H" + strings.ReplaceAll(text, "\n", "\x1b[K\n") + "\x1b[J"
}

func statusText(d *status.Document) string {
	var b strings.Builder
	fmt.Fprintf(&b, "cluster %s, as seen by %s, %s\n", d.Cluster, d.Node, quorumText(&d.Quorum))
	if d.Paused {
		b.WriteString("PAUSED: no automatic failover or takeover\n")
	}
	for _, what := range d.Waiting {
		b.WriteString("waits for " + oneLine(what) + "\n")
	}
	for _, n := range d.WaitingFor {
		if !strings.Contains(strings.Join(d.Waiting, " "), string(n)) {
			b.WriteString("waits for " + oneLine(string(n)) + "\n")
		}
	}
	if d.Quorum.OK && d.Quorum.Behind != "" {
		b.WriteString("this node's copy of the records is incomplete: " + oneLine(d.Quorum.Behind) + "\n")
	}
	b.WriteString("\n" + nodeTable(d.Nodes, d.MoreNodes) + "\n")
	if len(d.Apps) == 0 {
		return b.String() + "no apps\n"
	}
	return b.String() + appTable(d.Apps)
}

func quorumText(q *status.Quorum) string {
	servers := counted(q.Servers, "server")
	switch {
	case !q.OK:
		return fmt.Sprintf("NO QUORUM (%s, %s)", servers, q.Mode)
	case q.Leader == "":
		return fmt.Sprintf("quorum ok (%s, %s)", servers, q.Mode)
	}
	return fmt.Sprintf("quorum ok (%s, %s, leader %s)", servers, q.Mode, q.Leader)
}

func nodeTable(nodes []status.Node, leftOut int) string {
	var rows [][]string
	for _, n := range nodes {
		state := string(n.State)
		if n.Hidden {
			state += ",hidden"
		}
		if n.Drained {
			state += ",drained"
		}
		rows = append(rows, []string{string(n.Name), state, ago(time.Now(), n.Since.UTC()), n.Version, joined(n.Running, " ")})
	}
	text := table("NODE STATE SINCE VERSION RUNNING", rows)
	if leftOut > 0 {
		text += fmt.Sprintf("and %d more (down, and in no app's list)\n", leftOut)
	}
	return text
}

func appTable(apps []status.App) string {
	var rows [][]string
	var problems strings.Builder
	for _, a := range apps {
		rows = append(rows, appRow(&a))
		if a.Error != "" {
			fmt.Fprintf(&problems, "%s: %s\n", a.Name, oneLine(a.Error))
		} else if a.Restarts > 0 && a.LastExit != nil {
			fmt.Fprintf(&problems, "%s: %s, %s\n", a.Name, counted(a.Restarts, "restart"), a.LastExit.Text())
		}
		for _, line := range a.ConditionLines() {
			fmt.Fprintf(&problems, "%s: %s\n", a.Name, line)
		}
		for _, standby := range a.UnableStandbys() {
			switch standby.Standing {
			case status.StandingAbsent, status.StandingUnstarted, status.StandingDenied: // the column NODES shows these
			case status.StandingCleanup: // the error above shows this
			default:
				fmt.Fprintf(&problems, "%s: %s\n", a.Name, oneLine(standby.Text))
			}
		}
	}
	return table("APP STATE NODE EPOCH START SINCE TIMEOUT NODES", rows) + problems.String()
}

func appRow(a *status.App) []string {
	owner, timeout, nodes := string(a.Node), "infinity", nodesColumn(a)
	if a.Local() {
		owner, timeout, nodes = joined(a.RunningOn, " "), "", "local"
	} else if a.TimeoutMS != nil {
		timeout = (time.Duration(*a.TimeoutMS) * time.Millisecond).String()
	}
	start := string(a.StartType)
	if a.Epoch == 0 {
		start = ""
	} else if a.From != "" {
		start += " from " + string(a.From)
	}
	return []string{string(a.Name), stateText(a, time.Now()), owner, fmt.Sprint(a.Epoch), start, ago(time.Now(), a.Since.UTC()), timeout, nodes}
}

func stateText(a *status.App, now time.Time) string {
	switch {
	case a.State == status.AppFailingOver && a.FailoverAt != 0:
		return fmt.Sprintf("%s in %.1fs", a.State, max(a.FailoverAt.UTC().Sub(now).Seconds(), 0))
	case a.NextAttempt != 0:
		return fmt.Sprintf("%s (next attempt in %.1fs)", a.State, max(a.NextAttempt.UTC().Sub(now).Seconds(), 0))
	case a.WaitingFor != "":
		return fmt.Sprintf("%s for %s", a.State, a.WaitingFor)
	}
	return string(a.State)
}

// nodesColumn returns an app's list of nodes, as nodesColumnHelp explains it.
func nodesColumn(a *status.App) string {
	groups := make([]string, len(a.Nodes))
	for i, equals := range a.Nodes {
		var marked []node.Name
		for _, n := range equals {
			text := n
			if !slices.Contains(a.StartedOn, n) {
				text = "(" + n + ")"
			}
			if permitted, known := a.Permitted[n]; known && !permitted {
				text += "!"
			}
			marked = append(marked, text)
		}
		if groups[i] = joined(marked, ","); len(marked) > 1 {
			groups[i] = "{" + groups[i] + "}"
		}
	}
	return strings.Join(groups, " > ")
}
