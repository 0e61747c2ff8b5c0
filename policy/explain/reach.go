package explain

import (
	"fmt"
	"slices"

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

// OthersText names the other apps that an action interrupts. It is empty if there are none.
func OthersText(d *status.Document, action Action) string {
	a := d.FindApp(action.App)
	if a == nil || a.Node == "" {
		return ""
	}
	members, jobs, effect := a.Group(), followersOf(d, a), "also moves"
	switch actsThere := action.On == "" || action.On == a.Node; {
	case action.Verb == "stop" && action.On == "" && !action.Group:
		members, jobs, effect = reachOf(d, a), jobsInReach(d, a), "also stops"
	case action.Verb == "stop" && actsThere:
		effect = "also stops"
	case action.Verb == "restart" && actsThere:
		members, jobs, effect = reachOf(d, a), nil, "also restarts"
	case action.Verb == "reset" && hasFailedOnBetter(a):
		effect = "may also move"
	case action.Verb == "takeover", action.Verb == "permit" && !action.Permitted && action.Node == a.Node:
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
