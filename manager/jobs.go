package manager

import (
	"github.com/regent/regent/manager/internal/jobs"
	"github.com/regent/regent/policy"
)

// newJobs connects the scheduled apps to the node's other parts.
func (n *Node) newJobs() *jobs.Jobs {
	return jobs.New(jobs.Settings{
		Open: func() (jobs.Store, error) { return n.store.Bucket() },
		Post: n.agent.Post, Note: n.agent.Note, Problem: n.reloader.Problem, Log: n.log,
		AllTold: func() bool { return n.agent.Stats().EventsWaiting == 0 },
		InGroup: func(app policy.App) bool { return len(n.agent.Config().Together(app)) > 0 },
	})
}
