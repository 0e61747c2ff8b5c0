package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/voters"
)

// findVoter returns a voter that is up.
func (c *Command) findVoter(ctx context.Context) (node.Name, status.Quorum, error) {
	doc, err := c.AwaitStatus(ctx)
	switch {
	case err != nil:
		return "", status.Quorum{}, err
	case doc.Quorum.Mode == status.External:
		return "", doc.Quorum, failure(c.Name, "the cluster uses an external NATS, so it has no voters").WithHint("to see the servers, run: regent doctor")
	case slices.Contains(doc.Quorum.Up, doc.Node):
		return doc.Node, doc.Quorum, nil
	}
	return cmp.Or(cmp.Or(doc.Quorum.Up...), node.Name(c.Service.Conn.ConnectedServerName())), doc.Quorum, nil
}

// VoterReport asks until a voter answers. During a change, a voter may stop its server at any time.
func (c *Command) VoterReport(ctx context.Context) (report voters.Report, err error) {
	AwaitWithin(ctx, ReachMax, func() bool {
		var n node.Name
		if n, _, err = c.findVoter(ctx); err != nil {
			return true
		}
		attempt, cancel := context.WithTimeout(ctx, 2*service.AskMax)
		defer cancel()
		err = RequestError(n, service.VerbVoters, c.Service.Call(attempt, n, service.Request{Verb: service.VerbVoters}, &report))
		return err == nil || service.Code(err) == service.CodeForbidden
	})
	return report, err
}

// ChangeVoters returns when these nodes are the voters.
func (c *Command) ChangeVoters(ctx context.Context, want []node.Name, loseData bool) (voters.Report, error) {
	n, quorum, err := c.findVoter(ctx)
	if err != nil {
		return voters.Report{}, err
	}
	if len(quorum.Up) < quorum.Needed() && !quorum.OK {
		return voters.Report{}, &Error{
			Code: NoCluster, What: "voters", Err: fmt.Errorf("no quorum: %s must be up for a change, but %s is down", status.Counted(quorum.Needed(), "voter"), voters.List(quorum.Down())),
			Hint: "start a voter that is down. If they are lost for good, run: regent recover",
		}
	}
	r := service.Request{Verb: service.VerbSetVoters, Voters: want, LoseData: loseData}
	if e, failed := errors.AsType[*Error](c.Ask(ctx, n, r, nil)); failed {
		e.What = "voters"
		return voters.Report{}, e
	}
	return c.AwaitVoters(ctx, want)
}

// Recover asks the voter n to give up the lost voters. Without them, it only says what would happen.
func (c *Command) Recover(ctx context.Context, n node.Name, lost []node.Name) (plan voters.Recovery, err error) {
	AwaitWithin(ctx, ReachMax, func() bool { // Ask would wait for a quorum
		err = c.Service.Call(ctx, n, service.Request{Verb: service.VerbRecover, Lost: lost}, &plan)
		return service.Code(err) != service.CodeUnavailable
	})
	return plan, RequestError(n, service.VerbRecover, err)
}

// AwaitVoters waits until a change is done.
func (c *Command) AwaitVoters(ctx context.Context, want []node.Name) (voters.Report, error) {
	done := func() {}
	defer func() { done() }()
	for agreed := time.Now(); ; bus.Sleep(ctx, RetryPause) {
		report, err := c.VoterReport(ctx)
		var now []node.Name
		for _, v := range report.Voters {
			now = append(now, v.Node)
		}
		switch {
		case ctx.Err() != nil:
			return report, failure(c.Name, "%w", context.Cause(ctx)).WithHint("the cluster keeps working on the change. To watch it, run: regent voters")
		case err != nil, len(report.Want) == 0 && slices.Equal(now, want):
			return report, err
		case slices.Equal(report.Want, want):
			agreed = time.Now()
		case time.Since(agreed) > ReachMax/2: // a voter may hear of the change a moment later
			return report, failure(c.Name, "the cluster has other voters now: a new voter went down, or somebody else has changed them").
				WithHint("to see the voters, run: regent voters. To see the cause, run: regent events")
		}
		text, _ := strings.CutPrefix(report.Step, "waiting for ")
		if text == report.Step {
			text = strings.TrimSuffix("the change of voters: "+text, ": ")
		}
		done()
		done = c.waits(ctx, Wait{Text: text})
	}
}
