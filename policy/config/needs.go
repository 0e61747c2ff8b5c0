package config

// This file says which members of a group need one another. The others only share a machine.

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
)

// Needs returns the members of the app's group that must work while it runs, in the order of their starts.
// That includes what those need.
func (c *Config) Needs(app policy.App) (needed []policy.App) {
	group := c.Together(app)
	users := []policy.App{app}
	for _, earlier := range slices.Backward(group[:max(slices.Index(group, app), 0)]) {
		if slices.ContainsFunc(users, func(user policy.App) bool { return c.needsDirectly(user, earlier) }) {
			users = append(users, earlier)
			needed = slices.Insert(needed, 0, earlier)
		}
	}
	return needed
}

// NeededBy returns the members of the app's group that need it, in the order of their starts.
func (c *Config) NeededBy(app policy.App) []policy.App {
	return slices.DeleteFunc(slices.Clone(c.Together(app)), func(other policy.App) bool { return !slices.Contains(c.Needs(other), app) })
}

// needsDirectly also finds the needs that a file does not name. Nobody may write to a disk that is being unmounted.
func (c *Config) needsDirectly(user, earlier policy.App) bool {
	a, _ := c.App(user)
	b, _ := c.App(earlier)
	switch {
	case a == nil || b == nil:
		return true // the files define too little to tell
	case slices.Contains(a.With, earlier), slices.Contains(a.After, earlier):
		return true
	}
	// A unit names no paths, and a command may hide them. So only "beside" can say that an app does without a disk.
	isHolder := len(b.Mounts) > 0 || !b.HasProcesses() && len(b.FloatingIPs) > 0
	return isHolder && c.areJoinedByWith(user, earlier) || a.usesMountOf(b)
}

// areJoinedByWith reports whether two members would be one group without the key "beside".
func (c *Config) areJoinedByWith(from, to policy.App) bool {
	reached := []policy.App{from}
	for i := 0; i < len(reached); i++ {
		for _, name := range c.Together(from) {
			a, _ := c.App(name)
			b, _ := c.App(reached[i])
			isLinked := a != nil && b != nil && (slices.Contains(a.With, b.Name) || slices.Contains(b.With, a.Name))
			if isLinked && !slices.Contains(reached, name) {
				reached = append(reached, name)
			}
		}
	}
	return slices.Contains(reached, to)
}

// usesMountOf reports whether the app names a path on a disk of another app.
func (a *App) usesMountOf(other *App) bool {
	paths := slices.Concat(a.Command, []string{a.Dir, a.VolumeDir, a.Compose})
	for _, s := range a.Data {
		paths = append(paths, string(s))
	}
	for _, m := range a.Mounts {
		paths = append(paths, m.Path)
	}
	return slices.ContainsFunc(other.Mounts, func(m Mount) bool { return slices.ContainsFunc(paths, m.Contains) })
}

// compareNeeds finds a change of "with" or "beside" that leaves the group as it is. The specification shows all others.
func compareNeeds(used, files *Config, app policy.App) []Change {
	before, after := used.Needs(app), files.Needs(app)
	if slices.Equal(before, after) || !slices.Equal(used.Together(app), files.Together(app)) {
		return nil
	}
	return []Change{{Key: appKey(app) + ".with", Effect: Changed, Detail: "it needs " + cmp.Or(join(after, plain), "no other app")}}
}
