package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

func newEvents() *cobra.Command {
	var t target
	var filter kv.EventFilter
	var since days
	var follow bool
	cmd := &cobra.Command{
		Use:   "events",
		Short: "Print the history: starts, stops, failovers and commands, oldest first",
		Example: `  regent events --since 1h --app myapp
  regent events --follow --json`,
		Args: arguments(),
		PreRunE: func(*cobra.Command, []string) error {
			filter.Since = since.ago()
			return cmp.Or(checkFlag("--app", filter.App, policy.ParseApp), checkFlag("--node", filter.Node, node.Parse))
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			show := func(e audit.Event) error { return printResult(cmd, e, eventLine(e)+"\n") }
			return t.run(forFullAccess, func(ctx context.Context, c *client) error {
				if follow {
					return c.followEvents(ctx, filter, show)
				}
				events, err := c.historyByTime(ctx, filter)
				if err == nil && len(events) == 0 {
					fmt.Fprintln(cmd.ErrOrStderr(), "regent: no event matches")
				}
				for _, e := range events {
					err = cmp.Or(err, show(e))
				}
				return err
			})
		},
	}
	fs := cmd.Flags()
	fs.BoolVarP(&follow, "follow", "f", false, "also print new events, until Ctrl-C")
	fs.Var(&since, "since", "show only events of the last `DUR`, for example 2h or 7d")
	fs.StringVar((*string)(&filter.App), "app", "", "show only events of `APP`")
	fs.StringVar((*string)(&filter.Node), "node", "", "show only events of `NODE`")
	fs.Bool("json", false, "print JSON, one object per line")
	t.bind(cmd)
	return cmd
}

// followEvents shows the stored events and then the new ones, until the user stops the command.
func (c *client) followEvents(ctx context.Context, filter kv.EventFilter, show func(audit.Event) error) error {
	var history *kv.History
	err := c.retry(ctx, func(ctx context.Context) (err error) {
		history, err = kv.FindHistory(ctx, c.nc, c.storeOptions())
		return err
	})
	if err == nil {
		ctx, cancel := c.cancelOnLoginRefusal(ctx)
		defer cancel()
		err = history.Follow(ctx, filter, show)
	}
	switch {
	case errors.Is(err, bus.ErrRefused):
		return c.refusedError(err)
	case ctx.Err() != nil:
		return nil
	}
	return storeError("events", err)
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
		text += fmt.Sprintf("  (the history has lost %s of %s before this one)", counted(int(e.Lost), "event"), e.By)
	}
	return oneLine(text)
}
