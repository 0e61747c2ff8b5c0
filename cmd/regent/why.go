package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

func newWhy() *cobra.Command {
	var f whyFlags
	cmd := &cobra.Command{
		Use:   "why APP",
		Short: "Explain why an app runs where it runs, or does not run",
		Long: `Explains where an app runs and why, and for every other node of its list why the app does not run
there. It also shows each step of the last move, with the time that it took.`,
		Example: `  regent why myapp
  regent why myapp --json`,
		Args: arguments(false, "APP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			app, err := parseAppArg(cmd, args[0])
			if err != nil {
				return err
			}
			return f.run(cmd, app)
		},
	}
	f.target.bind(cmd)
	cmd.Flags().BoolVar(&f.json, "json", false, "print JSON")
	return cmd
}

type whyFlags struct {
	target
	json bool
}

func (f *whyFlags) run(cmd *cobra.Command, name policy.App) error {
	ctx := cmd.Context()
	c, err := f.open(ctx, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	defer c.close()
	d, a, err := c.appStatus(ctx, name)
	if err != nil {
		return err
	}
	w := d.Explain(a)
	w.History = c.lastMove(ctx, a)
	if f.json {
		return printJSON(cmd.OutOrStdout(), w)
	}
	return failed("why", printWhy(cmd.OutOrStdout(), &w))
}

// historyMax is how long "regent why" waits for the history. Without a quorum there is no history,
// but the rest of the answer is still useful.
const historyMax = 3 * time.Second

// lastMove returns the events of the app's last move. It returns fewer or none if the history can't
// be read.
func (c *client) lastMove(ctx context.Context, a *status.App) []status.WhyMoment {
	ctx, cancel := context.WithTimeout(ctx, historyMax)
	defer cancel()
	events, _ := c.historyByTime(ctx, kv.EventFilter{})
	out := []status.WhyMoment{}
	var before time.Time
	for _, e := range moveOf(events, a.Name) {
		m := status.WhyMoment{Time: status.Time{Time: e.Time}, Text: momentText(e)}
		if !before.IsZero() {
			m.After = e.Time.Sub(before)
		}
		before = e.Time
		out = append(out, m)
	}
	return out
}

// moveMax is how long before a claim its reasons can lie.
const moveMax = 2 * time.Minute

// moveOf returns the events of the last claim of an app: what happened to the owner before, the
// claim, and what the app did after it. events must be sorted.
func moveOf(events []audit.Event, app policy.App) []audit.Event {
	i := lastClaim(events, app)
	if i < 0 {
		return nil
	}
	claim := events[i]
	var out []audit.Event
	for _, e := range events[:i] {
		if claim.Time.Sub(e.Time) <= moveMax && leadsTo(e, claim) {
			out = append(out, e)
		}
	}
	if begun := slices.IndexFunc(out, func(e audit.Event) bool { return e.Epoch == claim.Epoch-1 && e.Type == audit.AppStarted }); begun >= 0 {
		out = out[begun+1:] // drop everything up to the start of the previous instance
	}
	out = append(out, claim)
	for _, e := range events[i+1:] {
		if e.App == app && e.Epoch == claim.Epoch {
			out = append(out, e)
		}
	}
	return out
}

// lastClaim returns the index of the last claim that moved the app, or -1. A reassert doesn't move
// it: the owner stays the same.
func lastClaim(events []audit.Event, app policy.App) int {
	for i := len(events) - 1; i >= 0; i-- {
		if e := events[i]; e.App == app && e.Type == audit.Claimed && e.Op != string(machine.OpReassert) {
			return i
		}
	}
	return -1
}

// leadsTo reports whether e is about the owner that the claim replaced, or about the previous
// instance.
func leadsTo(e, claim audit.Event) bool {
	if e.App == claim.App {
		return e.Epoch == claim.Epoch-1
	}
	if e.App != "" || claim.From == "" || e.Node != claim.From {
		return false
	}
	return slices.Contains([]audit.EventType{audit.NodeSuspect, audit.NodeDown, audit.NodeLeft, audit.Fenced, audit.Certified}, e.Type)
}

// momentText returns an event as a sentence.
func momentText(e audit.Event) string {
	text := strings.ReplaceAll(string(e.Type), "_", " ")
	if e.Node != "" {
		text += " " + string(e.Node)
	}
	if e.Type == audit.Claimed && e.From != "" {
		text += ", from " + string(e.From)
	}
	if e.Epoch > 0 {
		text += fmt.Sprintf(", epoch %d", e.Epoch)
	}
	if e.Detail != "" {
		text += " (" + e.Detail + ")"
	}
	return oneLine(text)
}

func printWhy(w io.Writer, y *status.Why) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n  %s\n", y.Now, y.Rule)
	width := 0
	for _, c := range y.Candidates {
		width = max(width, len(c.Node))
	}
	if len(y.Candidates) > 0 {
		b.WriteString("\nits list, best first:\n")
	}
	for _, c := range y.Candidates {
		mark := " "
		if c.Standing == status.StandingRuns {
			mark = "*"
		}
		fmt.Fprintf(&b, "%s %-*s  %s\n", mark, width, c.Node, oneLine(c.Text))
	}
	if len(y.History) > 0 {
		b.WriteString("\nthe last move:\n")
	}
	for i, m := range y.History {
		after := ""
		if i > 0 {
			after = "+" + m.After.Round(time.Millisecond).String()
		}
		fmt.Fprintf(&b, "  %s %9s  %s\n", m.Time.UTC().Format("15:04:05.000"), after, m.Text)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
