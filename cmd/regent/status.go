package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// watchFlags are the flags of commands that print the status.
type watchFlags struct {
	target
	json, watch bool
	every       time.Duration
}

func (f *watchFlags) bind(cmd *cobra.Command) {
	f.target.bind(cmd)
	cmd.Flags().BoolVar(&f.json, "json", false, "print JSON")
}

func newStatus() *cobra.Command {
	var f watchFlags
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show nodes and apps on one screen",
		Example: `  regent status
  regent status --watch
  regent status --json | jq '.apps[] | select(.state != "running")'`,
		Args: arguments(false),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.show(cmd, printStatus, func(d *status.Document) any { return d })
		},
	}
	f.bind(cmd)
	cmd.Flags().BoolVarP(&f.watch, "watch", "w", false, "run until Ctrl-C")
	cmd.Flags().DurationVar(&f.every, "interval", time.Second, "with --watch: refresh every `DUR`")
	return cmd
}

// show prints the status once or, with --watch, repeatedly.
func (f *watchFlags) show(cmd *cobra.Command, text func(io.Writer, *status.Document) error, doc func(*status.Document) any) error {
	if f.watch && f.every <= 0 {
		return usage("--interval", "must be longer than 0")
	}
	c, err := f.open(cmd.Context(), cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	defer c.close()
	out := cmd.OutOrStdout()
	print := func(w io.Writer, d *status.Document) error {
		if f.json {
			return printJSON(w, doc(d))
		}
		return text(w, d)
	}
	if f.watch {
		return f.repeat(cmd.Context(), c, out, print)
	}
	d, err := c.status(cmd.Context())
	if err != nil {
		return err
	}
	return print(out, d)
}

// repeat prints the status until the user stops it. On a terminal it redraws the screen. An outage
// doesn't end it: it prints the error and tries again.
func (f *watchFlags) repeat(ctx context.Context, c *client, out io.Writer, print func(io.Writer, *status.Document) error) error {
	redraw := screen(out) && !f.json
	ctx, end := c.untilRefused(ctx)
	defer end()
	for {
		var picture bytes.Buffer
		d, err := c.status(ctx)
		switch {
		case errors.Is(context.Cause(ctx), bus.ErrRefused):
			return f.refusedError(context.Cause(ctx))
		case ctx.Err() != nil:
			return nil
		case err != nil && f.json:
			return err
		case err != nil:
			fmt.Fprintln(&picture, oneLine(err.Error()))
		default:
			if err := print(&picture, d); err != nil {
				return err
			}
		}
		if err := draw(out, picture.Bytes(), redraw); err != nil {
			return failed("status", err)
		}
		service.Sleep(ctx, f.every)
		if !redraw && !f.json {
			fmt.Fprintln(out)
		}
	}
}

// draw overwrites the screen from the top left corner and clears the rest. This flickers less than
// clearing the screen first.
func draw(w io.Writer, picture []byte, redraw bool) error {
	if redraw {
		text := strings.ReplaceAll(string(picture), "\n", "\x1b[K\n")
		picture = []byte("\x1b[H" + text + "\x1b[J")
	}
	_, err := w.Write(picture)
	return err
}

func printStatus(w io.Writer, d *status.Document) error {
	fmt.Fprintf(w, "cluster %s, as seen by %s, %s\n", d.Cluster, d.Node, quorumText(&d.Quorum))
	if d.Paused {
		fmt.Fprintln(w, "PAUSED: no automatic failover or takeover")
	}
	for _, text := range waitingTexts(d) {
		fmt.Fprintln(w, "waits for", oneLine(text))
	}
	if d.Quorum.OK && d.Quorum.Behind != "" {
		fmt.Fprintln(w, "its copy of the records is incomplete:", oneLine(d.Quorum.Behind))
	}
	fmt.Fprintln(w)
	if err := printNodes(w, d.Nodes, d.MoreNodes); err != nil {
		return err
	}
	fmt.Fprintln(w)
	if len(d.Apps) == 0 {
		fmt.Fprintln(w, "no apps")
		return nil
	}
	return printApps(w, d.Apps)
}

func waitingTexts(d *status.Document) []string {
	texts := slices.Clone(d.Waiting)
	for _, n := range d.WaitingFor {
		if !slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(s, string(n)) }) {
			texts = append(texts, string(n))
		}
	}
	return texts
}

func quorumText(q *status.Quorum) string {
	servers := "1 server"
	if q.Servers != 1 {
		servers = strconv.Itoa(q.Servers) + " servers"
	}
	switch {
	case !q.OK:
		return fmt.Sprintf("NO QUORUM (%s, %s)", servers, q.Mode)
	case q.Leader == "":
		return fmt.Sprintf("quorum ok (%s, %s)", servers, q.Mode)
	}
	return fmt.Sprintf("quorum ok (%s, %s, leader %s)", servers, q.Mode, q.Leader)
}

// printNodes prints a table of nodes. more is the number of nodes that the document leaves out.
func printNodes(w io.Writer, nodes []status.Node, more int) error {
	var rows [][]string
	now := time.Now()
	for _, n := range nodes {
		state := string(n.State)
		if n.Hidden {
			state += ",hidden"
		}
		if n.Drained {
			state += ",drained"
		}
		rows = append(rows, []string{string(n.Name), state, ago(now, n.Since.Time), n.Version, joined(n.Running, " ")})
	}
	if err := table(w, "NODE STATE SINCE VERSION RUNNING", rows); err != nil || more == 0 {
		return err
	}
	_, err := fmt.Fprintf(w, "and %d more that are down and in no list\n", more)
	return err
}

