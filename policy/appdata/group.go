package appdata

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Are the copies of a group from one moment? Each member commits for itself, so a fault can come between two commits. Two rules
// deal with that. A member whose copies fail holds the others back, so the standby normally keeps its last common instant.
// And a failover compares the stamps, and waits if they are mixed all the same.

// FailsItself reports whether the copies of a member fail, and not only for lack of a common instant.
func (r CopyReport) FailsItself() bool { return r.Failure != "" && !r.OutOfStep }

// IsMate reports whether a member with the report own commits only together with another one. A mate that fails counts only while the
// group could start here. Otherwise nothing is left to keep, and that mate may need a file of this member, such as its Compose project.
func IsMate(own, other Report) bool {
	switch {
	case other.Copy.Every == 0, other.Copy.Failure == Shared:
		return false
	case other.Copy.FailsItself():
		return own.State == Fit && other.State == Fit
	}
	return true
}

// HoldsBack reports whether a mate keeps a member from beginning a copy. A member that fails itself goes on, so that its own cause
// stays known. The last copy of a move goes on too, because that mate gets a last chance at the same time.
func (m Mate) HoldsBack(own CopyReport, round Round) bool {
	return m.Fails && !own.FailsItself() && !round.Last
}

// Origin is the moment that a copy shows. The zero value is unknown, and fits any other.
type Origin struct {
	Node     node.Name   `json:"node"`               // on which the app has written the files
	At       policy.Time `json:"at,omitempty"`       // by that node's clock; 0: they are blurred, or this node's own
	Complete bool        `json:"complete,omitempty"` // the app has not run since
}

func (r Record) originOf(self node.Name, f Found) Origin {
	s := f.Stamp
	origin := Origin{Node: s.Node, Complete: r.hasFinalStamp(f)}
	switch {
	case IsShared(self, f):
		return Origin{}
	case s.Node == self: // the group has left all its directories together
	case s.Final != 0:
		origin.At = s.GroupEnd
	case s.Instant:
		origin.At = s.Time.Add(time.Duration(s.Took)) // see Dated
	}
	return origin
}

// WithGroupEnd completes the final stamps of an offer. The members end one after the other, so their own times differ.
// The directories are those of the whole group on the holder.
func WithGroupEnd(offered []Entry, group []Found) []Entry {
	var end policy.Time
	for _, f := range group {
		end = max(end, f.Stamp.Time)
	}
	offered = slices.Clone(offered)
	for i := range offered {
		offered[i].GroupEnd = end
	}
	return offered
}

// AreMixed reports whether the copies that one node has of a group's members are from different moments.
func AreMixed(members []CopyReport) bool {
	for i, a := range members {
		for _, b := range members[:i] {
			if areApart(a, b) {
				return true
			}
		}
	}
	return false
}

func areApart(a, b CopyReport) bool {
	switch {
	case a.Origin == Origin{}, b.Origin == Origin{}:
		return false
	case a.Origin.Node == b.Origin.Node && a.Origin.At == b.Origin.At:
		return false
	case a.Origin.Complete && b.Origin.Complete:
		return false
	case a.Origin.Complete: // it has stayed the same since its end, so it fits each later moment
		return a.Made > b.Made
	case b.Origin.Complete:
		return b.Made > a.Made
	case a.Instant && b.Instant:
		return true
	}
	// The group's copy is blurred. That keeps only a database from a failover.
	return a.Database != Database{} || b.Database != Database{}
}
