package incident

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Which troubles have one cause?

// keysOf has one key, unless several voters are down.
func keysOf(d *status.Document, t trouble.Trouble) (keys []Key) {
	switch a := d.FindApp(t.App); {
	case t.Kind == trouble.VotersDown:
		for _, n := range d.Quorum.Down() {
			keys = append(keys, Key{Kind: t.Kind, Node: n})
		}
		return keys
	case isOutage(t.Kind): // an app in a crash loop keeps changing between the two kinds
		return []Key{{Kind: trouble.AppDown, App: t.App}}
	case a != nil && t.Node == a.Node && t.Kind != trouble.DiskFull:
		return []Key{{Kind: t.Kind, App: t.App}}
	}
	return []Key{{Kind: t.Kind, App: t.App, Node: t.Node}}
}

// isRoot reports whether a trouble explains all others of its node.
func (k Key) isRoot() bool {
	roots := []trouble.Kind{trouble.NodeDown, trouble.VotersDown, trouble.NodeStarting, trouble.GivenUp, trouble.BadDisk}
	return slices.Contains(roots, k.Kind)
}

// explains reports whether k is the cause of a later trouble, however much later that comes.
func (k Key) explains(later Key) bool {
	return k.Node != "" && k.Node == later.Node && (k.isRoot() || k.Kind == later.Kind)
}

// areRelated reports whether two troubles have one cause if they begin at about the same time.
func areRelated(d *status.Document, a, b Key) bool {
	return a.Node != "" && a.Node == b.Node || areTied(d, a.App, b.App) || disturbs(d, a, b) || disturbs(d, b, a)
}

// areAlike is for troubles that one message can still name together, such as thirty apps that lack the same server.
func areAlike(d *status.Document, a, b Key) bool { return a.Kind == b.Kind || areRelated(d, a, b) }

// disturbs reports whether the loss of a node, or its return, can have caused a trouble elsewhere.
func disturbs(d *status.Document, root, k Key) bool {
	if !root.isRoot() {
		return false
	}
	if k.App == "" {
		afterElection := []trouble.Kind{trouble.NodeWaits, trouble.RecordsBehind, trouble.ReplicaBehind, trouble.ReplicaDown}
		return slices.Contains(afterElection, k.Kind)
	}
	return mayRunOn(d.FindApp(k.App), root.Node)
}

func mayRunOn(a *status.App, n node.Name) bool {
	return a != nil && (a.Rank(n) >= 0 || a.From == n || a.Follows != "")
}

// areTied reports whether two apps are the same, are in one group, or one waits for the other.
func areTied(d *status.Document, first, second policy.App) bool {
	if first == "" || second == "" {
		return false
	}
	return first == second || reaches(d, first, second) || reaches(d, second, first)
}

func reaches(d *status.Document, from, to policy.App) bool {
	a := d.FindApp(from)
	return a != nil && slices.Contains(awaitedBy(d, a), to)
}

// awaitedBy returns the apps for which an app may wait: its group, the app of a job, and those that start before it.
func awaitedBy(d *status.Document, a *status.App) []policy.App {
	all := slices.Concat(a.Group(), []policy.App{a.Follows})
	for next := slices.Clone(a.After); len(next) > 0; next = next[1:] {
		if b := d.FindApp(next[0]); b != nil && !slices.Contains(all, b.Name) {
			all = append(all, b.Name)
			next = append(next, b.After...)
		}
	}
	return all
}
