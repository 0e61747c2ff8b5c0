package remote

import (
	"context"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// takeover moves an app to Action.Node, or else to the next best node.
type takeover struct{ aboutApp }

// read needs no status if the person has named the target. That node then says why it can't take the app.
func (t takeover) read(ctx context.Context, c *Command, a explain.Action) (*status.Document, error) {
	if a.Node != "" {
		return c.statusOfActor(ctx, a.Node, a.App), nil
	}
	return t.aboutApp.read(ctx, c, a)
}

func (takeover) refresh(ctx context.Context, o *Order) error {
	o.refreshGroup(ctx)
	return nil
}

func (takeover) target(o *Order) node.Name {
	if o.Node != "" {
		return o.Node
	}
	return explain.Successor(o.Before, o.app())
}

func (t takeover) check(o *Order) error {
	switch a := o.app(); {
	case o.Node != "":
	case a.Local():
		return failure("takeover", "%s is a local app, so it can't move", a.Name)
	case !o.Before.Quorum.OK, a.State == status.AppStopped && !a.IsOut():
		return notRunningError(o.Before, a, "takeover")
	case t.target(o) == "":
		return failure("takeover", "no other node can run %s%s", a.Name, explain.LacksOf(a)).WithHint("to see why, run: regent why " + string(a.Name))
	}
	return nil
}

func (t takeover) warnings(o *Order) []string { return unlikeLines(o.Before, o.App, t.target(o)) }

func (takeover) request(a explain.Action) service.Request {
	return service.Request{Verb: service.VerbTakeover, App: a.App, Type: a.Type, LoseData: a.LoseData}
}

func (t takeover) do(ctx context.Context, o *Order) error {
	return o.c.Ask(ctx, t.target(o), o.request(), nil)
}

func (t takeover) await(ctx context.Context, o *Order) error {
	to := t.target(o)
	if err := o.c.awaitClients(ctx, o.Before, o.App, to); err != nil {
		return err
	}
	o.say("%s taken over by %s%s\n%s", o.App, to, lagText(o.app(), to), StoppedMembersText(o.Before, o.App))
	return nil
}

// lagText continues a sentence about a move to node n, if its data was behind. The app is as it was before the move, or nil.
func lagText(before *status.App, n node.Name) string {
	if before == nil {
		return ""
	}
	c := before.Candidate(n)
	moveHasCopiedRest := before.DataOn != "" && !c.Incomplete
	if moveHasCopiedRest || explain.Lag(c) <= 0 {
		return ""
	}
	return ", whose data was " + trouble.Behind(explain.Lag(c))
}
