package policy

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy/node"
)

// Choose says which of the candidates gets the app; empty: there is none. load is the number of apps on
// each node. Choose takes the first group of the app's list that has a candidate. The nodes of one group
// are equal, and among them
//
//  1. the owner keeps the app,
//  2. otherwise the node with the fewest apps gets it,
//  3. and of those the first by name (OTP: dist_ac:find_any_node).
func (s *Spec) Choose(candidates []node.Name, load map[node.Name]int, owner node.Name) node.Name {
	for _, group := range s.Groups {
		equals := slices.DeleteFunc(slices.Clone(candidates), func(n node.Name) bool { return !slices.Contains(group, n) })
		switch {
		case slices.Contains(equals, owner):
			return owner
		case len(equals) > 0:
			return slices.MinFunc(equals, func(a, b node.Name) int { return cmp.Or(load[a]-load[b], cmp.Compare(a, b)) })
		}
	}
	return ""
}
