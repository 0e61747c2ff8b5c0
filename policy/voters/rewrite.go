package voters

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/regent/regent/policy/node"
)

// When does a node write the stored roster, apart from a change of the voters?

// Own is what a node knows about itself and its server.
type Own struct {
	Seat     Seat // with the addresses of its present configuration; only the name if it has no seat
	SetAside bool // its disk follows a roster of the present era

	Serves         bool   // it runs a server; otherwise the fields below are empty
	Disk           string // the ID of its data
	Fetching       bool   // it has a new disk, and lacks some copies
	Leads          bool
	Members, Peers []node.Name // of JetStream; the other servers that are connected
}

// Write says why a node writes the roster.
type Write string

// The results of Rewrite.
const (
	NoWrite Write = "none"
	Found   Write = "found"   // the first boot: the caller adds a random ID
	Restore Write = "restore" // the stored roster is damaged
	Update  Write = "update"  // the store has lost the roster, or is outdated about this node
)

// Rewrite returns what a node with the roster r writes over the stored roster. With or without a write, an error
// means that the node must look again soon.
func (r Roster) Rewrite(stored Roster, own Own) (next Roster, _ Write, unfinished error) {
	self := own.Seat.Node
	seat, seated := r.Seat(self)
	switch givenUp := slices.Contains(r.GivenUp, self); {
	case r.Recovering:
		return r, NoWrite, nil
	case givenUp && !own.SetAside:
		return r, NoWrite, errors.New("this node has not set its old data aside yet")
	case givenUp:
		return r.Returned(self), Update, nil
	case !own.Serves || !seated:
		return r, NoWrite, nil
	}
	disk := cmp.Or(own.Disk, r.Disks[self])
	if own.Fetching && len(r.Seats) > 1 { // the new ID tells others that this voter has its data
		disk, unfinished = r.Disks[self], errors.New("this voter is still fetching its replicas")
	}
	next = r.WithSeat(own.Seat).WithDisk(self, disk)
	switch {
	case !r.Fixed() && !Founded(r, own.Members, append(slices.Clone(own.Peers), self)):
		return r, NoWrite, fmt.Errorf("JetStream has the members %v", own.Members)
	case !r.Fixed():
		return next, Found, unfinished
	case r.Rejects(stored) && !own.Leads: // two voters that disagree must not write in turn
		return r, NoWrite, errors.New("the leader has not repaired the list of voters yet")
	case r.Rejects(stored):
		return next, Restore, unfinished
	case own.Seat == seat && disk == r.Disks[self] && !r.Supersedes(stored):
		return r, NoWrite, unfinished
	}
	return next, Update, unfinished
}
