package config

// This file finds the names of nodes, apps and keys that are probably typos.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// IsUnlisted reports whether a node is in no app's list and is no voter, although some app is distributed.
func (c *Config) IsUnlisted(self node.Name) bool {
	return len(c.Specs) > 0 && !slices.Contains(c.DistributedNodes(), self) && !slices.Contains(c.Servers, self) && c.Arbiter != self
}

// SuggestNode returns a sentence with the listed node that was probably meant, or else with the listed nodes.
func SuggestNode(name node.Name, listed []node.Name) string {
	near := slices.DeleteFunc(slices.Clone(listed), func(n node.Name) bool { return n.Base() != name.Base() })
	if len(near) == 0 {
		near = slices.DeleteFunc(slices.Clone(listed), func(n node.Name) bool { return n.Host() != name.Host() })
	}
	if len(near) == 1 {
		return fmt.Sprintf("Did you mean %s?", near[0])
	}
	if similar := MostSimilar(string(name), convert(listed, plain)); similar != "" {
		return fmt.Sprintf("Did you mean %s?", similar)
	}
	const shownMax = 10
	return "The listed nodes include " + join(listed[:min(len(listed), shownMax)], plain) + "."
}

// warnAboutLocalApp warns about an app that has a command, but is not distributed like the others.
func (d *decoder) warnAboutLocalApp(c *Config, name policy.App, withoutCommand []string) {
	if similar := MostSimilar(string(name), withoutCommand); similar != "" {
		w := d.warnf(c.at.distributed, "%s is in distributed but has no command, and %s has a command but is not in distributed. Did you mean %[2]s?", similar, name)
		w.Hint = "use the same name in distributed and in apps"
		return
	}
	w := d.warnf(c.at.distributed, "%s has no list of nodes: every node that starts it runs an instance", name)
	w.Hint = "if only one instance may run, give the app the key nodes"
}

// warnAboutNoLists is for files in which no app has nodes. These keys make sense only for an app that runs once.
// A node that only knows the address of a voter takes its lists from the cluster.
func (d *decoder) warnAboutNoLists(c *Config, a *App) {
	var has string
	switch {
	case c.ClientOnly(""), a.Schedule.IsSet(), a.CopyEvery > 0: // the last two have warnings of their own
		return
	case len(a.FloatingIPs) > 0:
		has = "floating_ip"
	case len(a.Mounts) > 0:
		has = "mount"
	case len(a.Data) > 0:
		has = "data"
	case a.Compose != "":
		has = "compose"
	case a.Unit != "":
		has = "unit"
	default:
		return
	}
	w := d.warnf(d.entryAt[entryID{"apps", string(a.Name)}], "%s has %s, but no key nodes, so regent does not keep it on exactly one machine", a.Name, has)
	w.Hint = "add nodes: all. If another file of the node has the list, check both with --merge"
}

// isOtherWord reports whether a short name is no typo of a similar key. Two edits turn almost any three letters into any others.
func isOtherWord(name, key string) bool {
	return len(name) <= 3 && len(key) <= 3 && strings.Trim(strings.ToLower(name), key) != "" && editDistance(name, key) > 1
}
