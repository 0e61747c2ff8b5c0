package rollout

// Which steps may run side by side?

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying"
)

// ties are the apps that matter to the step of one app, before and after the change.
type ties struct {
	changes []policy.App // the app and its group
	needs   []policy.App // what these name in "after", and the group that a job follows
}

func (p *planner) findTies() {
	p.ties = map[policy.App]ties{}
	for _, s := range p.Stop {
		p.ties[s.App] = p.tiesOf(s.App)
	}
	for _, s := range p.Start {
		p.ties[s.App] = p.tiesOf(s.App)
	}
	for _, m := range p.Move {
		p.ties[m.App] = p.tiesOf(m.App)
	}
}

func (p *planner) tiesOf(app policy.App) ties {
	t := ties{changes: []policy.App{app}}
	for _, specs := range [][]policy.Spec{p.old, p.wanted} {
		if service := applying.Service(specs, app); slices.Contains(service, app) {
			t.changes = append(t.changes, service...)
		} else {
			t.needs = append(t.needs, service...)
		}
	}
	for _, member := range t.changes {
		t.needs = slices.Concat(t.needs, p.status(member).After, collect(p.nodes, func(n Node) []policy.App { return n.After[member] }))
	}
	return t
}

// Prerequisites takes the apps of the stops, of the starts or of the moves, in the order of the plan. For each
// step, it returns the indexes of the earlier steps that must end first. Other steps may run side by side.
//
// An address or a disk ties no steps. It has only one app at a time, and all stops end before the first start.
func (p Plan) Prerequisites(apps []policy.App) [][]int {
	all := make([][]int, len(apps))
	changedBy, neededBy := map[policy.App][]int{}, map[policy.App][]int{}
	for i, app := range apps {
		var tied []int
		for _, a := range p.ties[app].changes {
			tied = slices.Concat(tied, changedBy[a], neededBy[a])
			changedBy[a] = append(changedBy[a], i)
		}
		for _, a := range p.ties[app].needs {
			tied = append(tied, changedBy[a]...)
			neededBy[a] = append(neededBy[a], i)
		}
		slices.Sort(tied)
		all[i] = slices.DeleteFunc(slices.Compact(tied), func(j int) bool { return j == i })
	}
	return all
}
