package remote

import (
	"context"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/rollout"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// The plan of "regent apply" has its own checks and warnings, and its apps may be newer than its status. So its steps
// skip Prepare. They send the same requests as the verbs.

// ApplyStart starts an app of the plan.
func (c *Command) ApplyStart(ctx context.Context, doc *status.Document, s rollout.Start) (Outcome, error) {
	o := &Order{Action: explain.Action{Verb: service.VerbStart, App: s.Group[0], KeepStops: s.KeepStops, Type: s.Type}, Before: doc, c: c}
	return o.Do(ctx, nil)
}

// ApplyStop stops an app of the plan.
func (c *Command) ApplyStop(ctx context.Context, doc *status.Document, app policy.App, reason string) error {
	return c.askAny(ctx, doc, stop{}.request(explain.Action{App: app, Reason: reason}))
}

// ApplyMove moves an app of the plan, and waits until its clients have followed.
func (c *Command) ApplyMove(ctx context.Context, doc *status.Document, app policy.App, to node.Name) (moved bool, _ error) {
	if err := c.Ask(ctx, to, takeover{}.request(explain.Action{App: app}), nil); err != nil {
		return false, err
	}
	if len(announcers(doc, app)) == 0 { // saves a request for the status, of which a login has only so many
		return true, nil
	}
	return true, c.awaitClients(ctx, doc, app, to)
}

// ApplyChoice accepts the data of a node. It repeats a refused request for a while, because the node may not have read the app's new list yet.
func (c *Command) ApplyChoice(ctx context.Context, choice rollout.Choice) (err error) {
	AwaitWithin(ctx, service.QuorumMax, func() bool {
		err = c.Ask(ctx, choice.Node, accept{}.request(explain.Action{App: choice.App}), nil)
		return err == nil
	})
	return err
}
