package sim

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// switcher is an app that is local at first. Operators make it distributed and local again: by config
// apply, by the load command, or by changing the config files.
const switcher policy.App = "zed"

var switcherKnobs = AppKnobs{
	Type: policy.Temporary, Restart: policy.Restart{Max: 3, Within: time.Minute, Backoff: time.Second},
	StartMax: time.Second, StopMax: 2 * time.Second, CrashMean: 2 * time.Minute,
}

func (w *World) switcherSpec() *policy.Spec {
	return &policy.Spec{App: switcher, Groups: [][]node.Name{w.Knobs.Nodes}, Takeover: policy.Exclusive, OnCrashLoop: policy.CrashStop}
}

func (r *run) local() bool { return r.session == "" }

// switched reports whether the stored specification lists the switcher app as distributed.
func (w *World) switched() bool {
	rec := w.store.register(policy.ConfigKey()).asOf(w.now).Config
	return rec != nil && rec.Spec(switcher) != nil
}

// switcherCommand starts or stops the switcher app on one node, or switches it between local and
// distributed.
func (w *World) switcherCommand() {
	c := w.work
	a := pick(c, w.nodes...)
	switch {
	case a.m != nil && !w.switched() && !isLocal(a.m):
		w.shutdown(a) // only a restart makes a distributed app local
	case c.happens(0.6):
		w.command(a, machine.Command{Verb: pick(c, machine.VerbStart, machine.VerbStart, machine.VerbStop), App: switcher})
	case w.Knobs.ByFiles && c.happens(0.6):
		w.refile(a)
	case w.Knobs.ByFiles || c.happens(0.3):
		w.switchBy(a, machine.Command{Verb: machine.VerbLoad, App: switcher, Spec: w.switcherSpec()})
	default:
		w.switchBy(a, machine.Command{Verb: machine.VerbConfig, Apply: w.specification(w.files(false).Spec(switcher) == nil)})
	}
}

func isLocal(m *machine.Machine) bool {
	return slices.ContainsFunc(m.Status().Apps, func(s status.App) bool { return s.Local() })
}

// switchBy stops the switcher app everywhere, and then switches it between local and distributed with
// the given command. Meanwhile other operators start the app again or restart nodes, and a node may be
// cut off.
func (w *World) switchBy(at *simNode, change machine.Command) {
	wait, lease := switcherKnobs.StopMax, w.Knobs.leaseMax()
	var missed *simNode // a node that is cut off for a long time and misses the stop command
	if a := pick(w.work, w.nodes...); a != at && w.work.happens(0.4) {
		missed, wait = a, 2*lease
		w.isolate(missed, 4*lease)
		if w.Knobs.BucketLoss && w.work.happens(0.3) {
			if !w.Knobs.ByFiles { // the node misses this change even if the other one is refused
				w.command(at, machine.Command{Verb: machine.VerbConfig, Apply: w.specification(w.switched())})
			}
			w.inStorm(4*lease, w.strikeBucket)
		}
	}
	soon := func(f func()) { w.inStorm(wait+w.work.scale(time.Millisecond, lease), f) }
	soon(func() {
		w.command(at, change)
		w.inStorm(w.work.upTo(lease), func() { w.command(at, machine.Command{Verb: machine.VerbStart, App: switcher}) })
	})
	for _, a := range w.nodes {
		if a == missed {
			continue
		}
		w.command(a, machine.Command{Verb: machine.VerbStop, App: switcher, All: true})
		switch w.work.IntN(8) {
		case 0:
			soon(func() { w.shutdown(a) })
		case 1:
			soon(func() { w.isolate(a, w.work.upTo(2*lease)) })
			fallthrough
		case 2, 3, 4:
			soon(func() { w.command(a, machine.Command{Verb: machine.VerbStart, App: switcher}) })
		}
	}
}

// refile restarts the nodes with changed config files. It skips the given node, which is cut off.
func (w *World) refile(missed *simNode) {
	w.Stats.Refiled++
	w.newFiles = !w.newFiles
	w.isolate(missed, w.work.upTo(time.Minute+4*w.Knobs.leaseMax()))
	for _, a := range w.nodes {
		if a != missed {
			w.shutdown(a)
		}
	}
}

// isolate drops everything that a node sends, for a while.
func (w *World) isolate(a *simNode, d time.Duration) {
	w.cutStore(a, true, true, true)
	for i := range a.cut {
		a.cut[i] = true
	}
	w.inStorm(d, func() {
		w.joinStore(a)
		clear(a.cut)
	})
}

// inStorm calls f after d, unless the faults have ended by then.
func (w *World) inStorm(d time.Duration, f func()) {
	w.after(d, func() {
		if w.round.faults {
			f()
		}
	})
}

// storeForgot notes that the store has lost writes.
func (w *World) storeForgot() {
	w.forgotAt = w.now
	for _, a := range w.nodes {
		a.forgotten = true
	}
}

// switcherStarts checks that no local copy runs at the same time as a distributed instance.
func (w *World) switcherStarts(r *run) {
	if r.local() {
		w.Stats.Local++
	} else {
		w.Stats.Switched++
	}
	for _, o := range w.allRuns() {
		local, owned := r, o
		if o.local() {
			local, owned = o, r
		}
		switch {
		case o.app != switcher || o.local() == r.local():
		case local.node.forgotten:
		case w.Knobs.Rollback && w.forgotAt > 0 && w.now-w.forgotAt < 2*w.Knobs.leaseMax(): // the store may have lost the claim
		case w.check.Overdue(owned.pid, owned.session): // the owner's host is frozen or was paused; the check of lease deadlines covers this
		default:
			w.check.Fail("L1", "%s runs as a local app on %s, and as a distributed one on %s", switcher, local.node.name, owned.node.name)
		}
	}
}

// checkSwitcher checks the switcher app in a settled cluster. If the app is local, it must run on every
// node where it is started. If it is distributed, it must run on one node.
func (w *World) checkSwitcher() {
	want, got := 0, 0
	for _, a := range w.nodes {
		if b := appHeartbeat(&a.heartbeat, switcher); a.pid != 0 && a.heartbeat.Session != "" && b.Started && b.Unable == "" {
			want++
		}
	}
	if w.switched() {
		want = min(want, 1)
		if !w.check.Wanted(switcher) {
			want = 0
		}
	}
	for _, r := range w.allRuns() {
		switch {
		case r.app != switcher:
		case r.node.heartbeat.Session != "":
			got++
		case w.switched() && r.node.name == w.Knobs.BadDisk:
			return // that node can't act on a new bucket, so it keeps its local copy
		}
	}
	if got != want {
		w.check.Fail("I5", "%s (distributed: %t) runs %d times, not %d", switcher, w.switched(), got, want)
	}
}

// checkAdopted checks that a running node never goes back to an earlier specification.
func (w *World) checkAdopted(a *simNode) {
	if !w.Knobs.BucketLoss || w.Knobs.Rollback { // after a rollback, two values may have the same revision
		return
	}
	record := w.store.register(policy.ConfigKey()).asOf(w.now)
	if record.Config == nil || a.heartbeat.Identity != w.store.identity || a.heartbeat.Spec != record.Rev {
		return
	}
	if was := a.adopted; was != nil && record.Config.Serial < was.Serial && record.Config.Applied == was.Applied {
		w.check.Fail("L2", "%s went back from specification %d to %d", a.name, was.Serial, record.Config.Serial)
	}
	a.adopted = record.Config
}
