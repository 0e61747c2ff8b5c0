package rollout

// Whose files become the first data of an app?

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
)

// DataFlag is the flag of "regent apply" that fills Node.Chosen.
const DataFlag = "data-from"

// Contest is a group of apps for which several machines may have the real files. Only a person can choose.
type Contest struct {
	Group []policy.App
	Nodes []node.Name // that could run it, the best first
}

// Choice lets the next start of an app's group use the files of one node.
type Choice struct {
	App  policy.App
	Node node.Name
}

// planFirstData looks at each group that is about to start for the first time with the key "data".
func (p *planner) planFirstData() {
	for _, app := range collect(p.nodes, func(n Node) []policy.App { return n.Apps }) {
		group := p.group(app)
		if app != group[0] || !p.awaitsFirstData(group) {
			continue
		}
		switch chosen := p.chosen(group); {
		case len(chosen) > 1:
			p.refuse("choose one machine for all of "+join(group), "%s can't start on the files of both %s and %s", app, chosen[0], chosen[1])
		case len(chosen) == 1 && !slices.Contains(p.hosts(app), chosen[0]):
			p.refuse("choose one of "+join(p.hosts(app)), "%s can't start on %s, which is drained, or is not in its list", app, chosen[0])
		case len(chosen) == 1:
			p.Choices = append(p.Choices, Choice{app, chosen[0]})
			p.effect("make the files of %s the first data of %s", chosen[0], join(group))
		case slices.ContainsFunc(group, p.isContested):
			p.Contests = append(p.Contests, Contest{group, p.hosts(app)})
			p.refuse("choose the machine with the right files, and run the command again with --"+DataFlag+" "+string(app)+"=MACHINE",
				"several machines may have the real data of %s", join(group))
		}
	}
}

// awaitsFirstData is false for an app that runs, or that has stranded state: then its owner's files are the real ones.
func (p *planner) awaitsFirstData(group []policy.App) bool {
	a := p.status(group[0])
	starts := slices.ContainsFunc(p.Start, func(s Start) bool { return s.App == group[0] })
	isUnstamped := func(app policy.App) bool { return len(p.offers(app)) > 0 }
	hasHolder := a.Node != "" && !p.stops(a.Name) || a.IsHeld()
	return (starts || a.ShouldRun()) && !hasHolder && slices.ContainsFunc(group, isUnstamped)
}

// offers returns what the nodes of an app's list have, the best node first.
func (p *planner) offers(app policy.App) (all []appdata.Offered) {
	spec := policy.FindSpec(p.wanted, app)
	if spec == nil {
		return nil
	}
	for _, name := range spec.Nodes() {
		for _, n := range p.nodes {
			if n.Name == name && n.First[app].Known {
				all = append(all, appdata.Offered{Node: name, Content: n.First[app]})
			}
		}
	}
	return all
}

func (p *planner) chosen(group []policy.App) []node.Name {
	return p.where(func(n Node) bool {
		return slices.ContainsFunc(group, func(app policy.App) bool { return slices.Contains(n.Chosen, app) })
	})
}

// isContested reports whether a node that would get the app by its place in the list has a rival. An empty directory
// stands back, unless a unit runs on it, which may have its data in memory.
func (p *planner) isContested(app policy.App) bool {
	offers := p.offers(app)
	var first node.Name
	for _, o := range offers {
		hasData := o.Files > 0 || slices.Contains(p.serving(app), o.Node)
		if !hasData || !slices.Contains(p.hosts(app), o.Node) {
			continue
		}
		if first == "" {
			first = o.Node
		}
		if policy.FindSpec(p.wanted, app).Better(first, o.Node) {
			break
		}
		if len(appdata.Rivals(o, offers)) > 0 || p.servesElsewhere(app, o) {
			return true
		}
	}
	return false
}

// servesElsewhere reports whether the unit runs on just one other machine, which has other files, and no fewer. A database
// may keep a little data in room that it has reserved.
func (p *planner) servesElsewhere(app policy.App, first appdata.Offered) bool {
	return slices.ContainsFunc(p.offers(app), func(o appdata.Offered) bool {
		isAlone := slices.Equal(p.serving(app), []node.Name{o.Node})
		return isAlone && o.Service != first.Service && o.Service.Bytes >= first.Service.Bytes
	})
}

// mayHaveUnseenData reports whether a machine that does not answer may have the app's real files.
func (p *planner) mayHaveUnseenData(app policy.App) bool {
	return len(p.absent(app)) > 0 && len(p.offers(app)) > 0 && p.chosen(p.group(app)) == nil
}
