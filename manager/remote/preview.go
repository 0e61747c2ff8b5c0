package remote

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

// Preview says what an action will do. Besides the checks of Prepare, its Refusal covers what a node would refuse,
// and what would change nothing. The command line leaves these two to the nodes.
type Preview struct {
	explain.Preview
	Notes []string // the warnings that the command line prints before it acts
}

// PreviewOf says what an action would do now.
func PreviewOf(doc *status.Document, a explain.Action) Preview {
	p := Preview{Preview: explain.PreviewOf(doc, a)}
	if p.Refusal != "" {
		return p
	}
	o := &Order{Action: a, Before: doc}
	if e, refused := errors.AsType[*Error](verbOf(a).check(o)); refused {
		p.Refusal = Describe(&Error{Err: e.Err, Hint: e.Hint})
		p.Steps = nil
		return p
	}
	if a.Verb == VerbAccept {
		p.Notes = []string{strings.Join(strings.Fields(o.LossText()), " ")}
	}
	for _, line := range slices.Concat(o.warnings(), remarksBefore(doc, o.request())) {
		if !slices.Contains(p.Steps, line) && !slices.Contains(p.Notes, line) {
			p.Notes = append(p.Notes, line)
		}
	}
	return p
}

// Preview is like PreviewOf, but refuses everything while the picture is outdated.
func (p Picture) Preview(a explain.Action) Preview {
	preview := PreviewOf(p.Document, a)
	if p.Outdated {
		preview.Refusal = "the cluster does not answer"
		preview.Steps = nil
	}
	return preview
}

// Seal returns a short hash of what a preview promises. It leaves out the notes, whose numbers may change each second.
func (p Preview) Seal() string { return fmt.Sprintf("%.12x", sha256.Sum256([]byte(p.Promise()))) }

// ErrChanged means that an action would no longer do what its preview said.
var ErrChanged = errors.New("the cluster has changed since you saw the preview, so nothing was done. Read the new preview")

// Confirmed is an order whose preview a person has accepted.
type Confirmed struct {
	Preview Preview
	order   *Order
}

// Confirm checks that an action still does what the person has seen, and prepares it.
func (c Client) Confirm(ctx context.Context, a explain.Action, seal string) (*Confirmed, error) {
	doc, err := c.Status(ctx, "")
	if err != nil {
		return nil, fmt.Errorf("nothing was done: %w", err)
	}
	p := PreviewOf(doc, a)
	switch {
	case p.Refusal != "":
		return nil, fmt.Errorf("nothing was done, because this is no longer possible: %s", p.Refusal)
	case p.Seal() != seal:
		return nil, ErrChanged
	case p.LosesData && !a.LoseData && a.Verb == VerbAccept:
		return nil, errors.New("nothing was done, because you have not accepted the loss of data")
	case p.LosesData && !a.LoseData:
		app := doc.FindApp(a.App)
		return nil, fmt.Errorf("nothing was done, because you have not accepted the loss of data. %s", explain.ToMove(app, explain.Mover(doc, app), a.Node))
	}
	a.LoseData = p.LosesData // the person can accept only a loss that the preview has named
	seen := slices.Concat(p.Steps, p.Notes, []string{p.Warning})
	o, err := (&Command{Client: c, Name: a.Verb, warnings: seen}).prepare(ctx, doc, a)
	if err != nil {
		return nil, err
	}
	o.previewed = len(seen)
	return &Confirmed{Preview: p, order: o}, nil
}

// actionMax is how long a screen waits for the result, not counting the copies of a move.
const actionMax = 10 * time.Minute

// Do is like Order.Do, with a time limit, because a screen has no Ctrl-C for one action.
func (c *Confirmed) Do(ctx context.Context) (Outcome, error) {
	ctx, cancel := async.WithIdleTimeout(ctx, actionMax, c.order.c.awaitsCopy)
	defer cancel()
	return c.order.Do(ctx, nil)
}
