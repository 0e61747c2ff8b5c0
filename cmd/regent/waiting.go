package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// This file says on standard error what a slow command waits for. It works for every command that calls
// target.bind. A command that knows more than the status calls waitsFor. A command that asks the user calls
// waitsForUser.

const (
	noticeAfter = 2 * time.Second
	noticeEvery = 500 * time.Millisecond // how often the reason is checked
	pingMax     = 700 * time.Millisecond // a node that needs longer is reported as not answering
)

// step is one thing that a command waits for. All fields are optional.
type step struct {
	text string // completes "waiting for"
	node node.Name
	app  policy.App
	user bool // the command waits for input, or for the reader of its output

	expected bool // only a long copy is worth a notice
}

// waiter watches one run of a command.
type waiter struct {
	target *target // nil if the command does not talk to a cluster
	args   []string
	stop   func()

	mu     sync.Mutex
	steps  []*step
	client *client // the oldest open connection
}

type waiterKey struct{}

// waiterOf returns the waiter that Main has put into ctx.
func waiterOf(ctx context.Context) *waiter {
	if w, ok := ctx.Value(waiterKey{}).(*waiter); ok {
		return w
	}
	return &waiter{}
}

// waitsFor records a step until the caller calls done().
func waitsFor(ctx context.Context, s step) (done func()) {
	w := waiterOf(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.steps = append(w.steps, &s)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.steps = slices.DeleteFunc(w.steps, func(other *step) bool { return other == &s })
	}
}

// waitsForUser suppresses the notices until the caller calls done().
func waitsForUser(ctx context.Context) (done func()) { return waitsFor(ctx, step{user: true}) }

func (w *waiter) connected(c *client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.client == nil || w.client.nc.IsClosed() {
		w.client = c
	}
}

func (w *waiter) current() (*client, []*step) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.client == nil || w.client.nc.IsClosed() {
		return nil, slices.Clone(w.steps)
	}
	return w.client, slices.Clone(w.steps)
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// startWaiter begins to watch a command. Main stops the waiter.
func (t *target) startWaiter(cmd *cobra.Command, args []string) {
	ctx := cmd.Context()
	w := waiterOf(ctx)
	out, errOut := cmd.OutOrStdout(), cmd.ErrOrStderr()
	if !isTerminal(out) { // a pager may block the output
		cmd.SetOut(writerFunc(func(p []byte) (int, error) {
			defer waitsForUser(ctx)()
			return out.Write(p)
		}))
	}
	var writing sync.Mutex
	cmd.SetErr(writerFunc(func(p []byte) (int, error) {
		writing.Lock()
		defer writing.Unlock()
		return errOut.Write(p)
	}))
	w.target, w.args = t, args
	notices, endless := cmd.ErrOrStderr(), runsUntilInterrupted(cmd)
	w.stop = async.Start(ctx, func(ctx context.Context) { w.watch(ctx, notices, endless) })
}

func runsUntilInterrupted(cmd *cobra.Command) bool {
	follow, _ := cmd.Flags().GetBool("follow")
	watch, _ := cmd.Flags().GetBool("watch")
	return follow || watch || cmd.Name() == "remsh"
}

// timesInText matches times and durations. A reason is not new if only these have changed.
var timesInText = regexp.MustCompile(`\b\d+:\d\d[\d:.]*|\b([\d.]+ ?(ms|s|min|m|h))+\b`)

func (w *waiter) watch(ctx context.Context, out io.Writer, endless bool) {
	var lastReason, lastHint string
	var wasConnected bool
	for pause := noticeAfter; bus.Sleep(ctx, pause); pause = noticeEvery {
		c, steps := w.current()
		wasConnected = wasConnected || c != nil
		if len(steps) == 0 && (c == nil || endless) || slices.ContainsFunc(steps, func(s *step) bool { return s.user }) {
			continue
		}
		reason := w.reason(ctx, c, steps)
		same := timesInText.ReplaceAllString(reason, "")
		now, left := w.current()
		if over := len(steps) > 0 && len(left) == 0; over || reason == "" || ctx.Err() != nil || now != c || same == lastReason {
			continue
		}
		lastReason = same
		if hint := howToEnd(w.target.command, wasConnected, w.target.timeout); hint == lastHint {
			printError(out, "waiting for "+reason, "")
		} else {
			printError(out, "waiting for "+reason, hint)
			lastHint = hint
		}
	}
}

// howToEnd says how to end the wait, and what that leaves behind.
func howToEnd(cmd *cobra.Command, connected bool, timeout time.Duration) string {
	command := title(cmd)
	after := "The cluster may keep working on the command. To check, run: regent status"
	switch {
	case !connected, harmless(cmd), command == "backup":
		after = "That changes nothing in the cluster"
	case command == "rpc", command == "spawn":
		after = "The function may still run on the node"
	case command == "apply", command == "cookie rotate", command == "restore":
		after = "The work may then be half done. To finish it, run the command again"
	}
	if timeout > 0 {
		return fmt.Sprintf("press Ctrl-C to stop waiting, or --timeout ends the wait after %v. %s", timeout, after)
	}
	return "press Ctrl-C to stop waiting, or set a limit with --timeout DUR. " + after
}

