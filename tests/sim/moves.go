package sim

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// The checks for copies that regent keeps. Those of losses.go hold too, so no planned move loses a write.
//
//	C1  a copy replaces no write that exists nowhere else
//	C2  nothing is set aside after planned moves alone
//	C3  only an operator starts an app on a blurred copy of a running database, unless it has "database_copies: use"
//	C4  at rest, a drain, a takeover and a shutdown move the app with one start
//	C5  at rest, a failed copy leaves the app where it is: without a restart, or with few if only the last copy fails
//	C6  at rest, the newest copy replaces a lost holder. For a database that is the newest instant, even beside a newer blurred copy.
//	    A group fails over although the copies of one member have failed for a while
//	C7  at rest, the best standby soon has a copy that is as new as any other, so it normally replaces a lost holder
//	C8  only a move replaces the instant of a database by a blurred copy
//	C9  only an operator starts a group on instants or final copies from different moments
//	C10 a start on a snapshot reports the loss if a standby has more, unless the record has gone back too

// ownersKnown is how many moves a copy may miss before it counts as unique.
const ownersKnown = 7

// includes reports whether one content has all writes of another.
func (w *World) includes(whole, part content) bool {
	id := whole.last
	for id > part.last {
		id = w.writeBefore[id-1]
	}
	return id == part.last
}

// replace commits a copy.
func (w *World) replace(a *simNode, d *dataset, fetched directory, unique bool) {
	old := *d.dirs[a.index]
	*d.dirs[a.index] = fetched
	w.Stats.Fetched++
	w.traceData(a, d, "fetched")
	if unique && old.owners >= max(d.unplanned, d.owners-ownersKnown, 1) {
		w.check.Fail("C2", "%s sets files of %s aside, although all moves since %+v were planned", a.name, d.app, old)
	}
	hasAll := func(dir *directory) bool { return w.includes(dir.content, old.content) }
	switch {
	case hasAll(&fetched):
	case unique:
		w.Stats.SetAside++
		d.aside = append(d.aside, &old)
	case !slices.ContainsFunc(d.dirs, hasAll) && !slices.ContainsFunc(d.aside, hasAll):
		w.check.Fail("C1", "%s replaces the last directory of %s with write %d", a.name, d.app, old.last)
	}
}

// noteOwner is called before the app starts on a node's directory.
func (w *World) noteOwner(a *simNode, d *dataset) {
	dir := d.dirs[a.index]
	if dir.torn && d.needsInstant() && !w.isLossAccepted(a, d) && !a.stampers[d.app].accepted {
		w.check.Fail("C3", "%s starts %s on the copy of a running database", a.name, d.app)
	}
	last := d.record.Dirs[dirName]
	isOwn := d.holder == a && dir.stamp.SameOwner(last.Stamp)
	isFinal := last.Final != 0 && dir.stamp.Final == last.Final
	if d.record.Accepted != "" || d.restored || dir.content != d.latest || !isOwn && !isFinal {
		d.owners++
		d.unplanned = d.owners
	} else if !isOwn {
		d.owners++
	}
	dir.owners, dir.torn, dir.blurred = d.owners, false, false
}

// checkBlur is called before a node commits a blurred copy from a holder that takes instants.
func (w *World) checkBlur(a *simNode, d *dataset, round appdata.Round) {
	if d.needsInstant() && !d.dirs[a.index].blurred && w.standbyNow(a, d).Own.Copy.Made != 0 && round.ID == 0 {
		w.check.Fail("C8", "%s replaces its instant of %s by a blurred copy", a.name, d.app)
	}
}

// catchesUp reports whether a planned move in a calm would complete a node's copy.
func (w *World) catchesUp(d *dataset) bool {
	return d.isKept() && !d.shared && d.holder != nil && w.instanceOn(d.holder, d.app) != nil
}

