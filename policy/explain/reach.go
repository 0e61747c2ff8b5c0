package explain

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// Which other apps does a command about one app touch? A stop or a restart reaches those that need the app. A move takes its whole group.

// reachOf returns the members that stop with the app, in start order, and the app itself.
func reachOf(d *status.Document, a *status.App) []policy.App {
	if !a.Apart {
		return a.Group()
	}
	return slices.DeleteFunc(slices.Clone(a.Group()), func(name policy.App) bool {
		b := d.FindApp(name)
		return b == nil || b != a && (!slices.Contains(b.Needs, a.Name) || b.State == status.AppStopped)
	})
}

// jobsInReach returns the jobs that stop with the app.
func jobsInReach(d *status.Document, a *status.App) []*status.App {
	return slices.DeleteFunc(followersOf(d, a), func(job *status.App) bool { return a.Apart && !slices.Contains(job.Needs, a.Name) })
}

// stoppedWith returns the members and the jobs that a stop ends. Only a stop of one app in the whole cluster leaves a part of its group running.
func stoppedWith(d *status.Document, a *status.App, action Action) (members []policy.App, jobs []*status.App) {
	if action.On == "" && !action.Group {
		return reachOf(d, a), jobsInReach(d, a)
	}
	return a.Group(), followersOf(d, a)
}

// OthersText names the other apps that an action interrupts. It is empty if there are none.
func OthersText(d *status.Document, action Action) string {
	a := d.FindApp(action.App)
	if a == nil || a.Node == "" {
		return ""
	}
	members, jobs, effect := a.Group(), followersOf(d, a), "also moves"
	switch actsThere := action.On == "" || action.On == a.Node; {
	case action.Verb == "stop" && actsThere:
		members, jobs = stoppedWith(d, a, action)
		effect = "also stops"
	case action.Verb == "restart" && actsThere:
		members, jobs, effect = reachOf(d, a), nil, "also restarts"
	case action.Verb == "reset" && hasFailedOnBetter(a):
		effect = "may also move"
	case action.Verb == "takeover" && action.Node != a.Node, action.Verb == "permit" && !action.Permitted && action.Node == a.Node:
	default:
		return ""
	}
	others := slices.DeleteFunc(slices.Clone(members), func(name policy.App) bool { return name == a.Name || d.FindApp(name).IsOut() })
	for _, job := range jobs {
		others = append(others, job.Name)
	}
	if len(others) == 0 {
		return ""
	}
	return fmt.Sprintf("this %s %s", effect, status.ListOf(others))
}

// hasFailedOnBetter reports whether only a failure keeps the app from a node that comes earlier in its list.
func hasFailedOnBetter(a *status.App) bool {
	owner := slices.IndexFunc(a.Candidates, func(c status.Candidate) bool { return c.Node == a.Node })
	return slices.ContainsFunc(a.Candidates[:max(owner, 0)], func(c status.Candidate) bool { return c.HasFailed() })
}

// runHoldsMoveFor is how long a move waits for the run of a job that has no timeout.
const runHoldsMoveFor = time.Hour

// RunLines names each run of a job that an action ends, or has to wait for. The status may be nil.
func RunLines(d *status.Document, action Action) (lines []string) {
	if d == nil {
		return nil
	}
	for i := range d.Apps {
		job := &d.Apps[i]
		if !job.InRun() {
			continue
		}
		run := fmt.Sprintf("%s: %s is under way on %s", job.Name, runText(d, job.Job.Run), job.Node)
		if interrupts(d, action, job) {
			lines = append(lines, run+", and is interrupted")
		} else if movesAway(d, action, job) {
			limit := cmp.Or(time.Duration(job.Job.Schedule.Timeout), runHoldsMoveFor)
			lines = append(lines, fmt.Sprintf("%s. The move waits for it, but ends it after %v at the latest", run, limit))
		}
	}
	return lines
}

// interrupts reports whether an action ends the run of a job at once.
func interrupts(d *status.Document, action Action, job *status.App) bool {
	a := d.FindApp(action.App)
	if a == nil || action.On != "" && action.On != job.Node {
		return false
	}
	switch action.Verb {
	case "stop":
		members, jobs := stoppedWith(d, a, action)
		return slices.Contains(members, job.Name) || slices.Contains(jobs, job)
	case "restart":
		return slices.Contains(reachOf(d, a), job.Name) || slices.Contains(jobsInReach(d, a), job)
	}
	return false
}

// movesAway reports whether an action takes a job off its node.
func movesAway(d *status.Document, action Action, job *status.App) bool {
	leader := cmp.Or(d.FindApp(job.Follows), job)
	isNamed := slices.Contains(leader.Group(), action.App)
	switch action.Verb {
	case "takeover":
		return isNamed && action.Node != job.Node
	case "drain":
		return action.Node == job.Node
	case "undrain":
		return d.FindNode(action.Node).Drained && returnsTo(leader, action.Node)
	case "permit":
		if action.Permitted {
			return isNamed && returnsTo(leader, action.Node)
		}
		return isNamed && action.Node == job.Node
	case "reset":
		return isNamed && hasFailedOnBetter(leader)
	}
	return false
}