// reason asks the cluster why the command has not finished. The result completes "waiting for". It names
// the most basic problem: the connection, a silent node, the quorum, and then the apps.
func (w *waiter) reason(ctx context.Context, c *client, steps []*step) string {
	what, nodes, app := w.subject(steps)
	switch {
	case c == nil:
		return what
	case slices.ContainsFunc(steps, func(s *step) bool { return s.expected }):
		return c.awaitedCopies(ctx)
	case !c.nc.IsConnected():
		return "NATS: the connection was lost, and the command connects again. Check that the nodes run"
	}
	if silent := c.silentNodes(ctx, nodes); len(silent) > 0 {
		return status.Join(silent, ", ") + ": no answer. The node may be frozen, down or cut off. Check its process and its network"
	}
	asked := slices.Concat(nodes, c.remote().NearNodes())
	if len(asked) == 0 {
		asked = c.remote().AllNodes(ctx)
	}
	doc, _ := c.remote().FirstStatus(ctx, asked, service.AskMax)
	if doc == nil {
		return what + ": no node answers. Check that the nodes run, and that --cluster is right"
	}
	return waitReason(doc, what, app)
}

// subject returns what the command waits for, from its steps or else from its first argument.
func (w *waiter) subject(steps []*step) (what string, nodes []node.Name, app policy.App) {
	for _, s := range steps {
		what, app = cmp.Or(s.text, what), cmp.Or(s.app, app)
		if s.node != "" && !slices.Contains(nodes, s.node) {
			nodes = append(nodes, s.node)
		}
	}
	slices.Sort(nodes)
	if use := strings.Fields(w.target.command.Use); app == "" && len(use) > 1 && use[1] == "APP" && len(w.args) > 0 {
		app = policy.App(w.args[0])
	}
	switch {
	case what != "":
	case app != "" && len(nodes) > 0:
		what = fmt.Sprintf("%s to finish the command for %s", status.Join(nodes, ", "), app)
	case len(nodes) > 0:
		what = status.Join(nodes, ", ") + " to finish the command"
	default:
		what = "the cluster"
	}
	return what, nodes, app
}

// waitReason explains a wait from the status. About apps it uses the sentences of "regent why".
func waitReason(doc *status.Document, what string, app policy.App) string {
	if !doc.Quorum.OK {
		return "the voters: " + doc.Quorum.Problem()
	}
	const appsMax = 3
	var moving []string
	for i := range doc.Apps {
		a := &doc.Apps[i]
		inTransit := slices.Contains([]status.AppState{status.AppStarting, status.AppStopping, status.AppFailingOver}, a.State)
		switch {
		case awaitedCopies(*a) != "" && (app == "" && len(moving) < appsMax || a.Name == app || slices.Contains(a.Together, app)):
			moving = append(moving, "The move waits for "+awaitedCopies(*a))
		case a.InRun() && a.StatusText != "" && (a.Name == app || app == "" && len(moving) < appsMax || slices.Contains(a.Together, app) || app != "" && a.Follows == app): // a move waits for the run
			moving = append(moving, fmt.Sprintf("%s on %s: %s. A move waits at most %v", a.Name, a.Node, status.OneLine(a.StatusText), cmp.Or(time.Duration(a.Job.Schedule.Timeout), time.Hour)))
		case a.Name != app && (app != "" || !inTransit || len(moving) >= appsMax):
		case a.State == status.AppStopping && a.StatusText != "":
			moving = append(moving, fmt.Sprintf("%s is stopping on %s: %s", a.Name, a.Node, status.OneLine(a.StatusText)))
		default:
			why := explain.WhyOf(doc, a)
			moving = append(moving, strings.Join(append([]string{why.Now, why.Rule}, why.Condition...), "; "))
		}
	}
	if app == "" {
		moving = append(moving, explain.RemarkLines(doc, func(_ status.Node, r status.Remark) bool {
			return r.Kind == status.RemarkAdopting || r.Kind == status.RemarkStray
		})...)
	}
	return strings.Join(append([]string{what}, moving...), ". ")
}

// silentNodes returns the nodes that don't answer a ping.
func (c *client) silentNodes(ctx context.Context, nodes []node.Name) []node.Name {
	ctx, cancel := context.WithTimeout(ctx, pingMax)
	defer cancel()
	silent := async.Map(nodes, func(n node.Name) node.Name {
		if _, err := c.nc.RequestWithContext(ctx, c.svc.Cluster.Ping(n), nil); errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrNoResponders) {
			return n
		}
		return ""
	})
	return slices.DeleteFunc(silent, func(n node.Name) bool { return n == "" })
}