// awaitCopiers lets a calm begin when the copies of the storm have ended, and no standby rests after a failed move.
func (w *World) awaitCopiers() {
	isBusy := func(a *simNode) bool {
		return a.copyFault != noCopyFails || a.pid != 0 && slices.ContainsFunc(w.Knobs.Specs, func(s *policy.Spec) bool {
			return w.withCopier(a, w.datasets[s.App], a.stampers[s.App].told).Copy.Rests
		})
	}
	began := w.now
	for calmSince := w.now; w.check.Err() == nil && w.now < max(calmSince, w.copiesEnd)+copyEveryMax; {
		w.runUntil(w.now + time.Second)
		if slices.ContainsFunc(w.nodes, isBusy) {
			calmSince = w.now
		}
		if calmSince-began > 70*time.Minute {
			w.check.Fail("C5", "last copies fail again and again without a fault")
		}
	}
}

// move is one attempt to move a group at rest.
type move struct {
	data     *dataset // of its first app
	from     *simNode
	standbys []*simNode
}

// moveAtRest tries one move whose result is known.
func (w *World) moveAtRest(how rest) {
	k, c := w.Knobs, w.data
	i := k.head(c.IntN(len(k.Specs)))
	d := w.datasets[k.Specs[i].App]
	isOutside := func(member *dataset) bool { return !w.catchesUp(member) }
	if how == restFew || k.BadDisk != "" || k.After || k.isJob(d.app) || w.triesAgain() || slices.ContainsFunc(w.groupOf(d.app), isOutside) {
		return
	}
	m := move{data: d, from: d.holder}
	for _, n := range w.standing(how, i).Candidates {
		if n != m.from.name {
			m.standbys = append(m.standbys, w.nodeOf(n))
		}
	}
	if len(m.standbys) == 0 || !slices.Contains(w.specOf(k.Specs[i]).Nodes(), m.from.name) {
		return
	}
	w.checkBestStandby(m, w.specOf(k.Specs[i]).Nodes())
	w.noteMove(d.app)
	w.traceData(m.from, d, "MOVE")
	if k.Settings && k.Eligible && w.settings.happens(0.5) {
		w.saveTypo(m)
	} else if w.failsOver(m) {
		pick(c, w.moveByCommand, w.moveByShutdown, w.loseHolder)(m)
	} else {
		w.moveByCommand(m)
	}
}

func (w *World) checkBestStandby(m move, list []node.Name) {
	const catchUpMax = 4 * time.Second // less than any interval
	d := m.data
	rank := func(a *simNode) int { return slices.Index(list, a.name) }
	best := slices.MinFunc(m.standbys, func(a, b *simNode) int { return rank(a) - rank(b) })
	var newest policy.Time
	for _, a := range m.standbys {
		newest = max(newest, d.dirs[a.index].stamp.Time)
	}
	w.runUntil(w.now + catchUpMax)
	if behind := newest.Sub(d.dirs[best.index].stamp.Time); behind > 0 {
		w.check.Fail("C7", "the copy of %s on %s stays %v behind that of a worse standby", d.app, best.name, behind)
	}
}

func (w *World) moveByCommand(m move) {
	const watchFor, restartsMax = 150 * time.Second, 2
	c, d := w.data, m.data
	fault, starts := pick(c, noCopyFails, noCopyFails, allCopiesFail, lastCopiesFail), d.starts
	for _, a := range w.nodes {
		a.copyFault = fault
		defer func() { a.copyFault = noCopyFails }()
	}
	cmd := machine.Command{Verb: machine.VerbTakeover, App: d.app}
	if c.happens(0.5) {
		cmd = machine.Command{Verb: machine.VerbDrain, Node: m.from.name, For: watchFor + 5*time.Second, By: "an operator"}
	}
	answer := &machine.Refusal{Reason: "no answer"}
	w.commandThen(pick(c, m.standbys...), cmd, func(err *machine.Refusal) { answer = err })
	w.runUntil(w.now + watchFor)
	starts = d.starts - starts
	hasOthers := len(w.Knobs.Specs) > len(w.groupOf(d.app)) || w.switched()
	isAboutOthers := cmd.Verb == machine.VerbDrain && hasOthers && answer != nil
	switch {
	case fault == noCopyFails && isAboutOthers:
	case fault == noCopyFails:
		w.wantMoved(m, starts)
		if answer != nil {
			w.check.Fail("C4", "the answer to %s is: %v", cmd.Verb, answer)
		}
	case d.holder != m.from || answer == nil || starts > restartsMax || fault == allCopiesFail && (starts > 0 || !d.isWritten()):
		w.check.Fail("C5", "after fault %d, %s has started %d times, last on %s. The answer to %s is: %v", fault, d.app, starts, d.holder.name, cmd.Verb, answer)
	default:
		w.Stats.FailedMoves++
	}
}

