package apps

// While an app runs here, the node looks for work that it hands to a daemon, and tells the state machine.

import (
	"context"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/policy/escape"
	"github.com/regent/regent/policy/machine"
)

// The pauses between the looks double from the first to the longest. Most scripts make their call at once, and may crash soon.
const (
	clientsFirst     = 100 * time.Millisecond
	clientsUndecided = time.Second // while a client may count soon
	clientsEvery     = 5 * time.Second
)

// escapeWatch follows one instance. Only its own goroutine uses it.
type escapeWatch struct {
	r        *Reloader
	app      workload.Definition
	instance *run.Instance
	began    time.Time

	watch escape.Watch
}

// WatchEscapes is workload.Host.WatchEscapes.
func (r *Reloader) WatchEscapes(app workload.Definition, i *run.Instance) (end func()) {
	inherits := r.Runners.Copies.Steering(app.Name).Escaped.IsSet()
	if app.Schedule.IsSet() && inherits { // the app has become a job, whose runs may be too short to lift the hold
		r.Agent.Post(machine.EscapeFound{App: app.Name})
		return nil
	}
	if !inherits && !workload.Of(app).MayEscape() {
		return nil
	}
	w := &escapeWatch{r: r, app: app, instance: i, began: time.Now()}
	done := async.Go(w.follow)
	return sync.OnceFunc(func() { // the release must carry the last finding
		async.ReceiveWithin(context.Background(), done, lastLookMax)
	})
}

func (w *escapeWatch) follow() {
	ctx, cancel := context.WithCancel(w.instance.Ending())
	go func() {
		<-w.instance.Gone()
		cancel()
	}()
	for pause := clientsFirst; async.Sleep(ctx, w.limit(pause)); pause = min(2*pause, clientsEvery) {
		if s := w.sight(); ctx.Err() == nil {
			w.watch.Look(s)
		} else { // the stop may have killed a client during the look
			w.watch.Glimpse(s)
		}
		w.tell()
	}
	w.watch.Glimpse(w.sight())
	w.tell()
	<-w.instance.Gone()
	w.watch.End(w.sight())
	w.tell()
}

// limit lets the routine looks of all apps share one wake-up.
func (w *escapeWatch) limit(pause time.Duration) time.Duration {
	switch {
	case w.watch.IsUndecided():
		return min(pause, clientsUndecided)
	case pause == clientsEvery:
		return async.UntilBeat(clientsEvery)
	}
	return pause
}

func (w *escapeWatch) sight() escape.Sight {
	s := escape.Sight{At: time.Since(w.began)}
	w.watch.Inherit(w.r.Runners.Copies.Steering(w.app.Name).Escaped, s.At) // the record may get the last instance's finding late
	if app := workload.Of(w.app); app.MayEscape() && !async.Closed(w.instance.Gone()) {
		s.Clients = workload.ClientsAmong(app.ProcessesOf(w.instance))
	}
	if len(s.Clients) > 0 || w.watch.IsAlert() {
		s.Guests = workload.Guests()
	}
	return s
}

// tell says nothing after the instance's release, when a look that has hung would speak for the next instance.
func (w *escapeWatch) tell() {
	found, isNew := w.watch.News()
	if !isNew || async.Closed(w.instance.Done()) {
		return
	}
	w.r.Agent.Post(machine.EscapeFound{App: w.app.Name, Work: found})
}
