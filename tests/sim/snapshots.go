package sim

import (
	"slices"
	"time"

	"github.com/regent/regent/policy/appdata"
)

// A holder comes back from a snapshot of its disk. C1 and C10 in moves.go are the checks.

// stampForCopy is the holder's last step of a copy.
func (w *World) stampForCopy(holder *simNode, d *dataset) {
	st := holder.stampers[d.app]
	runs := d.writer != nil && !d.writer.gone && d.writer.pid == holder.pid && d.writer.ice == notOnIce
	if runs && w.hasLease(holder) {
		w.stamp(holder, d, st.written.Later(w.date()))
	}
	if !runs || !w.hasLease(holder) || st.unsaved {
		d.unrecorded++
	}
}

// takeSnapshot lets the power fail a while later. The holder then comes back with the snapshot, and at times so does the record.
func (w *World) takeSnapshot(d *dataset) {
	a, group, number := d.holder, w.groupOf(d.app), w.round.number
	if a == nil || slices.ContainsFunc(group, func(member *dataset) bool { return !member.isKept() || member.shared }) {
		return
	}
	var snapshot []directory
	var before []dataset
	for _, member := range group {
		snapshot = append(snapshot, *member.dirs[a.index])
		before = append(before, *member)
	}
	w.after(w.data.scale(time.Second, 2*time.Minute), func() {
		if w.round.number != number {
			return
		}
		for _, h := range w.hosts {
			w.strikeReboot(h)
		}
		if a.pid != 0 || a.left != 0 {
			return
		}
		for i, member := range group {
			isSameOwner := member.holder == a && snapshot[i].stamp.SameOwner(member.record.Dirs[dirName].Stamp)
			// regent promises nothing about a copy that the holder could not record.
			if !isSameOwner || member.record.Accepted != "" || member.unrecorded != before[i].unrecorded {
				return
			}
		}
		takesStore := w.data.happens(0.5)
		for i, member := range group {
			// regent promises nothing if the store forgets a whole start.
			isSameStart := member.starts == before[i].starts && before[i].record.Dirs[dirName].Stamp == snapshot[i].stamp
			if takesStore && isSameStart && !member.restored {
				member.record, member.setBack = before[i].record, true
			}
			*member.dirs[a.index] = snapshot[i]
			member.restored = true
			w.traceData(a, member, "restored")
		}
		w.Stats.Restored++
	})
}

// checkRestored is called before the app starts on a node's directory.
func (w *World) checkRestored(a *simNode, d *dataset, start appdata.Start) {
	hasMore := func(other *directory) bool {
		own := d.dirs[a.index].content
		return other.content != own && w.includes(other.content, own) && w.includes(d.latest, other.content)
	}
	if d.restored && !d.setBack && slices.ContainsFunc(d.dirs, hasMore) && len(appdata.Losses(d.record, start, d.found(a))) == 0 {
		w.check.Fail("C10", "%s starts %s without writes that a standby has, and reports no loss", a.name, d.app)
	}
}

// supersedes reports whether the holder leaves the group of d to node a at the end of a calm.
func (w *World) supersedes(a *simNode, d *dataset) bool {
	if a.pid == 0 || d.holder == nil || d.holder.pid == 0 {
		return false
	}
	return slices.ContainsFunc(w.copiedTogether(d), func(member *dataset) bool {
		return a.stampers[member.app].told.Supersedes(d.holder.stampers[member.app].told)
	})
}

func (w *World) isSuperseded(holder *simNode, d *dataset) bool {
	return holder == d.holder && slices.ContainsFunc(w.nodes, func(a *simNode) bool { return w.supersedes(a, d) })
}
