package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// This file says on standard error what a slow command waits for. It works for every command that calls
// target.bind. A command that knows more than the status calls waitsFor. A command that asks the user calls
// waitsForUser.

const (
	noticeAfter = 2 * time.Second
	noticeEvery = 500 * time.Millisecond // how often the reason is checked
)

// waiter watches one run of a command.
type waiter struct {
	target *target // nil if the command does not talk to a cluster
	args   []string
	stop   func()

	mu     sync.Mutex
	steps  []*remote.Wait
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
func waitsFor(ctx context.Context, s remote.Wait) (done func()) {
	w := waiterOf(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.steps = append(w.steps, &s)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.steps = slices.DeleteFunc(w.steps, func(other *remote.Wait) bool { return other == &s })
	}
}

// waitsForUser suppresses the notices until the caller calls done().
func waitsForUser(ctx context.Context) (done func()) {
	return waitsFor(ctx, remote.Wait{ForUser: true})
}

func (w *waiter) connected(c *client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.client == nil || w.client.nc.IsClosed() {
		w.client = c
	}
}

func (w *waiter) current() (*client, []*remote.Wait) {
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
		if len(steps) == 0 && (c == nil || endless) || slices.ContainsFunc(steps, func(s *remote.Wait) bool { return s.ForUser }) {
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

// reason asks the cluster why the command has not finished. The result completes "waiting for".
func (w *waiter) reason(ctx context.Context, c *client, steps []*remote.Wait) string {
	what, nodes, app := w.subject(steps)
	if c == nil {
		return what
	}
	if slices.ContainsFunc(steps, func(s *remote.Wait) bool { return s.Expected }) {
		return c.AwaitedCopies(ctx)
	}
	return c.WhyWaiting(ctx, what, nodes, app)
}

// subject returns what the command waits for, from its steps or else from its first argument.
func (w *waiter) subject(steps []*remote.Wait) (what string, nodes []node.Name, app policy.App) {
	for _, s := range steps {
		what, app = cmp.Or(s.Text, what), cmp.Or(s.App, app)
		if s.Node != "" && !slices.Contains(nodes, s.Node) {
			nodes = append(nodes, s.Node)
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

// progress shows on standard error what happens in package remote.
type progress struct{ command *cobra.Command }

func (progress) Waits(ctx context.Context, w remote.Wait) (done func()) {
	return waitsFor(ctx, w)
}

func (p progress) Warns(line string) { warnf(p.command, "%s", line) }
