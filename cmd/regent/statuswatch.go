package main

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

// Below the status, --watch shows the last watchedEvents events that are younger than watchedAge.
const (
	watchedEvents = 6
	watchedAge    = time.Hour
)

// watchStatus prints the status again and again, until Ctrl-C.
func (c *client) watchStatus(ctx context.Context, interval time.Duration) (err error) {
	ctx, end := c.cancelOnLoginRefusal(ctx, &err)
	defer end()
	out, asJSON := c.command.OutOrStdout(), wantsJSON(c.command)
	var events atomic.Pointer[[]audit.Event]
	events.Store(new([]audit.Event))
	if !asJSON {
		c.quiet = true // warnings would garble the screen
		go c.pollLastEvents(ctx, interval, &events)
	}
	for {
		var text string
		d, err := c.statusWithSingletons(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			text = statusText(d, paletteFor(out))
		case asJSON:
			return err
		default: // show the outage, and keep watching
			text = paletteFor(out).paint(explain.Alarm, oneLine(err.Error())) + "\n"
		}
		if err := printResult(c.command, d, frame(out, watchText(time.Now(), text, *events.Load()))); err != nil {
			return err
		}
		bus.Sleep(ctx, interval)
	}
}

// pollLastEvents keeps the last events up to date. It runs beside the status, so that a slow history does
// not freeze the screen.
func (c *client) pollLastEvents(ctx context.Context, interval time.Duration, last *atomic.Pointer[[]audit.Event]) {
	ctx = context.WithValue(ctx, waiterKey{}, &waiter{}) // the command does not wait for the history
	filter := kv.EventFilter{Since: time.Now().Add(-watchedAge)}
	for ok := true; ok; ok = bus.Sleep(ctx, max(interval, time.Second)) {
		events, _, err := c.History().Newest(ctx, filter, 0, 10*watchedEvents)
		if events = audit.Timeline(events); err != nil {
			events, _, _ = c.historyByTime(ctx, filter) // also works without a quorum
		}
		if events = events[max(len(events)-watchedEvents, 0):]; len(events) > 0 { // otherwise the status shows an outage
			last.Store(&events)
			filter.Since = events[0].Time.Add(-time.Minute) // the store's clock may differ from the event's
		}
	}
}

// watchText puts the clock above the status, and the last events below it.
func watchText(now time.Time, text string, events []audit.Event) string {
	text = now.Format(status.TimeFormat) + "\n" + text
	var rows [][]string
	for _, e := range events {
		rows = append(rows, []string{e.Time.In(now.Location()).Format(time.TimeOnly), string(e.Type), string(e.App), string(e.Node), e.Text()})
	}
	if len(rows) > 0 {
		text += "\nlast events:\n" + table("TIME EVENT APP NODE DETAIL", rows)
	}
	return text
}

// frame returns one screen of --watch. On a terminal it overwrites the old screen from the top left and
// clears the rest. This flickers less than clearing the screen first.
func frame(w io.Writer, text string) string {
	if !acceptsEscapes(w) {
		return text + "\n"
	}
	return "\x1b[H" + strings.ReplaceAll(text, "\n", "\x1b[K\n") + "\x1b[J"
}
