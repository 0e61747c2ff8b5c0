package appdata

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble/fault"
)

// Found is what a node sees in one directory.
type Found struct {
	Name   string
	Mount  bool          // the directory is a disk of the key "mount"
	MaxLag time.Duration // 0 for a mount
	Late   bool          // an earlier app of the group may bring it, so a standby may find it blank
	Kept   bool          // regent keeps its copies

	Stamp      Stamp
	Empty      bool   // it is missing, or has nothing but stamps
	Missing    bool   // it does not exist
	Unreadable string // why Stamp and Empty are unknown
	Unwritable string // why it could get no stamp
	IsFile     bool   // it is Unreadable, because it is no directory
	OutOfSight bool   // it is Unreadable, but probably intact, like a volume while Docker restarts
	Original   bool   // Stamp is the file that its node has written, and no copy of it
	Remote     bool   // it is Original, and on a network file system. Only ForCopy needs that

	Copied policy.Time // when a stamp of version 0.4.0 came into the directory, by the clock of this node; 0: it is a later one
}

// IsBlank reports whether the directory has neither data nor a stamp.
func (f Found) IsBlank() bool { return f.Empty && f.Stamp == Stamp{} }

// Renamed returns the record with the names that this node uses. A path may differ between nodes, or may have been changed.
// A new name then stands for an entry that is left over: the one with its ID, or else the first of its kind.
func Renamed(r Record, found []Found) Record {
	left := slices.DeleteFunc(slices.Sorted(maps.Keys(r.Dirs)), func(name string) bool {
		return slices.ContainsFunc(found, func(f Found) bool { return f.Name == name })
	})
	r.Dirs = maps.Clone(r.Dirs)
	for _, fits := range []func(Found, Entry) bool{
		func(f Found, e Entry) bool { return f.Stamp.ID == e.ID },
		func(f Found, e Entry) bool { return f.Mount == e.Mount },
	} {
		for _, f := range found {
			_, known := r.Dirs[f.Name]
			if i := slices.IndexFunc(left, func(name string) bool { return fits(f, r.Dirs[name]) }); !known && i >= 0 {
				r.Dirs[f.Name] = r.Dirs[left[i]]
				delete(r.Dirs, left[i])
				left = slices.Delete(left, i, i+1)
			}
		}
	}
	return r
}

// lag returns how far a directory is behind the owner's last stamp. ok is false if it is no copy of that owner's data.
func (r Record) lag(f Found) (lag time.Duration, ok bool) {
	last, known := r.Dirs[f.Name]
	if !known || f.Stamp.ID != last.ID || f.HasLostItsFiles() {
		return 0, false
	}
	if !f.Stamp.SameOwner(last.Stamp) && !r.isAhead(f.Stamp, last) && !r.isAncestor(f) {
		return 0, false
	}
	return time.Duration(max(last.Age-f.Stamp.Age, 0)), true
}

// lastOn is part of each refusal that names the node with the data.
const lastOn = "The current data was last on"

// refusal returns why the app must not start on a directory, or nil.
func (r Record) refusal(self node.Name, f Found) error {
	last, known := r.Dirs[f.Name]
	switch {
	case f.IsFile && !f.Mount:
		return fault.NotDirectory.Mark(fmt.Errorf("can't read %s: %s", f.Name, f.Unreadable))
	case f.Unreadable != "" && (known || !f.Mount):
		return fmt.Errorf("can't read %s: %s", f.Name, f.Unreadable)
	case f.Unwritable != "" && NeedsStamp(r, self, f):
		return fault.Unwritable.Mark(fmt.Errorf("can't write a stamp into %s: %s", f.Name, f.Unwritable))
	case r.Accepted == self:
		return nil
	case r.Accepted != "":
		return fmt.Errorf("an operator has accepted the data of %s, so the next start is there", r.Accepted)
	}
	if flaw := r.flaw(f); known && flaw != "" {
		return fault.WrongData.Mark(fmt.Errorf("%s %s. "+lastOn+" %s", f.Name, flaw, last.Node))
	}
	if owner := cmp.Or(last.Node, f.Stamp.Node); f.HasLostItsFiles() && (owner != self || f.Stamp.Node != self) {
		return fault.WrongData.Mark(fmt.Errorf("%s has lost its files, and has only the stamp. "+lastOn+" %s", f.Name, owner))
	}
	return nil
}

