package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/config"
)

// With Knobs.Kept, most apps have the key "copy_every". This file does the work of manager/internal/storage, with the real rules.
// The file moves.go has the checks.

const (
	copyEveryMax = 30 * time.Second
	calmCopyMax  = 300 * time.Millisecond
)

// copier is the part of one node process that fetches one dataset.
type copier struct {
	schedule appdata.Schedule
	transfer *transfer // nil: none is under way
	wakeAt   Time
	blur     string
}

// transfer is one attempt.
type transfer struct {
	data    *dataset
	from    *simNode
	stamper *stamper // of that process
	source  appdata.Source
	offered []appdata.Entry
	content content // at the begin
	seen    seen    // the same
	torn    bool
	instant instant // the zero value: the holder has got none

	refusal error       // at the begin
	mates   []*transfer // see groupcopies.go
}

// staged is a copy before its commit.
type staged struct {
	directory
	data   *dataset
	unique bool
}

// instant is what the data has been at one moment. The standbys share it.
type instant struct {
	at      policy.Time
	content content
	seen    seen
	writer  *run
}

// copyFault says which copies of a node fail.
type copyFault int

const (
	noCopyFails copyFault = iota
	allCopiesFail
	lastCopiesFail
	instantsFail
	oneMemberFails // simNode.failingApp
)

var errBroken = errors.New("the stream has broken")

func (d *dataset) isKept() bool { return d.every > 0 }

func (w *World) clockOf(a *simNode) time.Duration { return time.Duration(a.host.clock.read(w.now)) }

func (w *World) isInUse(a *simNode, d *dataset) bool {
	return slices.ContainsFunc(a.runs, func(r *run) bool { return slices.Contains(w.groupOf(r.app), d) })
}

// withCopier completes a report of appdata.Judge.
func (w *World) withCopier(a *simNode, d *dataset, r appdata.Report) appdata.Report {
	var copied appdata.CopyReport
	if d.isKept() {
		copied = appdata.CopyReport{Every: policy.Duration(d.every), Blur: a.stampers[d.app].blur}
		copied = a.stampers[d.app].schedule.Fill(w.clockOf(a), copied)
	}
	return appdata.WithCopy(r, copied, d.caution())
}

func (w *World) standby(a *simNode, d *dataset, own appdata.Report) appdata.Standby {
	st := a.stampers[d.app]
	return appdata.Standby{Steering: st.steering, Record: st.watched, Own: own, Every: d.every, InUse: w.isInUse(a, d)}
}

// see is the look of a copy at its directory.
func (d *dataset) see(a *simNode) []appdata.Found {
	return []appdata.Found{appdata.ForCopy(a.stampers[d.app].watched, d.found(a)[0])}
}

// standbyNow has a new look at the directory.
func (w *World) standbyNow(a *simNode, d *dataset) appdata.Standby {
	return w.standby(a, d, appdata.Judge(a.stampers[d.app].watched, a.name, d.see(a)))
}

func (w *World) keepCopying(a *simNode, d *dataset) {
	st := a.stampers[d.app]
	if !d.isKept() || !st.steering.Looks || st.told.State == "" {
		return
	}
	source := w.standby(a, d, st.told).Source()
	if st.transfer != nil && !st.schedule.IsOutdated(source) {
		return
	}
	st.transfer = nil
	wait := st.schedule.DueAt(source) - w.clockOf(a)
	if wait <= 0 {
		w.beginCopy(a, d, source)
	} else if wait < lookMax && st.wakeAt <= w.now {
		st.wakeAt = w.now + wait + time.Millisecond
		w.onNode(a, st.wakeAt-w.now, func() { w.keepCopying(a, d) })
	}
}

// cancelCopies is called for each start.
func (w *World) cancelCopies(a *simNode, app policy.App) {
	for _, d := range w.groupOf(app) {
		a.stampers[d.app].transfer = nil
	}
}

