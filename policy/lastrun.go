package policy

import (
	"slices"

	"github.com/regent/regent/policy/node"
)

// LastRuns says when an app last ran on its nodes. It is only for display, and rides on writes of the app's record that are due anyway.
type LastRuns struct {
	On    []LastRun `json:"on,omitempty"`    // the newest first
	Since Time      `json:"since,omitempty"` // the app has had runs before this time that On lacks; 0: it lacks none
}

// LastRun is the last time at which an app is known to have run on a node.
type LastRun struct {
	Node node.Name `json:"node"`
	Disk DiskID    `json:"disk,omitempty"` // a machine that replaces this one has another; empty: unknown
	At   Time      `json:"at"`
}

const lastRunsMax = 16

// With returns a copy that has this run in place of the node's earlier one.
func (l LastRuns) With(run LastRun) LastRuns {
	l.On = append([]LastRun{run}, slices.DeleteFunc(slices.Clone(l.On), func(old LastRun) bool { return old.Node == run.Node })...)
	if len(l.On) > lastRunsMax {
		l.On, l.Since = l.On[:lastRunsMax], max(l.Since, l.On[lastRunsMax].At)
	}
	return l
}

// Of returns the last run on node n. It is empty if there is none.
func (l LastRuns) Of(n node.Name) LastRun {
	if i := slices.IndexFunc(l.On, func(run LastRun) bool { return run.Node == n }); i >= 0 {
		return l.On[i]
	}
	return LastRun{}
}
