package appdata

import (
	"github.com/regent/regent/policy/node"
)

// Does a directory have all that the app has written? The holder's does: that is the node on which the app has last
// started. On another node, it must be the same directory, or have the final stamp.

// holder returns "" if the app has never started on this data.
func (r Record) holder(f Found) node.Name { return r.latest(f).Node }

// hasFinalStamp reports whether the directory was copied after the app's last write.
func (r Record) hasFinalStamp(f Found) bool {
	last := r.Dirs[f.Name]
	return last.Final != 0 && f.Stamp.SameOwner(last.Stamp) && f.Stamp.Final >= last.Final
}

// isIncomplete reports whether another node may have more than a directory that has no flaw.
func (r Record) isIncomplete(self node.Name, f Found) bool {
	if f.Mount || f.Stamp == (Stamp{}) || r.holder(f) == self || r.hasFinalStamp(f) {
		return false
	}
	lag, _ := r.lag(f)
	return !f.Original || lag > 0 || r.isAncestor(f)
}

// IsShared reports whether the directory is the very one that another node has stamped.
func IsShared(self node.Name, f Found) bool { return f.Original && f.Stamp.Node != self }

// mayHold reports whether the directory is the holder's own, or may turn out to be.
func (r Record) mayHold(self node.Name, f Found) bool {
	_, known := r.Dirs[f.Name]
	switch {
	case r.Accepted != "" || r.holder(f) != self:
		return false
	case f.Unreadable != "":
		return f.OutOfSight
	case f.Stamp == Stamp{} && !f.Empty: // a deployment may have removed only the stamp
		return true
	}
	return !known || r.flaw(f) == ""
}
