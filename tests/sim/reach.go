package sim

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/trouble"
)

// With Knobs.Eligible, every app also has an address and a disk. During faults, each node finds a random state of the
// network, and sometimes a foreign mount. In a calm all is well, so no app may stay away from its best node.

// reaches are the findings of a node. The first is the healthy one.
var reaches = []policy.ReachFinding{
	{Reach: policy.Reach{Answered: 1, RouterAnswers: 1}},
	{Reach: policy.Reach{Answered: 1, RouterSilent: 1}, Why: "the router is silent"},
	{Reach: policy.Reach{Quiet: 1}, Why: "nobody has ever answered"},
	{Reach: policy.Reach{Lost: 1}, Why: "nobody answers"},
	{Reach: policy.Reach{Down: 1}, Why: "the link is down", Certain: true},
}

// examineMachine reports whether the node has found a fault.
func (w *World) examineMachine(a *simNode, app policy.App) (fault bool) {
	found, mount := reaches[0], machine.Remarked{App: app, Kind: trouble.ForeignMount}
	if w.round.faults {
		if w.checks.happens(0.8) {
			return false // nothing has changed
		}
		if w.checks.happens(0.4) {
			found = pick(w.checks, reaches...)
		}
		if w.checks.happens(0.05) {
			mount.Text = "somebody has mounted the disk"
		}
	}
	w.tell(a, 0, machine.ReachProbed{App: app, ReachFinding: found})
	w.tell(a, 0, mount)
	return found.Why != ""
}
