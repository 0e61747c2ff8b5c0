package policy

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy/node"
)

// Where does an app start, and does it then move? The nodes decide with these functions, and "regent apply" plans with them.

// Starters returns the candidates of which one gets a free app: those in the first group of the app's list that has any.
// But the holder goes first, if it is a candidate. That is the node with the latest data of an app whose copies regent keeps, or "".
func (s *Spec) Starters(candidates []node.Name, holder node.Name) []node.Name {
	if slices.Contains(candidates, holder) {
		return []node.Name{holder}
	}
	for _, group := range s.Groups {
		equals := slices.DeleteFunc(slices.Clone(group), func(n node.Name) bool { return !slices.Contains(candidates, n) })
		if len(equals) > 0 {
			return equals
		}
	}
	return nil
}

// Takers returns the nodes of which one takes the app from its owner by priority: the best that are able, if they are better than the owner.
func (s *Spec) Takers(owner node.Name, isAble func(node.Name) bool) []node.Name {
	if s.Takeover != Exclusive {
		return nil
	}
	for _, group := range s.Groups {
		if !s.Better(group[0], owner) {
			break
		}
		equals := slices.DeleteFunc(slices.Clone(group), func(n node.Name) bool { return !isAble(n) })
		if len(equals) > 0 {
			return equals
		}
	}
	return nil
}

// Choose says which of the candidates gets the app; empty: there is none. load is the number of apps on
// each node. Choose takes the first group of the app's list that has a candidate. The nodes of one group
// are equal, and among them
//
//  1. the owner keeps the app,
//  2. otherwise the node with the fewest apps gets it,
//  3. and of those the first by name (OTP: dist_ac:find_any_node).
func (s *Spec) Choose(candidates []node.Name, load map[node.Name]int, owner node.Name) node.Name {
	equals := s.Starters(candidates, "")
	switch {
	case len(equals) == 0:
		return ""
	case slices.Contains(equals, owner):
		return owner
	}
	return slices.MinFunc(equals, func(a, b node.Name) int { return cmp.Or(load[a]-load[b], cmp.Compare(a, b)) })
}
