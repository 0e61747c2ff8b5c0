package appdata

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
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

// Loss is the span of time whose writes a start leaves behind. Both times are by the clocks of the owners.
type Loss struct {
	Dir    string
	Holder node.Name
	From   policy.Time // 0: the directory is no copy of the app's data
	To     policy.Time
}

// Losses returns what a start that Begin allows will lack.
func Losses(r Record, s Start, found []Found) (all []Loss) {
	r, found = AsSeen(r, found)
	for _, f := range found {
		if !r.lacksWrites(s.Node, f) {
			continue
		}
		last, known := r.Dirs[f.Name]
		loss := Loss{Dir: f.Name, Holder: r.holder(f), To: s.Now}
		if !known || f.Stamp.ID == last.ID && !f.hasLostItsFiles() {
			loss.From = f.Stamp.Time
		}
		if last.Final != 0 {
			loss.To = last.Time
		} else if known && f.Stamp.Age <= last.Age {
			loss.To = min(s.Now, last.Time.Add(s.Unstamped))
		}
		loss.To = max(loss.To, loss.From)
		all = append(all, loss)
	}
	return all
}

func (r Record) lacksWrites(self node.Name, f Found) bool {
	_, known := r.Dirs[f.Name]
	lag, _ := r.lag(f)
	switch {
	case f.hasLostItsFiles() && r.holder(f) != self:
		return true
	case r.hasFinalStamp(f):
		return false
	}
	return lag > 0 || known && r.flaw(f) != "" || r.isIncomplete(self, f)
}

const timeFormat = "2006-01-02 15:04:05 MST"

func (l Loss) String() string {
	if l.From == 0 {
		return fmt.Sprintf("%s lacks all that the app has written until %s, last on %s", l.Dir, l.To.Format(timeFormat), l.Holder)
	}
	return fmt.Sprintf("%s may lack what the app has written on %s between %s and %s (%v). "+
		"That span covers only what the app had written to its files, and not what it kept in memory",
		l.Dir, l.Holder, l.From.Format(timeFormat), l.To.Format(timeFormat), l.To.Sub(l.From).Round(time.Second))
}
