package voters

import (
	"slices"

	"github.com/regent/regent/policy/node"
)

// Report is what "regent voters" shows.
type Report struct {
	Schema  int         `json:"schema"`
	Voters  []Voter     `json:"voters"`
	Quorum  bool        `json:"quorum"`
	Want    []node.Name `json:"want"`             // the voters after the change; empty: there is no change
	Step    string      `json:"step,omitempty"`   // what the change does or waits for
	Spares  []node.Name `json:"spares"`           // the nodes that can replace a lost voter automatically
	AfterMS int64       `json:"replace_after_ms"` // -1: never
	Notes   []string    `json:"notes"`
}

// Voter is one line of a Report.
type Voter struct {
	Seat
	Up       bool     `json:"up"`
	Role     string   `json:"role"`      // voter, joining or leaving
	Complete bool     `json:"complete"`  // it has complete replicas of the records and of all its other streams
	Empty    bool     `json:"empty"`     // it is up, and has no files of the records
	OnlyCopy []string `json:"only_copy"` // the streams of apps that no other voter has
}

// Describe returns the part of a Report that follows from the roster and the state.
func Describe(r Roster, s State) Report {
	report := Report{Schema: 1, Quorum: s.Leader != "", Want: append([]node.Name{}, r.Want...), Spares: []node.Name{}, Notes: []string{}}
	// With the vote of an empty voter, JetStream keeps its leader. But that vote doesn't count for the records.
	if !r.Changing() && len(s.Empty) > 0 && s.recordsOutvoted(without(s.Up, s.Empty)) || s.moveIsStuck() {
		report.Quorum = false
	}
	if slices.Contains(s.Joining, s.Leader) { // a follower does not know who joins, and names all members
		s.Joining = nil
	}
	if r.Changing() {
		report.Step = Next(r, s).Why
	}
	for _, seat := range r.Seats {
		n := seat.Node
		v := Voter{Seat: seat, Up: slices.Contains(s.Up, n), Empty: slices.Contains(s.Empty, n), Role: "voter", OnlyCopy: []string{}}
		if !slices.Contains(r.Target(), n) {
			v.Role = "leaving"
		} else if !slices.Contains(r.Voters, n) {
			v.Role = "joining"
		}
		v.Complete = v.Up && len(s.Streams) > 0
		for _, st := range s.Streams {
			if (st.Own || slices.Contains(st.Placed, n)) && !slices.Contains(st.Complete, n) {
				v.Complete = false
			}
			if !st.Own && len(r.Seats) > 1 && slices.Equal(st.Holders, []node.Name{n}) {
				v.OnlyCopy = append(v.OnlyCopy, st.Name)
			}
		}
		v.OnlyCopy = few(v.OnlyCopy)
		report.Voters = append(report.Voters, v)
	}
	return report
}

// Survivor returns the voter that should lead a recovery: the first one that is up and has a copy of the
// records. If there is none, it returns any voter that is up.
func (r Report) Survivor() (last Voter) {
	for _, v := range r.Voters {
		if v.Up && !v.Empty {
			return v
		} else if v.Up {
			last = v
		}
	}
	return last
}

// MajorityLost reports whether there is no quorum because too few voters are up and have data. A mere election
// is no loss.
func (r Report) MajorityLost() bool {
	voting := slices.DeleteFunc(slices.Clone(r.Voters), func(v Voter) bool { return !v.Up || v.Empty })
	return !r.Quorum && 2*len(voting) <= len(r.Voters)
}

// IsEmpty reports whether a voter runs without files of the records.
func (r Report) IsEmpty(n node.Name) bool {
	return slices.ContainsFunc(r.Voters, func(v Voter) bool { return v.Node == n && v.Empty })
}
