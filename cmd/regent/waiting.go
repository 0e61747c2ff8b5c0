package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// This file says on standard error what a slow command waits for. It works for every command that calls
// target.bind. A command that knows more than the status calls waitsFor. A command that asks the user calls
// waitsForUser.

const (
	noticeAfter    = 2 * time.Second
	noticeEvery    = 500 * time.Millisecond // how often the reason is checked
	noticeEveryMax = 3 * time.Second
)

// waiter watches one run of a command.
type waiter struct {
	target *target // nil if the command does not talk to a cluster
	args   []string
	stop   func()
	last   remote.Holdup // of the latest look. Only watch uses it, until stop() has returned

	mu     sync.Mutex
	steps  []*remote.Wait
	ended  time.Time // when a step of an app has last ended
	client *client   // the oldest open connection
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
		if s.App != "" {
			w.ended = time.Now()
		}
	}
}

// waitsForUser suppresses the notices until the caller calls done().
func waitsForUser(ctx context.Context) (done func()) {
	return waitsFor(ctx, remote.Wait{ForUser: true})
}

// advances reports whether a command for several apps is getting on. It then needs no notice, and no costly status for one.
func (w *waiter) advances() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.ended) < noticeAfter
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
	stderr, endless := cmd.ErrOrStderr(), runsUntilInterrupted(cmd)
	w.stop = async.Start(ctx, func(ctx context.Context) { w.watch(ctx, stderr, endless) })
}

func runsUntilInterrupted(cmd *cobra.Command) bool {
	follow, _ := cmd.Flags().GetBool("follow")
	watch, _ := cmd.Flags().GetBool("watch")
	return follow || watch || cmd.Name() == "remsh"
}

func (w *waiter) watch(ctx context.Context, out io.Writer, endless bool) {
	told := notices{changes: explain.Told{}}
	var lastHint string
	var wasConnected bool
	for pause := noticeAfter; bus.Sleep(ctx, pause); {
		pause = noticeEvery
		c, steps := w.current()
		wasConnected = wasConnected || c != nil
		isIdle := len(steps) == 0 && (c == nil || endless)
		asksUser := slices.ContainsFunc(steps, func(s *remote.Wait) bool { return s.ForUser })
		if w.advances() || isIdle || asksUser {
			continue
		}
		s := w.subjectOf(steps)
		began := time.Now()
		holdup := s.holdup(ctx, c)
		if holdup.Obstacle == "" { // the status of a large cluster is costly, and the command should have the processors
			pause = min(max(30*time.Since(began), noticeEvery), noticeEveryMax)
		}
		now, left := w.current()
		if over := len(steps) > 0 && len(left) == 0; over || ctx.Err() != nil || now != c {
			continue
		}
		if len(steps) > 0 {
			w.last = holdup
		}
		for _, line := range told.news(s, holdup) {
			hint := howToEnd(w.target.command, wasConnected, w.target.timeout)
			if hint == lastHint {
				printError(out, "waiting for "+line, "")
			} else {
				printError(out, "waiting for "+line, hint)
				lastHint = hint
			}
		}
	}
}

// notices remembers what a command has said, so that it names each change once.
type notices struct {
	changes  explain.Told
	obstacle string // of the last look. One that has ended and comes back is news again
	hasBegun bool
}

func (n *notices) news(s subject, h remote.Holdup) (lines []string) {
	before := n.obstacle
	n.obstacle = explain.WithoutTimes(h.Obstacle)
	switch {
	case h.Obstacle == "" && s.step != "" && !s.isExpected:
		lines = n.changes.News(append([]explain.Awaited{{After: s.step}}, h.Changes...))
	case h.Obstacle == "":
		lines = n.changes.News(h.Changes)
	case n.obstacle != before:
		lines = []string{h.Obstacle}
	}
	if len(lines) == 0 && !n.hasBegun && !s.isExpected {
		lines = []string{s.String()}
	}
	n.hasBegun = n.hasBegun || len(lines) > 0
	return lines
}

// addCause completes the error of a command whose time is over with what it has waited for. Call it after stop().
func (w *waiter) addCause(err error) {
	const changesMax = 3 // apps with the same words count as one
	e, ok := errors.AsType[*remote.Error](err)
	switch {
	case !ok || !errors.Is(err, remote.ErrTimeout):
	case w.last.Obstacle != "":
		e.Err = fmt.Errorf("%w. It still waits for %s", e.Err, w.last.Obstacle)
	case len(w.last.Changes) > 0:
		e.Err = fmt.Errorf("%w. It still waits for %s", e.Err, status.JoinFirst(explain.AwaitedLines(w.last.Changes), changesMax, "; "))
		if app := w.last.Changes[0].App; app != "" {
			e.Hint = strings.TrimPrefix(e.Hint+". To see why it waits, run: regent why "+string(app), ". ")
		}
	}
}

// howToEnd says how to end the wait, and what that leaves behind.
func howToEnd(cmd *cobra.Command, connected bool, timeout time.Duration) string {
	command := title(cmd)
	isDryRun, _ := cmd.Flags().GetBool("dry-run") // most commands lack that flag
	after := "The cluster may keep working on the command. To check, run: regent status"
	switch {
	case !connected, harmless(cmd), isDryRun, command == "backup":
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

// subject is what a command waits for, as far as it knows that itself.
type subject struct {
	step       string // completes "waiting for"; may be empty
	nodes      []node.Name
	apps       []policy.App
	isExpected bool // see remote.Wait
}

// subjectOf takes the apps from the steps, or else from the command's first argument.
func (w *waiter) subjectOf(steps []*remote.Wait) (s subject) {
	for _, step := range steps {
		s.step = cmp.Or(step.Text, s.step)
		s.isExpected = s.isExpected || step.Expected
		if step.Node != "" && !slices.Contains(s.nodes, step.Node) {
			s.nodes = append(s.nodes, step.Node)
		}
		if step.App != "" && !slices.Contains(s.apps, step.App) {
			s.apps = append(s.apps, step.App)
		}
	}
	slices.Sort(s.nodes)
	if use := strings.Fields(w.target.command.Use); len(s.apps) == 0 && len(use) > 1 && use[1] == "APP" && len(w.args) > 0 {
		s.apps = []policy.App{policy.App(w.args[0])}
	}
	return s
}

// String completes "waiting for".
func (s subject) String() string {
	switch {
	case s.step != "":
		return s.step
	case len(s.nodes) == 0:
		return "the cluster"
	case len(s.apps) == 0:
		return status.ListOf(s.nodes) + " to finish the command"
	}
	return fmt.Sprintf("%s to finish the command for %s", status.ListOf(s.nodes), status.ListOf(s.apps))
}

// holdup asks the cluster why the command has not finished. The client is nil without a connection.
func (s subject) holdup(ctx context.Context, c *client) remote.Holdup {
	switch {
	case c == nil:
		return remote.Holdup{}
	case s.isExpected:
		return c.AwaitedCopies(ctx)
	}
	return c.WhyWaiting(ctx, s.String(), s.nodes, s.apps)
}

// progress shows on standard error what happens in package remote.
type progress struct{ command *cobra.Command }

func (progress) Waits(ctx context.Context, w remote.Wait) (done func()) {
	return waitsFor(ctx, w)
}

func (p progress) Warns(line string) { warnf(p.command, "%s", line) }
