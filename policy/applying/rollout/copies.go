package rollout

import (
	"maps"
	"slices"

	"github.com/regent/regent/policy"
)

// noteCopies passes on the warnings of the nodes about apps with the key "copy_every".
func (p *planner) noteCopies() {
	for _, n := range p.nodes {
		for _, app := range slices.Sorted(maps.Keys(n.Copies)) {
			for _, text := range n.Copies[app] {
				alike := p.where(func(o Node) bool { return slices.Contains(o.Copies[app], text) })
				p.note("%s on %s: %s", app, join(alike), text)
			}
		}
	}
}

// isCopied reports whether the files give an app the key "copy_every".
func (p *planner) isCopied(app policy.App) bool {
	return slices.ContainsFunc(p.nodes, func(n Node) bool { return n.Copies[app] != nil })
}
