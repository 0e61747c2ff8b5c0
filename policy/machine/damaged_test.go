package machine

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

// While the record of an app is lost or damaged, no node claims the app. Commands still get an answer.

var damagedRecord = policy.Record{Key: policy.AppKey(theApp), Damaged: "garbage"}

// unusableRecords lists the kinds of unusable app records. Each has lost the fact that epochs up to 4
// were used.
var unusableRecords = map[string]policy.Record{
	"garbage":     damagedRecord,
	"no record":   {Key: damagedRecord.Key},
	"lower epoch": {Key: damagedRecord.Key, App: &policy.AppRecord{App: theApp, High: 1, Want: policy.WantRun}},
	"impossible":  {Key: damagedRecord.Key, App: &policy.AppRecord{App: theApp, High: policy.EpochMax, Want: policy.WantRun}},
}

// nearQuarantine advances the clock to just before the end of the quarantine, the wait after a record
// is lost (lease plus fence time).
func (r *rig) nearQuarantine() {
	r.t.Helper()
	r.pass(r.m.lease.Quarantine() - 20*time.Millisecond)
}

// The app's record is damaged twice. In between it was valid, so another node may have started the
// app.
func TestSecondDamageRestartsTheWait(t *testing.T) {
	r := newRig(t)
	r.follow()
	r.store(damagedRecord)
	r.nearQuarantine()
	r.store(damagedRecord)
	r.nearQuarantine()
	r.quiet()
	r.pass(50 * time.Millisecond)
	r.write(OpRecreate)
}

// An app that a command moved to this node stays here, even after its record is damaged.
func TestManualPlacementSurvivesALostRecord(t *testing.T) {
	r := newRig(t)
	r.commandTakeover()
	r.ok(r.write(OpAsk))
	r.edit(func(rec *policy.AppRecord) { rec.Owner = policy.Slot{} })
	r.ok(r.write(OpClaim))
	r.step(Started{Run: r.start().Run})
	r.ok(r.write(OpRunning))
	r.store(damagedRecord)
	if back := r.ok(r.write(OpReassert)).App; !back.Pinned || back.Spec != r.spec.Version() {
		t.Errorf("%+v", back)
	}
}

func stoppedAnew(high policy.Epoch) func(*policy.AppRecord) {
	return func(rec *policy.AppRecord) {
		rec.Want, rec.High, rec.Since = policy.WantStopped, high, rigWall
	}
}

