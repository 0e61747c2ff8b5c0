package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
)

// With Knobs.Copies, each app writes to a directory, and the standbys copy it now and then. This file does the work of
// manager/internal/storage, with the real rule. The file losses.go has the checks.

// WithCopies gives the apps directories. It turns off the faults after which regent promises nothing about data.
func (k *Knobs) WithCopies() {
	k.Copies, k.Orders, k.Data = true, true, false
	k.BucketLoss, k.Rollback, k.Corruption, k.Sleeps, k.Twin, k.Mixed = false, false, false, false, false, false
	k.Busy = 0.3 // so that an app often runs for long enough to be copied
}

const (
	dirName     = "/data"
	stampEvery  = time.Minute
	stampMaxLag = 15 * time.Minute
	lookMax     = 2 * time.Second // between two looks at a directory
)

// content is what no node can see: the writes in a directory.
type content struct {
	writes int
	last   int // identifies the last write
}

// seen is what the members of a group had written before a write.
type seen map[policy.App]content

type directory struct {
	content
	seen  seen // before its last write
	stamp appdata.Stamp
	wiped bool

	torn    bool // it was fetched while the app wrote
	blurred bool // it was not fetched as an instant, so it may be torn
	owners  int  // see dataset
}

// dataset is the data of one app on all nodes.
type dataset struct {
	app    policy.App
	shared bool
	dirs   []*directory // by node
	record appdata.Record
	truth
	writer *run // the instance that has begun last
	starts int

	// Only if regent keeps the copies.
	every      time.Duration
	database   bool
	key        config.DatabaseCopies
	noInstants bool    // "copy_pause: 0s"
	instant    instant // the last one
	aside      []*directory
	owners     int // counts the moves
	unplanned  int // the last one without a complete copy
	unrecorded int // counts the copies for which the record has got no stamp
}

// truth says where the app has last started, and what it has written.
type truth struct {
	holder   *simNode
	latest   content
	restored bool // the holder has come back from a snapshot since
	setBack  bool // and so has the record
}

// knowledge belongs to one node process.
type knowledge struct {
	bootedAt Time
	stampers map[policy.App]*stamper
	news     []news                       // by node
	records  map[policy.Key]policy.Record // the newest that have arrived
}

// stamper is what one node process knows about one dataset.
type stamper struct {
	steering appdata.Steering
	watched  appdata.Record
	told     appdata.Report
	epoch    policy.Epoch // of the last start
	written  appdata.Entry
	unsaved  bool
	before   *baseline // nil: there is nothing to undo
	excuse   excuse    // at the last claim
	accepted bool      // an operator had accepted a loss by then
	copier
}

type baseline struct {
	appdata.Before
	truth
}

func (w *World) makeDatasets() {
	if !w.Knobs.Copies {
		return
	}
	w.datasets, w.claims = map[policy.App]*dataset{}, map[string]bool{}
	for _, s := range w.Knobs.Specs {
		d := &dataset{app: s.App, shared: w.data.happens(0.15)}
		if w.Knobs.Kept && w.data.happens(0.9) {
			d.every, d.database = w.data.between(5*time.Second, copyEveryMax), w.data.happens(0.35)
			d.key, d.noInstants = pick(w.data, "", "", "", config.DatabaseCopiesWait, config.DatabaseCopiesUse), w.data.happens(0.2)
		}
		dir := &directory{}
		for range w.nodes {
			if !d.shared {
				dir = &directory{}
			}
			d.dirs = append(d.dirs, dir)
		}
		w.datasets[s.App] = d
	}
	w.sharePauses()
}

func (d *dataset) found(a *simNode) []appdata.Found {
	dir := d.dirs[a.index]
	return []appdata.Found{{Name: dirName, MaxLag: stampMaxLag, Stamp: dir.stamp, Empty: dir.wiped, Original: d.shared, Remote: d.shared, Kept: d.isKept()}}
}

func (w *World) date() policy.Time { return policy.TimeOf(realBegin.Add(w.now)) }

func (w *World) reachesStore(a *simNode) bool {
	return !a.unreachable(true) && !a.unanswerable(true) && w.now >= w.round.outage
}

func (w *World) hasLease(a *simNode) bool { return a.m.Fence() > a.host.clock.read(w.now) }

// onNode calls f after d in the node's present process. The call waits while the node is frozen.
func (w *World) onNode(a *simNode, d time.Duration, f func()) {
	w.schedule(event{at: w.now + d, kind: kindCall, node: a.index, pid: a.pid, what: f})
}

func (w *World) traceData(a *simNode, d *dataset, what string) {
	if w.trace.on {
		w.trace.line(w, a.name, "DATA", "%s: %s: %+v", d.app, what, *d.dirs[a.index])
	}
}