// HasLostItsFiles reports whether a copy was emptied after its stamp. On the last owner, and on a mount, the app may have done that.
func (f Found) HasLostItsFiles() bool { return f.Empty && !f.IsBlank() && !f.Stamp.Bare && !f.Mount }

// flaw compares a directory with its entry.
func (r Record) flaw(f Found) string {
	s, last := f.Stamp, r.Dirs[f.Name]
	switch lag, _ := r.lag(f); {
	case s == Stamp{} && last.Empty:
		return ""
	case f.IsBlank():
		return "is empty or missing"
	case s == Stamp{}:
		return "has no stamp, so it is not known to be the app's data"
	case s.ID != last.ID:
		return "has the stamp of other data"
	case r.isAhead(s, last): // a crash came between the stamp and its record, or the store was restored
		return ""
	case !s.SameOwner(last.Stamp) && !r.isAncestor(f):
		return fmt.Sprintf("is from before the last owner (%s stamped it at %s)", s.Node, s.Time.Format(timeFormat))
	case lag > f.MaxLag && f.Mount:
		return "is an older copy of the disk"
	case lag > f.MaxLag:
		return fmt.Sprintf("is %v behind, but max_lag is %v", lag.Round(time.Second), f.MaxLag)
	}
	return ""
}

// WhyNotUnnamed returns why a node whose file lacks the key "data" must not start the app, or "". Only the last owner may
// give up the protection of the directories, because no other node knows that it has them. A mount may stand for one.
func WhyNotUnnamed(r Record, self node.Name, mounts int) string {
	if mounts >= len(r.Dirs) {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(r.Dirs)) {
		if last := r.Dirs[name]; !last.Mount && last.Node != self && r.Accepted != self {
			return fmt.Sprintf("the file of this node lacks the key data, so it can't check %s. %s %s", name, lastOn, last.Node)
		}
	}
	return ""
}

// NeedsStamp reports whether the start must fail if the directory takes no stamp. A new owner of a copy must outdate
// the other copies. Otherwise the old stamp is still true, and a full disk must not keep the app down.
func NeedsStamp(r Record, self node.Name, f Found) bool {
	return !f.Mount && (r.Dirs[f.Name].Node != self || r.Accepted != "")
}

// Start describes a start that is about to happen.
type Start struct {
	Node  node.Name
	Epoch policy.Epoch
	Above policy.Epoch // the highest start that other nodes have reported; a store that was lost may not know it
	Now   policy.Time
	NewID func() string

	Unstamped time.Duration // the longest time that the app can have run after its last stamp; a stop is no lag
	GivenUp   Parting
}

// Begin returns the entry of each directory, or why the app must not start. Write the stamps first, and then the record.
func Begin(r Record, s Start, found []Found) (entries []Entry, _ error) {
	r, found = AsSeen(r, found)
	number := max(s.Epoch, min(s.Above, policy.EpochMax/4)+1, min(r.Reserved, policy.EpochMax/2)+1)
	for _, f := range found {
		if err := r.refusal(s.Node, f); err != nil {
			return nil, err
		}
		if r.Accepted == "" && r.isIncomplete(s.Node, f) && r.holder(f) != s.GivenUp.Holder {
			return nil, fault.WrongData.Mark(fmt.Errorf("%s is an incomplete copy. "+lastOn+" %s", f.Name, r.holder(f)))
		}
		number = max(number, r.Dirs[f.Name].Start+1, f.Stamp.Start+1)
	}
	for _, f := range found {
		last, next := r.Dirs[f.Name], f.Stamp
		if next.Node != s.Node || r.Accepted != "" || r.branches(f) {
			next = Stamp{ID: cmp.Or(last.ID, next.ID, s.NewID()), Node: s.Node, Since: number, Age: next.Age, Time: s.Now}
		}
		next = next.Later(min(s.Now, next.Time.Add(s.Unstamped)))
		empty := f.IsBlank() || f.Empty && r.Accepted != ""
		next.Time, next.Bare, next.Final, next.Took = s.Now, f.Empty, 0, 0
		next.Instant = false
		next.GroupEnd = 0
		next.Held = 0
		next.Start, next.Age = number, max(next.Age, last.Age+policy.Duration(time.Millisecond))
		entries = append(entries, Entry{Stamp: next, Mount: f.Mount, Empty: empty})
	}
	return entries, nil
}

// ErrRefused matches the error of a start that has failed because of the data, or of its stamp. The app itself has not run.
var ErrRefused = errors.New("the app can't start on the data of this node")
