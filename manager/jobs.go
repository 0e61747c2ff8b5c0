package manager

import (
	"context"
	"time"

	"github.com/regent/regent/manager/internal/app/jobs"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
)

// newJobs connects the scheduled apps to the node's other parts.
func (n *Node) newJobs(untilStop context.Context) *jobs.Jobs {
	return jobs.New(jobs.Settings{
		TimeToFinish: func() time.Duration {
			if untilStop.Err() == nil { // somebody has stopped only the job, and wants its run to end
				return 0
			}
			return n.opts.FinishRuns
		},
		Open: func() (jobs.Store, error) { return n.store.Bucket() },
		Post: n.agent.Post, Note: n.agent.Note, Problem: n.reloader.Problem, Log: n.log,
		AllTold: func() bool { return n.agent.Stats().EventsWaiting == 0 },
		InGroup: func(app policy.App) bool { return len(n.agent.Config().Together(app)) > 0 },
		Mark:    func(s run.Start, stream, text string) { n.appLogs.Mark(s.App, s.Epoch, stream, text) },
		Retry: func(name policy.App) job.Retry {
			if app, ok := n.agent.Config().App(name); ok && app.RestartGiven {
				return job.Retry{Max: app.Restart.Max, Backoff: app.Restart.Backoff}
			}
			return job.Retry{}
		},
	})
}
