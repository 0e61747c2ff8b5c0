package sim

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/standby/rehearsal"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/sim/checkers"
)

// With Knobs.Rehearsals, nodes lead rehearsals as manager/internal/app/standbys does. In a storm they begin at any time and on any
// standby, and may be abandoned at each step. Each calm ends with rehearsals that have one mishap at most, so their result is known.
//
//	R1  no node asks for an app that it knows it can't run
//	R2  the old owner claims the app with the placement that it had
//	R3  at rest, each member starts at most once on the standby, and no job does. No third node starts any
//	R4  at rest, the app ends on its old owner, unless an operator has moved it. No node ends itself
//	R5  at rest, a drain counts again after an abandoned rehearsal

// lead is one rehearsal of a group on a standby.
type lead struct {
	rehearsal.Leg
	home, standby *simNode
	pid           checkers.PID // of the process that leads
	round         int
	before        policy.AppRecord
	despiteDrain  bool
	answered      bool // the standby has answered its command
	over          bool

	// These are only for a rehearsal at rest.
	atRest  bool
	mishap  mishap
	third   *simNode // may be nil
	started map[policy.App]bool
}

// mishap is what happens while the app is on the standby.
type mishap int

const (
	noMishap mishap = iota
	appFails        // a member fails to start, crashes or exits
	standbyDies
	interrupted       // the return begins early
	thirdReturns      // the node that had the app before its owner is permitted again
	thirdIsChosen     // an operator moves the app to a third node
	abandoned         // the standby is drained, and the leader does not take the app back
	mishaps       int = iota
)

const (
	leadPause = 100 * time.Millisecond // between two looks of a leader
	returnMax = 2 * time.Minute
)

func viewOf(a *simNode) *status.Document {
	s := a.m.Status()
	return new(s.Document("default", status.Quorum{OK: true}, nil))
}

func (w *World) appRecord(app policy.App) (rec policy.AppRecord) {
	if stored := w.store.register(policy.AppKey(app)).asOf(w.now).App; stored != nil {
		rec = *stored
	}
	return rec
}

func (w *World) instanceOn(a *simNode, app policy.App) *run {
	if i := slices.IndexFunc(a.runs, func(r *run) bool { return r.app == app }); i >= 0 {
		return a.runs[i]
	}
	return nil
}

// anyLead picks an app and a node. It returns nil if the app does not run, or runs there.
func (w *World) anyLead() *lead {
	k := w.Knobs
	return w.newLead(k.Specs[k.head(w.rehearsals.IntN(len(k.Specs)))].App, pick(w.rehearsals, w.nodes...))
}

func (w *World) newLead(app policy.App, standby *simNode) *lead {
	rec := w.appRecord(app)
	home := w.nodeOf(rec.Owner.Node)
	if home == nil || home == standby || home.pid == 0 || home.frozen || home.old || standby.old || w.leads[app] != nil {
		return nil
	}
	if r := w.instanceOn(home, app); r == nil || r.epoch != rec.Owner.Epoch {
		return nil
	}
	leg := rehearsal.Leg{Group: viewOf(home).FindApp(app).Group(), To: standby.name, After: rec.Owner.Epoch}
	return &lead{Leg: leg, home: home, standby: standby, pid: home.pid, round: w.round.number, before: rec, started: map[policy.App]bool{}}
}

func (l *lead) app() policy.App { return l.Group[0] }

// await calls then() as soon as the leader finds that a condition holds, or after the limit. The end of a storm abandons its rehearsals.
func (w *World) await(l *lead, limit time.Duration, holds func() bool, then func()) {
	w.after(min(limit, leadPause), func() {
		switch {
		case l.over:
		case l.home.pid != l.pid || w.round.number != l.round || !l.atRest && w.rehearsals.happens(0.003):
			w.endLead(l)
		case !l.home.frozen && (limit <= leadPause || holds()):
			then()
		default:
			w.await(l, max(limit-leadPause, leadPause), holds, then)
		}
	})
}

func never() bool { return false }

func (w *World) beginLead(l *lead) {
	w.Stats.Rehearsals++
	w.leads[l.app()] = l
	w.tell(l.home, 0, machine.Lent{App: l.app(), To: l.To})
	hasHeard := func() bool {
		return l.standby.pid != 0 && slices.ContainsFunc(viewOf(l.standby).Apps, func(a status.App) bool { return a.Name == l.app() && a.Rehearsing })
	}
	w.await(l, 2*time.Second, hasHeard, func() {
		trial := machine.Command{Verb: machine.VerbTakeover, App: l.app(), Trial: true, DespiteDrain: l.despiteDrain}
		w.commandThen(l.standby, trial, func(*machine.Refusal) { l.answered = true })
		w.await(l, w.answerMax(), func() bool { return l.answered || l.State(viewOf(l.home)) != rehearsal.Waiting }, func() { w.watchTrial(l) })
	})
}

