package appdata

import "github.com/regent/regent/policy/node"

// What if the holder comes back with older data, as from a snapshot? The record must tell that from an ordinary crash. So the
// holder stamps its directories and the record before a standby commits new files. Data that lacks those files is then behind the record.
//
// Such a holder leaves the app to a standby with later data. If none is up, it starts as a new owner: see branches.

// NeedsStampForCopy reports whether the holder stamps its directories before it confirms a copy with these stamps. A final stamp
// is in the record already. A copy that brings no change needs none either, so an idle app costs the store nothing more.
func NeedsStampForCopy(confirmed []Entry, bringsChanges bool) bool {
	return bringsChanges && !AreFinal(confirmed)
}

// Continues reports whether s is a later stamp of the start that has written the other one, and that start has not ended.
func (s Stamp) Continues(o Stamp) bool {
	isSameStart := s.SameOwner(o) && s.Start == o.Start
	return isSameStart && o.Final == 0 && s.Age > o.Age
}

// isBehind reports whether the holder's own directory lacks a stamp that it has had. The stamps that a job gets between
// its runs don't count, because they stand for no write.
func (r Record) isBehind(self node.Name, f Found) bool {
	lag, _ := r.lag(f)
	return f.Kept && r.holder(f) == self && lag > 0 && !r.hasFinalStamp(f)
}

// Supersedes reports whether a standby has later data than its holder. A later stamp alone proves nothing,
// because a copy that has brought no change is ahead of the holder's stamp too.
func (r Report) Supersedes(holder Report) bool {
	if !holder.Behind || !holder.Holds {
		return false
	}
	isCopyOfHolder := r.State == Fit && r.IsCopy && r.Holder == holder.Holder
	return isCopyOfHolder && IsNewer(r.Version, holder.Version)
}
