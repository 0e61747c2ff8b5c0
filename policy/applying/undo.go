package applying

import (
	"maps"
	"slices"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// WithoutMissed leaves out the keys in which the node is outdated. If its old file returns, the other nodes still have the new one.
func WithoutMissed(unloaded map[string]string, self node.Name, problems []status.FileProblem) map[string]string {
	left := maps.Clone(unloaded)
	for _, p := range problems {
		if p.Kind == status.MissedApply && slices.Contains(p.Nodes, self) {
			for _, key := range p.Keys {
				delete(left, key)
			}
		}
	}
	return left
}