func (w *World) wantMoved(m move, starts int) {
	w.Stats.PlannedMoves++
	if d := m.data; d.holder == m.from || !d.isWritten() || starts != 1 {
		w.check.Fail("C4", "%s was to leave %s, and has started %d times, last on %s", d.app, m.from.name, starts, d.holder.name)
	}
}

// failsOver reports whether the cluster goes on without the holder.
func (w *World) failsOver(m move) bool {
	return w.timeoutOf(m.data) != policy.Infinite && len(w.nodes) > 2 && w.Knobs.Voters != 1
}

func (w *World) moveByShutdown(m move) {
	starts, lost := m.data.starts, m.data.unplanned
	m.from.held = true
	w.shutdown(m.from)
	w.runUntil(w.now + time.Minute)
	w.wantMoved(m, m.data.starts-starts)
	if m.data.unplanned != lost {
		w.check.Fail("C4", "%s has shut down without a last copy of %s", m.from.name, m.data.app)
	}
}

// loseHolder first lets one standby get ahead of the others.
func (w *World) loseHolder(m move) {
	d, newest := m.data, pick(w.data, m.standbys...)
	if slices.ContainsFunc(w.groupOf(d.app), func(d *dataset) bool { return d.waitsOn(newest) }) {
		return
	}
	for _, a := range w.nodes {
		if a != newest {
			a.copyFault = allCopiesFail
			defer func() { a.copyFault = noCopyFails }()
		}
	}
	w.runUntil(w.now + copyEveryMax + 2*lookMax)
	if i := slices.IndexFunc(m.standbys, func(a *simNode) bool { return a != newest }); i >= 0 && d.needsInstant() {
		w.getAheadBlurred(m.standbys[i], newest, d)
	}
	if group := w.copiedTogether(d); len(group) > 1 && w.data.happens(0.5) {
		newest.copyFault, newest.failingApp = oneMemberFails, pick(w.data, group...).app
		w.runUntil(w.now + copyEveryMax + 2*lookMax)
	}
	wantOneStart := w.loseMachine(m.from, d.app)
	for end := w.now + w.boundOfAll(); d.holder == m.from && w.now < end; {
		w.runUntil(w.now + 100*time.Millisecond)
	}
	if d.holder != newest {
		w.check.Fail("C6", "%s is on %s, but %s had the newest copy", d.app, d.holder.name, newest.name)
	}
	for _, a := range w.nodes {
		a.copyFault = noCopyFails
	}
	wantOneStart()
}

// getAheadBlurred gives one standby a blurred copy that is newer than the instant of another.
func (w *World) getAheadBlurred(a, withInstant *simNode, d *dataset) {
	dir := d.dirs[a.index]
	dir.blurred, dir.stamp.Instant = true, false // as after a move that has failed
	a.copyFault, withInstant.copyFault = instantsFail, allCopiesFail
	if t := a.stampers[d.app].transfer; t != nil { // it would bring the very instant that the other standby has
		t.instant = instant{}
	}
	w.runUntil(w.now + copyEveryMax + 2*lookMax)
	withInstant.copyFault = noCopyFails
	w.Stats.BlurredAhead++
}
