package sim

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

// The checks for the mark that a crash loop or a failed start leaves on a node.
//
//	X1  when an app has run well for a minute, no node says that it has failed there, unless the node knows a cause
//	X2  that moves no app to such a node

// outlastOutage ends a simulation. An app crashes wherever it starts until some node has given it up, and then works again.
func (w *World) outlastOutage() {
	i := slices.IndexFunc(w.Knobs.Specs, func(s *policy.Spec) bool { return len(w.wholeGroup(s.App)) > 0 })
	if i < 0 || w.Knobs.Rehearsals {
		return
	}
	app := w.Knobs.Specs[i].App
	await := func(done func() bool) {
		for end := w.now + 30*time.Second; w.now < end && w.check.Err() == nil && !done(); {
			w.runUntil(w.now + 200*time.Millisecond)
		}
	}
	w.broken = app
	w.plan(w.programOf(app), 0, endCrashed)
	await(func() bool { return len(w.markedNodes(app)) > 0 })
	w.broken = ""
	w.runUntil(w.now + time.Second) // a crash may be planned already
	await(func() bool { return len(w.wholeGroup(app)) > 0 })
	w.checkExpiry()
}

// checkExpiry watches the apps that run at rest although they have failed on some node.
func (w *World) checkExpiry() {
	const watchFor = 70 * time.Second // a minute, on clocks that drift
	type watched struct {
		runs   []*run // of the whole group
		marked []*simNode
	}
	var all []watched
	for _, s := range w.Knobs.Specs {
		if runs, marked := w.wholeGroup(s.App), w.markedNodes(s.App); len(runs) > 0 && len(marked) > 0 {
			all = append(all, watched{runs, marked})
		}
	}
	if len(all) == 0 {
		return
	}
	exits := w.Stats.Exits
	w.runUntil(w.now + watchFor)
	if w.Stats.Exits != exits { // a boot is a return
		return
	}
	for _, group := range all {
		app := group.runs[0].app
		if owner := w.nodeOf(w.appRecord(app).Owner.Node); slices.Contains(group.marked, owner) {
			w.check.Fail("X2", "%s ran well on %s, and has moved to %s, where it had failed", app, group.runs[0].node.name, owner.name)
		}
		if slices.ContainsFunc(group.runs, func(r *run) bool { return r.gone }) {
			continue
		}
		if left := w.markedNodes(app); len(left) > 0 {
			w.check.Fail("X1", "%s has run well for %v, but still counts as failed on %s", app, watchFor, left[0].name)
		}
		w.Stats.Unmarked++
	}
}

// wholeGroup returns the instances of a head and its followers, or nil unless all are up.
func (w *World) wholeGroup(head policy.App) (runs []*run) {
	for _, s := range w.Knobs.Specs {
		if w.Knobs.headOf(s.App) != head || w.Knobs.isJob(s.App) {
			continue
		}
		r := w.programOf(s.App)
		if r == nil || !r.up {
			return nil
		}
		if s.App == head {
			runs = slices.Insert(runs, 0, r)
		} else {
			runs = append(runs, r)
		}
	}
	return runs
}

// markedNodes returns the nodes that have only an earlier start against the app.
func (w *World) markedNodes(app policy.App) []*simNode {
	if w.Knobs.Rehearsals { // a heartbeat does not tell whether the start was a rehearsal
		return nil
	}
	return slices.DeleteFunc(slices.Clone(w.nodes), func(a *simNode) bool {
		b := appHeartbeat(&a.heartbeat, app)
		return a.pid == 0 || b.Unable != status.StandingFailed || b.Fault == fault.WrongData || b.Fault == fault.Untried
	})
}
