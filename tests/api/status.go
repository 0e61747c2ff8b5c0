package main

import "github.com/regent/regent/manager"

// status uses the fields that docs/schema shows as JSON. The schema fixes their types.
func status(s manager.ClusterStatus, app manager.AppStatus, node manager.NodeStatus) {
	is[[]manager.AppStatus](s.Apps, s.Singletons)
	is[[]manager.NodeStatus](s.Nodes)
	use(
		s.Schema, s.Cluster, s.Node, s.Paused, s.Pauses, s.Quorum, s.WaitingFor, s.Waiting, s.WaitFault, s.Files, s.EndingLogins,
		s.Singletons, s.Nodes, s.MoreNodes, s.Apps,
	)
	{
		v := s.Pauses[0]
		use(v.Order, v.HeldBack)
	}
	{
		v := s.Pauses[0].Order
		use(v.Verb, v.Name, v.By, v.At, v.Until, v.Reason, v.Run, v.Node)
	}
	{
		v := s.Quorum
		use(v.OK, v.Servers, v.Leader, v.Mode, v.Voters, v.Up, v.FirstBoot, v.LostDisks, v.GivenUp, v.Behind, v.Faults, v.Room, v.Stall)
	}
	{
		v := s.Quorum.Faults[0]
		use(v.Server, v.State)
	}
	{
		v := s.Quorum.Stall
		use(v.ForMS, v.LeftMS)
	}
	{
		v := s.Files[0]
		use(v.Kind, v.Nodes, v.Keys, v.Text, v.Hint, v.RestartFails, v.Unapplied)
	}
	use(
		app.Name, app.State, app.Node, app.Epoch, app.StartType, app.From, app.Since, app.FailoverAt, app.TimeoutMS, app.Nodes,
		app.StartedOn, app.Permitted, app.RunningOn, app.DownOn, app.PID, app.WaitingFor, app.Next, app.Error, app.Fault, app.Cause,
		app.Candidates, app.WaitEnds, app.BlocksDrain, app.What, app.Differences, app.Survival, app.Rehearsing, app.RunsKnownSince,
		app.Unreachable, app.Job, app.DataOn, app.Singleton, app.Wanted, app.Ended, app.Order, app.StoppedBy, app.Paused, app.Failback,
		app.CrashesRecur, app.Restarts, app.NextAttempt, app.LastExit, app.StatusText, app.Ineligible, app.Check, app.Services,
		app.Healthy, app.Announce, app.AnnounceError,
	)
	{
		v := app.Candidates[0]
		use(v.Node, v.Standing, v.Weight, v.Error, v.Retry, v.Differs, v.Fault, v.LastRan, v.NeverRan, v.FailedAt, v.Rehearsal)
	}
	{
		v := app.Candidates[0].Rehearsal
		use(v.At, v.Failure, v.Closed)
	}
	{
		v := app.What
		use(v.Kind, v.Name, v.Addresses, v.Disks, v.Data)
	}
	{
		v := app.What.Disks[0]
		use(v.Device, v.Path)
	}
	{
		v := app.Differences[0]
		use(v.Node, v.Name, v.Lacks)
	}
	{
		v := app.Survival
		use(v.PauseMS, v.Killed, v.HeadStartMS, v.Yields)
	}
	{
		v := app.Unreachable[0]
		use(v.Address, v.Error)
	}
	{
		v := app.Job
		use(v.Schedule, v.Next, v.Run, v.Results, v.Trouble, v.LastSuccess, v.Overdue, v.ClockAhead)
	}
	{
		v := app.Job.Run
		use(v.Node)
	}
	{
		v := app.Job.Results[0]
		use(v.Node, v.Ended, v.Until, v.Status, v.Reason)
	}
	{
		v := app.Failback
		use(v.Node, v.At, v.Setting)
	}
	{
		v := app.LastExit
		use(v.Node, v.Time, v.Epoch, v.RanMS, v.Status, v.Reason, v.Cause, v.FailedStart)
	}
	{
		v := app.LastExit.Cause
		use(v.Kind, v.NeverReady, v.OutOfMemory, v.CrashLoop)
	}
	use(
		node.Name, node.State, node.Hidden, node.Session, node.Since, node.Host, node.Version, node.Drained, node.Drain, node.Running,
		node.PID, node.LeaseMS, node.BadDisk,
	)
}
