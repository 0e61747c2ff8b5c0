package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func newLogs() *cobra.Command {
	var t target
	var app policy.App
	var since days
	var tail int
	r := logReader{nodes: map[node.Name]*nodeLog{}}
	cmd := &cobra.Command{
		Use:         "logs APP",
		Annotations: reads(access.Operator),
		Short:       "Print the output of an app from all nodes, oldest first",
		Long: `Prints the output of an app, with the time, node, epoch and stream of each line. Each node keeps
the output of its own instances. The lines of a node that is down are missing until it is up again.`,
		Example: `  regent logs myapp --tail 20 --follow
  regent logs myapp --since 1h --node regent@a --json`,
		PreRunE: readApp(&app),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if tail < 0 {
				return usage("--tail", "expected 0 or more lines, found %d", tail)
			}
			if err := checkFlag("--node", r.only, node.Parse); err != nil {
				return err
			}
			if r.query.Since = since.ago(); cmd.Flags().Changed("tail") {
				r.query.Tail = &tail
			}
			return t.run(forRequests, func(ctx context.Context, c *client) error {
				r.client = c
				return r.read(ctx, app)
			})
		},
	}
	fs := cmd.Flags()
	fs.BoolVarP(&r.follow, "follow", "f", false, "also print new lines, wherever the app moves, until Ctrl-C")
	fs.IntVarP(&tail, "tail", "n", 0, "begin with the last `N` lines (default: all lines)")
	fs.Var(&since, "since", "show only lines of the last `DUR`, for example 10m or 7d")
	fs.StringVar((*string)(&r.only), "node", "", "show only lines from `NODE`")
	fs.Bool("json", false, "print JSON, one object per line")
	t.bind(cmd)
	return cmd
}

// logReader merges the logs that the nodes keep for one app.
type logReader struct {
	*client
	follow bool
	only   node.Name
	query  policy.LogQuery // the first query to each node
	app    *status.App
	nodes  map[node.Name]*nodeLog
	lines  int // number of lines printed so far
}

// nodeLog says how far the log of one node was read.
type nodeLog struct {
	name    node.Name
	query   *policy.LogQuery // for the next page; nil: the node has never answered
	page    policy.LogPage   // the lines that are fetched but not yet printed
	end     int64            // the log position where this round stops, so that a fast app can't make the round endless
	err     error            // error of the last request
	warning string           // the last warning, kept so that it is not printed twice
}

func (r *logReader) read(ctx context.Context, app policy.App) (err error) {
	begun := time.Now()
	doc, a, err := r.AppStatus(ctx, app)
	if err != nil {
		return err
	}
	r.app = a
	names, err := r.chooseNodes(doc)
	if err != nil {
		return err
	}
	ctx, end := r.cancelOnLoginRefusal(ctx, &err)
	defer end()
	err = r.round(ctx, names)
	answered := slices.ContainsFunc(names, func(n node.Name) bool { return r.nodes[n].query != nil })
	switch {
	case err != nil, r.follow, ctx.Err() != nil:
	case len(names) == 0:
		return failure("logs", "no node has sent its log lines").WithHint("start the node again, or read logs/" + string(app) + " in its data directory")
	case !answered:
		const hint = "check the nodes with: regent status. If your login or the accounts of your external NATS are older than this command, renew them with: regent cookie creds"
		return &remote.Error{Code: exitFailed, What: "logs", Err: errors.New("no node has sent its log lines"), Hint: hint}
	case r.lines == 0:
		fmt.Fprintln(r.command.ErrOrStderr(), "regent: no line matches")
	}
	if r.query.Tail != nil { // a node that comes up later must not send all its old lines
		r.query = policy.LogQuery{Since: begun}
	}
	for r.follow && err == nil && bus.Sleep(ctx, retryPause) {
		err = r.round(ctx, slices.DeleteFunc(r.AllNodes(ctx), r.excludes))
	}
	return err
}

