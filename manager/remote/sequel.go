package remote

import (
	"fmt"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

// What has become of an order? A node answers as soon as an instance or a run has begun, and either may fail after that.

// members returns the apps that the order may have started, as a later status has them. A job's instances are runs, so it is left out.
func (o *Order) members(after *status.Document) (members []*status.App) {
	if o.app() == nil {
		return nil
	}
	for _, name := range o.app().Group() {
		if a := after.FindApp(name); a != nil && a.Job == nil && o.Before.FindApp(name) != nil {
			members = append(members, a)
		}
	}
	return members
}

// setback returns an error if an instance has failed that began after the order. The status may be nil.
func (o *Order) setback(after *status.Document) error {
	for _, a := range o.members(after) {
		if exit := a.LastExit; exit != nil && !exit.Clean() && o.isOfNewInstance(a.Name, exit) {
			return failure(o.Verb, "%s has failed on %s: %s", a.Name, exit.Node, status.OneLine(exit.Reason)).WithHint("see: regent why " + string(a.Name))
		}
	}
	return nil
}

func (o *Order) isOfNewInstance(app policy.App, exit *status.Exit) bool {
	was := o.Before.FindApp(app)
	if was.LastExit != nil && exit.Time <= was.LastExit.Time {
		return false
	}
	// The old instance may crash while the app moves away from it.
	return o.Verb != service.VerbTakeover || exit.Epoch > was.Epoch
}

// Sequel is what a later picture says about an order that has succeeded. With the zero Sequel, the order's outcome stands.
type Sequel struct {
	Text    string // the success of a run, or what is Pending
	Pending bool
	Err     error
}

// Final reports whether no later picture can change the sequel.
func (s Sequel) Final() bool { return s.Err != nil || s.Text != "" && !s.Pending }

// Sequel is for a screen that keeps showing an order. Call it after Do has succeeded, with a status from after that.
func (c *Confirmed) Sequel(after *status.Document) Sequel {
	o := c.order
	switch o.Verb {
	case VerbTrigger:
		return o.sequelOfRun(after)
	case service.VerbStart, service.VerbTakeover, service.VerbRestart, service.VerbReset, VerbAccept:
	default:
		return Sequel{}
	}
	if err := o.setback(after); err != nil {
		return Sequel{Err: err}
	}
	if a := after.FindApp(o.App); a != nil && a.ShouldRun() && a.State != status.AppRunning {
		why := explain.WhyOf(after, a)
		return Sequel{Pending: true, Text: why.Now + ". " + why.Rule}
	}
	return Sequel{}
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
	text, err := RunOutcome(o.App, result)
	return Sequel{Text: text, Err: err}
}
