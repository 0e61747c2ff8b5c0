package config

// This file checks the apps that have no list of nodes.

import (
	"fmt"

	"github.com/regent/regent/policy"
)

// each is the value of "nodes" for a local app.
const each = "each"

// keyForOneNode returns a key that works only if the app runs on one node at a time, or "".
func (a App) keyForOneNode() string {
	switch {
	case a.Schedule.IsSet():
		return "schedule"
	case len(a.FloatingIPs) > 0:
		return "floating_ip"
	case len(a.Mounts) > 0:
		return "mount"
	case len(a.Data) > 0:
		return "data"
	case len(a.Announce.Command) > 0:
		return "announce"
	}
	return ""
}

// checkEach refuses "nodes: each" in an app that needs a list.
func (d *decoder) checkEach(a App, at Position) {
	if key := a.keyForOneNode(); key != "" {
		d.errorf(at, "%s has %s, so it can't run on each node", a.Name, key).Hint = "write nodes: all, or a list of nodes. The app then runs on one of them"
	}
}

// checkLocal looks at an app that has no list, and is no part of another one. withoutCommand has the apps with a list and nothing to run.
func (d *decoder) checkLocal(c *Config, a *App, withoutCommand []string) {
	at := c.at.apps[a.Name]
	switch {
	case a.Schedule.IsSet(): // see distributeJobs
	case a.OnEachNode || !a.Defined(): // a Go program can give its app a list while it runs
		if a.Checks.Eligible.IsSet() {
			d.warnf(at, "eligible has no effect, because %s has no list of nodes", a.Name)
		}
	case c.ClientOnly(""): // such a node takes the lists from the cluster
	case c.Rules == policy.RegentRules:
		c.at.refusals = append(c.at.refusals, Refusal{Diagnostic: lacksNodes(a, at, withoutCommand), App: a.Name, LacksNodes: true})
	case len(c.Specs) > 0: // in Erlang, that is how one writes a local app
		problem := lacksNodes(a, at, withoutCommand)
		d.warnf(at, "%s", problem.Message).Hint = problem.Hint
	}
}

func lacksNodes(a *App, at Position, withoutCommand []string) Diagnostic {
	if similar := MostSimilar(string(a.Name), withoutCommand); similar != "" {
		problem := misspelledApp(a.Name, similar, at)
		problem.Hint += ". Write nodes: all for one instance, or nodes: each for one on each node"
		return problem
	}
	if key := a.keyForOneNode(); key != "" {
		return Diagnostic{
			Position: at,
			Message:  fmt.Sprintf("%s has %s, but no key nodes, so it can't start", a.Name, key),
			Hint:     "add nodes: all, or a list of nodes. With " + key + ", the app can't have nodes: each",
		}
	}
	return Diagnostic{
		Position: at,
		Message:  fmt.Sprintf("%s has no key nodes, so each node that starts it would run an instance", a.Name),
		Hint:     "for exactly one instance, add nodes: all, or a list of nodes. For one instance on each node, add nodes: each",
	}
}
