package voters

// How do the voters follow the list of peers in a Go program?

import (
	"slices"

	"github.com/regent/regent/policy/node"
)

// CountFor returns how many of so many peers vote.
func CountFor(peers int) int {
	switch {
	case peers >= 5:
		return 5
	case peers >= 3:
		return 3
	}
	return 1
}

// ForPeers returns the voters that this node should ask for, or nil. It may ask once AllAgree.
// A voter that is listed stays if it can, so an operator's choice and an automatic replacement last.
// Only one present voter asks, so two versions of the program don't undo each other's changes.
func (r Roster) ForPeers(self node.Name, peers []node.Name) []node.Name {
	peers = slices.Sorted(slices.Values(peers))
	kept, count := among(peers, r.Voters), CountFor(len(peers))
	fits := len(kept) == len(r.Voters) && len(kept) == count
	if fits || !r.Fixed() || r.Changing() || r.Recovering || len(kept) == 0 || kept[0] != self {
		return nil
	}
	want := slices.Concat(kept, without(peers, kept))[:count]
	slices.Sort(want)
	return want
}

// AskedFor returns whose lists count. The present voters have a say only if there would be fewer of them.
// A replacement must not wait until they are down, because the quorum may need them.
func (r Roster) AskedFor(peers []node.Name) []node.Name {
	if CountFor(len(peers)) < len(r.Voters) {
		return slices.Concat(peers, without(r.Voters, peers))
	}
	return peers
}

// PeerList is the answer of a peer or a voter to the question for its sorted list.
type PeerList struct {
	Of    node.Name
	IsUp  bool
	Peers []node.Name // nil: it has none, like an arbiter
}

// AllAgree reports whether each peer runs with this sorted list, and each voter outside it is down.
// So one peer with a wrong list can't take the votes from the others.
func AllAgree(peers []node.Name, answers []PeerList) bool {
	return !slices.ContainsFunc(answers, func(a PeerList) bool {
		if slices.Contains(peers, a.Of) {
			return !slices.Equal(a.Peers, peers)
		}
		return a.IsUp
	})
}
