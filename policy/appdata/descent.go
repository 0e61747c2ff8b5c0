package appdata

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// From which data does the present data descend? If regent keeps the copies, the record has the stamp on which each of the last
// owners has begun: its base. So a copy from before a move still serves, and a standby knows whether it has writes that the holder lacks.

// basesMax limits the bases of one directory, and allBasesMax those of a record. Data from before them counts as old, and as unique.
const basesMax, allBasesMax = 8, 64

// base returns the stamp at which the present data has left the owner of s.
func (r Record) base(s Stamp) (Stamp, bool) {
	i := slices.IndexFunc(r.Bases, s.SameOwner)
	if i < 0 {
		return Stamp{}, false
	}
	return r.Bases[i], true
}

// isAncestor reports whether the directory has data of an earlier owner, from which the present data descends.
func (r Record) isAncestor(f Found) bool {
	_, found := r.base(f.Stamp)
	return f.Kept && found && !f.Stamp.SameOwner(r.Dirs[f.Name].Stamp)
}

// branches reports whether a start on this node's own stamp leaves later data behind. It then counts as a new owner.
func (r Record) branches(f Found) bool {
	lag, _ := r.lag(f)
	return r.isAncestor(f) || f.Kept && lag > 0
}

// BasesAfter returns the bases for the record of a start. The entries are those of Begin.
func BasesAfter(r Record, found []Found, entries []Entry) (bases []Stamp) {
	r, found = AsSeen(r, found)
	for i, f := range found {
		if !f.Kept || r.Accepted != "" || f.Stamp.ID != entries[i].ID {
			continue
		}
		own := slices.DeleteFunc(slices.Clone(r.Bases), func(b Stamp) bool { return b.ID != f.Stamp.ID || b.Since >= f.Stamp.Since })
		if !f.Stamp.SameOwner(r.Dirs[f.Name].Stamp) && !r.isAncestor(f) { // the record does not know where this data comes from
			own = nil
		}
		if r.hasFinalStamp(f) { // later starts of that owner have changed nothing
			f.Stamp.Final = max(f.Stamp.Final, r.Dirs[f.Name].Start)
		}
		if !f.Stamp.SameOwner(entries[i].Stamp) {
			own = append(own, f.Stamp)
		}
		room := min(basesMax, max(allBasesMax/len(found), 1))
		bases = append(bases, own[max(len(own)-room, 0):]...)
	}
	return bases
}

// isIn reports whether the data with the stamp "later" has got all writes of a directory.
func (r Record) isIn(self node.Name, f Found, later Stamp) bool {
	s := f.Stamp
	if _, isCutOff := r.cutBefore(s); isCutOff {
		return false
	}
	if s.SameOwner(later) {
		return true
	}
	base, found := r.base(s)
	switch {
	case !found || !later.SameOwner(r.Dirs[f.Name].Stamp):
		return false
	case s.Final != 0 && base.Final >= s.Final:
		return true
	case s.Node == self: // the app has written after its last stamp
		return false
	}
	if isSameInstant(base, s) || base.Final >= s.Start {
		return true
	}
	return IsNewer(Version{base.Start, base.Age}, Version{s.Start, s.Age + s.Took})
}

// isSameInstant reports whether two standbys have shared an instant.
func isSameInstant(base Stamp, s Stamp) bool {
	if !base.Instant || !s.Instant || s.Took != 0 {
		return false
	}
	return base.Start == s.Start && base.Time == s.Time
}

// Version orders the copies of the same data.
type Version struct {
	Start policy.Epoch    `json:"start"`
	Age   policy.Duration `json:"age"`
}

// Sum returns a version for two directories or apps together.
func Sum(a, b Version) Version { return Version{a.Start + b.Start, a.Age + b.Age} }

// IsNewer reports whether a is newer than b.
func IsNewer(a, b Version) bool {
	return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.Age, b.Age)) > 0
}