// watchData begins the looks of a new node process.
func (w *World) watchData(a *simNode) {
	if !w.Knobs.Copies {
		return
	}
	a.knowledge = knowledge{w.now, map[policy.App]*stamper{}, make([]news, len(w.nodes)), map[policy.Key]policy.Record{}}
	for _, s := range w.Knobs.Specs {
		a.stampers[s.App] = &stamper{}
	}
	hasRead := false
	var look func()
	look = func() {
		hasRead = hasRead || a.heartbeat.Session != "" && w.reachesStore(a)
		for _, s := range w.Knobs.Specs {
			w.keepStamping(a, w.datasets[s.App])
			if hasRead && a.stampers[s.App].steering.Looks {
				w.lookAtData(a, w.datasets[s.App])
			}
		}
		w.onNode(a, w.data.upTo(lookMax), look)
	}
	look()
}

func (w *World) steerData(a *simNode, act machine.SteerData) {
	if d := w.datasets[act.App]; d != nil {
		a.stampers[d.app].steering = act.Steering
		w.onNode(a, time.Millisecond, func() { w.keepCopying(a, d) })
	}
}

func (w *World) lookAtData(a *simNode, d *dataset) {
	st := a.stampers[d.app]
	if w.reachesStore(a) && !w.data.happens(w.round.lag) {
		w.undoFailedStart(a, d)
		st.watched = d.record
	}
	if report := w.withCopier(a, d, appdata.Judge(st.watched, a.name, d.found(a))); report != st.told {
		st.told = report
		w.tell(a, 0, machine.DataChecked{App: d.app, Report: report})
	}
	w.keepCopying(a, d)
}

// takeData reports whether the instance may execute its command. If not, its start fails or tries again.
func (w *World) takeData(r *run) bool {
	a, d := r.node, w.datasets[r.app]
	if d == nil {
		return true
	}
	st := a.stampers[r.app]
	w.cancelCopies(a, r.app)
	restart := st.epoch == r.epoch
	if a.frozen || !w.hasLease(a) || !restart && !w.reachesStore(a) {
		w.onNode(a, 200*time.Millisecond, func() { w.exec(r) })
		return false
	}
	start := appdata.Start{Node: a.name, Epoch: r.epoch, Now: w.date(), NewID: w.id, Unstamped: stampEvery, GivenUp: r.givenUp}
	start.Above = st.steering.Highest
	entries, err := appdata.Begin(d.record, start, d.found(a))
	if err != nil {
		w.traceData(a, d, err.Error())
		w.Stats.WrongData++
		r.waiting, r.wrongData = false, true
		w.plan(r, 0, endFailed)
		return false
	}
	w.checkLoss(a, d)
	w.checkRestored(a, d, start)
	w.checkOneMoment(a, d)
	w.noteOwner(a, d)
	d.starts++
	if w.reachesStore(a) {
		d.record.Bases = appdata.BasesAfter(d.record, d.found(a), entries)
		d.record.Cuts = appdata.CutsAfter(d.record, d.found(a), entries)
	}
	if !restart {
		st.before = nil
		if record, found := appdata.AsSeen(d.record, d.found(a)); appdata.MayUndo(record, start, found[0]) {
			st.before = &baseline{appdata.Before{Entry: record.Dirs[dirName], Stamp: found[0].Stamp}, d.truth}
		}
	}
	d.truth, d.writer = truth{holder: a, latest: d.dirs[a.index].content}, r
	st.epoch = r.epoch
	w.stamp(a, d, entries[0].Stamp)
	return true
}

func (w *World) stamp(a *simNode, d *dataset, s appdata.Stamp) {
	st := a.stampers[d.app]
	d.dirs[a.index].stamp = s
	st.written, st.unsaved = appdata.Entry{Stamp: s}, true
	w.traceData(a, d, "stamped")
	w.saveStamp(a, d)
}

func (w *World) saveStamp(a *simNode, d *dataset) {
	if st := a.stampers[d.app]; st.unsaved && w.reachesStore(a) && w.hasLease(a) {
		d.record.Dirs, d.record.Accepted = map[string]appdata.Entry{dirName: st.written}, ""
		st.unsaved = false
	}
}

func (w *World) keepStamping(a *simNode, d *dataset) {
	r := d.writer
	if r == nil || r.gone || r.pid != a.pid || r.ice != notOnIce {
		return
	}
	w.writeData(r)
	if last := a.stampers[d.app].written; w.date().Sub(last.Time) >= stampEvery && w.hasLease(a) {
		w.stamp(a, d, last.Later(w.date()))
	}
	w.saveStamp(a, d)
}

