package config

// This file reads the keys "with", "beside" and "after". They define groups of apps and their start order.

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

// Together returns the apps that "with" and "beside" keep on one node with this app, in the order of their
// starts. The list includes the app. It is empty if the app is in no group.
func (c *Config) Together(app policy.App) []policy.App {
	if s, ok := c.Spec(app); ok {
		return s.Together
	}
	return nil
}

// otherApps returns the field for a list of apps to which app a refers.
func otherApps(a *App, dst *[]policy.App) field {
	return bind(dst, "list of apps", quoteListIfSet, func(d *decoder, v tree.Value, key string) []policy.App {
		return convert(d.list(v, "a list of apps for "+key), func(item tree.Value) policy.App {
			other := d.app(item)
			d.entryAt[reference(a.Name, key, other)] = item.At
			return other
		})
	})
}

func reference(app policy.App, key string, other policy.App) entryID {
	return entryID{string(app) + "." + key, string(other)}
}

// partners returns the apps whose node the app shares by its own keys.
func (a *App) partners() []policy.App { return slices.Concat(a.With, a.Beside) }

// partnerAt returns where the app names one of its partners.
func (d *decoder) partnerAt(a *App, other policy.App) Position {
	if slices.Contains(a.With, other) {
		return d.entryAt[reference(a.Name, "with", other)]
	}
	return d.entryAt[reference(a.Name, "beside", other)]
}

// findGroups checks "with", "beside" and "after", and returns the groups in the order of their starts. It gives
// every member an entry in distributed.
func (d *decoder) findGroups(c *Config) map[policy.App][]policy.App {
	groups := map[policy.App][]policy.App{}
	for _, a := range c.Apps {
		d.checkReferences(c, a.Name, "with", a.With)
		d.checkReferences(c, a.Name, "after", a.After)
		d.checkReferences(c, a.Name, "beside", a.Beside)
		for _, other := range a.Beside {
			if slices.Contains(a.With, other) {
				d.errorf(d.entryAt[reference(a.Name, "beside", other)], "%s names %s in with and in beside", a.Name, other).Hint = "keep with if the app can't run without it, and beside otherwise"
			}
		}
		for _, other := range a.partners() {
			group := slices.Concat(groups[a.Name], groups[other], []policy.App{a.Name, other})
			slices.Sort(group)
			if group = slices.Compact(group); len(group) > policy.TogetherMax {
				d.errorf(d.partnerAt(&a, other), "with joins more than %d apps", policy.TogetherMax)
				return nil
			}
			for _, member := range group {
				groups[member] = group
			}
		}
	}
	if len(d.errors) > 0 || d.findCycle(c, nil) || d.findCycle(c, groups) {
		return nil
	}
	var added []policy.Spec
	ordered := map[policy.App][]policy.App{}
	for _, a := range c.Apps {
		if len(a.partners()) > 0 && ordered[a.Name] == nil {
			group := c.startOrder(groups[a.Name])
			added = append(added, d.shareGroupSpec(c, group, d.partnerAt(&a, a.partners()[0]))...)
			for _, member := range group {
				ordered[member] = group
			}
		}
	}
	c.addSpecs(added)
	return ordered
}

func (d *decoder) checkReferences(c *Config, app policy.App, key string, others []policy.App) {
	for _, other := range others {
		at := d.entryAt[reference(app, key, other)]
		if _, defined := c.App(other); !defined && other != "" {
			d.errorf(at, "%s names %s, but there is no such app", key, other).Hint = "correct the name, or add the app under apps"
		} else if other == app {
			d.errorf(at, "%s names the app %s itself, which is a cycle", key, app).Hint = "name another app"
		}
	}
}

// findCycle reports an error if apps would wait for one another forever. A group starts as a unit, so
// each member waits for all apps outside the group that any member lists in "after".
func (d *decoder) findCycle(c *Config, groups map[policy.App][]policy.App) bool {
	checked := map[policy.App]bool{} // false: the app is on the current path
	var visit func(policy.App) bool
	visit = func(app policy.App) bool {
		checked[app] = false
		for _, member := range append([]policy.App{app}, groups[app]...) {
			a, _ := c.App(member)
			for _, other := range a.After {
				switch done, seen := checked[other]; {
				case done || slices.Contains(groups[app], other):
				case seen:
					e := d.errorf(d.entryAt[reference(member, "after", other)], "after forms a cycle: %s and %s would wait for each other", member, other)
					e.Hint = "remove one entry of after"
					return true
				case visit(other):
					return true
				}
			}
		}
		checked[app] = true
		return false
	}
	return slices.ContainsFunc(c.Apps, func(a App) bool { return !checked[a.Name] && visit(a.Name) })
}

