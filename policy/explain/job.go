package explain

// What do people see of an app with a schedule?

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// jobNotes has the present run of a job, or else its last result. A bad result is among the troubles.
func jobNotes(d *status.Document, a *status.App) []string {
	switch {
	case a.Job == nil || a.Job.Trouble.Outcome != "":
	case a.InRun():
		return []string{runText(d, a.Job.Run) + " is under way"}
	case len(a.Job.Results) > 0:
		return []string{ResultText(d, a.Job.Results[len(a.Job.Results)-1])}
	}
	return nil
}

// jobLines tell all about a job. The newest result comes first.
func jobLines(d *status.Document, a *status.App) []string {
	j := a.Job
	if j == nil {
		return nil
	}
	next := "nothing is due until the app has started"
	if a.IsFunction() {
		next = "nothing is due until a replica has the function"
	}
	if j.Next != 0 {
		next = "the next run is due at " + d.TimeText(j.Next)
	}
	lines := []string{fmt.Sprintf("the schedule is %s: %s", ScheduleText(j), next)}
	if a.InRun() {
		lines = append(lines, fmt.Sprintf("%s is under way on %s", runText(d, j.Run), j.Run.Node))
	} else if j.Run.Due != 0 {
		lines = append(lines, fmt.Sprintf("%s has begun on %s, and has left no result", runText(d, j.Run), j.Run.Node))
	}
	for _, r := range slices.Backward(j.Results) {
		if r != j.Trouble { // the troubles have that one
			lines = append(lines, ResultText(d, r))
		}
	}
	return lines
}

// previewTrigger says what "run now" does.
func previewTrigger(d *status.Document, p *Preview, a *status.App) {
	switch {
	case a.Job == nil:
		p.Refusal = fmt.Sprintf("%s has no schedule, so it is not a job", a.Name)
	case a.State != status.AppRunning:
		p.Refusal = appSentence(a)
	case a.InRun():
		p.Refusal = runText(d, a.Job.Run) + " is still under way"
	default:
		p.Apps = []policy.App{a.Name}
		p.add("one run of %s starts on %s. The due times stay as they are", a.Name, a.Node)
	}
}

// followersOf returns the jobs that follow the app's group, without those that are stopped.
func followersOf(d *status.Document, a *status.App) (jobs []*status.App) {
	for i := range d.Apps {
		if b := &d.Apps[i]; b.Follows != "" && b.Follows == a.Group()[0] && b.State != status.AppStopped {
			jobs = append(jobs, b)
		}
	}
	return jobs
}

// ScheduleText returns the times and their zone.
func ScheduleText(j *status.Job) string {
	return status.OneLine(fmt.Sprintf("%s (%s)", j.Schedule.Cron, cmp.Or(j.Schedule.Zone, "UTC")))
}

func runText(d *status.Document, r job.Run) string {
	if r.Triggered {
		return "the run triggered at " + d.TimeText(r.Due)
	}
	return "the run due at " + d.TimeText(r.Due)
}

// ResultText says how a run has ended, with the times in the reader's zone.
func ResultText(d *status.Document, r job.Result) string {
	text := runText(d, r.Run)
	switch {
	case r.Until > r.Due:
		text = fmt.Sprintf("the runs due from %s to %s were missed", d.TimeText(r.Due), d.TimeText(r.Until))
	case r.Outcome == job.Missed:
		text += " was missed"
	case r.Outcome == job.Interrupted:
		text += fmt.Sprint(" was interrupted on ", r.Node)
	case r.Outcome == job.Failed: // the reason has the duration
		text += fmt.Sprint(" has failed on ", r.Node)
	default:
		text += fmt.Sprintf(" has %s on %s after %v", r.Outcome, r.Node, max(r.Ended.Sub(r.Began), 0).Round(time.Millisecond))
	}
	if r.Tries > 1 {
		text += fmt.Sprint(", in try ", r.Tries)
	}
	if r.Reason != "" {
		text += ": " + r.Reason
	}
	return status.OneLine(text)
}

// JobProblems says what is wrong with the runs of an app, and what to do.
func JobProblems(d *status.Document, a *status.App) []string {
	return linesOf(a, appTroubles(d, a).Of(trouble.JobOverdue, trouble.JobFailed))
}
