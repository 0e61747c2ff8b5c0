package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// With Knobs.Apart, each member of the group needs only some of the earlier ones, and operators stop single members.
// The checkers count an idle instance like any other, because it stamps the data. G1 and J2 hold for the needs.
//
//	N1  no member runs or starts while a confirmed stop of it, or of one that it needs, holds
//	N2  no member stops because of one that it does not need, unless the group moves
//	N3  at rest, the members that are out are idle, and all others run
//	N4  a member that fails everywhere moves its group to each node at most once
//	N5  at rest, a stop, a start and a restart of one member succeed

// WithNeeds joins three or four apps into a group with random needs.
func (k *Knobs) WithNeeds(seed uint64) {
	c := newChance(seed, streamNeeds)
	k.Apart, k.Together = true, pick(c, 3, 3, 4)
	k.Orders = k.Orders || c.happens(0.7)
	for apps := k.Together + pick(c, 0, 0, 1); len(k.Specs) < apps; {
		k.drawApp(c, len(k.Specs))
		k.Apps[len(k.Apps)-1].Freeze = k.Apps[0].Freeze
		for i := range k.AutoStart {
			k.AutoStart[i] = append(k.AutoStart[i], starts(c, 1)...)
		}
	}
	k.joinApps()
	k.After = k.After && len(k.Specs) > k.Together
	k.Needs = map[policy.App][]policy.App{}
	group := k.Specs[0].Together
	for i, app := range group {
		var needed []policy.App
		for _, earlier := range group[:i] {
			if c.happens(0.4) {
				needed = slices.Concat(needed, k.Needs[earlier], []policy.App{earlier})
			}
		}
		slices.Sort(needed)
		k.Needs[app] = slices.Compact(needed)
	}
}

// members returns the group without its job.
func (k *Knobs) members() []policy.App {
	return slices.DeleteFunc(slices.Clone(k.Specs[0].Together), k.isJob)
}

// needs reports whether an app of the group runs only while another one does.
func (k *Knobs) needs(app, other policy.App) bool {
	if k.Apart {
		return slices.Contains(k.Needs[app], other)
	}
	group := k.Specs[0].Together
	return slices.Contains(group[:max(slices.Index(group, app), 0)], other)
}

// reaches reports whether the stop of a member stops an app.
func (k *Knobs) reaches(member, app policy.App) bool { return app == member || k.needs(app, member) }

func (k *Knobs) needsOf(app policy.App) machine.Needs {
	if needed, joined := k.Needs[app]; joined {
		return machine.Needs{Group: k.Specs[0].Together, Members: needed}
	}
	return machine.Needs{}
}

// idleKnobs describe an instance that only stamps the data.
func idleKnobs(of *AppKnobs) *AppKnobs {
	return &AppKnobs{StartMax: min(of.StartMax, 20*time.Millisecond), StopMax: 10 * time.Millisecond, FailStart: of.FailStart / 4, Freeze: of.Freeze}
}

// programOf returns an instance of the app that is not idle, or nil.
func (w *World) programOf(app policy.App) *run {
	for _, r := range w.allRuns() {
		if r.app == app && !r.idle {
			return r
		}
	}
	return nil
}

// haltOver returns the stored halt of the app, or of a member that it needs, or nil.
func (w *World) haltOver(app policy.App, counts func(*policy.Order) bool) *policy.Order {
	if !w.Knobs.Apart {
		return nil
	}
	for _, member := range w.Knobs.members() {
		o := w.store.register(policy.Key{Kind: policy.KeyHalt, Name: string(member)}).asOf(w.now).Order
		if w.Knobs.reaches(member, app) && o.Is(policy.OrderHalt) && counts(o) {
			return o
		}
	}
	return nil
}

func (w *World) isOut(app policy.App) bool {
	return w.haltOver(app, func(*policy.Order) bool { return true }) != nil
}

// hasSetback reports whether some owner waits before it tries a member again.
func (w *World) hasSetback() bool {
	return w.Knobs.Apart && slices.ContainsFunc(w.nodes, func(a *simNode) bool {
		return a.pid != 0 && slices.ContainsFunc(a.heartbeat.Apps, func(b machine.AppHeartbeat) bool { return b.Setback.Why != "" })
	})
}

