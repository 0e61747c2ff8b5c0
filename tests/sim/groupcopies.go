package sim

import (
	"slices"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/config"
)

// The members of a group share their instants. On a node, each member fetches for itself, and waits for the others. Here one
// attempt fetches for all its mates. The real rules say who is a mate, and whether the attempt commits. C9 in moves.go is the check.

// copiedTogether returns the datasets that are in one instant with d, and d itself.
func (w *World) copiedTogether(d *dataset) []*dataset {
	isAlone := func(d *dataset) bool { return !d.isKept() || d.shared || w.Knobs.isJob(d.app) }
	if isAlone(d) {
		return []*dataset{d}
	}
	return slices.DeleteFunc(w.groupOf(d.app), isAlone)
}

// sharePauses gives each group the least "copy_pause" of its members.
func (w *World) sharePauses() {
	for _, s := range w.Knobs.Specs {
		d := w.datasets[s.App]
		d.noInstants = slices.ContainsFunc(w.copiedTogether(d), func(member *dataset) bool { return member.noInstants })
	}
}

// reportNow has a new look at the directory.
func (w *World) reportNow(a *simNode, d *dataset) appdata.Report {
	return w.withCopier(a, d, w.standbyNow(a, d).Own)
}

func (w *World) matesOf(a *simNode, d *dataset) []*dataset {
	return slices.DeleteFunc(w.copiedTogether(d), func(other *dataset) bool {
		return other == d || !appdata.IsMate(w.reportNow(a, d), w.reportNow(a, other))
	})
}

func (w *World) isHeldBack(a *simNode, d *dataset, round appdata.Round) bool {
	return slices.ContainsFunc(w.matesOf(a, d), func(other *dataset) bool {
		mate := appdata.Mate{Fails: w.reportNow(a, other).Copy.FailsItself()}
		return mate.HoldsBack(w.reportNow(a, d).Copy, round)
	})
}

// beginForMates returns a transfer of the same instant for each mate. A mate whose data has ended on another node needs none.
func (w *World) beginForMates(a *simNode, d *dataset, t *transfer) (all []*transfer) {
	for _, mate := range w.matesOf(a, d) {
		if own := w.standbyNow(a, mate).Own; own.Final && !own.Holds && own.Holder != t.from.name {
			continue
		}
		theirs := w.newTransfer(a, mate, t.from, t.source)
		theirs.instant = mate.instant
		all = append(all, theirs)
	}
	return all
}

// muster returns the copies of the mates, or why the group has no common instant.
func (w *World) muster(a *simNode, t *transfer) (copies []*staged, _ error) {
	var mates []appdata.Mate
	for _, theirs := range t.mates {
		fetched, err := w.fetch(a, theirs)
		if err != nil {
			mates = append(mates, appdata.Mate{Fails: true})
			continue
		}
		mates = append(mates, appdata.Mate{Has: t.instant.at})
		copies = append(copies, fetched)
	}
	if appdata.MusterFor(t.instant.at, mates) != appdata.Commit {
		return nil, appdata.ErrOutOfStep
	}
	return copies, nil
}

// keepsInstant also asks the mates.
func (w *World) keepsInstant(a *simNode, d *dataset, round appdata.Round) bool {
	keeps := func(d *dataset) bool { return d.caution().KeepsInstant(w.standbyNow(a, d).Own.Copy, round) }
	return keeps(d) || w.standbyNow(a, d).Own.Copy.Instant && slices.ContainsFunc(w.matesOf(a, d), keeps)
}

// withGroupEnd is for the final stamps of a group.
func (w *World) withGroupEnd(holder *simNode, d *dataset, offered []appdata.Entry) []appdata.Entry {
	var group []appdata.Found
	for _, member := range w.copiedTogether(d) {
		group = append(group, member.found(holder)...)
	}
	if len(group) < 2 || !appdata.AreFinal(offered) {
		return offered
	}
	return appdata.WithGroupEnd(offered, group)
}

// isMixed is only for the end of a calm, where it excuses a group that waits.
func (w *World) isMixed(a *simNode, d *dataset) bool {
	var copies []appdata.CopyReport
	for _, member := range w.copiedTogether(d) {
		copies = append(copies, w.withCopier(a, member, member.judge(a)).Copy)
	}
	return appdata.AreMixed(copies)
}

// noteSeen notes what the other members had written before the latest write of d.
func (w *World) noteSeen(a *simNode, d *dataset) {
	group := w.copiedTogether(d)
	if len(group) < 2 {
		return
	}
	before := seen{}
	for _, member := range group {
		before[member.app] = member.dirs[a.index].content
	}
	d.dirs[a.index].seen = before
}

// checkOneMoment is called before a member starts on a node's directory. It knows no stamp: a copy must not have
// a write that came after one which the copy of another member lacks.
func (w *World) checkOneMoment(a *simNode, d *dataset) {
	group := w.copiedTogether(d)
	isExcused := d.holder == nil || w.isLossAccepted(a, d) || a.stampers[d.app].accepted
	isPromised := func(member *dataset) bool {
		dir := member.dirs[a.index]
		return member.holder != a && !dir.blurred && !dir.wiped && member.key != config.DatabaseCopiesUse
	}
	for _, later := range group {
		for _, other := range group {
			if isExcused || !isPromised(later) || !isPromised(other) {
				continue
			}
			if !w.includes(other.dirs[a.index].content, later.dirs[a.index].seen[other.app]) {
				w.check.Fail("C9", "%s starts %s, but its copy of %s is from a later moment than that of %s", a.name, d.app, later.app, other.app)
			}
		}
	}
	for _, member := range group { // whatever the group starts on counts as one moment from now on
		member.dirs[a.index].seen = nil
	}
}
