package voters

import (
	"errors"
	"fmt"

	"github.com/regent/regent/policy/node"
)

// What happens if a voter meets a second cluster with the same name and cookie?

// Errors of Conflict.
var (
	ErrOtherCluster = errors.New("the data directory belongs to another cluster with the same name")
	ErrRefounded    = errors.New("a voter has founded a new cluster, perhaps because it has lost its disk")
)

// Conflict returns an error if a node with the roster r must not start beside the cluster of another node.
// quorum says whether the voters of that cluster have a leader.
func (r Roster) Conflict(self node.Name, theirs Roster, quorum bool) error {
	_, seated := r.Seat(self)
	_, included := theirs.Seat(self)
	switch {
	case !seated || !theirs.Foreign(r):
		return nil
	case r.Displaces(theirs):
		return fmt.Errorf("%w: %s runs alone, but this node has the data of the voters %s", ErrRefounded, List(theirs.Seated()), List(r.Target()))
	case !included, quorum && theirs.Displaces(r):
		return fmt.Errorf("%w: its voters are %s, but a running cluster has the voters %s", ErrOtherCluster, List(r.Target()), List(theirs.Target()))
	}
	return nil
}

// MustEnd is like Conflict, for a node that runs already. Only a cluster that was founded by mistake ends.
func (r Roster) MustEnd(self node.Name, theirs Roster, quorum bool) error {
	if !theirs.Displaces(r) {
		return nil
	}
	return r.Conflict(self, theirs, quorum)
}
