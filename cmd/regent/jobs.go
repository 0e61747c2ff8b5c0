package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/status"
)

func newTrigger() *cobra.Command {
	var f requestFlags
	f.request.Trigger = true
	cmd := f.appCommand(service.VerbRestart, "", (*client).trigger, &cobra.Command{
		Use:   "trigger APP",
		Short: "Run a scheduled job now",
		Long: `Starts one run of an app with a schedule, on the node that owns the app. The command ends when the
run has begun. To see the result, run: regent why APP

The due times stay as they are. While a run is under way, the command is refused.`,
		Example: `  regent trigger backup`,
	})
	f.target.bind(cmd)
	return cmd
}

func (c *client) trigger(ctx context.Context, doc *status.Document, a *status.App, r service.Request) error {
	switch {
	case a.Job == nil:
		return failure("trigger", "%s has no schedule, so it is not a job", a.Name).withHint("to stop it and start it again, run: regent restart " + string(a.Name))
	case !doc.Quorum.OK:
		return &ExitError{Code: exitNoCluster, What: "trigger", Err: errors.New(doc.Quorum.Problem())}
	case a.State != status.AppRunning:
		return notRunningError(doc, a, "trigger")
	}
	defer waitsFor(ctx, step{node: a.Node, app: a.Name})()
	if err := c.svc.Do(ctx, a.Node, r, nil); err != nil {
		return requestError(a.Node, "trigger", err)
	}
	return printf(c.command, "%s triggered on %s. To see the result, run: regent why %[1]s\n", a.Name, a.Node)
}

// jobTable returns the part of the status about the apps with a schedule, or "".
func jobTable(d *status.Document, colours palette) string {
	const resultsShown = 3
	var rows [][]string
	var tones []status.Tone
	var problems strings.Builder
	for _, a := range d.Apps {
		if a.Job == nil {
			continue
		}
		var next string
		if a.Job.Next != 0 {
			next = d.TimeText(a.Job.Next)
		}
		var last, outcomes []string
		if a.InRun() {
			last, outcomes = []string{d.TimeText(a.Job.Run.Due)}, []string{"running for " + ago(time.Now(), a.Job.Run.Began.UTC())}
		}
		for _, r := range slices.Backward(a.Job.Results[max(len(a.Job.Results)-resultsShown, 0):]) {
			last, outcomes = append(last, d.TimeText(r.Due)), append(outcomes, string(r.Outcome))
		}
		rows = append(rows, []string{string(a.Name), a.Job.ScheduleText(), next, cmp.Or(last...), oneLine(strings.Join(outcomes, ", "))})
		tones = append(tones, d.AppTone(&a))
		for _, line := range d.JobProblems(&a) {
			fmt.Fprintf(&problems, "%s: %s\n", a.Name, line)
		}
	}
	if rows == nil {
		return ""
	}
	return "\n" + colours.table("JOB SCHEDULE NEXT LAST RESULTS", rows, tones) + problems.String()
}