func (w *World) beginCopy(a *simNode, d *dataset, source appdata.Source) {
	st, from := a.stampers[d.app], w.nodeOf(source.Holder)
	st.schedule.Begin(w.clockOf(a), source)
	if source.Round.ID != 0 && w.reachesStore(a) {
		st.watched = d.record
	}
	if w.standbyNow(a, d).IsOvertaken(source) {
		w.endCopy(a, d, appdata.ErrOvertaken)
		return
	}
	if from == nil {
		w.endCopy(a, d, nil)
		return
	}
	if w.isHeldBack(a, d, source.Round) {
		w.endCopy(a, d, appdata.ErrOutOfStep)
		return
	}
	t := w.newTransfer(a, d, from, source)
	if t.refusal != nil {
		w.endCopy(a, d, w.standbyNow(a, d).Outcome(source, t.refusal))
		return
	}
	t.instant, st.transfer = w.instantFor(a, d, t), t
	if t.instant.at != 0 && !appdata.AreFinal(t.offered) {
		t.mates = w.beginForMates(a, d, t)
	}
	takes := w.copyTime()
	if w.round.faults {
		w.copiesEnd = max(w.copiesEnd, w.now+takes)
	}
	w.onNode(a, takes, func() {
		if st.transfer == t {
			failure := w.commitCopy(a, t)
			w.endCopy(a, d, w.standbyNow(a, d).Outcome(source, failure))
		}
	})
}

func (w *World) newTransfer(a *simNode, d *dataset, from *simNode, source appdata.Source) *transfer {
	dir := d.dirs[from.index]
	t := &transfer{data: d, from: from, stamper: from.stampers[d.app], source: source, content: dir.content, seen: dir.seen, torn: d.isWritten()}
	t.offered, t.refusal = w.offer(a, d, t)
	if t.refusal == nil {
		t.offered = appdata.WithHeld(w.withGroupEnd(from, d, t.offered), d.found(from))
		_, t.refusal = appdata.Replace(a.stampers[d.app].watched, a.name, d.see(a), t.offered)
	}
	return t
}

// instantFor returns a new instant, or the last one if the standby lacks it.
func (w *World) instantFor(a *simNode, d *dataset, t *transfer) instant {
	if d.noInstants || a.copyFault == instantsFail {
		return instant{}
	}
	ageMax := d.every / 2
	if t.source.Round.ID != 0 {
		ageMax = min(ageMax, appdata.RoundAge)
	}
	needsNew := func(d *dataset) bool {
		last := d.instant
		isRecent := last.writer == d.writer && w.date().Sub(last.at) < ageMax
		return !isRecent || last.at <= d.dirs[a.index].stamp.Time || !d.isWritten()
	}
	if group := w.copiedTogether(d); slices.ContainsFunc(group, needsNew) {
		for _, member := range group {
			dir := member.dirs[t.from.index]
			member.instant = instant{w.date(), dir.content, dir.seen, member.writer}
		}
	}
	w.noteInstant(d, t.source.Round)
	return d.instant
}

func (d *dataset) isWritten() bool { return d.writer != nil && d.writer.up && !d.writer.gone }

func (w *World) copyTime() time.Duration {
	switch c := w.data; {
	case !w.round.faults || c.happens(0.7):
		return c.upTo(calmCopyMax)
	case c.happens(0.05): // it hangs
		return c.upTo(5 * time.Minute)
	}
	return w.data.scale(calmCopyMax, 30*time.Second)
}

func (w *World) offer(to *simNode, d *dataset, t *transfer) ([]appdata.Entry, error) {
	a := t.from
	if a.pid == 0 || a.stampers[d.app] != t.stamper || a.frozen || a.cut[to.index] || to.cut[a.index] {
		return nil, errBroken
	}
	if w.reachesStore(a) && !w.data.happens(w.round.lag) {
		t.stamper.watched = d.record
	}
	moment := appdata.Moment{Node: a.name, Now: w.date(), Unstamped: stampEvery, InUse: w.isInUse(a, d)}
	return appdata.Offer(t.stamper.watched, moment, d.see(a))
}

func (w *World) commitCopy(a *simNode, t *transfer) error {
	own, err := w.fetch(a, t)
	if err != nil {
		return err
	}
	ofMates, err := w.muster(a, t)
	if err != nil {
		return err
	}
	w.commit(a, own)
	for _, theirs := range ofMates {
		isCutShort := w.round.faults && w.data.happens(0.05)
		if !isCutShort {
			w.commit(a, theirs)
		}
	}
	return nil
}

