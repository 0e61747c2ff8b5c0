package voters

import (
	"errors"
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
	case len(plan.Lost) == 0 || !stranded && (s.Leader != "" || !outvoted(s.Members)):
		return r, plan, errors.New("a majority of the voters is up, so there is nothing to recover. To replace a lost voter, see: regent voters --help")
	case !slices.Contains(left, self):
		return r, plan, errors.New("the voter that answers has no copy of the records. Run the command again")
	}
	givenUp := slices.Concat(plan.Lost, plan.Empty)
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
	r = r.withoutSeats(without(r.Seated(), left)...).recovering(plan.Voters)
	r.Abandoned, r.GivenUp = givenUp, slices.Concat(without(r.GivenUp, lostSeats), lostSeats)
	return r, plan, nil
}

func (r Roster) recovering(want []node.Name) Roster {
	r.Era, r.Recovering, r.Want, r.Replicas = r.Era+1, true, want, max(r.Replicas, len(want))
	r.Disks, r.Rejoin = nil, nil
	return r
}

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

// majorityLost reports whether these voters are so many that the others have no majority.
func (r Roster) majorityLost(lost []node.Name) bool {
	return 2*len(without(r.Current(), lost)) <= len(r.Current())
}

// AdmitsDisk reports whether the server of the voter self may connect to that of the voter other. seen has the last
// known ID of each voter's disk. If a majority of empty voters joined, their votes could make an empty copy of
// a stream the leader. So a voter that has its data keeps them out, until RecoverDisks has acted.
func (r Roster) AdmitsDisk(self, other node.Name, seen map[node.Name]string) bool {
	lost := slices.DeleteFunc(r.Seated(), func(n node.Name) bool { return !r.LostDisk(n, seen[n]) })
	return slices.Contains(lost, self) || !slices.Contains(lost, other) || !r.majorityLost(lost)
}

// Disk is what a voter says about its data.
type Disk struct {
	ID     string
	Empty  bool // it has no files of the records
	Quorum bool // it sees a leader
}

// RecoverDisks returns the roster that begins a recovery, if a majority of the voters runs with new, empty disks.
// No other cluster can exist then, so no operator has to promise that. All voters must have answered: the
// others continue together. The empty voters join again after the step Fence.
func RecoverDisks(r Roster, self node.Name, disks map[node.Name]Disk) (next Roster, ok bool) {
	var lost []node.Name
	for _, n := range r.Voters {
		switch d, answered := disks[n]; {
		case !answered || d.Quorum:
			return r, false
		case d.Empty && r.LostDisk(n, d.ID):
			lost = append(lost, n)
		}
	}
	left := without(r.Voters, lost)
	if r.Changing() || !r.majorityLost(lost) || !slices.Contains(left, self) || disks[self].Empty {
		return r, false
	}
	next = r.withoutSeats(lost...).recovering(left[:1])
	next.Abandoned, next.Rejoin = lost, r.Seats
	return next, true
}
