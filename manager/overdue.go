package manager

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/status"
)

// watchOverdue writes an event about each overdue job that no node runs, until ctx ends. The other events of a job come from its owner.
// The first node that is up writes it, once for each outage.
func (r *reporter) watchOverdue(ctx context.Context) {
	told := map[policy.App]policy.Time{}
	for bus.SleepToBeat(ctx, 10*time.Second) {
		st := r.agent.Status()
		if !slices.ContainsFunc(st.Apps, func(a status.App) bool {
			s := policy.FindSpec(st.Specs, a.Name)
			return s != nil && s.Schedule.IsSet() && a.ShouldRun() && a.State != status.AppRunning
		}) {
			continue // the whole status costs a request to the store
		}
		doc := r.sharedStatus(httpStatusAge)
		if !doc.Quorum.OK || cmp.Or(doc.NodesWhere(func(n status.Node) bool { return n.State == status.NodeUp && !n.Hidden })...) != doc.Node {
			continue
		}
		for _, a := range doc.Apps {
			if a.Job != nil && a.Job.Overdue && a.State != status.AppRunning && told[a.Name] != a.Job.Next {
				told[a.Name] = a.Job.Next
				r.agent.Note(audit.Event{Type: audit.JobOverdue, App: a.Name, Warning: true, Detail: doc.JobProblems(&a)[0]})
			}
		}
	}
}
