package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/regent/regent/internal/policy/appdata"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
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
}

// transfer is one attempt.
type transfer struct {
	from    *simNode
	stamper *stamper // of that process
	last    bool
	offered []appdata.Entry
	content content // at the begin
	torn    bool
}

// copyFault says which copies of a node fail.
type copyFault int

const (
	noCopyFails copyFault = iota
	allCopiesFail
	lastCopiesFail
)

var (
	errBroken     = errors.New("the stream has broken")
	errIncomplete = errors.New("the last copy is incomplete")
)

func (d *dataset) isKept() bool { return d.every > 0 }

func (w *World) clockOf(a *simNode) time.Duration { return time.Duration(a.host.clock.read(w.now)) }

func (w *World) isInUse(a *simNode, d *dataset) bool {
	return slices.ContainsFunc(a.runs, func(r *run) bool { return slices.Contains(w.groupOf(r.app), d) })
}

// withCopier completes a report of appdata.Judge.
func (w *World) withCopier(a *simNode, d *dataset, r appdata.Report) appdata.Report {
	if d.isKept() {
		r.Copy.Every, r.Copy.Waits = policy.Duration(d.every), d.database
		r.Copy = a.stampers[d.app].schedule.Fill(w.clockOf(a), r.Copy)
	}
	if r.Holds {
		r.Copy = appdata.CopyReport{Every: r.Copy.Every, Round: r.Copy.Round}
	}
	return r
}

func hasRound(b machine.AppHeartbeat) bool { return b.Round.ID != 0 }

func (w *World) sourceOf(a *simNode, d *dataset) appdata.Source {
	st := a.stampers[d.app]
	last := st.watched.Dirs[dirName]
	source := appdata.Source{Since: last.Since, Final: last.Final, Every: d.every}
	holder := w.nodeOf(st.told.Holder)
	mayAnswer := holder != nil && holder != a && w.now-a.news[holder.index].heardAt < a.lease.TTL
	if mayAnswer && st.watched.Accepted == "" && !w.isInUse(a, d) {
		source.Holder = holder.name
	}
	head := w.groupOf(d.app)[0].app
	asks := func(n *simNode) bool { return n.pid != 0 && hasRound(appHeartbeat(&n.heartbeat, head)) }
	if slices.ContainsFunc(w.nodes, asks) { // a status takes long
		apps := a.m.StatusFunc()().Apps
		source.Round = apps[slices.IndexFunc(apps, func(s status.App) bool { return s.Name == d.app })].CopyRound
	}
	return source
}

// noticeRounds wakes the copiers when the node has handled a heartbeat.
func (w *World) noticeRounds(a *simNode, b machine.Heartbeat) {
	for _, said := range b.Apps {
		if !hasRound(said) {
			continue
		}
		for _, d := range w.groupOf(said.App) {
			w.onNode(a, w.Knobs.Turn+time.Millisecond, func() { w.keepCopying(a, d) })
		}
	}
}

func (w *World) keepCopying(a *simNode, d *dataset) {
	if !d.isKept() || a.stampers[d.app].told.State == "" {
		return
	}
	st, source := a.stampers[d.app], w.sourceOf(a, d)
	if st.transfer != nil && st.transfer.from.name == source.Holder && !st.schedule.IsOutdated(source) {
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
	if appdata.Judge(st.watched, a.name, d.found(a)).Holder != st.told.Holder {
		w.lookAtData(a, d)
		return
	}
	if from == nil {
		w.endCopy(a, d, nil)
		return
	}
	t := &transfer{from: from, stamper: from.stampers[d.app], last: source.Round.Last, content: d.dirs[from.index].content, torn: d.isWritten()}
	var err error
	if t.offered, err = w.offer(a, d, t); err == nil {
		_, err = appdata.Replace(st.watched, a.name, d.found(a), t.offered)
	}
	if err != nil {
		w.endCopy(a, d, err)
		return
	}
	st.transfer = t
	takes := w.copyTime()
	if w.round.faults {
		w.copiesEnd = max(w.copiesEnd, w.now+takes)
	}
	w.onNode(a, takes, func() {
		if st.transfer == t {
			w.endCopy(a, d, w.commitCopy(a, d, t))
		}
	})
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
	return appdata.Offer(t.stamper.watched, moment, d.found(a))
}

func (w *World) commitCopy(a *simNode, d *dataset, t *transfer) error {
	if a.copyFault == allCopiesFail || a.copyFault == lastCopiesFail && t.last {
		return errBroken
	}
	end, err := w.offer(a, d, t)
	if err != nil {
		return err
	}
	confirmed, err := appdata.Confirm(t.offered, end)
	if err != nil {
		return err
	}
	record := a.stampers[d.app].watched
	replaced, err := appdata.Replace(record, a.name, d.found(a), confirmed)
	if err != nil {
		return err
	}
	theirs := d.dirs[t.from.index]
	fetched := directory{content: pick(w.data, t.content, theirs.content), stamp: confirmed[0].Stamp, owners: theirs.owners}
	fetched.torn = t.torn || theirs.content != t.content
	w.replace(a, d, fetched, replaced[0].Unique)
	if t.last && appdata.Judge(record, a.name, d.found(a)).Incomplete {
		return errIncomplete
	}
	return nil
}

func (w *World) endCopy(a *simNode, d *dataset, err error) {
	st := a.stampers[d.app]
	st.transfer = nil
	switch {
	case err == nil:
		st.schedule.Succeeded(w.clockOf(a))
	case errors.Is(err, appdata.ErrShared):
		st.schedule.Failed(w.clockOf(a), appdata.Shared, err.Error())
	default:
		w.traceData(a, d, err.Error())
		st.schedule.Failed(w.clockOf(a), appdata.Failed, err.Error())
	}
	w.lookAtData(a, d)
}

// beginCopyFaults lets the copies of some nodes fail for a while.
func (w *World) beginCopyFaults() {
	c := w.data
	w.duringStorm(c.scale(20*time.Second, 10*time.Minute), func() {
		a := pick(c, w.nodes...)
		a.copyFault = pick(c, allCopiesFail, lastCopiesFail)
		w.after(c.scale(time.Second, time.Minute), func() { a.copyFault = noCopyFails })
	})
}