// startOrder returns the order in which a group's apps start. It orders by "after", then by "with" unless
// that is mutual, then by "beside", then by name. Jobs come last. The input must be sorted by name.
func (c *Config) startOrder(group []policy.App) (order []policy.App) {
	rest := convert(group, func(name policy.App) *App {
		a, _ := c.App(name)
		return a
	})
	waits := func(a *App) (rank int) {
		for _, other := range rest {
			if slices.Contains(a.After, other.Name) {
				return 3
			}
			if slices.Contains(a.With, other.Name) && !slices.Contains(other.With, a.Name) {
				rank = 2
			} else if slices.Contains(a.Beside, other.Name) {
				rank = max(rank, 1)
			}
		}
		return rank
	}
	for len(rest) > 0 {
		candidates := slices.DeleteFunc(slices.Clone(rest), func(a *App) bool { return a.Schedule.IsSet() })
		if len(candidates) == 0 {
			candidates = rest
		}
		next := slices.MinFunc(candidates, func(a, b *App) int { return waits(a) - waits(b) })
		order = append(order, next.Name)
		rest = slices.DeleteFunc(rest, func(a *App) bool { return a == next })
	}
	return order
}

// shareGroupSpec gives all members the same nodes, failover timeout, takeover mode and failback. It returns the entries that c.Specs lacks.
func (d *decoder) shareGroupSpec(c *Config, group []policy.App, at Position) (added []policy.Spec) {
	var entries []policy.Spec
	takeover, failback := policy.Exclusive, policy.Failback{}
	for _, member := range group {
		if s, ok := c.Spec(member); ok {
			entries = append(entries, *s)
		}
		a, _ := c.App(member)
		if a.OnEachNode {
			d.errorf(at, "with joins %s, but %s runs on each node", join(group, plain), member).Hint = "a group runs on one node. Give it nodes: all, or use after"
			return nil
		}
		if a.Schedule.IsSet() && member != group[0] && (a.Takeover == policy.Never && takeover != policy.Never || cmp.Or(failback, a.Failback) != failback) {
			d.warnf(at, "takeover or failback of the job %s also holds for %s", member, group[0]).Hint = "move that key to " + string(group[0]) + ", or remove it"
		}
		if a.Takeover == policy.Never {
			takeover = policy.Never
		}
		if failback = cmp.Or(failback, a.Failback); a.Failback != failback && a.Failback != (policy.Failback{}) {
			d.errorf(at, "the apps %s run together, but their failback differs", join(group, plain)).Hint = "set failback for only one of them"
		}
	}
	if len(entries) == 0 {
		d.errorf(at, "with joins %s, but none of them has nodes", join(group, plain)).Hint = "give one of them the key nodes, or use after"
		return nil
	}
	first := entries[0]
	for _, s := range entries[1:] {
		hint := "make their entries in distributed equal, or remove the entry of " + string(s.App)
		if s.NodesTerm() != first.NodesTerm() {
			d.errorf(at, "%s runs with %s, but their lists of nodes differ: %s and %s", s.App, first.App, groupText(s), groupText(first)).Hint = hint
		} else if s.Timeout != first.Timeout {
			d.warnf(at, "%s runs with %s, so its failover timeout is %v too", s.App, first.App, first.Timeout).Hint = hint
		}
	}
	for _, member := range group {
		a, _ := c.App(member)
		a.Takeover, a.Failback = takeover, failback
		if permitted, set := c.Permissions[member]; set && !permitted && !a.Schedule.IsSet() {
			c.Permissions[group[0]] = false // the first app's permission applies to the whole group
		}
		shared := policy.Spec{App: member, Timeout: first.Timeout, Groups: first.Groups}
		if s, listed := c.Spec(member); listed {
			*s = shared
		} else {
			added = append(added, shared)
		}
	}
	return added
}
