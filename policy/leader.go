package policy

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy/node"
)

// BetterLeader says whether the leader of the store should hand over, and to which of its followers.
// owned counts the apps of each node. The voter with the fewest apps should lead. Then the most
// common failure, the death of a node with apps, needs no election.
func BetterLeader(leader node.Name, followers []node.Name, owned map[node.Name]int) (best node.Name, better bool) {
	if len(followers) == 0 {
		return "", false
	}
	best = slices.MinFunc(followers, func(a, b node.Name) int {
		return cmp.Or(cmp.Compare(owned[a], owned[b]), cmp.Compare(a, b))
	})
	return best, owned[best] < owned[leader]
}

// LeaderStuck reports whether the store needs another leader because renewals get no answer. left is
// the time until the node must kill its apps, and led is the time since the last election. A leader
// that was just elected is not the cause, and a second election would take the rest of all leases.
func (l Lease) LeaderStuck(left, led time.Duration) bool {
	return left < l.Fence()/3 && led > l.Fence()/2
}
