package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

func newEvents() *cobra.Command {
	var f eventFlags
	cmd := &cobra.Command{
		Use:   "events",
		Short: "Print the history: starts, stops, failovers and commands, oldest first",
		Example: `  regent events --since 1h --app myapp
  regent events --follow --json`,
		Args: arguments(false),
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.target.bind(cmd)
	fs := cmd.Flags()
	fs.BoolVarP(&f.follow, "follow", "f", false, "run until Ctrl-C")
	fs.Var(&f.since, "since", "only events of the last `DUR`")
	fs.StringVar(&f.app, "app", "", "only events of `APP`")
	fs.StringVar(&f.node, "node", "", "only events of `NODE`")
	fs.BoolVar(&f.json, "json", false, "print JSON, one object a line")
	return cmd
}

type eventFlags struct {
	target
	follow, json bool
	since        days
	app, node    string
}

func (f *eventFlags) filter(now time.Time) (kv.EventFilter, error) {
	var filter kv.EventFilter
	var err error
	if f.since > 0 {
		filter.Since = now.Add(-time.Duration(f.since))
	}
	if f.app != "" {
		if filter.App, err = policy.ParseApp(f.app); err != nil {
			return filter, usage("--app", "%w", err)
		}
	}
	if f.node != "" {
		if filter.Node, err = node.Parse(f.node); err != nil {
			return filter, usage("--node", "%w", err)
		}
	}
	return filter, nil
}

func (f *eventFlags) run(cmd *cobra.Command) error {
	filter, err := f.filter(time.Now())
	if err != nil {
		return err
	}
	ctx := cmd.Context()
	l, err := f.dial(ctx, cred.Cluster, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	defer l.close()
	each := func(e audit.Event) error { return f.print(cmd.OutOrStdout(), e) }
	if f.follow {
		err = l.follow(ctx, filter, each)
	} else {
		err = l.printHistory(ctx, filter, each, cmd.ErrOrStderr())
	}
	switch {
	case errors.Is(err, bus.ErrRefused):
		return f.refusedError(err)
	case f.follow && ctx.Err() != nil:
		return nil // the user stopped it
	}
	return storeError("events", err)
}

func (l *link) printHistory(ctx context.Context, f kv.EventFilter, each func(audit.Event) error, warn io.Writer) error {
	events, err := l.historyByTime(ctx, f)
	if err != nil {
		return err
	}
	for _, e := range events {
		if err := each(e); err != nil {
			return err
		}
	}
	if len(events) == 0 {
		fmt.Fprintln(warn, "regent: no event matches")
	}
	return nil
}

func (f *eventFlags) print(w io.Writer, e audit.Event) error {
	if f.json {
		return printJSON(w, e)
	}
	_, err := fmt.Fprintln(w, eventLine(e))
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
		text += fmt.Sprintf("  (%d events of %s before this one are lost)", e.Lost, e.By)
	}
	return oneLine(text)
}

func orDash[T ~string](s T) T {
	if s == "" {
		return "-"
	}
	return s
}

// days is a duration flag. It accepts Go durations such as 12h, and days such as 90d.
type days time.Duration

const day = 24 * time.Hour

func (d *days) Set(s string) error {
	value, err := time.ParseDuration(s)
	if number, ok := strings.CutSuffix(s, "d"); ok {
		var n int
		n, err = strconv.Atoi(number)
		value = time.Duration(min(n, 36500)) * day
	}
	if err != nil || value < 0 {
		return fmt.Errorf("%q is no duration; say for example 12h or 90d", s)
	}
	*d = days(value)
	return nil
}

func (d *days) String() string {
	switch value := time.Duration(*d); {
	case value == 0:
		return "" // the help then shows no default
	case value%day == 0:
		return fmt.Sprintf("%dd", value/day)
	default:
		return value.String()
	}
}

func (*days) Type() string { return "duration" }
