package appdata

import (
	"maps"
	"slices"
)

// A start outdates all copies before the app can write. If the app then fails and has changed nothing, its node undoes
// that start in the record. The stamps of that start stay in the directory and in its copies, and count as the stamp before them.

// Undone says that the stamps of one owner stand for an earlier stamp.
type Undone struct {
	Stamp Stamp `json:"stamp"`
	Was   Stamp `json:"was"`
}

// undoneMax limits the record. A copy with a stamp that it has dropped counts as old.
const undoneMax = 16

// Before is one directory as it was before a start.
type Before struct {
	Entry Entry // in the record
	Stamp Stamp // in the directory
}

// Undo returns the record without the starts of its last owner in these directories.
func Undo(r Record, dirs map[string]Before) Record {
	r.Dirs, r.Undone = maps.Clone(r.Dirs), slices.Clone(r.Undone)
	for _, name := range slices.Sorted(maps.Keys(dirs)) {
		last, before := r.Dirs[name], dirs[name]
		if last.SameOwner(before.Entry.Stamp) {
			last.Final = before.Entry.Final
			r.Dirs[name] = last
			continue
		}
		r.Dirs[name] = before.Entry
		r.Reserved = max(r.Reserved, last.Start)
		r.Undone = append(r.Undone, Undone{Stamp: last.Stamp, Was: before.Stamp})
	}
	if drop := len(r.Undone) - undoneMax*len(r.Dirs); drop > 0 {
		r.Forgotten = r.Undone[drop-1].Stamp.Since
		r.Undone = r.Undone[drop:]
	}
	return r
}

// MayUndo reports whether undoing a start on this directory would help a copy.
func MayUndo(r Record, s Start, f Found) bool {
	last, known := r.Dirs[f.Name]
	if !known || f.Mount || r.Accepted != "" || !f.Stamp.SameOwner(last.Stamp) || IsShared(s.Node, f) {
		return false
	}
	return last.Node != s.Node || r.hasFinalStamp(f)
}

// EndsWith reports whether the record is still as the start that has written these entries has left it.
func EndsWith(r Record, written map[string]Entry) bool {
	sameStart := func(a, b Entry) bool { return a.SameOwner(b.Stamp) && a.Start == b.Start }
	return r.Accepted == "" && maps.EqualFunc(r.Dirs, written, sameStart)
}

// AsSeen returns the record with the names that this node uses, and the directories without the stamps that were undone.
func AsSeen(r Record, found []Found) (Record, []Found) {
	r, found = Renamed(r, found), slices.Clone(found)
	for i, f := range found {
		if r.goesOnWith(f) {
			continue
		}
		for _, u := range r.Undone {
			if found[i].Stamp.SameOwner(u.Stamp) { // the earlier stamp may have been undone in its turn
				found[i].Stamp, found[i].Original = u.Was, false
			}
		}
	}
	return r, found
}

// isAhead reports whether a stamp is that of an owner which the record does not know.
func (r Record) isAhead(s Stamp, last Entry) bool { return s.Since > max(last.Start, r.Forgotten) }
