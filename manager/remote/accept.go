package remote

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/access/requests"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// accept declares the data of Action.Node to be the app's current data.
type accept struct{ aboutApp }

func (accept) check(o *Order) error {
	if !o.Before.Quorum.OK {
		return noQuorumError(o.Before, "accept")
	}
	if why := requests.WhyNotAccept(o.app(), o.Node); why != "" {
		return cmp.Or(CheckNodesExist(o.Before, []node.Name{o.Node}), error(failure("accept", "%s", why)))
	}
	if !o.Before.FindNode(o.Node).State.Alive() {
		return failure("accept", "%s is not up", o.Node).WithHint("start regent there")
	}
	return nil
}

func (accept) request(a explain.Action) service.Request {
	return service.Request{Verb: service.VerbReset, App: a.App, AcceptData: true}
}

func (accept) do(ctx context.Context, o *Order) error {
	if err := o.c.Ask(ctx, o.Node, o.request(), nil); err != nil {
		return err
	}
	a := o.app()
	if a.ShouldRun() {
		o.say("The data of %s is accepted, and %s starts there. To follow it, run: regent why %[2]s\n", o.Node, a.Name)
	} else {
		o.say("The data of %s is accepted. To start the app there, run: regent start %s\n", o.Node, a.Name)
	}
	if slices.ContainsFunc(a.Candidates, func(c status.Candidate) bool { return c.Node != o.Node && c.Standing == status.StandingFailed }) {
		o.say("Other nodes have refused the app. When it runs, and they have the same data, run: regent reset %s\n", a.Name)
	}
	return nil
}

// LossText is the preview of an accept.
func (o *Order) LossText() string { return lossText(o.Before, o.app(), o.Node) }

// lossText says what is known of a node's data, and what its acceptance may cost.
func lossText(doc *status.Document, a *status.App, on node.Name) (text string) {
	c := a.Candidates[max(slices.IndexFunc(a.Candidates, func(c status.Candidate) bool { return c.Node == on }), 0)]
	if c.Standing == status.StandingNoData || c.Standing == status.StandingIncomplete || c.Standing == status.StandingFailed {
		text = status.OneLine(explain.CandidateSentence(c)) + ".\n"
	}
	for _, member := range doc.Apps {
		copied := member.Candidate(on).Copy
		inGroup := slices.Contains(requests.AcceptedWith(a), member.Name)
		if db := copied.Database.Kind; inGroup && db != "" && !copied.Instant && c.Incomplete {
			text += status.OneLine(fmt.Sprintf("%s: %s", member.Name, trouble.MayNotOpen(db))) + ".\n"
		}
	}
	if a.Escaped.IsSet() {
		text += fmt.Sprintf("%s would start on %s. Unless that work has ended, it then runs twice.\n", a.Name, on)
		if len(a.Stranded) == 0 && explain.Lag(c) == 0 && !a.IsCopied() {
			return text
		}
	}
	if len(a.Stranded) > 0 {
		return text + fmt.Sprintf("%s would start on %s without that state, which stays on %s. Nothing brings it back by itself.\n", a.Name, on, a.DataOn)
	}
	lost := "Whatever the app has written that is not in this data"
	if explain.Lag(c) > 0 {
		lost += fmt.Sprintf(" (it is %s)", trouble.Behind(explain.Lag(c)))
	}
	if explain.Copier(doc, a) == trouble.ByRegent {
		return text + fmt.Sprintf("%s would start on the data that %s has. %s will be missing.\nThe other nodes then get a copy of this data, and set aside the files that it would destroy.\n", a.Name, on, lost)
	}
	return text + fmt.Sprintf("%s would start on the data that %s has. %s will be lost\nas soon as the other copies are overwritten. If another machine has newer data, save that first.\n", a.Name, on, lost)
}
