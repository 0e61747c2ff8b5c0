package remote

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

// pause holds the automatic moves of one app, or of all apps.
type pause struct{ usual }

func (pause) request(a explain.Action) service.Request {
	return service.Request{Verb: service.VerbPause, App: a.App, ForMS: a.For.Milliseconds(), Reason: a.Reason}
}

func (pause) do(ctx context.Context, o *Order) error {
	if err := o.c.askAny(ctx, o.Before, o.request()); err != nil {
		return err
	}
	after := o.c.statusAfter(ctx, o.Before)
	o.reach(Paused{For: o.request().Duration(), Pause: findPause(after, o.App)})
	return nil
}

// Paused is the result of a pause.
type Paused struct {
	For   time.Duration
	Pause *status.Pause // nil if no node has answered after the pause
}

// Text says how long the pause lasts.
func (p Paused) Text() string {
	if p.Pause == nil {
		return fmt.Sprintf("paused for %v\n", p.For)
	}
	return explain.PauseSentence(*p.Pause, time.Local) + "\n"
}

// resume ends a pause.
type resume struct{ usual }

func (resume) request(a explain.Action) service.Request {
	return service.Request{Verb: service.VerbResume, App: a.App, LoseData: a.LoseData}
}

func (resume) do(ctx context.Context, o *Order) error {
	if err := o.c.askAny(ctx, o.Before, o.request()); err != nil {
		return err
	}
	result := Resumed{Ended: findPause(o.Before, o.App)}
	if after := o.c.statusAfter(ctx, o.Before); after != nil {
		result.Left = after.Pauses
	}
	o.reach(result)
	return nil
}

// Resumed is the result of a resume.
type Resumed struct {
	Ended *status.Pause // nil: there was no such pause
	Left  []status.Pause
}

// Text lists the moves that had to wait, and the other pauses.
func (r Resumed) Text() string {
	text := "there was no such pause: no change\n"
	if r.Ended != nil {
		text = fmt.Sprintf("resumed. %s\n", status.OneLine(status.HeldBack(r.Ended.HeldBack)))
	}
	for _, p := range r.Left {
		text += "still " + explain.PauseSentence(p, time.Local) + "\n"
	}
	return text
}

// findPause returns the pause of an app, or that of the whole cluster if app is empty. It returns nil if
// there is none. The status may be nil.
func findPause(doc *status.Document, app policy.App) *status.Pause {
	if doc != nil {
		if i := slices.IndexFunc(doc.Pauses, func(p status.Pause) bool { return p.Order.Name == string(app) }); i >= 0 {
			return &doc.Pauses[i]
		}
	}
	return nil
}