func (w *World) watchTrial(l *lead) {
	stay := w.rehearsals.upTo(rehearsal.SteadyFor)
	switch {
	case l.mishap == interrupted:
		stay /= 20
	case l.atRest:
		stay += 2 * time.Second // the mishap comes first
		w.after(w.rehearsals.upTo(300*time.Millisecond), func() { w.strikeTrial(l) })
	}
	w.await(l, stay, func() bool { return l.State(viewOf(l.home)) > rehearsal.Healthy }, func() {
		if l.mishap == abandoned {
			w.endLead(l)
		} else {
			w.takeBack(l, w.now+returnMax)
		}
	})
}

func (w *World) strikeTrial(l *lead) {
	switch l.mishap {
	case appFails:
		if r := w.instanceOn(l.standby, pick(w.rehearsals, l.Group...)); r != nil && r.up && r.end == endUp {
			w.plan(r, 0, pick(w.rehearsals, endCrashed, endExited))
		} else if r != nil && !r.waiting && r.end == endUp {
			w.plan(r, 0, endFailed)
		}
	case standbyDies:
		w.fall(l.standby)
	case thirdReturns:
		w.command(l.third, machine.Command{Verb: machine.VerbPermit, App: l.app(), Permitted: true})
	case thirdIsChosen:
		w.commandThen(l.third, machine.Command{Verb: machine.VerbTakeover, App: l.app()}, func(err *machine.Refusal) {
			if err != nil {
				l.third = nil
			}
		})
	}
}

// takeBack repeats the second takeover until the app runs at home, or must not return.
func (w *World) takeBack(l *lead, limit Time) {
	var answered bool
	var refusal *machine.Refusal
	w.commandThen(l.home, machine.Command{Verb: machine.VerbTakeover, App: l.app(), Returns: true}, func(err *machine.Refusal) { answered, refusal = true, err })
	w.await(l, returnMax, func() bool { return answered }, func() {
		d := viewOf(l.home)
		switch home := (rehearsal.Leg{Group: l.Group, To: l.home.name}); {
		case home.State(d) == rehearsal.Healthy:
			w.Stats.Returns++
			w.endLead(l)
		case home.State(d) == rehearsal.Stopped, w.now > limit,
			refusal != nil && (refusal.Kind == machine.RefuseFailed || refusal.Kind == machine.RefuseOvertaken && l.IsOnThirdNode(d)):
			w.endLead(l)
		default:
			w.await(l, leadPause, never, func() { w.takeBack(l, limit) })
		}
	})
}

func (w *World) endLead(l *lead) {
	l.over = true
	delete(w.leads, l.app())
	if l.home.pid == l.pid {
		w.tell(l.home, 0, machine.Lent{App: l.app(), Ends: true})
	}
	if !l.atRest && w.round.faults && w.rehearsals.happens(0.2) {
		w.tell(l.standby, 0, machine.TrialFailed{App: l.app(), Why: "no other node can connect"})
	}
}

func (w *World) rehearseNowAndThen(round int, every time.Duration) {
	w.after(w.rehearsals.mean(every), func() {
		if w.round.number != round {
			return
		}
		if l := w.anyLead(); l != nil {
			l.despiteDrain = w.rehearsals.happens(0.3)
			w.noteMove(l.app()) // the app stays on the standby if its leader ends
			w.beginLead(l)
		}
		w.rehearseNowAndThen(round, every)
	})
}

func (w *World) noteMove(app policy.App) {
	w.moved[slices.IndexFunc(w.Knobs.Specs, func(s *policy.Spec) bool { return s.App == app })] = true
}

// rehearseAtRest gives up after a mishap, because the cluster may need a whole calm to come to rest again.
func (w *World) rehearseAtRest() {
	for range 6 {
		if l := w.anyLead(); l != nil && w.isAtRest(l) {
			if w.planMishap(l); l.mishap == thirdReturns {
				w.rehearseWithout(l.home, l.app())
			} else {
				w.rehearseAndCheck(l)
			}
			if l.mishap != noMishap || w.check.Err() != nil {
				return
			}
		}
	}
}

// rehearseWithout moves an app off its owner, and lets that node return during a rehearsal.
func (w *World) rehearseWithout(owner *simNode, app policy.App) {
	w.command(owner, machine.Command{Verb: machine.VerbPermit, App: app})
	w.runUntil(w.now + 10*time.Second)
	for _, standby := range w.nodes {
		if l := w.newLead(app, standby); l != nil && standby != owner && w.isAtRest(l) {
			l.atRest, l.mishap, l.third = true, thirdReturns, owner
			w.rehearseAndCheck(l)
			break
		}
	}
	w.command(owner, machine.Command{Verb: machine.VerbPermit, App: app, Permitted: true})
}

func (w *World) isAtRest(l *lead) bool {
	d := viewOf(l.home)
	a := d.FindApp(l.app())
	mayBreak := w.Knobs.BadDisk != "" && w.now < w.Knobs.BadFrom+time.Minute || w.Knobs.BadDisk == l.home.name || w.Knobs.BadDisk == l.standby.name
	return !mayBreak && !w.triesAgain() && len(w.calls) == 0 && l.standby.pid != 0 && rehearsal.Refusal(d, a, l.To) == "" && a.Cause != status.CauseAfter
}

