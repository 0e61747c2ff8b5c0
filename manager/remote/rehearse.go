package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby/rehearsal"
	"github.com/regent/regent/policy/status"
)

// moveMax is how long the command waits for a move that it has not asked for.
const moveMax = 2 * time.Minute

// Rehearsal moves an app to its standbys in turn, and back. The app's owner does the moves.
type Rehearsal struct {
	*Command
	App     policy.App
	Drained bool // also rehearse on a drained node

	Tries   func(standby node.Name) // is called before each move
	Returns func(home node.Name)    // is called when a move has broken off
}

// Plan returns the app, and what a rehearsal would do on one node. If that is empty, it covers all standbys.
func (r Rehearsal) Plan(ctx context.Context, on node.Name) (_ *status.App, report rehearsal.Report, _ error) {
	doc, a, err := r.AppStatus(ctx, r.App)
	if err == nil && on != "" {
		err = CheckNodesExist(doc, []node.Name{on})
	}
	if err != nil {
		return nil, report, err
	}
	if why := rehearsal.Refusal(doc, a, on); !doc.Quorum.OK {
		return nil, report, &Error{Code: NoCluster, What: "rehearse", Err: errors.New(why)}
	} else if why != "" && !a.Rehearsing { // only the owner knows whether that rehearsal has just ended
		return nil, report, failure("rehearse", "%s", why)
	}
	report, err = r.askOwner(ctx, cmp.Or(a.Node, doc.Node), rehearsal.Plan, on)
	return a, report, err
}

func (r Rehearsal) askOwner(ctx context.Context, owner node.Name, step rehearsal.Step, on node.Name) (report rehearsal.Report, _ error) {
	request := service.Request{Verb: service.VerbTakeover, App: r.App, Rehearse: &rehearsal.Request{Step: step, On: on, Drained: r.Drained}}
	err := r.Service.Do(ctx, owner, request, &report)
	if err == nil && len(report.Rows) == 0 {
		err = errors.New("the answer names no standby")
	}
	return report, RequestError(owner, "rehearse", err)
}

// TryEach replaces the planned rows by their results.
func (r Rehearsal) TryEach(ctx context.Context, a *status.App, report *rehearsal.Report) (err error) {
	home, mayMove := report.Home, false
	for i := range report.Rows {
		row := &report.Rows[i]
		if row.Result != rehearsal.Planned {
			continue
		} else if err != nil || report.Astray != "" {
			row.Result, row.Cause = rehearsal.Skipped, "the rehearsal has ended early"
			continue
		}
		r.Tries(row.Node)
		quiet := r.waits(ctx, Wait{Expected: true}) // Ctrl-C leaves nothing half done
		if mayMove {
			home = r.awaitRest(ctx, home)
		}
		var one rehearsal.Report
		one, err = r.askOwner(ctx, home, rehearsal.Run, row.Node)
		quiet()
		if refusal, ok := errors.AsType[*service.Error](err); ok && refusal.Code == service.CodeRefused {
			row.Result, row.Cause, err = rehearsal.Skipped, refusal.Description, nil
		} else if err == nil {
			*row, report.Astray = one.Rows[0], one.Astray
			mayMove = mayMove || row.Result == rehearsal.Passed && rehearsal.Aftermath(a, row.Node) != nil
		} else {
			row.Result, report.Astray = rehearsal.Interrupted, r.awaitReturn(ctx, home)
			if ctx.Err() != nil {
				err = failure("rehearse", "%s", cmp.Or(report.Astray, fmt.Sprintf("the rehearsal was interrupted, and %s runs on %s", r.App, home)))
			}
		}
	}
	return err
}

// awaitRest returns the app's owner once a better node has had the time to take the app, and the app may be rehearsed again.
func (r Rehearsal) awaitRest(ctx context.Context, owner node.Name) node.Name {
	const restFor = 3 * time.Second
	ctx, cancel := async.WithIdleTimeout(ctx, moveMax, r.awaitsCopy)
	defer cancel()
	for since := time.Now(); time.Since(since) < restFor && bus.Sleep(ctx, RetryPause); {
		doc := r.StatusOf(ctx, owner)
		if a := doc.FindApp(r.App); a == nil {
			break
		} else if a.Node != owner || rehearsal.Refusal(doc, a, "") != "" {
			owner, since = cmp.Or(a.Node, owner), time.Now()
		}
	}
	return owner
}

// awaitReturn follows the owner, which takes the app back by itself. It returns why the app is not back, or "".
func (r Rehearsal) awaitReturn(ctx context.Context, home node.Name) (astray string) {
	ctx, cancel := async.WithIdleTimeout(context.WithoutCancel(ctx), moveMax, r.awaitsCopy)
	defer cancel()
	r.Returns(home)
	for silent := 0; silent < 3 && bus.Sleep(ctx, RetryPause); {
		switch a := r.StatusOf(ctx, home).FindApp(r.App); {
		case a == nil:
			silent++
		case a.Rehearsing:
			silent = 0
		case a.Node == home && a.State == status.AppRunning:
			return ""
		default:
			return fmt.Sprintf("%s is not back on %s. See: regent why %[1]s", r.App, home)
		}
	}
	return fmt.Sprintf("%s has not told that %s is back. See: regent why %[2]s", home, r.App)
}
