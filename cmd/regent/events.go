package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func newEvents() *cobra.Command {
	var t target
	var filter kv.EventFilter
	var since days
	var follow bool
	var last lastEvents
	cmd := &cobra.Command{
		Use:         "events",
		Annotations: reads(access.Viewer),
		Short:       "Print the history: starts, stops, failovers and commands, oldest first",
		Long: `Prints the history of the cluster, oldest first. Each death of a node is one node_down event, which
says how the death was proved.

--last reads only the end of the history, so it is quick even if the history is long. It counts the
events that the other flags select.

Without a quorum, the events come from the files of the nodes that are up. A warning says what may
be missing.`,
		Example: `  regent events --since 1h --app myapp
  regent events --last 20 --follow
  regent events --follow --json`,
		PreRunE: func(*cobra.Command, []string) error {
			filter.Since = since.ago()
			return cmp.Or(checkFlag("--app", filter.App, policy.ParseApp), checkFlag("--node", filter.Node, node.Parse))
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			return t.run(forFullAccess, func(ctx context.Context, c *client) error {
				if follow {
					return c.followEvents(ctx, filter, last, func(e audit.Event) error { return printResult(cmd, e, eventLine(e)+"\n") })
				}
				events, missing, err := c.history(ctx, filter, last)
				if err != nil {
					return err
				}
				defer waitsForUser(ctx)() // the cluster has done its part
				if events = last.of(events); len(events) == 0 {
					fmt.Fprintln(cmd.ErrOrStderr(), "regent: no event matches")
				}
				err = printEvents(cmd.OutOrStdout(), events, wantsJSON(cmd))
				c.warnMissing(missing) // last, so that it does not scroll away
				return err
			})
		},
	}
	fs := cmd.Flags()
	fs.BoolVarP(&follow, "follow", "f", false, "also print new events, until Ctrl-C")
	fs.Var(&last, "last", "show only the newest `N` events")
	fs.Var(&since, "since", "show only events of the last `DUR`, for example 2h or 7d")
	fs.StringVar((*string)(&filter.App), "app", "", "show only events of `APP`")
	fs.StringVar((*string)(&filter.Node), "node", "", "show only events of `NODE`")
	fs.Bool("json", false, "print JSON, one object per line")
	t.bind(cmd)
	return cmd
}

// followEvents shows the past events and then the new ones, until the user stops the command. While there
// is no quorum, it asks the nodes for their own files.
func (c *client) followEvents(ctx context.Context, filter kv.EventFilter, last lastEvents, show func(audit.Event) error) (err error) {
	ctx, end := c.cancelOnLoginRefusal(ctx, &err)
	defer end()
	f := &follower{client: c, filter: filter, past: last, show: show, seen: audit.Seen{}}
	for {
		err := c.unlessNoQuorum(ctx, f.followStore)
		if lost, ok := errors.AsType[noQuorumError](err); ok {
			if err = f.followNodes(ctx, lost.doc); err == nil && ctx.Err() == nil {
				continue
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		return storeError("events", err)
	}
}

// follower shows each event once, whether it comes from the store or from a node.
type follower struct {
	*client
	filter kv.EventFilter
	past   lastEvents // limits only the first events that the follower shows
	show   func(audit.Event) error
	seen   audit.Seen
	last   policy.Revision // the store has sent the events up to here
}

func (f *follower) showNew(e audit.Event) error {
	if !f.seen.First(e) {
		return nil
	}
	return f.show(e)
}

// showPast shows events as "regent events" does. Events that the timeline leaves out stay hidden.
func (f *follower) showPast(events []audit.Event) error {
	shown := f.past.of(events)
	if f.past != allEvents && len(shown) > 0 { // when the quorum goes or comes, the new source must not add the older events
		f.past, f.filter.Since = allEvents, slices.MinFunc([]time.Time{shown[0].Time, time.Now()}, time.Time.Compare)
	}
	for _, e := range shown {
		if err := f.showNew(e); err != nil {
			return err
		}
	}
	for _, e := range events {
		f.seen.First(e)
	}
	return nil
}

// followStore shows the events of the store until ctx ends.
func (f *follower) followStore(ctx context.Context) error {
	var history *kv.History
	var past []audit.Event
	err := f.retry(ctx, func(limited context.Context) (err error) {
		if history, err = kv.FindHistory(limited, f.nc, f.storeOptions()); err == nil && f.last == 0 {
			past, err = f.storedHistory(ctx, f.filter, f.past)
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := f.showPast(past); err != nil {
		return err
	}
	if f.past = allEvents; len(past) > 0 {
		f.last = policy.Revision(past[len(past)-1].Seq)
	}
	return history.Follow(ctx, &f.last, f.filter, f.showNew)
}

// followNodes shows the events in the nodes' own files until the quorum is back or ctx ends.
func (f *follower) followNodes(ctx context.Context, doc *status.Document) error {
	events, missing := f.HistoryFromNodes(ctx, doc, f.filter, audit.FromCopy, audit.FromJournal)
	err := f.showPast(events)
	f.warnMissing(missing)
	for err == nil && bus.Sleep(ctx, time.Second) {
		if doc, _ = f.QuickStatus(ctx); doc == nil {
			continue
		}
		if doc.Quorum.OK {
			fmt.Fprintln(f.command.ErrOrStderr(), "regent: the quorum is back. The events that were missing follow")
			break
		}
		events, _ = f.HistoryFromNodes(ctx, doc, f.filter, audit.FromJournal)
		err = f.showPast(events)
	}
	return err
}

// eventLine returns an event as one line with fixed columns.
func eventLine(e audit.Event) string {
	text := fmt.Sprintf("%s  %-16s  %-16s  %-16s", e.Time.UTC().Format("2006-01-02T15:04:05.000Z"), e.Type, orDash(e.App), orDash(e.Node))
	if e.Epoch > 0 {
		text += fmt.Sprintf("  epoch %d", e.Epoch)
	}
	if e.From != "" {
		text += fmt.Sprintf("  from %s", e.From)
	}
	if detail := e.Text(); detail != "" {
		text += "  " + detail
	}
	if e.Lost > 0 {
		text += fmt.Sprintf("  (the history has lost %s of %s before this one)", status.Counted(int(e.Lost), "event"), e.By)
	}
	return oneLine(text)
}

// pipeAtomic is the longest write that Linux puts into a pipe in one piece. Standard error may be the same pipe.
const pipeAtomic = 4096

// printEvents prints one line for each event. It writes many lines at once, but never a part of one.
// An event that has no JSON is left out, and the first such error is the result.
func printEvents(out io.Writer, events []audit.Event, asJSON bool) (failure error) {
	var lines bytes.Buffer
	for _, e := range events {
		earlier := lines.Len()
		if asJSON {
			err := printJSON(&lines, e)
			failure = cmp.Or(failure, err)
		} else {
			lines.WriteString(eventLine(e) + "\n")
		}
		if lines.Len() > pipeAtomic && earlier > 0 {
			if _, err := out.Write(lines.Next(earlier)); err != nil {
				return err
			}
		}
	}
	_, err := lines.WriteTo(out)
	return cmp.Or(failure, err)
}
