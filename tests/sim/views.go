package sim

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// view is a node's copy of the bucket: a snapshot, then all changes in order. If a change is missing,
// the view is lost until the next snapshot.
type view struct {
	current bool
	seq     policy.Revision // all changes up to this revision have arrived
	era     uint64          // the number of store rollbacks when the view was loaded
	gen     uint64          // number of the watch; a new watch begins when the view is lost
	last    Time            // arrival time of the last change in flight; later changes must not overtake it
	loading bool
	most    policy.Revision // the highest revision that was ever delivered
	old     bool            // the latest snapshot was older than view.most; audit will notice
}

// publish sends a change to all watchers. The delay differs for each watcher.
func (w *World) publish(rev policy.Revision) {
	for _, a := range w.nodes {
		if a.pid != 0 && a.view.current && !a.storeBy && !w.stores.happens(w.round.hole) {
			w.forward(a, rev)
		}
	}
}

func (w *World) forward(a *simNode, rev policy.Revision) {
	d := w.hop()
	if w.stores.happens(w.round.lag) {
		d = w.stores.upTo(w.round.lagMax)
	}
	a.view.last = max(a.view.last, w.now+d)
	w.schedule(event{at: a.view.last, kind: kindView, node: a.index, pid: a.pid, a: uint64(rev) | w.store.era<<eraShift, b: a.view.gen})
}

// eraShift packs an era and a revision into one number. The revision takes the low eraShift bits.
const eraShift = 40

func (w *World) viewArrives(a *simNode, which uint64, gen uint64) {
	v := &a.view
	rev, era := policy.Revision(which&(1<<eraShift-1)), which>>eraShift
	if gen != v.gen || !v.current {
		return
	}
	e := &w.store.log[rev%logLen]
	switch {
	case era != w.store.era: // a rollback of the store has lost this change
		return
	case rev <= v.seq && era != v.era:
		w.viewLost(a, "the history of the bucket changed")
		return
	case rev <= v.seq:
		return
	}
	if rev != v.seq+1 || e.rev != rev {
		w.viewLost(a, "a change is missing")
		return
	}
	v.seq, v.most = rev, max(v.most, rev)
	w.check.Saw(a.pid, a.reads(e.record))
	w.step(a, e.viewed)
}

func (w *World) viewLost(a *simNode, why string) {
	a.view.current = false
	a.view.gen++
	w.snapshotSoon(a)
	w.step(a, machine.Viewed{View: policy.View{Lost: why}})
}

func (w *World) snapshotSoon(a *simNode) {
	if a.view.loading {
		return
	}
	a.view.loading = true
	w.schedule(event{at: w.now + 2*w.hop() + w.stores.upTo(w.round.lagMax), kind: kindSnap, node: a.index, pid: a.pid, b: a.view.gen})
}

// snapshotArrives delivers a snapshot of the bucket to the node. The snapshot may be stale.
func (w *World) snapshotArrives(a *simNode, gen uint64) {
	v := &a.view
	v.loading = false
	if v.current {
		return
	}
	if a.unreachable(false) || a.unanswerable(false) || w.now < w.round.outage {
		w.retrySnapshot(a)
		return
	}
	at := w.now
	if w.stores.happens(w.round.stale) {
		at -= w.stores.upTo(staleMax)
	}
	snap := w.store.snapshot(at)
	v.current, v.seq, v.gen, v.era = true, snap.Seq, v.gen+1, w.store.era
	v.old, v.most = snap.Seq < v.most && w.stores.happens(0.5), max(v.most, snap.Seq)
	for _, c := range snap.Records {
		w.check.Saw(a.pid, a.reads(c))
	}
	for rev := snap.Seq + 1; rev <= w.store.seq; rev++ {
		w.forward(a, rev)
	}
	w.step(a, machine.Viewed{View: snap})
}

func (w *World) retrySnapshot(a *simNode) {
	a.view.loading = true
	w.schedule(event{at: w.now + w.stores.between(100*time.Millisecond, time.Second), kind: kindSnap, node: a.index, pid: a.pid, b: a.view.gen})
}

// audit compares the view with the store from time to time.
func (w *World) audit(a *simNode) {
	w.auditLater(a)
	v := &a.view
	switch {
	case a.unreachable(false) || a.unanswerable(false):
		if v.current && w.stores.happens(0.5) {
			w.viewLost(a, "no connection")
		}
	case v.current && v.seq > w.store.seq && w.now >= w.round.outage:
		w.viewLost(a, "the store was set back")
	case v.current && v.old && w.now >= w.round.outage:
		w.viewLost(a, "the store went back")
	case v.current && v.seq < w.store.seq && v.last < w.now && w.now >= w.round.outage:
		w.viewLost(a, "the store has gone on")
	}
}

func (w *World) auditLater(a *simNode) {
	w.schedule(event{at: w.now + w.Knobs.Audit, kind: kindAudit, node: a.index, pid: a.pid})
}
