package storage

import (
	"context"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

const (
	dataEvery     = 5 * time.Second  // how often a node looks at data that is current; at other data every lookEvery
	dataAnswerMax = 10 * time.Second // a look that takes longer makes the node unfit
)

// Watch tells the state machine whether this node has the data of each app, and keeps the copies, until ctx ends.
// It calls apps() again after Reloaded.
func (c *Copies) Watch(ctx context.Context, apps func() map[policy.App]Data) {
	defer async.Start(ctx, c.tendAsides)()
	for ctx.Err() == nil {
		all := apps()
		c.configure(all)
		configured, cancel := context.WithCancel(ctx)
		var watches sync.WaitGroup
		for app, data := range all {
			watches.Go(func() { c.Of(app).watch(configured, data) })
		}
		async.Receive(ctx, c.reloaded)
		cancel()
		watches.Wait()
	}
}

// Reloaded says that the node has new files. Call it after the state machine has got them, or it may drop a report.
func (c *Copies) Reloaded() { async.Offer(c.reloaded, struct{}{}) }

// RecordsChanged says that the record of any app's data may have changed.
func (c *Copies) RecordsChanged() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, copier := range c.apps {
		copier.wake()
	}
}

// Steer takes the action machine.SteerData. It does not block.
func (c *Copies) Steer(app policy.App, s appdata.Steering) {
	copier := c.Of(app)
	before := copier.steering.Swap(&s)
	if !s.WasFresh {
		copier.freshUntil.Store(nil)
	} else if !before.WasFresh {
		copier.freshUntil.Store(new(time.Now()))
	}
	switch had, has := before.Round.ID != 0, s.Round.ID != 0; {
	case has && !had:
		c.rounds.Add(1)
	case had && !has:
		c.roundEnded.Store(int64(c.now()))
		c.rounds.Add(-1)
	}
	copier.wake()
}

// lastRound returns when any app has last had a round of a planned move.
func (c *Copies) lastRound() time.Duration {
	if c.rounds.Load() > 0 {
		return c.now()
	}
	return time.Duration(c.roundEnded.Load())
}

// Steering returns what Steer has got last.
func (c *Copies) Steering(app policy.App) appdata.Steering {
	c.mu.Lock()
	defer c.mu.Unlock()
	if copier := c.apps[app]; copier != nil { // Of would keep each name that a peer asks for
		return *copier.steering.Load()
	}
	return appdata.Steering{}
}

// watch looks at the directories of one app.
func (c *Copier) watch(ctx context.Context, data Data) {
	stamps := c.node.Stamps
	defer stamps.forgetLack(c.app)
	defer stamps.forgetLook(c.app)
	go c.removeOldShadows(ctx, data)
	var told appdata.Report
	var seen policy.Revision
	var seenCopy appdata.CopyReport
	var next time.Time
	var era int
	c.first.forget()
	tell := func(report appdata.Report) {
		if report != told && ctx.Err() == nil {
			told = report
			c.first.unlessOutdated(era, func() { c.node.Checked(c.app, report) })
		}
	}
	for pause := time.Duration(0); ctx.Err() == nil; async.ReceiveWithin(ctx, c.changed, min(pause, async.UntilBeat(lookEvery))) {
		pause = appdata.Never
		if now := c.first.currentEra(); now != era {
			era = now
			told, next = appdata.Report{}, time.Time{}
		}
		steering := c.steering.Load()
		if !steering.Owns {
			stamps.forgetLack(c.app)
		}
		if !steering.Looks {
			told, next = appdata.Report{}, time.Time{} // a node that returns to the list reports anew
			continue
		}
		stamps.UndoFailedStart(ctx, steering.Failed)
		copied := c.Report()
		stored, err := stamps.Watched(c.app)
		if err != nil {
			tell(appdata.Report{State: appdata.Unfit, Problem: "can't read the record of the data: " + err.Error()})
			next = time.Time{}
			continue
		} else if stored.Rev == seen && copied == seenCopy && time.Now().Before(next) {
			pause = c.copyIfDue(stored.Record, told)
			continue
		}
		var report appdata.Report
		looked := async.Go(func() {
			if data.IsJob && steering.Owns {
				stamps.KeepIdle(ctx, c.app, data.Dirs)
			}
			report = c.Look(ctx, copied, func() appdata.Report { return stamps.lookAsStandby(ctx, c.app, stored.Record, data.Dirs) })
			if report.Start > 0 || stored.Accepted != "" || steering.Owns {
				c.first.forget()
			} else {
				report.First = c.first.get(era, func() appdata.Content { return stamps.FirstContent(ctx, c.app, data) })
			}
		})
		if !async.ReceiveWithin(ctx, looked, dataAnswerMax) {
			tell(appdata.Report{State: appdata.Unfit, Problem: "the node can't look at the app's data. Look for a mount that hangs"})
			async.Receive(ctx, looked)
			next = time.Time{}
			continue
		}
		tell(report)
		seenCopy = copied
		pause = c.copyIfDue(stored.Record, told)
		seen, next = stored.Rev, time.Now().Add(lookEvery/2)
		if report.State == appdata.Fit && report.IsCopy && report.Lag == 0 && report.Copied == 0 {
			next = next.Add(min(dataEvery, interval(data.Dirs)) - lookEvery)
		}
	}
}
