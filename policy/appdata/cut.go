package appdata

import (
	"slices"
	"time"
)

// What if a snapshot of the holder has set the store back too? That happens if the holder is a voter, and another voter was down.
// The holder then starts as after any crash, so only a standby can notice the loss. Each copy names the stamp that the holder had
// on its disk by then, and the record says with which stamp that start was cut off.

// WithHeld completes the stamps of an offer. The directories are the holder's, in the same order.
func WithHeld(offered []Entry, found []Found) []Entry {
	offered = slices.Clone(offered)
	for i, e := range offered {
		if own := found[i].Stamp; own.SameOwner(e.Stamp) && own.Start == e.Start {
			offered[i].Held = own.Age
		}
	}
	return offered
}

// CutsAfter returns the cuts for the record of a start. The entries are those of Begin. A new owner leaves a base instead.
func CutsAfter(r Record, found []Found, entries []Entry) []Stamp {
	r, found = AsSeen(r, found)
	cuts := slices.Clone(r.Cuts)
	for i, f := range found {
		if f.Kept && f.Stamp.Final == 0 && f.Stamp.SameOwner(entries[i].Stamp) {
			cuts = append(cuts, f.Stamp)
		}
	}
	room := min(basesMax*len(found), allBasesMax)
	return cuts[max(len(cuts)-room, 0):]
}

// cutBefore returns the stamp on which the holder has gone on, if it had a later one when it confirmed this copy.
func (r Record) cutBefore(copied Stamp) (Stamp, bool) {
	for _, cut := range r.Cuts {
		if cut.SameOwner(copied) && cut.Start == copied.Start && cut.Age < copied.Held {
			return cut, true
		}
	}
	return Stamp{}, false
}

// hasGoneBack reports whether the holder offers an earlier stamp than it has had for a copy, and has not started on it yet.
// Only that start leaves the cut by which the standby sets its files aside.
func (r Record) hasGoneBack(offered, copied Stamp) bool {
	_, isCutOff := r.cutBefore(copied)
	isSameStart := offered.SameOwner(copied) && offered.Start == copied.Start
	isEarlier := offered.Held != 0 && offered.Held < copied.Held
	return isSameStart && isEarlier && !isCutOff
}

// mayLackCut reports whether the holder offers a later start than the standby has seen in the record. The cut comes with that start.
func (r Record) mayLackCut(offered Stamp, f Found) bool {
	isRestarted := offered.SameOwner(f.Stamp) && offered.Start > f.Stamp.Start
	return f.Stamp.Held != 0 && isRestarted && offered.Start > r.Dirs[f.Name].Start
}

// UntoldLosses returns what the directories of a standby have, and the holder has lost without noticing it.
func UntoldLosses(r Record, found []Found) (all GroupLoss) {
	r, found = AsSeen(r, found)
	for _, f := range found {
		if cut, ok := r.cutBefore(f.Stamp); ok {
			to := cut.Time.Add(time.Duration(f.Stamp.Held - cut.Age))
			all = append(all, Loss{App: r.App, Dir: f.Name, Holder: cut.Node, Start: cut.Start, From: cut.Time, To: to})
		}
	}
	return all
}
