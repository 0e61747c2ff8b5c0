package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

const nodesColumnHelp = `The column NODES shows where an app may run:
  a > b   node a has a higher priority than node b
  {a,b}   both nodes have the same priority
  (a)     the node is down, or the app was not started there
  a!      the node is not permitted to run the app`

func newStatus() *cobra.Command {
	var t target
	var watch, check, only bool
	var interval time.Duration
	cmd := &cobra.Command{
		Use:         "status [--check NAME…]",
		Annotations: reads(access.Viewer),
		Short:       "Show nodes and apps on one screen",
		Long: `Shows which nodes are up, and which node runs each app. SINCE is how long a node or an app has
been in its state.

` + nodesColumnHelp + `

With --check, the command prints only what is wrong. Its exit code is then:
  0  all is well
  1  degraded: for example, a voter or a standby is down, or a run of a job has failed
  2  an app that should run does not, a "regent run" has failed, or a NAME runs nowhere;
     or other nodes can no longer connect to an app
  5  no node answers

A line that begins with "notice:" does not change the exit code. The troubles of each NAME come first.
With --only, the troubles of other apps and of their nodes don't count.`,
		Example: `  regent status
  regent status --watch
  regent status --check
  regent status --check worker
  regent status --check worker --only
  regent status --json | jq '.apps[] | select(.state != "running")'`,
		Args: func(cmd *cobra.Command, names []string) error {
			if len(names) > 0 && !check {
				return unexpectedArgument(cmd, names, 0)
			}
			return nil
		},
		RunE: func(_ *cobra.Command, names []string) error {
			switch {
			case only && len(names) == 0:
				return usage("--only", "needs --check and the name of an app").WithHint("run: regent status --check APP --only")
			case check:
				return t.checkStatus(names, only)
			case watch && interval <= 0:
				return usage("--interval", "must be longer than 0")
			case watch:
				return t.run(forRequests, func(ctx context.Context, c *client) error { return c.watchStatus(ctx, interval) })
			}
			return t.printStatus(func(d *status.Document, colours palette) (any, string) { return d, statusText(d, colours) })
		},
	}
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "keep refreshing until Ctrl-C")
	cmd.Flags().DurationVar(&interval, "interval", time.Second, "with --watch: refresh every `DUR`")
	cmd.Flags().BoolVar(&check, "check", false, "for monitoring: print what is wrong, and exit with 0, 1 or 2")
	cmd.Flags().BoolVar(&only, "only", false, "with --check NAME: limit the verdict to the troubles of the named apps")
	markFlagsExclusive(cmd, "watch", "check")
	addJSONFlag(cmd)
	t.bind(cmd)
	return cmd
}

