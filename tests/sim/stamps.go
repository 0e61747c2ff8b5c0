package sim

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/machine"
)

// With Knobs.Data, every app has directories. During faults, each node finds random things in them, and some starts are refused.
// In a calm all nodes have the data, so no app may stay away from its best node. Package data simulates the rule itself.

// dataReports are the findings of a node. The first is the healthy one.
var dataReports = []appdata.Report{
	{State: appdata.Fit, IsCopy: true, Since: 1, Start: 1},
	{State: appdata.Fit, Since: 2, Start: 2},
	{State: appdata.Fit, Blank: 1},
	{State: appdata.Unfit, Problem: "it is old"},
}

func (w *World) examineData(a *simNode, app policy.App) {
	switch {
	case !w.Knobs.Data:
	case !w.round.faults || w.data.happens(0.3):
		w.tell(a, 0, machine.DataChecked{App: app, Report: dataReports[0]})
	case w.data.happens(0.1):
		w.tell(a, 0, machine.DataChecked{App: app, Report: pick(w.data, dataReports...)})
	}
}
