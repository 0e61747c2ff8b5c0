package manager

// What does the node of a Go program tell that program about itself?

import (
	"context"
	"slices"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/program"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// Footing only reads memory. It is for a cluster with voters.
func (n unstableNode) Footing() program.Footing {
	if !n.running.Load() {
		return program.Footing{}
	}
	st, roster := n.agent.Status(), n.roster.Get()
	all := roster.Current()
	becomesVoter := slices.Contains(roster.Target(), n.Name()) && !slices.Contains(all, n.Name())
	up := n.reporter.sources.Load().reachable(all, st)
	return program.Footing{
		Quorum:  2*len(up) > len(all) && n.reporter.canWrite(),
		IsUp:    st.Phase == machine.PhaseUp && st.Session != "" && len(st.Waiting) == 0,
		Current: n.seat.Behind() == "" && !becomesVoter,
		Grows:   len(n.opts.Peers) > 1 && slices.Equal(all, []node.Name{n.Name()}),
	}
}

// HasAllRecords asks the voters whether this node's replicas are complete. A node that is no voter needs none.
func (n unstableNode) HasAllRecords(ctx context.Context) bool {
	if !slices.Contains(n.roster.Get().Target(), n.Name()) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, deployPatience)
	defer cancel()
	reply, err := n.voters.Handle(ctx, service.Request{Verb: service.VerbVoters}, functionPeers)
	report, _ := reply.(voters.Report)
	isComplete := func(v voters.Voter) bool { return v.Node == n.Name() && v.Complete }
	return err == nil && report.Quorum && slices.ContainsFunc(report.Voters, isComplete)
}

// IsAlone reports whether the lease can't run out, because the program lists no other peer, and none has joined.
func (n unstableNode) IsAlone() bool { return n.agent.IsAlone() }

// Job returns the record of a job as the node has last seen it, or nil.
func (n unstableNode) Job(app policy.App) *job.Record {
	if !n.running.Load() || n.store.Opened() == nil {
		return nil
	}
	return n.store.Opened().WatchedJob(app)
}
