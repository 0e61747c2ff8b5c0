package status

// What do people see of an app with a schedule?

import (
	"cmp"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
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
	for i := range d.Apps {
		a := &d.Apps[i]
		if s := policy.FindSpec(specs, a.Name); s != nil && s.Schedule.IsSet() {
			a.Job = NewJob(s.Schedule, recordOf(a.Name), a.ShouldRun(), now)
		}
	}
	ShortenJobs(d.Apps)
}

// NewJob describes a job by its record, which may be nil. A job that should not run has no next time and no trouble.
func NewJob(s policy.Schedule, r *job.Record, shouldRun bool, now policy.Time) *Job {
	r = cmp.Or(r, &job.Record{})
	j := &Job{Schedule: s, Run: r.Run, Results: r.Results, LastSuccess: r.LastSuccess}
	if shouldRun {
		j.Next, j.Trouble = r.Next, r.Trouble
		j.Overdue = r.Next != 0 && now > r.Next.Add(job.Grace)
		j.ClockAhead = r.Due > now.Add(job.Grace)
	}
	return j
}

// ShortenJobs drops old results and shortens reasons, so that the jobs of these apps fit into a document.
func ShortenJobs(apps []App) {
	var jobs []*Job
	for _, a := range apps {
		if a.Job != nil {
			jobs = append(jobs, a.Job)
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

func (a *App) IsBetweenRuns() bool { return a.Job != nil && a.State == AppRunning && !a.InRun() }
