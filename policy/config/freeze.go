package config

// This file reads the key "freeze", and says which apps can be frozen.

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

// DefaultFreeze covers a switch that reboots, and its spanning tree.
const DefaultFreeze = time.Minute

// freeze returns the field for that key. Its default is no time, because a time also lets the app stay frozen beside a successor.
func freeze(a *App) field {
	f := duration(&a.freeze, 0).before(func(d *decoder, v *tree.Value) {
		a.freezeGiven, d.entryAt[entryID{"freeze", string(a.Name)}] = true, v.At
	})
	f = f.orAuto(func(*decoder) { a.freeze, a.freezeGiven = 0, false })
	return f.printIfUnset(func() bool { return !a.freezeGiven }, "")
}

// AsksForFreeze reports whether a file gives the app a time in its key "freeze".
func (a App) AsksForFreeze() bool { return a.freeze > 0 }

// freezeBar returns why the app itself can't be frozen, as a clause without its subject.
func (a App) freezeBar() string {
	switch escape := a.Escape(); {
	case a.Schedule.IsSet():
		return "is a job"
	case len(a.Mounts) > 0:
		return "has a mount"
	case a.IsOneshot():
		return "is a oneshot unit"
	case a.Cleanup.Time() > 0:
		return "has a cleanup"
	case escape != "":
		return fmt.Sprintf("uses %s, whose work runs outside of regent", escape)
	case a.freezeGiven && a.freeze == 0:
		return "has freeze: 0s"
	}
	return ""
}

// frozenWith returns the apps that are frozen or killed together with an app. A job that follows them is killed alone.
func (c *Config) frozenWith(app policy.App) (others []*App) {
	for _, name := range c.Together(app) {
		if other, ok := c.App(name); ok && name != app && !other.Schedule.IsSet() {
			others = append(others, other)
		}
	}
	return others
}

// Freeze returns what the files say about the freeze of an app. The key of one member counts for its whole group.
func (c *Config) Freeze(a App) policy.Freeze {
	if bar := a.freezeBar(); bar != "" {
		return policy.Freeze{Bar: policy.FreezeBar("it " + bar)}
	}
	limit := a.freeze
	for _, other := range c.frozenWith(a.Name) {
		if bar := other.freezeBar(); bar != "" {
			return policy.Freeze{Bar: policy.FreezeBar(fmt.Sprintf("it runs with %s, which %s", other.Name, bar))}
		}
		limit = max(limit, other.freeze)
	}
	if limit == 0 {
		return policy.Freeze{Limit: DefaultFreeze}
	}
	return policy.Freeze{Limit: limit, Explicit: true}
}

// escapesWith reports whether the app, or one that is frozen with it, hands its work to a daemon.
func (c *Config) escapesWith(a App) bool {
	return a.Escape() != "" || slices.ContainsFunc(c.frozenWith(a.Name), func(other *App) bool { return other.Escape() != "" })
}

// checkFreeze refuses the key where it could have no effect.
func (d *decoder) checkFreeze(c *Config) {
	for _, a := range c.Apps {
		if !a.freezeGiven {
			continue
		}
		switch at, f := d.entryAt[entryID{"freeze", string(a.Name)}], c.Freeze(a); {
		case a.Local && len(c.Specs) > 0:
			d.errorf(at, "%s can't be frozen, because it has no list of nodes", a.Name).Hint = "remove freeze. A local app keeps running during an outage"
		case c.escapesWith(a): // see Refusal
		case a.AsksForFreeze() && f.Bar != "":
			d.errorf(at, "%s can't be frozen, because %s", a.Name, f.Bar).Hint = "remove freeze. The node kills such an app when its lease runs out"
		case a.freeze != f.Limit:
			d.errorf(at, "%s has freeze: %v, but another app of its group has %v", a.Name, a.freeze, f.Limit).Hint = "keep only one of these keys. A group is frozen as a whole"
		}
	}
}
