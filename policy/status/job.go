package status

// What do people see of an app with a schedule?

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/node"
)

// Job describes the runs of an app with a schedule. Between its runs, such an app has the state AppRunning too.
type Job struct {
	Schedule    policy.Schedule `json:"schedule"`
	Next        policy.Time     `json:"next"`             // the next due time; 0 if the job is stopped, or has had no owner yet
	Run         job.Run         `json:"run,omitzero"`     // the run that has no result yet
	Results     []job.Result    `json:"results"`          // the latest ones, oldest first
	Trouble     job.Result      `json:"trouble,omitzero"` // the last bad result, until a success, a reset or a stop
	LastSuccess policy.Time     `json:"last_success"`
	Overdue     bool            `json:"overdue"`               // Next has passed, and that run has not begun
	ClockAhead  bool            `json:"clock_ahead,omitempty"` // a wrong clock has used up times that are still to come
}

// resultsMax limits the results of all jobs together. The document must fit into one NATS message.
const resultsMax = 500

// AddJobs describes the apps with a schedule. recordOf returns nil for a job without a record.
func (d *Document) AddJobs(specs []policy.Spec, recordOf func(policy.App) *job.Record, now policy.Time) {
	var jobs []*Job
	for i := range d.Apps {
		a := &d.Apps[i]
		if s := policy.FindSpec(specs, a.Name); s != nil && s.Schedule.IsSet() {
			r := cmp.Or(recordOf(a.Name), &job.Record{})
			j := &Job{Schedule: s.Schedule, Run: r.Run, Results: r.Results, LastSuccess: r.LastSuccess}
			if a.ShouldRun() {
				j.Next, j.Trouble = r.Next, r.Trouble
				j.Overdue, j.ClockAhead = r.Next != 0 && now > r.Next.Add(job.Grace), r.Due > now.Add(job.Grace)
			}
			a.Job, jobs = j, append(jobs, j)
		}
	}
	var reasons []*string
	for _, j := range jobs {
		kept := min(len(j.Results), max(resultsMax/len(jobs), 1))
		j.Results = append([]job.Result{}, j.Results[len(j.Results)-kept:]...)
		reasons = append(reasons, &j.Trouble.Reason)
		for i := range j.Results {
			reasons = append(reasons, &j.Results[i].Reason)
		}
	}
	policy.ShortenTexts(reasons, textsMax/8)
}

// InRun reports whether the app is a job with a run under way.
func (a *App) InRun() bool {
	return a.Job != nil && a.Job.Run.Due != 0 && a.Job.Run.Node == a.Node && (a.State == AppRunning || a.State == AppStopping)
}

func (a *App) isBetweenRuns() bool { return a.Job != nil && a.State == AppRunning && !a.InRun() }

// jobNotes has the present run of a job, or else its last result. A bad result is among the troubles.
func (d *Document) jobNotes(a *App) []string {
	switch {
	case a.Job == nil || a.Job.Trouble.Outcome != "":
	case a.InRun():
		return []string{d.runText(a.Job.Run) + " is under way"}
	case len(a.Job.Results) > 0:
		return []string{d.resultText(a.Job.Results[len(a.Job.Results)-1])}
	}
	return nil
}

// jobLines tell all about a job. The newest result comes first.
func (d *Document) jobLines(a *App) []string {
	j := a.Job
	if j == nil {
		return nil
	}
	next := "nothing is due until the app has started"
	if j.Next != 0 {
		next = "the next run is due at " + d.TimeText(j.Next)
	}
	lines := []string{fmt.Sprintf("the schedule is %s: %s", j.ScheduleText(), next)}
	if a.InRun() {
		lines = append(lines, fmt.Sprintf("%s is under way on %s", d.runText(j.Run), j.Run.Node))
	} else if j.Run.Due != 0 {
		lines = append(lines, fmt.Sprintf("%s has begun on %s, and has left no result", d.runText(j.Run), j.Run.Node))
	}
	for _, r := range slices.Backward(j.Results) {
		if r != j.Trouble { // the troubles have that one
			lines = append(lines, d.resultText(r))
		}
	}
	return lines
}

// previewTrigger says what "run now" does.
func (d *Document) previewTrigger(p *Preview, a *App) {
	switch {
	case a.Job == nil:
		p.Refusal = fmt.Sprintf("%s has no schedule, so it is not a job", a.Name)
	case a.State != AppRunning:
		p.Refusal = a.sentence()
	case a.InRun():
		p.Refusal = d.runText(a.Job.Run) + " is still under way"
	default:
		p.Nodes, p.Apps = []node.Name{a.Node}, []policy.App{a.Name}
		p.add("one run of %s starts on %s. The due times stay as they are", a.Name, a.Node)
	}
}

// followersOf returns the jobs that follow the app's group, without those that are stopped.
func (d *Document) followersOf(a *App) (jobs []*App) {
	for i := range d.Apps {
		if b := &d.Apps[i]; b.Follows != "" && b.Follows == a.group()[0] && b.State != AppStopped {
			jobs = append(jobs, b)
		}
	}
	return jobs
}

// ScheduleText returns the times and their zone.
func (j *Job) ScheduleText() string {
	return OneLine(fmt.Sprintf("%s (%s)", j.Schedule.Cron, cmp.Or(j.Schedule.Zone, "UTC")))
}

func (d *Document) runText(r job.Run) string {
	if r.Triggered {
		return "the run triggered at " + d.TimeText(r.Due)
	}
	return "the run due at " + d.TimeText(r.Due)
}

func (d *Document) resultText(r job.Result) string {
	text := d.runText(r.Run)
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
	return OneLine(text)
}