func printApps(w io.Writer, apps []status.App) error {
	var rows [][]string
	now := time.Now()
	for i := range apps {
		a := &apps[i]
		rows = append(rows, []string{
			string(a.Name), stateText(a, now), placeText(a), strconv.FormatUint(uint64(a.Epoch), 10),
			startText(a), ago(now, a.Since.Time), timeoutText(a), nodesText(a),
		})
	}
	if err := table(w, "APP STATE NODE EPOCH START SINCE TIMEOUT NODES", rows); err != nil {
		return err
	}
	for _, a := range apps {
		if a.Error != "" {
			fmt.Fprintf(w, "%s: %s\n", a.Name, oneLine(a.Error))
		}
		for _, standby := range a.UnableStandbys() {
			switch standby.Standing {
			case status.StandingAbsent, status.StandingUnstarted, status.StandingDenied: // the table marks these
			default:
				fmt.Fprintf(w, "%s: %s\n", a.Name, oneLine(standby.Text))
			}
		}
	}
	return nil
}

func stateText(a *status.App, now time.Time) string {
	switch {
	case a.State == status.AppFailingOver && !a.FailoverAt.IsZero():
		return fmt.Sprintf("%s in %.1fs", a.State, max(a.FailoverAt.Sub(now).Seconds(), 0))
	case a.WaitingFor != "":
		return fmt.Sprintf("%s for %s", a.State, a.WaitingFor)
	}
	return string(a.State)
}

func placeText(a *status.App) string {
	if a.Local() {
		return joined(a.RunningOn, " ")
	}
	return string(a.Node)
}

func startText(a *status.App) string {
	switch {
	case a.Epoch == 0:
		return ""
	case a.From != "":
		return fmt.Sprintf("%s from %s", a.StartType, a.From)
	}
	return string(a.StartType)
}

func timeoutText(a *status.App) string {
	switch {
	case a.Local():
		return ""
	case a.TimeoutMS == nil:
		return "infinity"
	}
	return (time.Duration(*a.TimeoutMS) * time.Millisecond).String()
}

// nodesText returns the app's list of nodes. "!" marks a node that may not run the app. A node is
// in parentheses if the app is not started there.
func nodesText(a *status.App) string {
	if a.Local() {
		return "local"
	}
	marked := make([][]node.Name, len(a.Nodes))
	for i, g := range a.Nodes {
		for _, n := range g {
			text := string(n)
			if !slices.Contains(a.StartedOn, n) {
				text = "(" + text + ")"
			}
			if permitted, said := a.Permitted[n]; said && !permitted {
				text += "!"
			}
			marked[i] = append(marked[i], node.Name(text))
		}
	}
	return priority(marked)
}

func newNodes() *cobra.Command {
	var f watchFlags
	var hidden, all, known bool
	cmd := &cobra.Command{
		Use:   "nodes",
		Short: "List the nodes of the cluster",
		Long:  `Lists the nodes of the cluster. A node that is down stays in the list for a day.`,
		Example: `  regent nodes
  regent nodes --all --json
  regent nodes --known`,
		Args: arguments(false),
		RunE: func(cmd *cobra.Command, _ []string) error {
			chosen := func(d *status.Document) []status.Node {
				if known {
					return knownNodes(d)
				}
				return visible(d.Nodes, hidden, all)
			}
			return f.show(cmd,
				func(w io.Writer, d *status.Document) error { return printNodes(w, chosen(d), d.MoreNodes) },
				func(d *status.Document) any { return status.NodeList{Schema: status.Schema, Nodes: chosen(d)} })
		},
	}
	f.bind(cmd)
	cmd.Flags().BoolVar(&hidden, "hidden", false, "list only hidden nodes")
	cmd.Flags().BoolVar(&all, "all", false, "list hidden nodes too")
	cmd.Flags().BoolVar(&known, "known", false, "list hidden nodes too, and nodes of the configuration that never ran")
	cmd.MarkFlagsMutuallyExclusive("hidden", "all", "known")
	return cmd
}

// knownNodes also returns nodes of which only the name is known.
func knownNodes(d *status.Document) []status.Node {
	list := slices.Clone(d.Nodes)
	add := func(n node.Name) {
		if !slices.ContainsFunc(list, func(l status.Node) bool { return l.Name == n }) {
			list = append(list, status.Node{Name: n, State: status.NodeDown, Host: n.Host(), Running: []policy.App{}})
		}
	}
	for i := range d.Apps {
		for _, n := range slices.Concat(d.Apps[i].Nodes...) {
			add(n)
		}
	}
	for _, n := range d.WaitingFor {
		add(n)
	}
	slices.SortFunc(list, func(a, b status.Node) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// visible selects nodes like nodes(visible), nodes(hidden) and nodes(connected) in Erlang.
func visible(nodes []status.Node, hidden, all bool) []status.Node {
	chosen := []status.Node{}
	for _, n := range nodes {
		if all || n.Hidden == hidden {
			chosen = append(chosen, n)
		}
	}
	return chosen
}

func newApps() *cobra.Command {
	var f watchFlags
	cmd := &cobra.Command{
		Use:   "apps",
		Short: "List the apps of the cluster",
		Long: `Lists the apps, with the node that runs each one and its list of nodes, the first choice
first. Nodes of the same priority are in braces. (node) means that the node is down, or that
the app was not started there. node! means that the node is not permitted to run the app.`,
		Example: `  regent apps
  regent apps --json`,
		Args: arguments(false),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.show(cmd,
				func(w io.Writer, d *status.Document) error { return printApps(w, d.Apps) },
				func(d *status.Document) any { return status.AppList{Schema: status.Schema, Apps: d.Apps} })
		},
	}
	f.bind(cmd)
	return cmd
}
