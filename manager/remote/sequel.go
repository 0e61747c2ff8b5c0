package remote

import (
	"fmt"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/status"
)

// What has become of an order? A node answers as soon as an instance or a run has begun, and either may fail after that.

// Sequel is what a later picture says about an order that has succeeded. With the zero Sequel, the order's outcome stands.
type Sequel struct {
	App     policy.App // the app to look at, if that may be another one than the order names
	Text    string     // the success of a run, or what is Pending
	Pending bool
	Err     error
}

// Final reports whether no later picture can change the sequel.
func (s Sequel) Final() bool { return s.Err != nil || s.Text != "" && !s.Pending }

// Sequel is for a screen that keeps showing an order. Call it after Do has succeeded, with a status from after that.
func (c *Confirmed) Sequel(after *status.Document) Sequel {
	o := c.order
	if o.Verb == VerbTrigger {
		return o.sequelOfRun(after)
	}
	v := explain.AftermathOf(o.Before, after, o.Action)
	if v.Failed {
		return Sequel{App: v.App, Err: failure(o.Verb, "%s", v.Text).WithHint("see: regent why " + string(v.App))}
	}
	return Sequel{App: v.App, Text: v.Text, Pending: v.App != ""}
}

func (o *Order) sequelOfRun(after *status.Document) Sequel {
	run := o.outcome.Run
	if !after.Quorum.OK {
		return Sequel{Pending: true, Text: "the run has begun, but its result can't be read without a quorum"}
	}
	result, err := resultOf(after.FindApp(o.App), o.App, run, true)
	if err != nil {
		return Sequel{Err: err}
	}
	if result.Outcome == "" {
		return Sequel{Pending: true, Text: fmt.Sprintf("the run of %s is under way on %s", o.App, run.Node)}
	}
	if result.Outcome != job.Succeeded { // a screen shows the time as its banner does
		return Sequel{Err: failure(o.Verb, "%s: %s", o.App, explain.ResultText(after, result))}
	}
	text, err := RunOutcome(o.App, result)
	return Sequel{Text: text, Err: err}
}
