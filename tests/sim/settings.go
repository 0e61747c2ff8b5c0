package sim

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// With Knobs.Settings, the nodes find that their settings differ, and that they are the same again. A calm keeps the last
// verdicts, so the apps must come to rest with them. Only with Knobs.Kept do they end, because the checks of moves.go know none.
//
//	S1  no node asks for an app by priority while its settings differ
//	S2  at rest, a standby with the same settings replaces a lost owner
//	S3  at rest, no move stops an app whose data has got a typo that fails the check "eligible"

// compareSettings runs for as long as the node process.
func (w *World) compareSettings(a *simNode) {
	if a.differs = nil; !w.Knobs.Settings {
		return
	}
	a.differs = map[policy.App]bool{}
	pid := a.pid
	var compare func()
	compare = func() {
		if a.pid != pid {
			return
		}
		for _, s := range w.Knobs.Specs {
			if w.round.faults && w.settings.happens(0.1) {
				w.tell(a, 0, machine.SettingsCompared{App: s.App, Differs: w.settings.happens(0.4)})
			} else if !w.round.faults && w.Knobs.Kept && a.differs[s.App] {
				w.tell(a, 0, machine.SettingsCompared{App: s.App})
			}
		}
		w.after(w.settings.between(200*time.Millisecond, 2*time.Second), compare)
	}
	w.after(w.settings.upTo(time.Second), compare)
}

// noteVerdicts is called with the inputs of a step.
func (a *simNode) noteVerdicts(events []machine.Input) {
	for _, ev := range events {
		if verdict, ok := ev.(machine.SettingsCompared); ok {
			a.differs[verdict.App] = verdict.Differs
		}
	}
}

// differsOn reports whether a node has said so of a member of the app's group.
func (w *World) differsOn(n node.Name, app policy.App) bool {
	differs := w.nodeOf(n).differs
	return slices.ContainsFunc(w.Knobs.Specs, func(s *policy.Spec) bool {
		return differs[s.App] && !w.Knobs.isJob(s.App) && w.Knobs.headOf(s.App) == app
	})
}

// checkAsk is called once for each request, because a node repeats a write that has got no answer.
func (w *World) checkAsk(a *simNode, act machine.Write) {
	if !w.Knobs.Settings || act.Op != machine.OpAsk || w.askedBy[act.Write.ID] {
		return
	}
	w.askedBy[act.Write.ID] = true
	if rec := act.Write.Record.App; !rec.Next.Command && a.differs[rec.App] {
		w.check.Fail("S1", "%s asks for %s, although its settings differ", a.name, rec.App)
	}
}

// loseOwnerAtRest needs an app whose next owner depends on nothing but the list and the settings.
func (w *World) loseOwnerAtRest(how rest) {
	k := w.Knobs
	i := k.head(w.settings.IntN(len(k.Specs)))
	app, st := k.Specs[i].App, w.standing(how, i)
	before := w.appRecord(app).Owner
	standbys := slices.DeleteFunc(st.Candidates, func(n node.Name) bool { return n == before.Node })
	isSame := func(n node.Name) bool { return !w.differsOn(n, app) }
	if how != restStart || before.Empty() || k.After || k.BadDisk != "" || w.triesAgain() || !slices.ContainsFunc(standbys, isSame) {
		return
	}
	wantOneStart := w.loseMachine(w.nodeOf(before.Node), app)
	for end := w.now + w.boundOfAll(); w.appRecord(app).Owner.Node == before.Node && w.now < end; {
		w.runUntil(w.now + 100*time.Millisecond)
	}
	if next := w.appRecord(app).Owner; !next.Empty() && next.Node != before.Node && !isSame(next.Node) {
		w.check.Fail("S2", "%s has gone to %s, whose settings differ; the standbys were %v", app, next.Node, standbys)
	}
	for _, n := range standbys {
		for _, s := range k.Specs {
			w.tell(w.nodeOf(n), 0, machine.SettingsCompared{App: s.App})
		}
	}
	wantOneStart()
}

// typo is a write that fails the check "eligible" in each directory that has it.
type typo struct {
	in *dataset
	content
	savedAt policy.Time
	writer  *run
	lateIn  int64 // the last round before the writer's end, if it got an instant from just before the typo, as docs/limits.md allows
}

// noteInstant is called when a standby gets the dataset's latest instant. The 2 s are the manual's promise, and not
// appdata.RoundAge, so that a longer age fails the check.
func (w *World) noteInstant(d *dataset, round appdata.Round) {
	t := &w.typo
	if t.in != d || round.ID == 0 || t.writer.gone {
		return
	}
	if d.instant.at < t.savedAt && w.date().Sub(t.savedAt) < 2*time.Second {
		t.lateIn = round.ID
	} else if round.ID != t.lateIn {
		t.lateIn = 0
	}
}

func (w *World) hasTypo(a *simNode, app policy.App) bool {
	d := w.typo.in
	return d != nil && d.app == app && w.includes(d.dirs[a.index].content, w.typo.content)
}

// saveTypo sometimes also asks for a move, before any node has noticed the typo.
func (w *World) saveTypo(m move) {
	d := pick(w.settings, w.groupOf(m.data.app)...)
	if w.Knobs.isJob(d.app) {
		return
	}
	running := w.instanceOn(m.from, d.app)
	w.writeData(running)
	w.typo = typo{in: d, content: d.latest, savedAt: w.date(), writer: running}
	if w.settings.happens(0.5) {
		w.command(pick(w.settings, m.standbys...), machine.Command{Verb: machine.VerbTakeover, App: d.app})
	}
	w.runUntil(w.now + 150*time.Second)
	if running.gone && w.typo.lateIn == 0 {
		w.check.Fail("S3", "%s has stopped on %s after a typo", d.app, m.from.name)
	}
	w.typo = typo{}
}
