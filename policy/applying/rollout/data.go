package rollout

// Would a change lose data?

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// refuseAsNodesDo passes on what only a node can see on its machine. Nodes that say the same share one refusal.
func (p *planner) refuseAsNodesDo() {
	for _, n := range p.nodes {
		for _, app := range slices.Sorted(maps.Keys(n.Refusals)) {
			for _, text := range n.Refusals[app] {
				alike := p.where(func(o Node) bool { return slices.Contains(o.Refusals[app], text) })
				sentences, places, _ := strings.Cut(text, "\n")
				cause, wayOut, _ := strings.Cut(sentences, ". ")
				r := Refusal{Cause: fmt.Sprintf("%s on %s: %s", app, join(alike), cause), Hint: wayOut}
				if places != "" {
					r.List = fmt.Sprintf("%s has files on %s that its keys don't name:\n%s", app, join(alike), places)
				}
				p.refusals = appendNew(p.refusals, r)
			}
		}
	}
	p.refuseUnanswered()
}

// refuseUnanswered asks where the data of a new unit is, unless a node's refusal has named some places already.
func (p *planner) refuseUnanswered() {
	for _, app := range collect(p.nodes, func(n Node) []policy.App { return slices.Sorted(maps.Keys(n.Unanswered)) }) {
		isAsked := slices.ContainsFunc(p.nodes, func(n Node) bool { return len(n.Refusals[app]) > 0 })
		if isAsked {
			continue
		}
		first := slices.IndexFunc(p.nodes, func(n Node) bool { return n.Unanswered[app] != "" })
		cause, wayOut, _ := strings.Cut(p.nodes[first].Unanswered[app], ". ")
		p.refuse(wayOut, "%s %s", app, cause)
	}
}

func (p *planner) refuseLosses() {
	for _, s := range p.wanted {
		if a := p.status(s.App); leavesData(a, s) {
			p.refuse("move the app first, and run the command again. "+explain.ToMove(a, explain.Mover(p.doc, a), s.Nodes()[0]), "%s", whyNotLeave(a))
		}
	}
	for i := range p.doc.Apps {
		a := &p.doc.Apps[i]
		mayLack := func(c status.Candidate) bool {
			return a.DataOn != "" || lacksData(c) || c.Standing == status.StandingAbsent || c.Standing == status.StandingUnchecked
		}
		for _, n := range p.nodes {
			if heir := n.Heirs[a.Name]; heir != "" && slices.ContainsFunc(a.Candidates, mayLack) {
				step := "copy its data to all standbys"
				if explain.Copier(p.doc, a) == trouble.ByRegent {
					step = "wait until regent status calls its copy complete on all standbys"
				}
				p.refuse("keep the name. Or stop "+string(a.Name)+", "+step+", and run the command again while they are up",
					"%s could lose data: as a new app, it would not know which node has the latest data of %s", heir, a.Name)
			}
		}
	}
}

func whyNotLeave(a *status.App) string {
	if a.Escaped.IsSet() {
		return fmt.Sprintf("%s would run twice: %s leaves its list, and %s", a.Name, a.DataOn, trouble.MayStillRun(a.Escaped.Escaped))
	}
	return fmt.Sprintf("%s would lose data: %s leaves its list, and the other nodes have only incomplete copies", a.Name, a.DataOn)
}

func lacksData(c status.Candidate) bool { return c.Incomplete || c.Standing == status.StandingNoData }

// leavesData reports whether a new list drops the only node that has all of the app's data. A lost node does not count.
func leavesData(a *status.App, s policy.Spec) bool {
	staysComplete := func(c status.Candidate) bool {
		return c.LagMS != nil && !lacksData(c) && slices.Contains(s.Nodes(), c.Node)
	}
	holder := a.Candidate(a.DataOn)
	if holder.Node == "" || holder.Standing == status.StandingAbsent && a.Cause != status.CauseAwaitsData {
		return false
	}
	return !slices.Contains(s.Nodes(), holder.Node) && !slices.ContainsFunc(a.Candidates, staysComplete)
}
