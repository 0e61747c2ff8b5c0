package sim

import (
	"cmp"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// With Knobs.Stranded, some instances make state that nobody copies, while they run or as they end. An admin cures that
// now and then. Nobody accepts a loss.
//
//	T1  no node claims an app whose record says that another node has such state
//	T2  a release has all that the owner has found under its claim
//	T3  at rest, so has the record of an app that runs
//	T4  no node claims an app that was released with a question, while the session that has released it lasts

// stateLook is what a node has told its state machine last about one app.
type stateLook struct {
	epoch    policy.Epoch
	hasState bool
	hasPlace bool // proven or not

	releasedBy policy.Slot // the claim that this node has released last
}

// lookForState runs for as long as an instance.
func (w *World) lookForState(r *run) {
	if !w.Knobs.Stranded || r.local() || w.Knobs.isJob(r.app) {
		return
	}
	w.after(w.stranded.scale(100*time.Millisecond, 30*time.Second), func() {
		if !r.gone && !r.orphan {
			w.findState(r)
			w.lookForState(r)
		}
	})
}

// findState is also called between the end of an instance and its report.
func (w *World) findState(r *run) {
	if !w.Knobs.Stranded || r.local() || w.Knobs.isJob(r.app) || !w.round.faults || !r.up {
		return
	}
	found := machine.StateFound{App: r.app}
	if w.stranded.happens(0.6) {
		found.Places = policy.Unfiled{{Node: r.node.name, Dir: "/state", IsProven: w.stranded.happens(0.5)}}
	}
	if len(found.Places) > 0 && found.Places[0].IsProven {
		found.Dirs = found.Places.Dirs()
	}
	w.tell(r.node, 0, found)
}

// noteLooks is called with the inputs of a step.
func (a *simNode) noteLooks(events []machine.Input) {
	for _, ev := range events {
		if found, ok := ev.(machine.StateFound); ok {
			a.looks[found.App] = stateLook{epoch: a.claimed[found.App], hasState: len(found.Dirs) > 0, hasPlace: len(found.Places) > 0}
		}
	}
}

// checkStranded is called once for each request, because a node repeats a write that has got no answer.
func (w *World) checkStranded(a *simNode, act machine.Write) {
	rec := act.Write.Record.App
	if !w.Knobs.Stranded || rec == nil || w.judgedWrites[act.Write.ID] {
		return
	}
	w.judgedWrites[act.Write.ID] = true
	switch look := a.looks[rec.App]; act.Op {
	case machine.OpClaim:
		a.claimed[rec.App] = rec.Owner.Epoch
		if holder := rec.Stranded.Node; holder != "" && holder != a.name {
			w.check.Fail("T1", "%s claims %s, although %s has its state", a.name, rec.App, holder)
		}
		w.checkQuestion(a, act)
	case machine.OpRelease:
		if old := w.appRecord(rec.App).Owner; old.Node == a.name {
			look.releasedBy = old
			a.looks[rec.App] = look
		}
		if look.epoch == rec.Owner.Epoch && !look.isIn(*rec, a.name) {
			w.check.Fail("T2", "%s releases %s, and does not say that it has state", a.name, rec.App)
		}
	}
}

func (l stateLook) isIn(rec policy.AppRecord, n node.Name) bool {
	return (!l.hasState || rec.Stranded.Node == n) && (!l.hasPlace || rec.Unfiled.Has(n))
}

// checkQuestion judges only a claim that is based on the stored record. The store refuses any other.
func (w *World) checkQuestion(a *simNode, act machine.Write) {
	app := act.Write.Record.App.App
	stored := w.store.register(policy.AppKey(app)).asOf(w.now)
	if stored.App == nil || stored.Rev != act.Write.Expect || !stored.App.Owner.Empty() || !stored.App.Unfiled.Has(stored.App.From) {
		return
	}
	for _, holder := range w.nodes {
		slot := holder.looks[app].releasedBy
		if holder == a || holder.name != stored.App.From || slot.Nonce != stored.App.Owner.Nonce {
			continue
		}
		if !slot.Ended(w.store.register(policy.NodeKey(holder.name)).asOf(w.now)) {
			w.check.Fail("T4", "%s claims %s, although %s is up, and has files of it", a.name, app, holder.name)
		}
	}
}

// checkStrandedAtRest is called at the end of a calm.
func (w *World) checkStrandedAtRest() {
	for _, r := range w.allRuns() {
		look, rec := r.node.looks[r.app], w.appRecord(r.app)
		if look.epoch == rec.Owner.Epoch && rec.Owner.Node == r.node.name && !look.isIn(rec, r.node.name) {
			w.check.Fail("T3", "%s has state on %s, but its record does not say so", r.app, r.node.name)
		}
	}
}

// stateBars reports whether the state on another node keeps an app's group from a node.
func (w *World) stateBars(a *simNode, app policy.App) bool {
	for _, s := range w.Knobs.Specs {
		if !w.Knobs.Stranded || w.Knobs.headOf(s.App) != w.Knobs.headOf(app) {
			continue
		}
		rec := w.appRecord(s.App)
		if holder := rec.Stranded.Node; holder != "" && holder != a.name {
			return true
		}
		if last := cmp.Or(rec.Owner.Node, rec.From); last != a.name && rec.Unfiled.Has(last) {
			return true
		}
	}
	return false
}
