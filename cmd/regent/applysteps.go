package main

// This file runs the stops, the starts or the moves of "regent apply" side by side.

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access/requests"
	"github.com/regent/regent/policy/applying/rollout"
	"github.com/regent/regent/policy/status"
)

// stepsAtOnce keeps a login below its limit for the status. A stop asks for it at its end.
const stepsAtOnce = 20

// batch has steps of one kind, in the order of the plan.
type batch struct {
	apps        []policy.App
	steps       []func() (line string, _ error)
	endsOnError bool // no step begins after a failure
	rate        int  // see commandRate
}

func (b *batch) add(app policy.App, step func() (line string, _ error)) {
	b.apps, b.steps = append(b.apps, app), append(b.steps, step)
}

// runBatch returns when no step runs. The lines that it prints, and the errors, have the order of the plan.
// A step that has not begun has no error, so the caller must look at ctx.
func (c *client) runBatch(ctx context.Context, plan rollout.Plan, b batch) []error {
	n, prerequisites := len(b.steps), plan.Prerequisites(b.apps)
	lines, errs, ended := make([]string, n), make([]error, n), make([]bool, n)
	var waiting []int
	for i := range n {
		waiting = append(waiting, i)
	}
	isReady := func(i int) bool { return !slices.ContainsFunc(prerequisites[i], func(j int) bool { return !ended[j] }) }
	pace, ends := loginPace{rate: b.rate}, make(chan int, n)
	running, printed := 0, 0
	printWhile := func(may func(i int) bool) {
		for ; printed < n && may(printed); printed++ {
			if lines[printed] != "" {
				printErr := printf(c.command, "%s\n", lines[printed])
				errs[printed] = cmp.Or(errs[printed], printErr)
			}
		}
	}
	for running > 0 || len(waiting) > 0 && ctx.Err() == nil {
		next := slices.IndexFunc(waiting, isReady)
		switch {
		case next < 0 || running == stepsAtOnce || len(ends) > 0 || running > 0 && ctx.Err() != nil:
			i := <-ends
			running, ended[i] = running-1, true
			printWhile(func(i int) bool { return ended[i] })
			if errs[i] != nil && b.endsOnError {
				waiting = nil
			}
		case pace.delay() > 0:
			bus.Sleep(ctx, pace.delay())
		default:
			i := waiting[next]
			running, waiting = running+1, slices.Delete(waiting, next, next+1)
			pace.sent = append(pace.sent, time.Now())
			go func() {
				lines[i], errs[i] = b.steps[i]()
				ends <- i
			}()
		}
	}
	printWhile(func(int) bool { return true })
	return errs
}

// appsError is the error of the steps of some apps.
type appsError struct {
	apps []policy.App
	err  error
}

func (e appsError) Error() string { return status.ListOf(e.apps) + ": " + e.err.Error() }

func (e appsError) Unwrap() error { return e.err }

// mergeAlike lets the apps whose steps have ended in the same way share one error. A timeout ends all steps so.
func mergeAlike(errs []error) (merged []error) {
	index := map[string]int{}
	for _, err := range errs {
		e, ok := errors.AsType[appsError](err)
		if !ok {
			merged = append(merged, err)
			continue
		}
		if i, seen := index[e.err.Error()]; seen {
			first, _ := errors.AsType[appsError](merged[i])
			merged[i] = appsError{slices.Concat(first.apps, e.apps), first.err}
			continue
		}
		index[e.err.Error()] = len(merged)
		merged = append(merged, err)
	}
	return merged
}

// commandRate returns how many commands the nodes allow this client in a second; 0: any number. On voters, the cookie is a login too.
func (c *client) commandRate(doc *status.Document) int {
	isOther := func(n status.Node) bool { return n.State.Alive() && n.Version != release }
	switch {
	case c.Service.Key == "":
		return 0
	case c.authority == nil || slices.ContainsFunc(doc.Nodes, isOther):
		return requests.CommandRate
	}
	return requests.CookieRate
}

// loginPace keeps commands within a commandRate.
type loginPace struct {
	rate int
	sent []time.Time
}

// delay returns how long the next command must wait.
func (p loginPace) delay() time.Duration {
	const window = 1050 * time.Millisecond // some commands travel longer than others
	if p.rate == 0 || len(p.sent) < p.rate {
		return 0
	}
	return window - time.Since(p.sent[len(p.sent)-p.rate])
}
