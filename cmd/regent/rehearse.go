package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby/rehearsal"
	"github.com/regent/regent/policy/status"
)

type rehearseFlags struct {
	target
	app             policy.App
	on              node.Name
	drained, dryRun bool
}

func newRehearse() *cobra.Command {
	var f rehearseFlags
	cmd := &cobra.Command{
		Use:         "rehearse APP [--on NODE]",
		Annotations: changes(access.Operator),
		PreRunE:     readApp(&f.app),
		Short:       "Prove that the standbys of an app can run it",
		Long: `Moves a running app to each standby in turn, and back. The app is down during each move, so the
command shows its plan and asks.

A standby passes if the app becomes ready and healthy there, and stays so for five seconds. Its
command announce must succeed. Another node must also connect to its floating address, on the ports
of its checks, if that has ever worked.
A standby that is known to be unfit is skipped. So is one that has only a copy of the app's data,
unless the app has the key copy_every.

GAP and GAP_BACK are the times from each stop until the app was healthy again. Clients may be served sooner.

The app ends where it began, also after a failure or Ctrl-C. A standby that has failed fails
"regent status --check" until it passes, or until "regent reset".

The exit code is 0 if all standbys have passed, and 1 if one has failed or was skipped.`,
		Example: `  regent rehearse web --dry-run
  regent rehearse web --on regent@b --yes`,
		RunE: func(*cobra.Command, []string) error {
			if err := checkFlag("--on", f.on, node.Parse); err != nil {
				return err
			} else if f.drained && f.on == "" {
				return usage("--drained", "name the drained node with --on NODE")
			}
			return f.run(forRequests, f.rehearse)
		},
	}
	fs := cmd.Flags()
	fs.StringVar((*string)(&f.on), "on", "", "rehearse only on `NODE` (default: on all standbys)")
	fs.BoolVar(&f.drained, "drained", false, "rehearse on that node although it is drained; it stays drained")
	fs.BoolVar(&f.dryRun, "dry-run", false, "only show the plan")
	fs.BoolP("yes", "y", false, "don't ask")
	addJSONFlag(cmd)
	f.bind(cmd)
	return cmd
}

func (f *rehearseFlags) rehearse(ctx context.Context, c *client) error {
	say := func(format string, n node.Name) { fmt.Fprintf(f.command.ErrOrStderr(), format, f.app, n) }
	r := remote.Rehearsal{
		Command: c.Command, App: f.app, Drained: f.drained,
		Tries:   func(n node.Name) { say("rehearsing %s on %s\n", n) },
		Returns: func(home node.Name) { say("waiting until %s is back on %s\n", home) },
	}
	a, report, err := r.Plan(ctx, f.on)
	if err != nil {
		return err
	}
	progress := f.command.OutOrStdout()
	if wantsJSON(f.command) {
		progress = f.command.ErrOrStderr()
	}
	if len(report.With(rehearsal.Planned)) > 0 {
		fmt.Fprint(progress, rehearsalPlan(report, a))
		if f.dryRun {
			return printResult(f.command, report, "this was a dry run: nothing has changed\n")
		}
		if err := confirm(f.command, fmt.Sprintf("Rehearse %s?", f.app)); err != nil {
			return err
		}
		err = r.TryEach(ctx, a, &report)
		_, _ = io.WriteString(progress, "\n")
	}
	if failed := printResult(f.command, report, rehearsalTable(report, paletteFor(f.command.OutOrStdout()))); err != nil || failed != nil {
		return cmp.Or(err, failed)
	}
	if why := report.Shortfall(); why != "" {
		return failure("rehearse", "%s", why)
	}
	return nil
}

func rehearsalPlan(r rehearsal.Report, a *status.App) string {
	var text strings.Builder
	apps := status.Join(a.Group(), ", ")
	fmt.Fprintf(&text, "The plan for %s on %s:\n", apps, r.Home)
	for _, row := range r.Rows {
		step := strings.TrimSuffix("move there, check, and move back; "+row.Text(), "; ")
		if row.Result != rehearsal.Planned {
			step = "skip: " + row.Text()
		}
		fmt.Fprintf(&text, "  %s  %s\n", row.Node, oneLine(step))
	}
	fmt.Fprintf(&text, "That takes %d moves. During each one, the app is down and its clients are disconnected.\n", 2*len(r.With(rehearsal.Planned)))
	return text.String()
}

func rehearsalTable(r rehearsal.Report, colours palette) string {
	gap := func(ms int64) string {
		if ms == 0 {
			return ""
		}
		return fmt.Sprintf("%.2fs", float64(ms)/1000)
	}
	var rows [][]string
	var tones []explain.Tone
	for _, row := range r.Rows {
		tone := map[rehearsal.Result]explain.Tone{rehearsal.Failed: explain.Alarm, rehearsal.Skipped: explain.Warning, rehearsal.Interrupted: explain.Warning}[row.Result]
		rows, tones = append(rows, []string{string(row.Node), string(row.Result), gap(row.GapMS), gap(row.ReturnMS), row.Text()}), append(tones, tone)
	}
	return colours.table("NODE RESULT GAP GAP_BACK CAUSE", rows, tones)
}
