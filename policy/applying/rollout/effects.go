package rollout

// How does a plan describe the changes of the specification?

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

func (p *planner) describeSpecs() {
	for _, d := range config.CompareSpecs(p.old, p.wanted) {
		old, wanted := policy.FindSpec(p.old, d.App), policy.FindSpec(p.wanted, d.App)
		switch {
		case d.App == "":
			p.effect("change %s", d.Change())
		case old == nil:
			p.effect("add %s, with the nodes %s", d.App, d.B)
		case wanted == nil:
			p.effect("remove %s from the cluster's lists", d.App)
		case d.What != "with":
			p.effect("change %s", d.Change())
		default:
			p.describeGroup(*old, *wanted)
		}
	}
}

// describeGroup says nothing if members are only added to the files, or removed from them: the plan has other lines for that.
func (p *planner) describeGroup(old, wanted policy.Spec) {
	lasting := func(s policy.Spec) []policy.App {
		return slices.DeleteFunc(slices.Clone(s.Together), func(app policy.App) bool {
			return policy.FindSpec(p.old, app) == nil || policy.FindSpec(p.wanted, app) == nil
		})
	}
	before, after := lasting(old), lasting(wanted)
	switch {
	case slices.Equal(before, after), len(before) < 2 && len(after) < 2:
	case len(after) < 2:
		p.effect("let %s run on its own", wanted.App)
	default:
		p.effect("keep %s on one node, in this order", join(after))
	}
}
