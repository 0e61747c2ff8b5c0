package status

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
)

// Does each standby work, and can other nodes connect to the owner?

// AddStandbys completes the apps from their records.
func (d *Document) AddStandbys(recordOf func(policy.App) standby.Record) {
	for i := range d.Apps {
		a := &d.Apps[i]
		if a.Local() {
			continue
		}
		results := recordOf(a.Group()[0]).Results
		for j, c := range a.Candidates {
			if result, has := results[c.Node]; has && (result.Failed() || !c.NeverRan) { // a new machine does not inherit a pass
				a.Candidates[j].Rehearsal = &result
			}
		}
		if a.State == AppRunning && len(a.Outside) > 0 {
			a.Unreachable = recordOf(a.Name).Lost(a.Outside, a.Node, slices.Concat(a.Nodes...))
		}
	}
}

// Candidate returns the standing of a node. It is empty unless the node is in the app's list.
func (a *App) Candidate(n node.Name) Candidate {
	if i := slices.IndexFunc(a.Candidates, func(c Candidate) bool { return c.Node == n }); i >= 0 {
		return a.Candidates[i]
	}
	return Candidate{}
}

// NoConnection describes endpoints that other nodes have reached before.
func NoConnection(lost []standby.Port) string {
	var all []string
	for _, p := range lost {
		all = append(all, fmt.Sprintf("%s (%s)", p.Address, p.Error))
	}
	return "no other node can connect to " + JoinFirst(all, 3, ", ") + ", although that has worked before"
}
