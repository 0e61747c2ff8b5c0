package manager

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/status"
)

// watchOverdue writes an event about each overdue job without a run, until ctx ends. Such a job has no owner, or one
// that may not notice. The first node that is up writes the event, once for each delay.
func (r *reporter) watchOverdue(ctx context.Context) {
	told := map[policy.App]policy.Time{}
	for bus.SleepToBeat(ctx, 10*time.Second) {
		if !r.mayHaveOverdueJobs() {
			continue // the whole status costs a request to the store
		}
		doc := r.sharedStatus(httpStatusAge)
		if !doc.Quorum.OK || cmp.Or(doc.NodesWhere(func(n status.Node) bool { return n.State == status.NodeUp && !n.Hidden })...) != doc.Node {
			continue
		}
		for _, a := range doc.Apps {
			if a.Job != nil && a.Job.Overdue && !a.InRun() && told[a.Name] != a.Job.Next {
				told[a.Name] = a.Job.Next
				r.agent.Note(audit.Event{Type: audit.JobOverdue, App: a.Name, Warning: true, Detail: explain.JobProblems(&doc, &a)[0]})
			}
		}
	}
}

func (r *reporter) mayHaveOverdueJobs() bool {
	sources, st := r.sources.Load(), r.agent.Status()
	if sources == nil {
		return false
	}
	bucket := sources.store.Opened()
	return bucket != nil && slices.ContainsFunc(st.Apps, func(a status.App) bool {
		if s := policy.FindSpec(st.Specs, a.Name); s == nil || !s.Schedule.IsSet() || !a.ShouldRun() {
			return false
		}
		record := bucket.WatchedJob(a.Name)
		return record != nil && time.Since(record.Next.UTC()) > job.Grace
	})
}
