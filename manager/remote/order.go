package remote

import (
	"context"
	"fmt"
	"slices"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/status"
)

// Each order takes one path, whoever gives it:
//
//	PreviewOf   says what would happen, from a status alone
//	Prepare     reads the cluster, refuses what can't work, and warns
//	Order.Do    sends the requests, waits until the order is done, and returns the outcome
//
// A screen that has shown a preview calls Confirm in place of Prepare. The files that are named after verbs have their parts of these steps.

// These verbs of the command line have no request of their own. The others are those of package service.
const (
	VerbTrigger = "trigger"
	VerbAccept  = "accept"
)

var verbs = map[string]verb{
	service.VerbStart:    start{},
	service.VerbStop:     stop{},
	service.VerbRestart:  restart{},
	service.VerbTakeover: takeover{},
	service.VerbPermit:   permit{},
	service.VerbReset:    reset{},
	service.VerbDrain:    drain{},
	service.VerbUndrain:  undrain{},
	service.VerbPause:    pause{},
	service.VerbResume:   resume{},
	service.VerbForget:   forget{},
	VerbTrigger:          trigger{},
	VerbAccept:           accept{},
}

// verb has the steps of an order, in their sequence. Only read, refresh, do and await talk to the cluster.
type verb interface {
	read(context.Context, *Command, explain.Action) (*status.Document, error)
	refresh(context.Context, *Order) error // updates Order.Before where a plain status is not good enough
	check(*Order) error
	warnings(*Order) []string
	request(explain.Action) service.Request
	do(context.Context, *Order) error
	await(context.Context, *Order) error // for what follows after the nodes have answered
}

// usual has the steps that a verb may leave out.
type usual struct{}

func (usual) read(ctx context.Context, c *Command, _ explain.Action) (*status.Document, error) {
	return c.AwaitStatus(ctx)
}

func (usual) refresh(context.Context, *Order) error { return nil }
func (usual) check(*Order) error                    { return nil }
func (usual) warnings(*Order) []string              { return nil }
func (usual) await(context.Context, *Order) error   { return nil }

// aboutApp is like usual, for a verb whose app must exist.
type aboutApp struct{ usual }

func (aboutApp) read(ctx context.Context, c *Command, a explain.Action) (*status.Document, error) {
	doc, _, err := c.AppStatus(ctx, a.App)
	return doc, err
}

func verbOf(a explain.Action) verb {
	if a.On != "" {
		return onOneNode{verb: verbs[a.Verb]}
	}
	return verbs[a.Verb]
}

// Order is an action that is ready to be carried out once.
type Order struct {
	explain.Action
	Before *status.Document // may be nil if the action names the node that gets the request

	c         *Command
	previewed int // so many of the command's warnings were in the preview
	outcome   Outcome
	show      func(text string)
}

// Outcome is what an order has achieved, also if it has failed after that.
type Outcome struct {
	Text     string   // whole lines
	Warnings []string // without those of a confirmed preview
	Run      job.Run  // the run that a trigger has begun
}

// app returns the app as it was before the order, or nil.
func (o *Order) app() *status.App { return o.Before.FindApp(o.App) }

// Others names the other apps that the order interrupts, or is empty. A front end shows that before it calls Do.
func (o *Order) Others() string { return explain.OthersText(o.Before, o.Action) }

func (o *Order) request() service.Request { return verbOf(o.Action).request(o.Action) }

// warnings returns what a person should know before the order.
func (o *Order) warnings() []string {
	return slices.Concat(explain.RunLines(o.Before, o.Action), verbOf(o.Action).warnings(o))
}

// say tells the person of one thing that the order has achieved, in whole lines.
func (o *Order) say(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	o.outcome.Text += text
	if o.show != nil {
		o.show(text)
	}
}

// Prepare checks an action, and gives its warnings. It changes nothing.
func (c *Command) Prepare(ctx context.Context, a explain.Action) (*Order, error) {
	doc, err := verbOf(a).read(ctx, c, a)
	if err != nil {
		return nil, err
	}
	return c.prepare(ctx, doc, a)
}

func (c *Command) prepare(ctx context.Context, doc *status.Document, a explain.Action) (*Order, error) {
	c.first.CompareAndSwap(nil, doc)
	v, o := verbOf(a), &Order{Action: a, Before: doc, c: c}
	if err := v.refresh(ctx, o); err != nil {
		return nil, err
	}
	if err := v.check(o); err != nil {
		return nil, err
	}
	if err := o.request().CheckOrder(); err != nil {
		return nil, &Error{Code: Invalid, What: a.Verb, Err: err}
	}
	c.warn(o.warnings()...)
	return o, nil
}

// Do carries the order out, and waits until it is done. show() gets each part of the text as soon as it is known; it may be nil.
func (o *Order) Do(ctx context.Context, show func(text string)) (Outcome, error) {
	o.show = show
	v := verbOf(o.Action)
	err := v.do(ctx, o)
	if err == nil {
		err = v.await(ctx, o)
	}
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	o.outcome.Warnings = slices.Clone(o.c.warnings[o.previewed:])
	return o.outcome, err
}
