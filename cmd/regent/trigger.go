package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/status"
)

func newTrigger() *cobra.Command {
	var f orderFlags
	var wait bool
	cmd := &cobra.Command{
		Use:   "trigger APP",
		Short: "Run a scheduled job now",
		Long: `Starts one run of an app with a schedule, on the node that owns the app. The command ends when the
run has begun. To see the result, run: regent why APP

With --wait, the command prints the run's output, and exits with 0 if the run succeeds. Otherwise it
exits with the run's exit status, or with 1 if the run has none. Ctrl-C leaves the run alone.

The due times stay as they are. While a run is under way, the command is refused.`,
		Example: `  regent trigger backup
  regent trigger backup --wait`,
		RunE: func(*cobra.Command, []string) error {
			if wait {
				return f.prepare(followRun)
			}
			return f.prepare(carryOut)
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "print the run's output, and exit with its result")
	return f.gives(remote.VerbTrigger, cmd)
}

// followRun carries out a trigger, and prints the run's output in place of the result.
func followRun(ctx context.Context, c *client, o *remote.Order) error {
	outcome, err := o.Do(ctx, nil)
	if err != nil {
		return err
	}
	return (&runFollower{logReader: logReader{client: c, app: o.Before.FindApp(o.App)}, started: outcome.Run}).follow(ctx)
}

// runFollower prints the output of one run.
type runFollower struct {
	logReader
	started      job.Run
	begun, ended bool // the log has had these marks
}

// lastLinesMax is how long the output may be later than the result.
const lastLinesMax = 3 * time.Second

func (f *runFollower) follow(ctx context.Context) error {
	defer waitsForUser(ctx)() // a long run is no slow command, and notices would mix with its output
	f.query.Since = f.started.Began.UTC()
	log := &nodeLog{name: f.started.Node}
	var result job.Result
	var known time.Time
	for {
		f.print(ctx, log)
		if result.Outcome == "" {
			var err error
			if result, err = f.RunResult(ctx, f.app.Name, f.started, f.ended); err != nil {
				return err
			}
			known = time.Now()
		}
		switch {
		case result.Outcome != "" && (f.ended || time.Since(known) > lastLinesMax):
			return f.exit(result)
		case !bus.Sleep(ctx, retryPause):
			return failure("trigger", "%v. The run goes on", context.Cause(ctx)).WithHint("to see its result, run: regent why " + string(f.app.Name))
		}
	}
}

// print prints the new lines, each to the stream that the run has written it to.
func (f *runFollower) print(ctx context.Context, log *nodeLog) {
	stdout, stderr := f.command.OutOrStdout(), f.command.ErrOrStderr()
	cleanOut, cleanErr := sanitizerFor(stdout, false), sanitizerFor(stderr, false)
	for more := true; more && !f.ended; more = log.page.Next < log.page.End {
		f.fetch(ctx, log)
		if log.page.Warning != "" && log.warning == "" && ctx.Err() == nil {
			log.warning = log.page.Warning
			warnf(f.command, "%s: %s", log.name, status.PlainText(log.warning))
		}
		for _, line := range log.page.Lines {
			switch {
			case f.ended:
			case line.Stream == policy.StreamBegin:
				f.begun, f.ended = true, f.begun
			case line.Stream == policy.StreamEnd:
				f.ended = f.begun
			case line.Stream == "stdout":
				fmt.Fprintln(stdout, cleanOut(line.Text))
			case line.Stream == "stderr":
				fmt.Fprintln(stderr, cleanErr(line.Text))
			default:
				warnf(f.command, "%s", status.PlainText(line.Text))
			}
		}
	}
}

func (f *runFollower) exit(r job.Result) error {
	text, err := remote.RunOutcome(f.app.Name, r)
	if err == nil {
		fmt.Fprintln(f.command.ErrOrStderr(), text)
	}
	return err
}
