package candidate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/internal/slew"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
)

// shownFor is how long the status lists a singleton that has ended without a failure.
const shownFor = 24 * time.Hour

// Describe returns singletons as the status shows them.
func Describe(all []Stored, now policy.Time) (apps []status.App) {
	for _, s := range all {
		if s.lacksProgram() {
			apps = append(apps, describeMissing(s))
			continue
		}
		if s.Record == nil || s.Forgotten {
			continue
		}
		if _, failed := s.failure(); failed || s.Active() || s.Age < shownFor && now.Sub(s.Record.Since) < shownFor {
			apps = append(apps, describe(s, now))
		}
	}
	status.ShortenJobs(apps)
	return apps
}

func describe(s Stored, now policy.Time) status.App {
	r := s.Record
	a := status.App{
		Name: r.Name, Singleton: true, State: status.AppStopped, Cause: status.CauseNoCandidate, Epoch: r.Epoch, Since: r.Since,
		StartType: policy.StartNormal, From: r.From, TimeoutMS: new(int64(0)),
		Nodes: [][]node.Name{}, StartedOn: []node.Name{}, Permitted: map[node.Name]bool{},
	}
	if p := r.Program; p.Epoch == r.Epoch && p.Name != "" {
		a.What = &standby.What{Kind: standby.Program, Name: p.Name}
	} else if p.Epoch == r.Epoch && p.Epoch != 0 {
		a.What = &standby.What{Kind: standby.InGo}
	}
	if r.From != "" {
		a.StartType = policy.StartFailover
	}
	if f, failed := s.failure(); failed {
		a.State, a.Since, a.Error, a.Wanted = status.AppFailed, f.at, f.text, true
	}
	switch {
	case s.Active():
		a.State, a.Cause, a.Node, a.Wanted = status.AppRunning, status.CauseFirstCandidate, r.Owner, true
		if a.Check = r.crashLoop(now); a.Check != "" {
			a.Interrupted = true
		}
		add := func(n node.Name, standing status.Standing, command string) {
			if a.StartedOn = append(a.StartedOn, n); standing != status.StandingRefused {
				a.Nodes, a.Permitted[n] = append(a.Nodes, []node.Name{n}), true
			}
			a.Candidates = append(a.Candidates, status.Candidate{Node: n, Standing: standing, Command: r.commandText(command)})
		}
		add(r.Owner, status.StandingRuns, r.Command)
		for _, standby := range r.Standbys {
			standing := status.StandingWaits
			if standby.Refused {
				standing = status.StandingRefused
			}
			add(standby.Node, standing, cmp.Or(standby.Command, r.Command))
		}
	case r.Last.Outcome != "":
		a.LastExit = &status.Exit{Node: r.Last.Node, Time: r.Since, Epoch: r.Epoch, Reason: fmt.Sprintf("the %s %s", r.noun(), r.Last.Text)}
		a.Ended = r.Last.Outcome == Succeeded && !r.Last.Requested && r.Window == 0 // a job has a window
		if r.Last.Outcome != Succeeded {
			a.LastExit.Status = -1 // the record has the exit code only in the text
		}
	}
	if schedule := r.program().Schedule; schedule.IsSet() {
		a.Job = status.NewJob(schedule, s.Job, a.Wanted, now)
	}
	return a
}

// Conflict returns why a node must not have an app with the name of this singleton, or "".
func (s Stored) Conflict() string {
	if s.Age = slew.Elapsed(s.Age); !s.Active() {
		return ""
	}
	if s.Record.noun() == aFunction {
		return fmt.Sprintf("%s already runs as a function of a Go program, on %s. Remove it from that program first, or give the app another name", s.Record.Name, s.Record.Owner)
	}
	return fmt.Sprintf("%s already runs under regent run, on %s. End all its candidates first, or give the app another name", s.Record.Name, s.Record.Owner)
}

// NeedsVoter reports whether a singleton that runs on another peer would lose its quorum without the voter that has
// made the status. With "regent run --peers", each candidate is a voter, and the voters of other candidates may be about to end too.
func NeedsVoter(d *status.Document, name policy.App, leaving node.Name) bool {
	i := slices.IndexFunc(d.Singletons, func(a status.App) bool { return a.Name == name && a.State == status.AppRunning })
	if i < 0 || !d.Quorum.OK {
		return false
	}
	staying := slices.DeleteFunc(slices.Clone(d.Singletons[i].StartedOn), func(n node.Name) bool { return n == leaving })
	return len(staying) < d.Quorum.Needed() || explain.QuorumLoss(d, d.Node) != ""
}
