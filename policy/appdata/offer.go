package appdata

import (
	"errors"
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Which stamp does a copy get if regent makes it, and may that copy replace what a standby has?

// Moment describes the holder at the begin or at the end of a copy.
type Moment struct {
	Node      node.Name
	Now       policy.Time
	Unstamped time.Duration // see Start
	InUse     bool          // the app or its group may write now
}

// ForCopy returns a directory as both ends of a copy see it. A clone of the holder's disk has the original
// file too, but its stamp stays behind the record. On a network file system, only a cache is behind.
func ForCopy(r Record, f Found) Found {
	isClone := !f.Remote && f.Stamp.Age < r.Dirs[f.Name].Age
	f.Original = f.Original && !isClone
	return f
}

// ErrAltered means that somebody has replaced or emptied the data on its holder, as in the restore of a backup.
var ErrAltered = errors.New("is not as the app has left it")

// Offer returns a stamp of this moment for each directory, or why no standby may copy them.
func Offer(r Record, m Moment, found []Found) (offered []Entry, _ error) {
	r, found = AsSeen(r, found)
	for _, f := range found {
		last, known := r.Dirs[f.Name]
		lag, _ := r.lag(f)
		switch {
		case f.Unreadable != "":
			return nil, fmt.Errorf("can't read %s: %s", f.Name, f.Unreadable)
		case !known || r.Accepted != "" || r.holder(f) != m.Node:
			return nil, fmt.Errorf("%s is not known to have the latest data", f.Name)
		case last.Empty && f.IsBlank():
			offered = append(offered, last)
		case f.Stamp.Node != m.Node || r.flaw(f) != "" || lag > 0 || f.HasLostItsFiles():
			return nil, fmt.Errorf("%s %w", f.Name, ErrAltered)
		case r.hasFinalStamp(f) && !m.InUse:
			offered = append(offered, Entry{Stamp: f.Stamp})
		default:
			s := f.Stamp.Later(min(m.Now, f.Stamp.Time.Add(m.Unstamped)))
			s.Final, s.Bare = 0, f.Empty
			offered = append(offered, Entry{Stamp: s})
		}
	}
	return offered, nil
}

// Confirm returns the stamps of a whole copy, from the offers at its begin and at its end.
func Confirm(begin, end []Entry) (confirmed []Entry, _ error) {
	for i, e := range begin {
		if !e.SameOwner(end[i].Stamp) || e.Empty != end[i].Empty {
			return nil, errors.New("the data was replaced during the copy")
		}
		if end[i].Final != e.Final {
			e.Final = 0
		}
		e.Bare = e.Bare || end[i].Bare
		e.Took = max(end[i].Age-e.Age, 0)
		confirmed = append(confirmed, e)
	}
	return confirmed, nil
}

// ErrShared means that a standby sees the very directory of the holder.
var ErrShared = errors.New("is shared with the owner or on a network file system, so regent does not copy it")

// Replacement says which copy goes into a directory of a standby.
type Replacement struct {
	Dir      int  // the index of the Found
	Unique   bool // it may have writes that the copy lacks
	Needless bool // both ends are blank, and no stamp would tell whether they are the same directory

	OwnStamp bool        // this node has written the stamp as the owner, so the files that are no newer have reached the next one
	Until    policy.Time // not 0: that holds only up to this time, because the next owner has begun on an earlier stamp
}

// Replace returns a Replacement for each offered stamp, or why the standby must keep what it has.
func Replace(r Record, self node.Name, found []Found, offered []Entry) ([]Replacement, error) {
	if len(found) != len(offered) {
		return nil, fmt.Errorf("the key data has %d entries here, but %d on the owner", len(found), len(offered))
	}
	for _, f := range found {
		if IsShared(self, f) {
			return nil, fmt.Errorf("%s %w", f.Name, ErrShared)
		}
	}
	onDisk := found
	r, found = AsSeen(r, found)
	dirOf := map[string]int{}
	for i, f := range found {
		dirOf[r.Dirs[f.Name].ID] = i
	}
	var all []Replacement
	for _, e := range offered {
		i, known := dirOf[e.ID]
		delete(dirOf, e.ID)
		f := found[i]
		switch {
		case f.Unreadable != "":
			return nil, fmt.Errorf("can't read %s: %s", f.Name, f.Unreadable)
		case !known || !e.Valid() || e.Node == self || r.Accepted != "" || !e.SameOwner(r.latest(f)):
			return nil, fmt.Errorf("%s is not known to have the latest data", e.Node)
		case r.mayLackCut(e.Stamp, f):
			return nil, fmt.Errorf("the latest start on %s is not in the record yet", e.Node)
		case r.hasGoneBack(e.Stamp, f.Stamp):
			return nil, fmt.Errorf("%s is older on %s than in this copy, as after a snapshot. To use the copy, run: regent accept %s --on %s", f.Name, e.Node, r.App, self)
		}
		next := Replacement{Dir: i, Unique: !r.isIn(self, f, e.Stamp), OwnStamp: f.Stamp.Node == self}
		next.Needless = e.Empty && onDisk[i].IsBlank() && !f.Missing
		if base, ok := r.base(f.Stamp); ok && next.OwnStamp && base.Age < onDisk[i].Stamp.Age {
			next.Until = base.Time.Add(time.Millisecond) // it is rounded down
		}
		all = append(all, next)
	}
	return all, nil
}

// latest returns a stamp of the holder.
func (r Record) latest(f Found) Stamp {
	last, known := r.Dirs[f.Name]
	if !known || f.Stamp.ID == last.ID && r.isAhead(f.Stamp, last) {
		return f.Stamp
	}
	return last.Stamp
}
