package remote

import (
	"context"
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
	if p := findPause(after, o.App); p != nil {
		o.say("%s\n", explain.PauseSentence(*p, time.Local))
	} else {
		o.say("paused for %v\n", o.request().Duration())
	}
	return nil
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
	if ended := findPause(o.Before, o.App); ended != nil {
		o.say("resumed. %s\n", status.OneLine(status.HeldBack(ended.HeldBack)))
	} else {
		o.say("there was no such pause: no change\n")
	}
	if after := o.c.statusAfter(ctx, o.Before); after != nil {
		for _, p := range after.Pauses {
			o.say("still %s\n", explain.PauseSentence(p, time.Local))
		}
	}
	return nil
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
