package voters

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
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

// ErrOnlyCutOff means that a voter that seems lost has just answered. If it has died since then, a retry succeeds.
var ErrOnlyCutOff = errors.New("still answers, and has a quorum. Repair the network between the cluster ports")

var errNoCopy = errors.New("no voter that is up has a replica of the records. Start a lost voter, or restore a backup")

// Recover returns the roster with which the voters that are up continue alone, or why that is refused.
// The voter self decides.
func Recover(r Roster, s State, self node.Name) (Roster, Recovery, error) {
	plan := Recovery{Lost: without(s.Members, s.Up), Empty: []node.Name{}, AtRisk: []string{}, Gone: []string{}, Partial: s.Partial}
	left := among(among(r.Seated(), s.Up), s.Members)       // a new voter that has not joined has no vote
	if s.Leader == "" || !r.Changing() || s.moveIsStuck() { // a voter that has lost its disk has no vote either
		plan.Empty, left = append(plan.Empty, among(left, s.Empty)...), without(left, s.Empty)
	}
	if len(without(left, s.Empty)) == 0 {
		return r, plan, errNoCopy
	}
	// During a change, the holders of the records may differ from JetStream's members. Both groups need a majority.
	voting := without(s.Up, plan.Empty)
	switch {
	case len(plan.Removed()) == 0 || !s.recordsOutvoted(voting) && !s.moveIsStuck() && (s.Leader != "" || !outvoted(s.Members, voting)):
		return r, plan, errors.New("a majority of the voters is up, so there is nothing to recover. To replace a lost voter, see: regent voters --help")
	case len(among(plan.Lost, s.WithQuorum)) > 0:
		return r, plan, fmt.Errorf("%s %w", List(among(plan.Lost, s.WithQuorum)), ErrOnlyCutOff)
	case !slices.Contains(left, self):
		return r, plan, errors.New("the voter that answers has no replica of the records. Run the command again")
	}
	removed := plan.Removed()
	for _, st := range s.Streams {
		switch gone := len(without(st.Holders, removed)) == 0; {
		case gone && st.Own && !s.Partial:
			return r, plan, errNoCopy
		case gone && !st.Own:
			plan.Gone = append(plan.Gone, st.Name)
		default:
			plan.AtRisk = append(plan.AtRisk, State{Up: left, NewDisks: s.NewDisks, Streams: []Stream{st}}.AtRisk(removed)...)
		}
	}
	plan.AtRisk, plan.Gone = few(plan.AtRisk), few(plan.Gone)
	plan.Voters = left[:min(len(left)-1+len(left)%2, 5)] // two voters are no safer than one
	lostSeats := among(r.Seated(), plan.Lost)            // unlike a member, a seat always has a node's name
	r = r.dismiss(without(r.Seated(), left)...)
	r.Era, r.Recovering, r.Want, r.Replicas = r.Era+1, true, plan.Voters, max(r.Replicas, len(plan.Voters))
	r.Abandoned, r.GivenUp = removed, slices.Concat(without(r.GivenUp, lostSeats), lostSeats)
	return r, plan, nil
}

// ShortenLeases returns new records for the live sessions that have a lost voter as a witness. The operator has switched
// that voter off, and a pulse needs the answers of all witnesses. So any node may expire these sessions after the usual lease.
func (r Roster) ShortenLeases(sessions []policy.SessionRecord) (changed []policy.SessionRecord) {
	lost := among(r.Abandoned, r.GivenUp) // a voter without data is abandoned too, but it runs
	var off []policy.DiskID
	for _, s := range sessions {
		if own, _, _ := strings.Cut(s.Witnesses, " "); slices.Contains(lost, s.Node) { // a node names itself first
			off = append(off, policy.DiskID(own))
		}
	}
	for _, s := range sessions {
		if s.State == policy.SessionLive && slices.ContainsFunc(off, s.HasWitness) {
			s.TTL, s.Witnesses, s.Quiet, s.Pair = policy.Duration(s.Lease()), "", 0, 0
			changed = append(changed, s)
		}
	}
	return changed
}

// Removed returns the voters that the recovery removes.
func (p Recovery) Removed() []node.Name { return slices.Concat(p.Lost, p.Empty) }

// outvoted reports whether a group has no majority if only some voters vote.
func outvoted(group, voting []node.Name) bool { return 2*len(among(group, voting)) <= len(group) }

func (s State) recordsOutvoted(voting []node.Name) bool {
	return slices.ContainsFunc(s.Streams, func(st Stream) bool { return st.Own && outvoted(st.Holders, voting) })
}

// moveIsStuck reports whether the records have lost a holder and their leader in the middle of a move. Their group may
// count a new voter already, which Holders doesn't show. That voter is empty, so JetStream ignores its vote.
func (s State) moveIsStuck() bool {
	return slices.ContainsFunc(s.Streams, func(st Stream) bool {
		return st.Own && st.Moving && len(st.Complete) == 0 && len(without(st.Holders, s.Up)) > 0
	})
}
