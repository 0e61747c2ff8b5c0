package policy

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy/node"
)

// Candidate is a node that could run an app now: it is up and not stopping, the app is started and
// permitted there, and it did not fail there. Weight is the number of distributed apps that the
// node owns.
type Candidate struct {
	Node   node.Name
	Weight int
}

// Place chooses the node that should run an app; "" means that no node can. It takes the first
// group of the list that has a candidate. In that group it takes the node with the fewest apps,
// then the first by name (OTP: dist_ac:find_any_node).
//
// If current is a candidate of that group, Place returns current: an app does not move between
// nodes of the same priority.
func Place(s *Spec, candidates []Candidate, current node.Name) node.Name {
	for _, group := range s.Groups {
		in := slices.DeleteFunc(slices.Clone(candidates), func(c Candidate) bool {
			return !slices.Contains(group, c.Node)
		})
		if len(in) == 0 {
			continue
		}
		if slices.ContainsFunc(in, func(c Candidate) bool { return c.Node == current }) {
			return current
		}
		return slices.MinFunc(in, byWeight).Node
	}
	return ""
}

func byWeight(a, b Candidate) int {
	return cmp.Or(cmp.Compare(a.Weight, b.Weight), cmp.Compare(a.Node, b.Node))
}
