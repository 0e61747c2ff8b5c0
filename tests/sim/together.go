package sim

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// joinApps makes a group of the first Knobs.Together apps. They share the specification of the first
// app.
func (k *Knobs) joinApps() {
	var names []policy.App
	for _, s := range k.Specs[:k.Together] {
		names = append(names, s.App)
	}
	for _, s := range k.Specs[:k.Together] {
		s.Together = names
		shareEntry(s, k.Specs[0])
	}
}

func shareEntry(s, head *policy.Spec) {
	var groups [][]node.Name
	for _, g := range head.Groups {
		groups = append(groups, slices.Clone(g))
	}
	s.Groups, s.Timeout, s.Takeover = groups, head.Timeout, head.Takeover
}

// head returns the index of the first app in the i-th app's group, or i if the app is in no group.
func (k *Knobs) head(i int) int {
	if i < k.Together {
		return 0
	}
	return i
}

// headOf returns the first app of the app's group, or the app itself if it is in no group.
func (k *Knobs) headOf(app policy.App) policy.App {
	if slices.Contains(k.Specs[0].Together, app) && !k.isJob(app) {
		return k.Specs[0].App
	}
	return app
}

// checkTurn checks the order within a group. An app must start after those that it needs are up, and stop
// after those that need it are gone.
func (w *World) checkTurn(r *run, starts bool) {
	k := w.Knobs
	switch {
	case r.idle:
		return
	case starts && k.isJob(r.app):
		w.checkJobStart(r)
	case starts && k.Apart:
		w.checkNeeded(r)
	}
	for _, other := range r.node.runs {
		switch {
		case k.isJob(r.app) || k.isJob(other.app) || other.pid != r.pid:
		case starts && k.needs(r.app, other.app) && !other.up:
			w.check.Fail("G1", "%s starts before %s is up", r.app, other.app)
		case other.idle || !k.needs(other.app, r.app):
		case starts:
			w.check.Fail("G1", "%s starts again before %s is gone", r.app, other.app)
		default:
			w.check.Fail("G1", "%s stops before %s is gone", r.app, other.app)
		}
	}
}

// apart checks that an app runs on the same node as the first app of its group. It returns the problem,
// or "".
func (w *World) apart(app policy.App) string {
	on := map[policy.App][]node.Name{}
	for _, r := range w.allRuns() {
		on[r.app] = append(on[r.app], r.node.name)
	}
	if head := w.Knobs.Specs[0].App; !slices.Equal(on[app], on[head]) {
		return fmt.Sprintf("it runs on %v, but %s runs on %v", on[app], head, on[head])
	}
	return ""
}

// wrongAboutFollower compares an app's status with that of the first app of its group. It returns the
// mismatch, or "".
func wrongAboutFollower(said, head *status.App) string {
	if said.State != head.State || said.Node != head.Node {
		return fmt.Sprintf("%s is %s on %q, but %s is %s on %q", said.Name, said.State, said.Node, head.Name, head.State, head.Node)
	}
	return ""
}

// after returns the apps that must run before the i-th app starts.
func (k *Knobs) after(i int) []policy.App {
	if k.After && i == len(k.Specs)-1 {
		return []policy.App{k.Specs[i-1].App}
	}
	return nil
}

// awaits reports whether the i-th app can neither start nor move, because the app before it does not run.
func (w *World) awaits(i int) bool {
	needed := w.Knobs.after(i)
	return needed != nil && w.programOf(needed[0]) == nil
}