func TestStopWorksWhileTheRecordIsLost(t *testing.T) {
	for name, bad := range unusableRecords {
		t.Run("everywhere: written anew as stopped, above all epochs: "+name, func(t *testing.T) {
			r := newRig(t)
			r.follow()
			c := r.store(bad)
			r.call(VerbStop, everywhere)
			r.nearQuarantine()
			r.quiet()
			r.pending()
			r.pass(50 * time.Millisecond)
			r.ok(r.wants(OpRecreate, policy.Record{Rev: c.Rev}, stoppedAnew(5+policy.EpochGap)))
			if err := r.answer(); err != nil {
				t.Errorf("stop: %v", err)
			}
			r.pass(10 * time.Second)
			r.quiet()
			r.call(VerbStart)
			r.ok(r.write(OpStartWant))
			r.pass(r.lease().TTL) // the node waits for n1, which has higher priority but has not started the app
			r.peers[0].ends(policy.SessionDead)
			if w := r.write(OpClaim); w.Write.Record.App.Owner.Epoch != 6+policy.EpochGap {
				t.Errorf("claim = %+v", w.Write.Record.App)
			}
		})
		t.Run("at the node that runs it: written back, then stopped: "+name, func(t *testing.T) {
			r := newRig(t)
			run, _ := r.owns()
			r.store(bad)
			back := r.write(OpReassert)
			r.call(VerbStop)
			r.ok(back)
			r.ok(r.write(OpStopWant))
			if r.stopped() != run {
				t.Error("stopped another run")
			}
			r.step(Exited{Run: run, Normal: true})
			r.ok(r.write(OpRelease))
			if err := r.answer(); err != nil {
				t.Errorf("stop: %v", err)
			}
		})
		t.Run("at the node whose instance ends meanwhile: "+name, func(t *testing.T) {
			r := newRig(t)
			run, _ := r.owns()
			c := r.store(bad)
			back := r.write(OpReassert)
			r.call(VerbStop)
			r.step(Exited{Run: run, Reason: "exit 1"})
			r.refuse(back)
			r.reread()
			r.pass(r.m.lease.Quarantine() + 100*time.Millisecond)
			r.noStart()
			w := r.write(OpRecreate)
			if w.Write.Expect != c.Rev || w.Write.Record.App.Want != policy.WantStopped {
				t.Errorf("re-created = %+v", w.Write)
			}
			r.ok(w)
			if err := r.answer(); err != nil {
				t.Errorf("stop: %v", err)
			}
		})
	}
	t.Run("a live owner rewrites its claim, and then stops the app", func(t *testing.T) {
		r := newRig(t)
		p := r.follow()
		r.put(ownedBy(p, 2))
		r.call(VerbStop, everywhere)
		r.pass(2 * r.m.lease.Quarantine())
		r.quiet()
		r.pending()
		r.put(ownedBy(p, 5))
		r.ok(r.write(OpStopWant))
		r.edit(func(rec *policy.AppRecord) { rec.Owner = policy.Slot{} })
		if err := r.answer(); err != nil {
			t.Errorf("stop: %v", err)
		}
	})
	t.Run("its owner dies instead", func(t *testing.T) {
		r := newRig(t)
		p := r.follow()
		r.put(ownedBy(p, 2))
		r.call(VerbStop, everywhere)
		r.pass(2 * r.m.lease.Quarantine())
		p.ends(policy.SessionDead)
		r.ok(r.write(OpRecreate))
		if err := r.answer(); err != nil {
			t.Errorf("stop: %v", err)
		}
	})
	t.Run("the owner's stop makes the record usable for the others", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		r.unheard = true
		q := r.standby(n3)
		r.call(VerbStop)
		w := r.write(OpStopWant)
		r.unheard = false
		q.says(func(a *AppHeartbeat) { a.Epoch = 9 })
		r.ok(w) // the node sent this write before it learned of epoch 9
		r.stopped()
		r.step(Exited{Run: run, Normal: true})
		if rel := r.write(OpRelease); rel.Write.Record.App.High != 9 || rel.Write.Record.App.Want != policy.WantStopped {
			t.Errorf("release = %+v", rel.Write.Record.App)
		}
	})
	t.Run("the owner has heard of the higher epoch before the stop", func(t *testing.T) {
		r := newRig(t)
		r.put(free(4))
		q := r.join(n3)
		q.says(func(a *AppHeartbeat) { a.Epoch = 9 })
		r.call(VerbStop, everywhere)
		if w := r.write(OpStopWant); w.Write.Record.App.High != 9 {
			t.Errorf("stop = %+v", w.Write.Record.App)
		}
	})
	t.Run("started again meanwhile: written anew to run", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		r.store(damagedRecord)
		r.call(VerbStop, everywhere)
		r.step(Command{ID: 2, Verb: VerbStart, App: theApp})
		if err := r.answer(); err == nil || err.Kind != RefuseOvertaken {
			t.Errorf("stop: %v", err)
		}
		r.pass(r.m.lease.Quarantine() + 50*time.Millisecond)
		r.ok(r.write(OpRecreate))
		r.write(OpClaim)
	})
	t.Run("started again while it is written: the start is not lost", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		r.store(damagedRecord)
		r.call(VerbStop, everywhere)
		r.pass(r.m.lease.Quarantine() + 50*time.Millisecond)
		w := r.write(OpRecreate)
		r.step(Command{ID: 2, Verb: VerbStart, App: theApp})
		r.ok(w)
		if start := r.write(OpStartWant); start.Write.Record.App.Want != policy.WantRun {
			t.Errorf("start = %+v", start.Write.Record.App)
		}
	})
	t.Run("an app that never had a record counts as stopped", func(t *testing.T) {
		r := newRig(t)
		r.call(VerbStop, everywhere)
		if err := r.answer(); err != nil {
			t.Errorf("stop: %v", err)
		}
		r.pass(10 * time.Second)
		r.quiet()
	})
	t.Run("the stop overrides an unanswered creation of the record", func(t *testing.T) {
		r := newRig(t)
		r.call(VerbStart)
		r.unknown(r.write(OpCreate))
		r.reread()
		r.step(Command{ID: 2, Verb: VerbStop, App: theApp, All: true})
		r.replies = nil // discard the reply to the canceled start
		r.pass(100 * time.Millisecond)
		r.ok(r.wants(OpStopWant, policy.Record{}, stoppedAnew(0)))
		if err := r.answer(); err != nil {
			t.Errorf("stop: %v", err)
		}
	})
}

