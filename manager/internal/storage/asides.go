package storage

// How does a node keep its set-aside directories private, and tell of them?

import (
	"context"
	"slices"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// ErrNoAside is wrapped by RemoveAside if the node has no such directory.
var ErrNoAside = dircopy.ErrNoAside

// commitPoll is how often the node looks whether a commit has finished its set-aside directory.
const commitPoll = 200 * time.Millisecond

// tendAsides runs until ctx ends. It sleeps while the node has set nothing aside.
func (c *Copies) tendAsides(ctx context.Context) {
	told := ""
	for pause := time.Duration(0); ctx.Err() == nil; async.ReceiveWithin(ctx, c.setAside, pause) {
		var isFilling bool
		var failure error
		list, err := c.withAsides(ctx, false, func() { isFilling, failure = c.asides.Hide() })
		if err != nil {
			return
		}
		if failure != nil && failure.Error() != told {
			told = failure.Error()
			c.Log.Warn("the node can't hide files that it has set aside", "cause", failure)
		}
		switch {
		case isFilling:
			pause = commitPoll
		case len(list) > 0:
			pause = async.UntilBeat(dataEvery)
		default:
			pause = appdata.Never
		}
	}
}

// withAsides calls work() after all earlier work, and then lists the directories anew. It returns when ctx ends, also if a disk hangs.
func (c *Copies) withAsides(ctx context.Context, measureAnew bool, work func()) ([]appdata.Aside, error) {
	if !async.Send(ctx, c.asidesTurn, struct{}{}) {
		return nil, context.Cause(ctx)
	}
	var list []appdata.Aside
	done := async.Go(func() {
		defer func() { <-c.asidesTurn }()
		work()
		list = c.asides.List(ctx, measureAnew)
		if ctx.Err() == nil {
			c.lastAsides.Store(&list)
		}
	})
	if !async.Receive(ctx, done) {
		return nil, context.Cause(ctx)
	}
	return list, nil
}

// Asides lists the set-aside directories of all apps, also of those that the node no longer has.
func (c *Copies) Asides(ctx context.Context) ([]appdata.Aside, error) {
	// A directory that has just been finished must not move after the user has read its path. The watch logs a failure.
	return c.withAsides(ctx, true, func() { _, _ = c.asides.Hide() })
}

// RemoveAside deletes one set-aside directory. Only a user may ask for that.
func (c *Copies) RemoveAside(ctx context.Context, id string) error {
	var failure error
	if _, err := c.withAsides(ctx, false, func() { failure = c.asides.Remove(ctx, id) }); err != nil {
		return err
	}
	return failure
}

// asidesOf does no I/O.
func (c *Copies) asidesOf(app policy.App) []appdata.Aside {
	list := c.lastAsides.Load()
	if list == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(*list), func(a appdata.Aside) bool { return a.App != app })
}
