package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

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
		results := recordOf(a.group()[0]).Results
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

// pastText says when the app last ran on a standby, and how its rehearsal has ended. It is empty if nothing is known.
func (d *Document) pastText(a *App, c Candidate) string {
	var ran, rehearsed string
	isOwner := c.Node == a.Node
	last, never, since := "the app last ran there at ", "the app has never run there", "the app has not run there since at least "
	if a.Job != nil {
		last, never, since = "it last owned the job at ", "it has never owned the job", "it has not owned the job since at least "
	}
	switch {
	case isOwner:
		return ""
	case c.LastRan != 0:
		ran = last + d.TimeText(c.LastRan)
	case c.NeverRan && a.RunsKnownSince != 0:
		ran = since + d.TimeText(a.RunsKnownSince)
	case c.NeverRan:
		ran = never
	}
	if r := c.Rehearsal; r.Failed() {
		rehearsed = fmt.Sprintf("it has failed its rehearsal at %s", d.TimeText(r.At))
	} else if r != nil {
		rehearsed = fmt.Sprintf("it has passed a rehearsal at %s", d.TimeText(r.At))
	}
	if ran != "" && rehearsed != "" {
		return ran + "; " + rehearsed
	}
	return cmp.Or(ran, rehearsed)
}

// RepeatsRehearsal reports whether the node's standing says only what the result of its rehearsal says.
func (c Candidate) RepeatsRehearsal() bool {
	return c.Standing == StandingFailed && c.Rehearsal.Failed() && strings.HasPrefix(OneLine(c.Error), c.Rehearsal.Failure[:min(len(c.Rehearsal.Failure), 200)])
}

const portTakenWords = "another program has a port of the app there"

// isPortTaken covers the app's whole group.
func (d *Document) isPortTaken(a *App, on node.Name) bool {
	return slices.ContainsFunc(d.FindNode(on).Remarks, func(r Remark) bool {
		return r.Kind == RemarkPortTaken && slices.Contains(a.group(), r.App)
	})
}