// This test covers the commands other than stop, while the app's record is unusable.
func TestCommandsWhileTheRecordIsLost(t *testing.T) {
	t.Run("takeover: there is nothing to take over", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		r.store(damagedRecord)
		r.refused(RefuseNotRunning, VerbTakeover)
	})
	t.Run("takeover under way: runs here in the end", func(t *testing.T) {
		r := newRig(t)
		r.commandTakeover()
		r.ok(r.write(OpAsk))
		r.store(damagedRecord)
		r.pending()
		r.pass(r.m.lease.Quarantine() + 50*time.Millisecond)
		r.ok(r.write(OpRecreate))
		r.ok(r.write(OpClaim))
		r.step(Started{Run: r.start().Run})
		r.ok(r.write(OpRunning))
		if err := r.answer(); err != nil {
			t.Errorf("takeover: %v", err)
		}
	})
	t.Run("permit", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		r.store(damagedRecord)
		r.accepted(VerbPermit, permitted(false))
		r.accepted(VerbPermit, permitted(true))
	})
	t.Run("permit false where it runs: stopped first", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		r.store(damagedRecord)
		r.writes = nil
		r.call(VerbPermit, permitted(false))
		r.pending()
		if r.stopped() != run {
			t.Error("stopped another run")
		}
		r.step(Exited{Run: run, Normal: true})
		if err := r.answer(); err != nil {
			t.Errorf("permit: %v", err)
		}
	})
	t.Run("start: waits, and runs it", func(t *testing.T) {
		r := newRig(t)
		r.put(free(4))
		r.store(damagedRecord)
		r.call(VerbStart)
		r.nearQuarantine()
		r.quiet()
		r.pending()
		r.pass(50 * time.Millisecond)
		r.ok(r.write(OpRecreate))
		r.ok(r.write(OpClaim))
		r.step(Started{Run: r.start().Run})
		r.ok(r.write(OpRunning))
		if err := r.answer(); err != nil {
			t.Errorf("start: %v", err)
		}
	})
	t.Run("the node stops", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		r.store(damagedRecord)
		r.writes = nil
		r.call(VerbShutdown)
		if r.stopped() != run {
			t.Error("stopped another run")
		}
		r.step(Exited{Run: run, Normal: true})
		r.ok(r.write(OpClose))
		if r.exit == nil {
			t.Error("does not end")
		}
	})
}

// This node has released the app. Then somebody restores an old record that names this node as the
// owner. The node must rewrite the record, or the other nodes would keep waiting.
func TestFormerOwnerRepairsARolledBackRecord(t *testing.T) {
	r := newRig(t)
	run, old := r.owns()
	r.call(VerbStop)
	r.ok(r.write(OpStopWant))
	r.stopped()
	r.step(Exited{Run: run, Normal: true})
	r.ok(r.write(OpRelease))
	r.put(free(9))
	r.put(*old.App)
	r.pass(r.m.lease.Quarantine() + 50*time.Millisecond)
	if w := r.ok(r.write(OpRecreate)); !w.App.Owner.Empty() {
		t.Errorf("written anew: %+v", w.App)
	}
}

// An app whose record is unusable may still be running. Its specification must be kept for that time.
func TestAppWithALostRecordKeepsItsSpec(t *testing.T) {
	r := newRig(t, config(func(c *Config) {
		c.Specification = &policy.SpecRecord{Digest: "d", Specs: []policy.Spec{*c.Apps[0].Spec}}
	}))
	r.ok(r.write(OpSpec))
	r.put(free(4))
	r.store(damagedRecord)
	out := func(c *Command) { c.App, c.Apply = "", &policy.SpecRecord{Digest: "e"} }
	r.call(VerbConfig, out)
	err := r.answer()
	if err == nil || err.Kind != RefuseInUse || !strings.Contains(err.Reason, "damaged") {
		t.Errorf("config: %v", err)
	}
	r.pass(r.m.lease.Quarantine() + time.Millisecond)
	r.call(VerbConfig, out)
	r.ok(r.write(OpSpec))
	if err := r.answer(); err != nil {
		t.Errorf("config: %v", err)
	}
}
