package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby/rehearsal"
	"github.com/regent/regent/policy/status"
)

// moveMax is how long the command waits for a move that it has not asked for.
const moveMax = 2 * time.Minute

type rehearseFlags struct {
	target
	app                  policy.App
	on                   node.Name
	drained, yes, dryRun bool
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
	fs.BoolVarP(&f.yes, "yes", "y", false, "don't ask")
	addJSONFlag(cmd)
	f.bind(cmd)
	return cmd
}

func (f *rehearseFlags) rehearse(ctx context.Context, c *client) error {
	doc, a, err := c.appStatus(ctx, f.app)
	if err == nil && f.on != "" {
		err = checkNodesExist(doc, []node.Name{f.on})
	}
	if err != nil {
		return err
	}
	if why := rehearsal.Refusal(doc, a, f.on); !doc.Quorum.OK {
		return &ExitError{Code: exitNoCluster, What: "rehearse", Err: errors.New(why)}
	} else if why != "" && !a.Rehearsing { // only the owner knows whether that rehearsal has just ended
		return failure("rehearse", "%s", why)
	}
	report, err := f.askOwner(ctx, c, cmp.Or(a.Node, doc.Node), rehearsal.Plan, f.on)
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
		if !f.yes {
			if err := confirm(f.command, fmt.Sprintf("Rehearse %s?", f.app)); err != nil {
				return err
			}
		}
		err = f.tryEach(ctx, c, a, &report)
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

func (f *rehearseFlags) askOwner(ctx context.Context, c *client, owner node.Name, step rehearsal.Step, on node.Name) (report rehearsal.Report, _ error) {
	r := service.Request{Verb: service.VerbTakeover, App: f.app, Rehearse: &rehearsal.Request{Step: step, On: on, Drained: f.drained}}
	err := c.svc.Do(ctx, owner, r, &report)
	if err == nil && len(report.Rows) == 0 {
		err = errors.New("the answer names no standby")
	}
	return report, requestError(owner, "rehearse", err)
}

// tryEach replaces the planned rows by their results.
func (f *rehearseFlags) tryEach(ctx context.Context, c *client, a *status.App, report *rehearsal.Report) (err error) {
	home, mayMove := report.Home, false
	for i := range report.Rows {
		row := &report.Rows[i]
		if row.Result != rehearsal.Planned {
			continue
		} else if err != nil || report.Astray != "" {
			row.Result, row.Cause = rehearsal.Skipped, "the rehearsal has ended early"
			continue
		}
		fmt.Fprintf(f.command.ErrOrStderr(), "rehearsing %s on %s\n", f.app, row.Node)
		quiet := waitsFor(ctx, step{expected: true}) // Ctrl-C leaves nothing half done
		if mayMove {
			home = f.awaitRest(ctx, c, home)
		}
		var one rehearsal.Report
		one, err = f.askOwner(ctx, c, home, rehearsal.Run, row.Node)
		quiet()
		if refusal, ok := errors.AsType[*service.Error](err); ok && refusal.Code == service.CodeRefused {
			row.Result, row.Cause, err = rehearsal.Skipped, refusal.Description, nil
		} else if err == nil {
			*row, report.Astray = one.Rows[0], one.Astray
			mayMove = mayMove || row.Result == rehearsal.Passed && rehearsal.Aftermath(a, row.Node) != nil
		} else {
			row.Result, report.Astray = rehearsal.Interrupted, f.awaitReturn(ctx, c, home)
			if ctx.Err() != nil {
				err = failure("rehearse", "%s", cmp.Or(report.Astray, fmt.Sprintf("the rehearsal was interrupted, and %s runs on %s", f.app, home)))
			}
		}
	}
	return err
}

// awaitRest returns the app's owner once a better node has had the time to take the app, and the app may be rehearsed again.
func (f *rehearseFlags) awaitRest(ctx context.Context, c *client, owner node.Name) node.Name {
	const restFor = 3 * time.Second
	ctx, cancel := c.withMoveTimeout(ctx)
	defer cancel()
	for since := time.Now(); time.Since(since) < restFor && bus.Sleep(ctx, retryPause); {
		doc := c.statusOf(ctx, owner)
		if a := doc.FindApp(f.app); a == nil {
			break
		} else if a.Node != owner || rehearsal.Refusal(doc, a, "") != "" {
			owner, since = cmp.Or(a.Node, owner), time.Now()
		}
	}
	return owner
}

// awaitReturn follows the owner, which takes the app back by itself. It returns why the app is not back, or "".
func (f *rehearseFlags) awaitReturn(ctx context.Context, c *client, home node.Name) (astray string) {
	ctx, cancel := c.withMoveTimeout(context.WithoutCancel(ctx))
	defer cancel()
	fmt.Fprintf(f.command.ErrOrStderr(), "waiting until %s is back on %s\n", f.app, home)
	for silent := 0; silent < 3 && bus.Sleep(ctx, retryPause); {
		switch a := c.statusOf(ctx, home).FindApp(f.app); {
		case a == nil:
			silent++
		case a.Rehearsing:
			silent = 0
		case a.Node == home && a.State == status.AppRunning:
			return ""
		default:
			return fmt.Sprintf("%s is not back on %s. See: regent why %[1]s", f.app, home)
		}
	}
	return fmt.Sprintf("%s has not told that %s is back. See: regent why %[2]s", home, f.app)
}

func rehearsalPlan(r rehearsal.Report, a *status.App) string {
	var text strings.Builder
	apps := status.Join(rehearsal.Group(a), ", ")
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
