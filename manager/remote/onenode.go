package remote

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

// onOneNode is a verb that only Action.On carries out, as in Erlang. That node does all the checks.
type onOneNode struct {
	usual
	verb verb
}

func (onOneNode) read(ctx context.Context, c *Command, a explain.Action) (*status.Document, error) {
	return c.statusOfActor(ctx, a.On, a.App), nil
}

// warnings says if a start will never run the app on that node. Erlang accepts such a start, so it is no error.
func (onOneNode) warnings(o *Order) []string {
	a := o.app()
	if o.Verb != service.VerbStart || a == nil {
		return nil
	}
	listed := slices.Concat(a.Nodes...)
	if a.Local() || slices.Contains(listed, o.On) {
		return nil
	}
	return []string{fmt.Sprintf("%s is not in the list of %s, so the app will never run there. %s", o.On, o.App, config.SuggestNode(o.On, listed))}
}

func (v onOneNode) request(a explain.Action) service.Request { return v.verb.request(a) }

func (onOneNode) do(ctx context.Context, o *Order) error {
	if err := o.c.Ask(ctx, o.On, o.request(), nil); err != nil {
		return err
	}
	done := map[string]string{service.VerbStart: "started at", service.VerbStop: "stopped at", service.VerbRestart: "restarted on", service.VerbReset: "reset at"}
	o.say("%s %s %s\n", o.App, done[o.Verb], o.On)
	return nil
}

// permit permits or forbids Action.Node to run an app. That node does all the checks.
type permit struct{ usual }

func (permit) read(ctx context.Context, c *Command, a explain.Action) (*status.Document, error) {
	return c.statusOfActor(ctx, a.Node, a.App), nil
}

func (permit) request(a explain.Action) service.Request {
	return service.Request{Verb: service.VerbPermit, App: a.App, Permitted: &a.Permitted, Persist: a.Persist}
}

func (permit) do(ctx context.Context, o *Order) error {
	err := o.c.Ask(ctx, o.Node, o.request(), nil)
	if e, ok := errors.AsType[*Error](err); ok && o.Persist && Unfinished(err) {
		e.Hint = "the permission may last only until the node restarts. Run this command again when there is a quorum"
	}
	if err != nil {
		return err
	}
	text := "%s not permitted at %s\n"
	if o.Permitted {
		text = "%s permitted at %s\n"
	}
	if o.Persist {
		text = "kept: " + text
	}
	o.say(text, o.App, o.Node)
	return nil
}