func (r *logReader) excludes(n node.Name) bool { return r.only != "" && n != r.only }

// chooseNodes returns the nodes to ask, and warns about those that are down. It includes nodes outside
// the app's list, because the list may have changed.
func (r *logReader) chooseNodes(doc *status.Document) (names []node.Name, _ error) {
	if r.only != "" && doc.FindNode(r.only).Name == "" {
		return nil, remote.RequestError(r.only, service.VerbLogs, service.ErrNoNode)
	}
	for _, n := range doc.Nodes {
		switch _, listed := r.app.Permitted[n.Name]; {
		case r.excludes(n.Name):
		case n.State != status.NodeDown && n.State != status.NodeLeft:
			names = append(names, n.Name)
		case listed, r.app.Local(), n.Name == r.only:
			warnf(r.command, "%s is down, so its lines are missing", n.Name)
		}
	}
	return names, nil
}

// round prints the new lines that the nodes have now.
func (r *logReader) round(ctx context.Context, names []node.Name) error {
	var logs []*nodeLog
	for _, n := range names {
		l := cmp.Or(r.nodes[n], &nodeLog{name: n})
		r.nodes[n], logs = l, append(logs, l)
	}
	async.Each(logs, func(_ int, l *nodeLog) { r.fetch(ctx, l); l.end = l.page.End })
	out := bufio.NewWriter(r.command.OutOrStdout())
	show := logPrinter(out, r.command)
	var tail []policy.Line
	for l := r.oldest(ctx, logs); l != nil; l = r.oldest(ctx, logs) {
		line := l.page.Lines[0]
		l.page.Lines = l.page.Lines[1:]
		if r.lines++; r.query.Tail == nil {
			show(line)
		} else if tail = append(tail, line); len(tail) > *r.query.Tail {
			tail = tail[1:]
		}
	}
	for _, line := range tail {
		show(line)
	}
	err := out.Flush()
	for _, l := range logs {
		if service.Code(l.err) == service.CodeForbidden {
			return remote.RequestError(l.name, service.VerbLogs, l.err)
		}
		if l.page.Warning != "" && l.warning == "" && ctx.Err() == nil {
			warnf(r.command, "%s: %s", l.name, status.PlainText(l.page.Warning))
		}
		l.warning, l.page.Warning = l.page.Warning, ""
	}
	return err
}

// oldest returns the log with the oldest line, or nil at the end of the round.
func (r *logReader) oldest(ctx context.Context, logs []*nodeLog) (oldest *nodeLog) {
	for _, l := range logs {
		for len(l.page.Lines) == 0 && l.page.Next < min(l.end, l.page.End) {
			r.fetch(ctx, l)
		}
		if len(l.page.Lines) > 0 && (oldest == nil || r.app.CompareLines(l.page.Lines[0], oldest.page.Lines[0]) < 0) {
			oldest = l
		}
	}
	return oldest
}

// fetch gets the next page. After an error the page has only a warning.
func (r *logReader) fetch(ctx context.Context, l *nodeLog) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	request := service.Request{Verb: service.VerbLogs, App: r.app.Name, LogQuery: *cmp.Or(l.query, &r.query)}
	remote.Await(ctx, func() bool {
		l.page = policy.LogPage{Warning: l.page.Warning}
		l.err = r.Service.Call(ctx, l.name, request, &l.page)
		return service.Code(l.err) != service.CodeUnavailable
	})
	switch {
	case l.err == nil:
		l.query = &policy.LogQuery{From: l.page.Next, Since: request.Since}
	case errors.Is(l.err, service.ErrNoNode):
		l.page = policy.LogPage{Warning: "lines are missing: the node is down"}
	case errors.Is(l.err, service.ErrUnanswered):
		l.page = policy.LogPage{Warning: "lines are missing: the node does not answer"}
	default:
		l.page = policy.LogPage{Warning: "lines are missing: " + l.err.Error()}
	}
}