// checkHalt is checkStop for single members.
func (w *World) checkHalt(r *run) {
	if k := w.Knobs; r.idle || k.BucketLoss || k.Rollback || k.Corruption {
		return
	}
	if o := w.haltOver(r.app, func(o *policy.Order) bool { return w.confirmed[o.Reason] }); o != nil {
		w.check.Fail("N1", "%s runs %s, although the stop of %s by call %s is confirmed", r.node.name, r.app, o.Name, o.Reason)
	}
}

// checkHalted is called when a stop is confirmed. The last run of a job may still be ending, and a lost node may have frozen its apps.
func (w *World) checkHalted() {
	for _, r := range w.allRuns() {
		if w.Knobs.Apart && !w.Knobs.isJob(r.app) && !r.local() && !w.check.Overdue(r.pid, r.session) && !r.orphan {
			w.checkHalt(r)
		}
	}
}

// checkNeeded checks that all that a member needs is up on the node that starts it.
func (w *World) checkNeeded(r *run) {
	for _, app := range w.Knobs.members() {
		serves := func(o *run) bool { return o.app == app && o.up && !o.idle }
		if w.Knobs.needs(r.app, app) && !slices.ContainsFunc(r.node.runs, serves) && !w.hasJustEnded(r.node, app) {
			w.check.Fail("G1", "%s starts although %s is not up", r.app, app)
		}
	}
}

// checkReason notices a member that stops for one that it does not need, and then starts again under the same claim.
func (w *World) checkReason(e audit.Event) {
	if !w.Knobs.Apart || !slices.Contains(w.Knobs.Specs[0].Together, e.App) {
		return
	}
	switch last := w.lastStop[e.App]; {
	case e.Type == audit.AppStopping:
		w.lastStop[e.App] = e
	case e.Type == audit.AppStarting && e.Claim == last.Claim:
		delete(w.lastStop, e.App)
		for _, other := range w.Knobs.members() {
			if !w.Knobs.reaches(other, e.App) && strings.HasPrefix(last.Detail, string(other)+" ") {
				w.check.Fail("N2", "%s has stopped on %s, because %s", e.App, e.Node, last.Detail)
			}
		}
	}
}

// wrongIdleness returns the problem with a member at rest, or "".
func (w *World) wrongIdleness(app policy.App) string {
	for _, r := range w.allRuns() {
		if r.app == app && r.idle != w.isOut(app) {
			return fmt.Sprintf("N3: its instance on %s is idle: %t, but it is out: %t", r.node.name, r.idle, w.isOut(app))
		}
	}
	return ""
}

// hasMemberOut reports whether the app's status differs from that of its group, or the other way round.
func (w *World) hasMemberOut(app policy.App) bool {
	return w.isOut(app) || w.isOut(w.Knobs.headOf(app))
}

// wrongAboutMember returns the mismatch between a member's state and its program, or "".
func (w *World) wrongAboutMember(said *status.App) string {
	r := w.programOf(said.Name)
	if (r != nil) != (said.State == status.AppRunning) || r != nil && r.node.name != said.Node || said.State == status.AppStopping {
		return fmt.Sprintf("it is %s on %q", said.State, said.Node)
	}
	return ""
}

// bringBack starts the members that are out, and a job that is still stopped. It reports whether there were any.
func (w *World) bringBack() (found bool) {
	for _, app := range w.Knobs.Specs[0].Together {
		own := w.store.register(policy.Key{Kind: policy.KeyRun, Name: string(app)}).asOf(w.now).Order
		if w.isOut(app) || w.Knobs.isJob(app) && own.Is(policy.OrderStop) {
			w.command(pick(w.needs, w.nodes...), machine.Command{Verb: machine.VerbStart, App: app, Cluster: true, By: "an operator"})
			found = true
		}
	}
	return found
}

// haltNowAndThen stops and starts single members during a storm, more often than randomOrder does.
func (w *World) haltNowAndThen(number int, every time.Duration) {
	c := w.needs
	w.after(c.mean(every), func() {
		if w.round.number != number {
			return
		}
		cmd := machine.Command{Verb: machine.VerbStart, App: pick(c, w.Knobs.members()...), Cluster: true, By: "an operator", Reason: fmt.Sprint(w.Stats.Commands + 1)}
		if c.happens(0.4) {
			cmd.Verb, cmd.Member = machine.VerbStop, true
		}
		w.command(pick(c, w.nodes...), cmd)
		w.haltNowAndThen(number, every)
	})
}
