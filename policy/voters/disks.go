package voters

import (
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy/node"
)

// What happens if voters return with empty disks? They get new copies while a majority has its data. Otherwise
// their votes could make an empty copy the leader of a stream. So a voter that has its data then keeps them out.

// LostDisk reports whether a voter runs with other data than the roster names.
func (r Roster) LostDisk(n node.Name, id string) bool {
	return id != "" && r.Disks[n] != "" && r.Disks[n] != id
}

// WithDisk returns the roster that names a voter's present data.
func (r Roster) WithDisk(n node.Name, id string) Roster {
	disks := map[node.Name]string{}
	maps.Copy(disks, r.Disks)
	disks[n], r.Disks = id, disks
	return r
}

// LostDisks returns the voters that run with a new disk while no majority has its data. ids has the ID of each voter
// that has answered. Only an operator may continue without their data: a volume may just not be mounted.
func (r Roster) LostDisks(ids map[node.Name]string) (lost []node.Name) {
	var withData []node.Name
	for _, n := range r.Seated() {
		if id, answered := ids[n]; r.LostDisk(n, id) {
			lost = append(lost, n)
		} else if answered {
			withData = append(withData, n)
		}
	}
	// If all disks are new, the bucket is new too, and the nodes notice that.
	if !outvoted(r.Current(), withData) || len(lost) == len(r.Seats) {
		return nil
	}
	return lost
}

// Admits reports whether the voter other may connect to the cluster port of the voter self. ids has the disks
// of both, and of the voters that have just answered self.
func (r Roster) Admits(self, other node.Name, ids map[node.Name]string) bool {
	lost := r.LostDisks(ids)
	return slices.Contains(lost, self) || !slices.Contains(lost, other)
}

// Heard is what the servers have answered at their client ports, in one search. They have all logged in.
type Heard struct {
	At         time.Time // when the search began
	Disks      map[node.Name]string
	WithQuorum []node.Name // the servers that see a leader
	late       []node.Name
}

// NoteLate is for a server whose answer has not come in time. Its disk from the search before still counts, but only
// once. On a busy machine, one late answer does not mean that the voter is down.
func (h *Heard) NoteLate(n node.Name, before Heard) {
	if disk, answered := before.Disks[n]; answered && !slices.Contains(before.late, n) {
		h.Disks[n], h.late = disk, append(h.late, n)
	}
}