func newApps() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:         "apps",
		Annotations: reads(access.Viewer),
		Short:       "List the apps of the cluster",
		Long:        "Lists the apps, and the node that runs each one.\n\n" + nodesColumnHelp,
		Example: `  regent apps
  regent apps --json`,
		RunE: func(*cobra.Command, []string) error {
			return t.printStatus(func(d *status.Document, colours palette) (any, string) {
				return status.AppList{Schema: status.Schema, Apps: d.Apps}, appTable(d, colours)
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
		Use:         "nodes",
		Annotations: reads(access.Viewer),
		Short:       "List the nodes of the cluster",
		Long:        `Lists the nodes of the cluster. A node that is down stays in the list for a day.`,
		Example: `  regent nodes
  regent nodes --all --json
  regent nodes --known`,
		RunE: func(*cobra.Command, []string) error {
			return t.printStatus(func(d *status.Document, colours palette) (any, string) {
				nodes := visible(d.Nodes, hidden, all)
				if known {
					nodes = d.KnownNodes()
				}
				return status.NodeList{Schema: status.Schema, Nodes: nodes}, nodeTable(nodes, d.MoreNodes, colours)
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

// printStatus prints what format() chooses of the status.
func (t *target) printStatus(format func(*status.Document, palette) (document any, text string)) error {
	return t.run(forRequests, func(ctx context.Context, c *client) error {
		d, err := c.statusOrRefusal(ctx)
		if err != nil {
			return err
		}
		doc, text := format(d, paletteFor(t.command.OutOrStdout()))
		return printResult(t.command, doc, text)
	})
}

// statusOrRefusal is like status, but ends at once if the servers no longer accept the login.
func (c *client) statusOrRefusal(ctx context.Context) (_ *status.Document, err error) {
	ctx, end := c.cancelOnLoginRefusal(ctx, &err)
	defer end()
	return c.statusWithSingletons(ctx)
}

// checkStatus prints what is wrong with the cluster. The exit code says how bad it is.
func (t *target) checkStatus(names []string, only bool) error {
	var mustRun []policy.App
	for _, name := range names {
		app, err := policy.ParseApp(name)
		if err != nil {
			return usage("--check", "%w", err)
		}
		mustRun = append(mustRun, app)
	}
	var verdict explain.Verdict
	err := t.run(forRequests, func(ctx context.Context, c *client) error {
		d, err := c.statusOrRefusal(ctx)
		if err != nil {
			return err
		}
		if only {
			verdict = explain.CheckOnly(d, mustRun)
		} else {
			verdict = explain.CheckNames(d, mustRun)
		}
		var text strings.Builder
		text.WriteString(checkText(verdict.Troubles))
		if !wantsJSON(t.command) { // scripts pass the JSON on to other readers
			for _, line := range c.excerptsOfTroubles(ctx, d, verdict.Troubles).Lines() {
				text.WriteString(line + "\n")
			}
		}
		return printResult(t.command, struct {
			*status.Document
			Check explain.Verdict `json:"check"`
		}{d, verdict}, text.String())
	})
	switch {
	case err != nil || verdict.Level == explain.AllWell:
		return err
	case verdict.Level == explain.Degraded:
		err = errors.New("the cluster is degraded")
	default:
		err = errors.New("an app that should run does not")
		if len(verdict.Troubles.Of(trouble.Unreachable, trouble.Unannounced)) > 0 {
			err = errors.New("an app does not serve its clients")
		}
	}
	return &remote.Error{Code: int(verdict.Level), What: "status", Err: err}
}

func checkText(troubles trouble.List) string {
	var b strings.Builder
	if troubles.AllWell() {
		b.WriteString("all is well\n")
	}
	for _, t := range troubles.Distinct() {
		if (trouble.List{t}).AllWell() {
			b.WriteString("notice: ")
		}
		b.WriteString(t.Sentence() + "\n")
	}
	return b.String()
}

func troubleLines(troubles trouble.List, colours palette) string {
	var b strings.Builder
	for _, t := range troubles.Essential() {
		tone := explain.Warning
		if trouble.IsUrgent(t) {
			tone = explain.Alarm
		}
		b.WriteString(colours.paint(tone, t.Sentence()) + "\n")
	}
	return b.String()
}

func statusText(d *status.Document, colours palette) string {
	var b strings.Builder
	if d.Node == "" { // see remote.Client.StatusFromStore
		apps := "nothing has run yet. On a new NATS, the first candidate of regent run or of a Go program starts after one lease\n"
		if len(d.Apps) > 0 {
			apps = appTable(d, colours)
		}
		return fmt.Sprintf("cluster %s, without nodes, %s\n\n%s", d.Cluster, quorumText(&d.Quorum), apps)
	}
	fmt.Fprintf(&b, "cluster %s, as seen by %s, %s\n", d.Cluster, d.Node, quorumText(&d.Quorum))
	ofNoApp := explain.Troubles(d).Where(func(t trouble.Trouble) bool { return d.FindApp(t.App) == nil })
	b.WriteString(troubleLines(ofNoApp, colours))
	for _, line := range explain.Asides(d) {
		b.WriteString(line + "\n")
	}
	nodes := d.Nodes
	if !d.Quorum.OK { // a node that has just booted can't read which nodes there were
		nodes = d.KnownNodes()
	}
	b.WriteString("\n" + nodeTable(nodes, d.MoreNodes, colours) + "\n")
	if len(d.Apps) == 0 {
		return b.String() + "no apps\n"
	}
	return b.String() + appTable(d, colours)
}

func quorumText(q *status.Quorum) string {
	servers := status.Counted(q.Servers, "server")
	switch {
	case !q.OK:
		return fmt.Sprintf("NO QUORUM (%s, %s)", servers, q.Mode)
	case q.Leader == "":
		return fmt.Sprintf("quorum ok (%s, %s)", servers, q.Mode)
	}
	return fmt.Sprintf("quorum ok (%s, %s, leader %s)", servers, q.Mode, q.Leader)
}

// runningShownMax is how many apps the row of a node names. The table of apps has them all.
const runningShownMax = 12

func nodeTable(nodes []status.Node, leftOut int, colours palette) string {
	var rows [][]string
	var tones []explain.Tone
	for _, n := range nodes {
		rows = append(rows, []string{string(n.Name), explain.NodeStateText(&n), ago(time.Now(), n.Since.UTC()), shortVersion(n.Version), pidText(n.PID), status.JoinFirst(n.Running, runningShownMax, " ")})
		tones = append(tones, explain.NodeTone(&n))
	}
	text := colours.table("NODE STATE SINCE VERSION PID RUNNING", rows, tones)
	if leftOut > 0 {
		text += fmt.Sprintf("and %d more (down, and in no app's list)\n", leftOut)
	}
	return text
}

func pidText(pid int) string {
	if pid == 0 {
		return ""
	}
	return fmt.Sprint(pid)
}

// pseudoVersion matches the version that Go gives to a build between two releases.
var pseudoVersion = lazy.Compile(`^(?:v0\.0\.0-|(.*-)(?:0\.))\d{14}-([0-9a-f]{7})[0-9a-f]{5}`)

// shortVersion leaves out the date of a build, and shortens its commit.
func shortVersion(version string) string { return pseudoVersion.ReplaceAllString(version, "$1$2") }

func appTable(d *status.Document, colours palette) string {
	var rows [][]string
	var tones []explain.Tone
	var what string
	if slices.ContainsFunc(d.Apps, func(a status.App) bool { return a.What != nil }) {
		what = " WHAT"
	}
	for _, a := range d.Apps {
		row := appRow(&a)
		if what != "" {
			row = append(row, explain.WhatText(&a))
		}
		rows = append(rows, row)
		tones = append(tones, explain.AppTone(d, &a))
	}
	ofApps := explain.Troubles(d).Where(func(t trouble.Trouble) bool { return d.FindApp(t.App) != nil })
	const heading = "APP STATE NODE SINCE RESTARTS NODES START EPOCH PID TIMEOUT" // what an admin needs comes first
	return colours.table(heading+what, rows, tones) + appNotes(d) + troubleLines(ofApps, colours) + jobTable(d, colours)
}

// appNotes returns the lines below the table that are no troubles.
func appNotes(d *status.Document) (text string) {
	var notes []explain.Note
	var rules []string
	for i := range d.Apps {
		a := &d.Apps[i]
		add := func(text string) { notes = append(notes, explain.Note{App: a, Text: text}) }
		if a.Error != "" && a.Error != d.Quorum.Problem() { // the state shows a lost quorum
			add(oneLine(a.Error))
		} else if a.Restarts > 0 && a.LastExit != nil {
			add(status.Counted(a.Restarts, "restart") + ", " + explain.ExitText(a.LastExit, d.Zone))
		}
		if a.Order.Is(policy.OrderStop) && !repeatsStop(d, a) || a.Cause == status.CauseFailback {
			rules = append(rules, explain.WhyOf(d, a).Rule)
		}
		for _, line := range explain.AsidesOfApp(a) {
			add(line)
		}
		for _, c := range a.Candidates {
			if explain.LagWords(c) != "" && explain.Copier(d, a) == trouble.ByUser && a.ShouldRun() && a.Group()[0] == a.Name {
				add(fmt.Sprintf("the data on %s is %s", c.Node, explain.LagWords(c)))
			}
		}
	}
	for _, line := range append(explain.NoteLines(notes), rules...) {
		text += line + "\n"
	}
	return text
}

// repeatsStop reports whether the same order has stopped an earlier member of the app's group.
func repeatsStop(d *status.Document, a *status.App) bool {
	earlier := a.Together[:max(slices.Index(a.Together, a.Name), 0)]
	return slices.ContainsFunc(earlier, func(name policy.App) bool {
		b := d.FindApp(name)
		return b != nil && b.Order.Is(policy.OrderStop) && b.Order.Sentence(d.Zone) == a.Order.Sentence(d.Zone)
	})
}

func appRow(a *status.App) []string {
	owner, timeout, nodes := string(a.Node), "infinity", nodesColumn(a)
	if a.Singleton {
		standbys := max(len(a.Nodes)-1, 0)
		nodes = a.RunBy() + ", " + status.Counted(standbys, "standby")
		timeout = ""
	} else if a.Local() {
		owner, timeout, nodes = status.Join(a.RunningOn, " "), "", "local"
	} else if a.TimeoutMS != nil {
		timeout = (time.Duration(*a.TimeoutMS) * time.Millisecond).String()
	}
	start := string(a.StartType)
	if a.Epoch == 0 {
		start = ""
	} else if a.From != "" {
		start += " from " + string(a.From)
	}
	return []string{string(a.Name), explain.AppStateText(a, time.Now()), owner, ago(time.Now(), a.Since.UTC()), fmt.Sprint(a.Restarts), nodes, start, fmt.Sprint(a.Epoch), pidText(a.PID), timeout}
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
		if groups[i] = status.Join(marked, ","); len(marked) > 1 {
			groups[i] = "{" + groups[i] + "}"
		}
	}
	return strings.Join(groups, " > ")
}
