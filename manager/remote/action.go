package remote

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Seal returns a short hash of what a preview promises.
func Seal(p explain.Preview) string { return fmt.Sprintf("%.12x", sha256.Sum256([]byte(p.Facts()))) }

// ErrChanged means that an action would no longer do what its preview said.
var ErrChanged = errors.New("the cluster has changed since you saw the preview, so nothing was done. Read the new preview")

// Confirm checks that an action still does what the person has seen. It returns the present preview.
func (c Client) Confirm(ctx context.Context, a explain.Action, seal string) (explain.Preview, error) {
	doc, err := c.Status(ctx, "")
	if err != nil {
		return explain.Preview{}, fmt.Errorf("nothing was done: %w", err)
	}
	switch p := explain.PreviewOf(doc, a); {
	case p.Refusal != "":
		return p, fmt.Errorf("nothing was done, because this is no longer possible: %s", p.Refusal)
	case Seal(p) != seal:
		return p, ErrChanged
	case p.LosesData && !a.LoseData:
		return p, fmt.Errorf("nothing was done, because you have not accepted the loss of data. %s", trouble.ToMoveData(explain.Mover(doc, doc.FindApp(a.App)), a.App, a.Node))
	default:
		return p, request(a, "").CheckOrder()
	}
}

// actionMax is how long Do waits for the result, not counting the copies of a move.
const actionMax = 10 * time.Minute

// ErrUnknown means that an action may have been carried out.
var ErrUnknown = errors.New("the result is unknown, and the cluster may keep working on the command")

// Do carries out a confirmed action, and waits for the result. user names a person who has the cookie.
func (c Client) Do(ctx context.Context, a explain.Action, p explain.Preview, user string) error {
	ctx, cancel := async.WithIdleTimeout(ctx, actionMax, c.awaitsCopy)
	defer cancel()
	for _, n := range p.Nodes {
		switch err := c.Service.Do(ctx, n, request(a, user), nil); {
		case err == nil:
		case service.Code(err) == 0, service.Code(err) == service.CodeUnavailable:
			return fmt.Errorf("%w (%w)", ErrUnknown, NodeError{n, err})
		default:
			return NodeError{n, err}
		}
	}
	return nil
}

func (c Client) awaitsCopy(ctx context.Context) bool {
	doc, err := c.Status(ctx, "")
	return err == nil && slices.ContainsFunc(doc.Apps, func(a status.App) bool { return a.CopyRound.ID != 0 })
}

// request has only the fields that the verb accepts.
func request(a explain.Action, user string) service.Request {
	r := service.Request{Verb: a.Verb, App: a.App, User: user}
	switch a.Verb {
	case service.VerbTakeover:
		r.User, r.LoseData = "", a.LoseData
	case service.VerbRestart:
		r.User = ""
	case "trigger":
		r.Verb, r.Trigger, r.User = service.VerbRestart, true, ""
	case service.VerbStart:
		r.Cluster = true
	case service.VerbStop:
		r.Cluster, r.Reason = true, a.Reason
	case service.VerbDrain:
		r.App, r.Node, r.ForMS, r.Reason = "", a.Node, a.For.Milliseconds(), a.Reason
	case service.VerbUndrain:
		r.App, r.Node = "", a.Node
	case service.VerbPause:
		r.ForMS, r.Reason = a.For.Milliseconds(), a.Reason
	}
	return r
}
