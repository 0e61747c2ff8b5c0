package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/status"
)

func newTrigger() *cobra.Command {
	var f requestFlags
	var wait bool
	f.request.Trigger = true
	trigger := func(c *client, ctx context.Context, doc *status.Document, a *status.App, r service.Request) error {
		a, started, err := c.trigger(ctx, doc, a, r)
		switch {
		case err != nil:
			return err
		case wait:
			return (&runFollower{logReader: logReader{client: c, app: a}, run: started}).follow(ctx)
		}
		return printf(c.command, "%s triggered on %s. To see the result, run: regent why %[1]s\n", a.Name, a.Node)
	}
	cmd := f.appCommand(service.VerbRestart, "", trigger, &cobra.Command{
		Use:   "trigger APP",
		Short: "Run a scheduled job now",
		Long: `Starts one run of an app with a schedule, on the node that owns the app. The command ends when the
run has begun. To see the result, run: regent why APP

With --wait, the command prints the run's output, and exits with 0 if the run succeeds. Otherwise it
exits with the run's exit status, or with 1 if the run has none. Ctrl-C leaves the run alone.

The due times stay as they are. While a run is under way, the command is refused.`,
		Example: `  regent trigger backup
  regent trigger backup --wait`,
	})
	cmd.Flags().BoolVar(&wait, "wait", false, "print the run's output, and exit with its result")
	f.target.bind(cmd)
	return cmd
}

// jobArrivesMax is how long a trigger waits for a job whose app has just started or moved.
const jobArrivesMax = 5 * time.Second

func (c *client) trigger(ctx context.Context, doc *status.Document, a *status.App, r service.Request) (_ *status.App, started job.Run, err error) {
	arrives := func() bool {
		return a.Job != nil && a.State != status.AppRunning && a.ShouldRun() && a.Follows != "" && a.Error == ""
	}
	for began := time.Now(); arrives() && time.Since(began) < jobArrivesMax && bus.Sleep(ctx, retryPause); {
		if doc, a, err = c.appStatus(ctx, r.App); err != nil {
			return nil, started, err
		}
	}
	switch {
	case a.Job == nil:
		return a, started, failure("trigger", "%s has no schedule, so it is not a job", a.Name).withHint("to stop it and start it again, run: regent restart " + string(a.Name))
	case !doc.Quorum.OK:
		return a, started, &ExitError{Code: exitNoCluster, What: "trigger", Err: errors.New(doc.Quorum.Problem())}
	case a.State != status.AppRunning:
		return a, started, notRunningError(doc, a, "trigger")
	}
	defer waitsFor(ctx, step{node: a.Node, app: a.Name})()
	if err := c.svc.Do(ctx, a.Node, r, &started); err != nil {
		return a, started, requestError(a.Node, "trigger", err)
	}
	return a, started, nil
}

// runFollower prints the output of one run.
type runFollower struct {
	logReader
	run          job.Run
	begun, ended bool // the log has had these marks
}

// lastLinesMax is how long the output may be later than the result.
const lastLinesMax = 3 * time.Second

func (f *runFollower) follow(ctx context.Context) error {
	defer waitsForUser(ctx)() // a long run is no slow command, and notices would mix with its output
	f.query.Since = f.run.Began.UTC()
	log := &nodeLog{name: f.run.Node}
	var result job.Result
	var known time.Time
	for {
		f.print(ctx, log)
		if result.Outcome == "" {
			var err error
			if result, err = f.result(ctx); err != nil {
				return err
			}
			known = time.Now()
		}
		switch {
		case result.Outcome != "" && (f.ended || time.Since(known) > lastLinesMax):
			return f.exit(result)
		case !bus.Sleep(ctx, retryPause):
			return failure("trigger", "%v. The run goes on", context.Cause(ctx)).withHint("to see its result, run: regent why " + string(f.app.Name))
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

// result returns an empty result while the run has none, or the cluster does not tell.
func (f *runFollower) result(ctx context.Context) (job.Result, error) {
	doc, a, err := f.appStatus(ctx, f.app.Name)
	switch {
	case doc == nil || doc.Node == "" && err != nil || !doc.Quorum.OK:
		return job.Result{}, nil // the run may outlive the trouble
	case err != nil: // the nodes don't know the job, so no result will come
		return job.Result{}, f.exit(job.Result{Run: f.run, Outcome: job.Interrupted, Reason: "the job was removed"})
	}
	lost := failure("trigger", "the result of the run is unknown").withHint("run: regent why " + string(a.Name))
	if a.Job == nil {
		return job.Result{}, lost
	}
	if i := slices.IndexFunc(a.Job.Results, func(r job.Result) bool { return r.Run == f.run }); i >= 0 {
		return a.Job.Results[i], nil
	}
	replaced := a.Job.Run != f.run && slices.ContainsFunc(a.Job.Results, func(r job.Result) bool { return r.Began > f.run.Began && f.ended })
	switch {
	case replaced:
		return job.Result{}, lost
	case a.Node == "" && a.State != status.AppFailingOver: // only a next owner would store that
		return job.Result{Run: f.run, Outcome: job.Interrupted, Reason: fmt.Sprintf("%s has lost the job", f.run.Node)}, nil
	}
	return job.Result{}, nil
}

func (f *runFollower) exit(r job.Result) error {
	if r.Outcome == job.Succeeded {
		fmt.Fprintf(f.command.ErrOrStderr(), "the run of %s has succeeded on %s\n", f.app.Name, r.Node)
		return nil
	}
	e := failure("trigger", "%s: %s", f.app.Name, status.OneLine(r.String()))
	if r.Status > 0 && r.Status < 256 {
		e.Code = r.Status
	}
	return e
}
