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
	if s.Leader == "" {                               // a voter that has lost its disk has no vote either
		plan.Empty, left = append(plan.Empty, among(left, s.Empty)...), without(left, s.Empty)
	}
	if len(without(left, s.Empty)) == 0 {
		return r, plan, errNoCopy
	}
	// During a change, the holders of the records may differ from JetStream's members. Both groups need a majority.
	outvoted := func(all []node.Name) bool { return 2*len(without(among(all, s.Up), plan.Empty)) <= len(all) }
	stranded := r.Changing() && slices.ContainsFunc(s.Streams, func(st Stream) bool { return st.Own && outvoted(st.Holders) })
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
	r.Era, r.Recovering, r.Want, r.Replicas, r.Disks = r.Era+1, true, want, max(r.Replicas, len(want)), nil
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

// CheckDisks decides for a voter that has lost its disk. lost says for each voter that has answered whether
// it has lost its disk too. Until decided is true, the roster must keep the ID of the old disk.
//
// If a majority has lost their disks, JetStream continues silently from the copy of another voter, as soon as
// all voters are up. That copy may be old. So the result is then a roster that begins a recovery.
func CheckDisks(r Roster, lost map[node.Name]bool) (next Roster, decided bool) {
	all := r.Current()
	answered := slices.DeleteFunc(slices.Clone(all), func(n node.Name) bool { _, ok := lost[n]; return !ok })
	kept := slices.DeleteFunc(slices.Clone(answered), func(n node.Name) bool { return lost[n] })
	switch {
	case 2*len(kept) > len(all):
		return r, true
	case len(answered) < len(all):
		return r, false
	case len(kept) == 0: // the bucket is new, and the nodes notice that
		return r, true
	}
	return r.recovering(r.Target()), true
}