func (w *World) planMishap(l *lead) {
	l.atRest, l.mishap, l.third = true, mishap(w.rehearsals.IntN(mishaps)), pick(w.rehearsals, w.nodes...)
	if l.third == l.home || l.third == l.standby || l.third.pid == 0 || l.third.name == w.Knobs.BadDisk {
		if l.third = nil; l.mishap == thirdIsChosen {
			l.mishap = noMishap
		}
	}
	if w.Knobs.Copies && l.mishap == standbyDies { // it is the holder then; see loseHolder
		l.mishap = appFails
	}
	ownsAny := slices.ContainsFunc(w.allRuns(), func(r *run) bool { return r.node == l.standby })
	if !viewOf(l.home).FindApp(l.app()).Candidate(l.To).Standing.Unable() && !ownsAny && !w.fewAreUp && !w.lacksWitness {
		return
	}
	if l.mishap == standbyDies || l.mishap == abandoned {
		l.mishap = appFails
	}
}

func (w *World) rehearseAndCheck(l *lead) {
	if w.trace.on {
		w.trace.line(w, l.home.name, "REHEARSE", "%s on %s, mishap %d", l.app(), l.To, l.mishap)
	}
	if l.despiteDrain = l.mishap == abandoned; l.despiteDrain {
		w.command(l.home, machine.Command{Verb: machine.VerbDrain, Node: l.To, For: 45 * time.Second, By: "an operator"})
		w.runUntil(w.now + time.Second)
	}
	exits := w.Stats.Exits
	for w.beginLead(l); !l.over && w.check.Err() == nil; {
		w.runUntil(w.now + leadPause)
	}
	want := l.home
	switch l.mishap {
	case abandoned:
		w.noteMove(l.app())
		if w.runUntil(w.now + 10*time.Second); w.instanceOn(l.standby, l.app()) != nil {
			w.check.Fail("R5", "%s stays on the drained %s after its rehearsal", l.app(), l.To)
		}
		return
	case thirdReturns: // it may have asked by now
		return
	case thirdIsChosen:
		w.noteMove(l.app())
		if w.runUntil(w.now + 3*time.Second); l.third != nil {
			want = l.third
		}
	}
	if w.Stats.Exits != exits {
		w.check.Fail("R4", "a node has ended itself in the rehearsal of %s on %s", l.app(), l.To)
	}
	for _, app := range l.Group {
		if r := w.instanceOn(want, app); r == nil || !r.up {
			w.check.Fail("R4", "%s does not run on %s after its rehearsal on %s", app, want.name, l.To)
		}
	}
	w.runUntil(w.now + 2*time.Second)
}

func (w *World) checkRehearsalStart(a *simNode, app policy.App) {
	k := w.Knobs
	head := k.headOf(app)
	if k.isJob(app) {
		head = k.Specs[0].App
	}
	l := w.leads[head]
	if l == nil || a == l.home {
		return
	}
	if a == l.standby {
		w.Stats.Trials++
	}
	switch {
	case !l.atRest || a == l.third && l.mishap == thirdIsChosen:
	case a != l.standby:
		w.check.Fail("R3", "%s starts %s during its rehearsal on %s", a.name, app, l.To)
	case k.isJob(app):
		w.check.Fail("R3", "the job %s follows a rehearsal to %s", app, l.To)
	case l.started[app]:
		w.check.Fail("R3", "%s starts %s again, although it is on trial", a.name, app)
	default:
		l.started[app] = true
	}
}

func (w *World) checkRehearsalWrite(a *simNode, act machine.Write) {
	rec := act.Write.Record.App
	if rec == nil {
		return
	}
	asks := act.Op == machine.OpAsk && !w.asks[act.Write.ID]
	if asks {
		w.asks[act.Write.ID] = true
	}
	switch l := w.leads[rec.App]; {
	case l == nil:
	case asks && a == l.standby:
		d := viewOf(a)
		if c := d.FindApp(rec.App).Candidate(a.name); c.Standing.Unable() && c.Standing != status.StandingNoSession {
			w.check.Fail("R1", "%s asks for %s, but says: %s", a.name, rec.App, explain.CandidateSentence(c))
		} else if d.FindNode(a.name).Drained && !l.despiteDrain {
			w.check.Fail("R1", "%s asks for %s, although it is drained", a.name, rec.App)
		}
	case act.Op == machine.OpClaim && a == l.home && appHeartbeat(&a.heartbeat, rec.App).Rehearses && (rec.Pinned != l.before.Pinned || rec.Spec != l.before.Spec):
		w.check.Fail("R2", "%s claims %s with pinned %t and the lists %s, but had %t and %s", a.name, rec.App, rec.Pinned, rec.Spec, l.before.Pinned, l.before.Spec)
	}
}