// commit takes the result of fetch. The attempt of a mate may have brought a later copy meanwhile.
func (w *World) commit(a *simNode, s *staged) {
	if s == nil {
		return
	}
	has := s.data.dirs[a.index].stamp
	isOlder := has.SameOwner(s.stamp) && has.Age > s.stamp.Age && s.stamp.Final == 0
	if isOlder && len(w.copiedTogether(s.data)) > 1 {
		return
	}
	w.replace(a, s.data, s.directory, s.unique)
}

// fetch returns nil if the standby keeps what it has.
func (w *World) fetch(a *simNode, t *transfer) (*staged, error) {
	d := t.data
	switch {
	case t.refusal != nil:
		return nil, t.refusal
	case a.copyFault == allCopiesFail, a.copyFault == lastCopiesFail && t.source.Round.Last, a.copyFault == oneMemberFails && a.failingApp == d.app:
		return nil, errBroken
	}
	end, err := w.offer(a, d, t)
	if err != nil {
		return nil, err
	}
	confirmed, err := appdata.Confirm(t.offered, end)
	if err != nil {
		return nil, err
	}
	replaced, err := appdata.Replace(a.stampers[d.app].watched, a.name, d.see(a), appdata.WithHeld(confirmed, d.found(t.from)))
	if err != nil || replaced[0].Needless {
		return nil, err
	}
	st, theirs := a.stampers[d.app], d.dirs[t.from.index]
	fetched := directory{content: t.instant.content, seen: t.instant.seen, owners: theirs.owners}
	switch {
	case d.noInstants:
		st.blur = appdata.NoInstants
	case appdata.AreFinal(confirmed):
		st.blur, fetched.content, fetched.seen = "", t.content, t.seen
	case t.instant.at != 0:
		st.blur = ""
	default:
		st.blur = "the files keep changing"
		if w.keepsInstant(a, d, t.source.Round) {
			w.Stats.KeptInstants++
			return nil, nil
		}
		w.checkBlur(a, d, t.source.Round)
	}
	if fetched.blurred = st.blur != ""; fetched.blurred {
		fetched.content, fetched.torn = pick(w.data, t.content, theirs.content), t.torn || theirs.content != t.content
	}
	if appdata.NeedsStampForCopy(confirmed, fetched.content != d.dirs[a.index].content) {
		w.stampForCopy(t.from, d)
	}
	confirmed = appdata.WithHeld(confirmed, d.found(t.from))
	fetched.stamp = appdata.Dated(confirmed[0].Stamp, t.instant.at, !fetched.blurred)
	return &staged{fetched, d, replaced[0].Unique}, nil
}

func (w *World) endCopy(a *simNode, d *dataset, err error) {
	st := a.stampers[d.app]
	st.transfer = nil
	if err != nil {
		w.traceData(a, d, err.Error())
	}
	st.schedule.End(w.clockOf(a), err, appdata.FailureOf(err))
	w.lookAtData(a, d)
}

// beginCopyFaults lets the copies of some nodes fail for a while.
func (w *World) beginCopyFaults() {
	c := w.data
	w.duringStorm(c.scale(20*time.Second, 10*time.Minute), func() {
		a := pick(c, w.nodes...)
		a.copyFault = pick(c, allCopiesFail, lastCopiesFail, instantsFail, oneMemberFails)
		a.failingApp = pick(c, w.Knobs.Specs...).App
		w.after(c.scale(time.Second, time.Minute), func() { a.copyFault = noCopyFails })
	})
	w.duringStorm(5*time.Minute, func() { w.takeSnapshot(w.datasets[pick(c, w.Knobs.Specs...).App]) })
}

func (d *dataset) caution() appdata.Caution {
	c := appdata.Caution{Searched: true, Waits: d.key == config.DatabaseCopiesWait, Uses: d.key == config.DatabaseCopiesUse}
	if d.database {
		c.Database.Kind = "SQLite"
	}
	return c
}

// waitsOn is the rule about databases in docs/dev/data.md.
func (d *dataset) waitsOn(a *simNode) bool {
	return d.needsInstant() && (d.key == config.DatabaseCopiesWait || d.dirs[a.index].blurred)
}

func (d *dataset) needsInstant() bool { return d.database && d.key != config.DatabaseCopiesUse }
