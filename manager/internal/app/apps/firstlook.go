package apps

// What does a node know about its apps when it boots? It waits only a moment for its first look at them. The state machine
// takes no app from another node until that look has ended: see policy/machine/firstlook.go.

import (
	"context"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
)

const notLookedYet = "the node has just started, and still looks whether it could run the app"

// firstLook is one attempt. Runners.suspects gets the problem that it finds.
type firstLook struct {
	done     <-chan struct{}
	starting string // the unit that systemd has yet to start; valid when done is closed
}

// awaited is the value for machine.FirstLook.
func (l *firstLook) awaited() string {
	switch {
	case !async.Closed(l.done):
		return notLookedYet
	case l.starting != "":
		return "systemd is still starting " + l.starting
	}
	return ""
}

// lookTurns limits the looks at once. An address or a unit takes many milliseconds.
const lookTurns = 16

func (a *Runners) beginLook(c *config.Config, name policy.App, turns chan struct{}) *firstLook {
	l := &firstLook{}
	l.done = async.Go(func() {
		turns <- struct{}{}
		defer func() { <-turns }()
		l.starting = a.stillStarting(c, name)
		if l.starting == "" && a.examine(c, name, false) != nil {
			l.starting = a.stillStarting(c, name) // a question to Docker's socket starts the daemon
		}
	})
	return l
}

func (a *Runners) stillStarting(c *config.Config, name policy.App) string {
	app, configured := c.App(name)
	if !configured {
		return ""
	}
	return workload.Of(a.definition(c, *app)).StillStarting()
}

// markBroken sets the field Broken of each app that could not start now, and Awaited if that is not known yet.
func (a *Runners) markBroken(apps []machine.AppConfig) {
	c, turns := a.defs.Config, make(chan struct{}, lookTurns)
	looks := map[policy.App]*firstLook{}
	for _, app := range c.Apps {
		looks[app.Name] = a.beginLook(c, app.Name, turns)
	}
	moment, cancel := context.WithTimeout(context.Background(), time.Second) // a program may be on a mount that hangs
	defer cancel()
	a.openLooks = map[policy.App]*firstLook{}
	for i := range apps {
		l := looks[apps[i].App]
		if l == nil {
			continue
		}
		async.Receive(moment, l.done)
		if apps[i].Awaited = l.awaited(); apps[i].Awaited != "" {
			a.openLooks[apps[i].App] = l
		}
	}
	broken := a.suspects.broken(c) // after the looks, so that none counts as ended without its result
	for i := range apps {
		apps[i].Broken, apps[i].Rechecked = broken[apps[i].App]
	}
}

// finishFirstLooks returns at once.
func (r *Reloader) finishFirstLooks(ctx context.Context) {
	for name, l := range r.Runners.openLooks {
		go r.finishFirstLook(ctx, name, l)
	}
}

// finishFirstLook repeats the look until systemd has started all that the app needs.
func (r *Reloader) finishFirstLook(ctx context.Context, name policy.App, l *firstLook) {
	for told := ""; ; l = r.Runners.beginLook(r.Agent.Config(), name, make(chan struct{}, 1)) {
		if !async.ReceiveWithin(ctx, l.done, answerMax) {
			r.Runners.suspects.note(name, errNoAnswer, time.Now()) // the regular looks tell when that is over
			break
		}
		if l.awaited() == "" {
			break
		}
		if l.awaited() != told {
			told = l.awaited()
			r.Agent.Post(machine.FirstLook{App: name, Awaited: told})
		}
		if !async.Sleep(ctx, suspectEvery) {
			break
		}
	}
	if ctx.Err() == nil {
		r.Agent.Post(machine.FirstLook{App: name, Broken: r.Runners.suspects.broken(r.Agent.Config())[name]})
	}
}