// writeData makes one acknowledged write.
func (w *World) writeData(r *run) {
	d := w.datasets[r.app]
	if d == nil || d.writer != r || !r.up || r.idle {
		return
	}
	w.Stats.DataWrites++
	w.writeBefore = append(w.writeBefore, d.latest.last)
	d.latest = content{d.latest.writes + 1, w.Stats.DataWrites}
	d.dirs[r.node.index].content = d.latest
	w.noteSeen(r.node, d)
	r.node.stampers[r.app].before = nil
}

// releaseData leaves the final stamp. Sometimes a standby copies it at once.
func (w *World) releaseData(r *run) {
	a, d := r.node, w.datasets[r.app]
	if d == nil || d.writer != r || a.frozen || !w.hasLease(a) {
		return
	}
	w.writeData(r)
	w.stamp(a, d, appdata.AtEnd(a.stampers[r.app].written.Later(w.date())))
	if w.round.faults && w.data.happens(0.2) {
		w.copyData(d, pick(w.data, w.nodes...))
	}
}

func (w *World) undoFailedStart(a *simNode, d *dataset) {
	st := a.stampers[d.app]
	if st.before == nil || !d.writer.gone || !slices.Contains(st.steering.Failed, d.app) {
		return
	}
	if !appdata.EndsWith(d.record, map[string]appdata.Entry{dirName: st.written}) {
		return
	}
	d.record = appdata.Undo(d.record, map[string]appdata.Before{dirName: st.before.Before})
	d.truth = st.before.truth
	st.before, st.epoch = nil, 0
	w.Stats.Undone++
	w.traceData(a, d, "undone")
}

func (w *World) copyData(d *dataset, to *simNode) {
	from := d.holder
	if d.shared || d.isKept() || from == nil || from == to || from.pid == 0 || d.dirs[from.index].wiped {
		return
	}
	*d.dirs[to.index] = *d.dirs[from.index]
	w.traceData(to, d, "copied")
}

// beginDataFaults adds copies to a storm, and the faults that matter most to them.
func (w *World) beginDataFaults() {
	c := w.data
	if w.Knobs.Kept {
		w.beginCopyFaults()
	}
	anyData := func() *dataset { return w.datasets[pick(c, w.Knobs.Specs...).App] }
	w.duringStorm(c.scale(time.Second, 20*time.Second), func() { w.copyData(anyData(), pick(c, w.nodes...)) })
	w.duringStorm(10*time.Minute, func() { w.wipeData(anyData(), pick(c, w.nodes...)) })
	w.duringStorm(5*time.Minute, func() { w.acceptData(anyData(), pick(c, w.nodes...)) })
	anyHolder := func() *simNode { return cmp.Or(anyData().holder, w.nodes[0]) }
	w.duringStorm(4*time.Minute, func() {
		a := anyHolder()
		if c.happens(0.5) {
			w.shutdown(a)
		} else {
			w.strikeReboot(a.host)
		}
		w.keepDown(a)
	})
	w.duringStorm(20*time.Minute, func() { // a power failure
		for _, h := range w.hosts {
			w.strikeReboot(h)
		}
		w.keepDown(anyHolder())
	})
}

func (w *World) duringStorm(every time.Duration, do func()) {
	number := w.round.number
	w.after(w.data.mean(every), func() {
		if w.round.number == number {
			do()
			w.duringStorm(every, do)
		}
	})
}

// keepDown delays the node's next boot, at most until the calm.
func (w *World) keepDown(a *simNode) {
	d := w.data.scale(10*time.Second, 2*returnWait)
	a.downUntil = w.now + d
	w.after(d, func() { w.boot(a) })
}

// wipeData replaces the disk of a node that is down, unless no other node has any data.
func (w *World) wipeData(d *dataset, a *simNode) {
	dir := d.dirs[a.index]
	isSpare := func(other *directory) bool { return other != dir && !other.wiped }
	if a.pid == 0 && a.left == 0 && d.holder != nil && d.record.Accepted == "" && slices.ContainsFunc(d.dirs, isSpare) {
		*dir = directory{wiped: true}
		w.traceData(a, d, "wiped")
	}
}

// acceptData is the command "regent accept".
func (w *World) acceptData(d *dataset, a *simNode) {
	group := w.groupOf(d.app)
	refuses := func(d *dataset) bool { return d.writer == nil || !d.writer.gone || d.dirs[a.index].wiped }
	if a.pid == 0 || slices.ContainsFunc(group, refuses) {
		return
	}
	for _, d := range group {
		d.record.Accepted = a.name
		w.traceData(a, d, "accepted")
	}
}

// groupOf includes the group's job.
func (w *World) groupOf(app policy.App) (group []*dataset) {
	names := w.Knobs.Specs[0].Together
	if !slices.Contains(names, app) {
		names = []policy.App{app}
	}
	for _, name := range names {
		group = append(group, w.datasets[name])
	}
	return group
}
