package voters

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/regent/regent/policy/node"
)

// What happens if a majority of the voters is lost? The other voters may lack the last writes. They continue
// only after a recovery, which raises all epochs and waits for all old leases.

// Recovery says what "regent recover" does.
type Recovery struct {
	Lost    []node.Name `json:"lost"`    // the voters that are down, and are given up
	Empty   []node.Name `json:"empty"`   // the voters that run without data; they continue as ordinary nodes
	Voters  []node.Name `json:"voters"`  // the voters afterwards
	AtRisk  []string    `json:"at_risk"` // the streams that may lack their last writes
	Gone    []string    `json:"gone"`    // the streams that have no copy left
	Partial bool        `json:"partial"` // AtRisk and Gone may lack streams
}

// ErrOnlyCutOff may end in a few seconds, if that voter has just died.
var ErrOnlyCutOff = errors.New("still answers, and has a quorum. Repair the network between the cluster ports")

var errNoCopy = errors.New("no voter that is up has a copy of the records. Start a lost voter, or restore a backup")

// Recover returns the roster with which the voters that are up continue alone, or why that is refused.
// The voter self decides.
func Recover(r Roster, s State, self node.Name) (Roster, Recovery, error) {
	plan := Recovery{Lost: without(s.Members, s.Up), Empty: []node.Name{}, AtRisk: []string{}, Gone: []string{}, Partial: s.Partial}
	left := among(among(r.Seated(), s.Up), s.Members) // a new voter that has not joined has no vote
	if s.Leader == "" || !r.Changing() {              // a voter that has lost its disk has no vote either
		plan.Empty, left = append(plan.Empty, among(left, s.Empty)...), without(left, s.Empty)
	}
	if len(without(left, s.Empty)) == 0 {
		return r, plan, errNoCopy
	}
	// During a change, the holders of the records may differ from JetStream's members. Both groups need a majority.
	outvoted := func(all []node.Name) bool { return 2*len(without(among(all, s.Up), plan.Empty)) <= len(all) }
	stranded := slices.ContainsFunc(s.Streams, func(st Stream) bool { return st.Own && outvoted(st.Holders) })
	switch {
	case len(plan.GivenUp()) == 0 || !stranded && (s.Leader != "" || !outvoted(s.Members)):
		return r, plan, errors.New("a majority of the voters is up, so there is nothing to recover. To replace a lost voter, see: regent voters --help")
	case len(among(plan.Lost, s.WithQuorum)) > 0:
		return r, plan, fmt.Errorf("%s %w", List(among(plan.Lost, s.WithQuorum)), ErrOnlyCutOff)
	case !slices.Contains(left, self):
		return r, plan, errors.New("the voter that answers has no copy of the records. Run the command again")
	}
	givenUp := plan.GivenUp()
	for _, st := range s.Streams {
		switch gone := len(without(st.Holders, givenUp)) == 0; {
		case gone && st.Own && !s.Partial:
			return r, plan, errNoCopy
		case gone && !st.Own:
			plan.Gone = append(plan.Gone, st.Name)
		default:
			plan.AtRisk = append(plan.AtRisk, State{Up: left, Streams: []Stream{st}}.AtRisk(givenUp)...)
		}
	}
	plan.AtRisk, plan.Gone = few(plan.AtRisk), few(plan.Gone)
	plan.Voters = left[:min(len(left)-1+len(left)%2, 5)] // two voters are no safer than one
	lostSeats := among(r.Seated(), plan.Lost)            // unlike a member, a seat always has a node's name
	r = r.withoutSeats(without(r.Seated(), left)...)
	r.Era, r.Recovering, r.Want, r.Replicas = r.Era+1, true, plan.Voters, max(r.Replicas, len(plan.Voters))
	r.Abandoned, r.GivenUp = givenUp, slices.Concat(without(r.GivenUp, lostSeats), lostSeats)
	return r, plan, nil
}

// GivenUp returns the voters that the recovery removes.
func (p Recovery) GivenUp() []node.Name { return slices.Concat(p.Lost, p.Empty) }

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

// AdmitsDisk reports whether the server of the voter self may connect to that of the voter other. seen has the last
// known ID of each voter's disk. If a majority of empty voters joined, their votes could make an empty copy of
// a stream the leader. So a voter that has its data keeps them out.
func (r Roster) AdmitsDisk(self, other node.Name, seen map[node.Name]string) bool {
	lost := r.LostDisks(seen)
	return slices.Contains(lost, self) || !slices.Contains(lost, other)
}

// LostDisks returns the voters that run with a new disk, if they are a majority. ids has the ID of each voter
// that has answered. Only an operator may continue without their data: a volume may just not be mounted.
func (r Roster) LostDisks(ids map[node.Name]string) []node.Name {
	lost := slices.DeleteFunc(r.Seated(), func(n node.Name) bool { return !r.LostDisk(n, ids[n]) })
	if 2*len(without(r.Current(), lost)) > len(r.Current()) || len(without(r.Seated(), lost)) == 0 { // if all disks are new, so is the bucket, and the nodes notice that
		return nil
	}
	return lost
}
