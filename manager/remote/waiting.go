package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// RetryPause is the time between two looks at the cluster.
const RetryPause = 200 * time.Millisecond

// Await calls done() until that returns true. It returns false if ctx ends first.
func Await(ctx context.Context, done func() bool) bool {
	for !done() {
		if !async.Sleep(ctx, RetryPause) {
			return false
		}
	}
	return true
}

// AwaitWithin is like Await, but also returns false after the limit. A call of done() that is under way may finish.
func AwaitWithin(ctx context.Context, limit time.Duration, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return Await(ctx, done)
}

// Why has a command not finished yet?

// pingMax is the time after which a node is reported as not answering.
const pingMax = 700 * time.Millisecond

// WhyWaiting completes "waiting for". It names the most basic problem: the connection, a silent node, the quorum, and then the apps.
// The parameters say what the command waits for; nodes and app may be empty.
func (c Client) WhyWaiting(ctx context.Context, what string, nodes []node.Name, app policy.App) string {
	if !c.Service.Conn.IsConnected() {
		return "NATS: the connection was lost, and the command connects again. Check that the nodes run"
	}
	if silent := c.silentNodes(ctx, nodes); len(silent) > 0 {
		return status.Join(silent, ", ") + ": no answer. The node may be frozen, down or cut off. Check its process and its network"
	}
	asked := slices.Concat(nodes, c.NearNodes())
	if len(asked) == 0 {
		asked = c.AllNodes(ctx)
	}
	doc, _ := c.FirstStatus(ctx, asked, service.AskMax)
	if doc == nil {
		return what + ": no node answers. Check that the nodes run, and that --cluster is right"
	}
	return waitReason(doc, what, app)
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
			return r.Kind == trouble.Adopting || r.Kind == trouble.Stray
		})...)
	}
	return strings.Join(append([]string{what}, moving...), ". ")
}

// silentNodes returns the nodes that don't answer a ping.
func (c Client) silentNodes(ctx context.Context, nodes []node.Name) []node.Name {
	ctx, cancel := context.WithTimeout(ctx, pingMax)
	defer cancel()
	silent := async.Map(nodes, func(n node.Name) node.Name {
		if _, err := c.Service.Conn.RequestWithContext(ctx, c.Service.Cluster.Ping(n), nil); errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrNoResponders) {
			return n
		}
		return ""
	})
	return slices.DeleteFunc(silent, func(n node.Name) bool { return n == "" })
}

// awaitedCopies names the long copies that hold up moves, or returns "". The progress has coarse steps, because each new text prints a line.
func awaitedCopies(apps ...status.App) string {
	var all []string
	for _, a := range apps {
		for _, c := range a.Candidates {
			if a.CopyRound.ID == 0 || !c.Copy.Running || a.Next != "" && c.Node != a.Next {
				continue
			}
			format := "a copy of the data of %s to %s (%d %%), while the app runs on"
			if a.CopyRound.Last {
				format = "the last copy of the data of %s to %s (%d %%), while the app is stopped"
			}
			all = append(all, fmt.Sprintf(format, a.Name, c.Node, c.Copy.Percent/10*10))
		}
	}
	return strings.Join(all, ", and ")
}

// AwaitedCopies names the long copies that hold up moves now, or returns "".
func (c *Command) AwaitedCopies(ctx context.Context) string {
	doc, err := c.AwaitStatus(ctx)
	if err != nil {
		return ""
	}
	return awaitedCopies(doc.Apps...)
}

// awaitsCopy keeps a time limit from counting the time in which a move waits for a copy.
func (c *Command) awaitsCopy(ctx context.Context) bool {
	doc, err := c.AwaitStatus(ctx)
	return err == nil && slices.ContainsFunc(doc.Apps, func(a status.App) bool { return a.CopyRound.ID != 0 })
}
