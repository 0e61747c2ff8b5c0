package machine

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/fitness"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/scope"
)

func restarts(n int, backoff time.Duration) rigOption {
	return config(func(c *Config) { c.Apps[0].Restart = policy.Restart{Max: n, Within: time.Minute, Backoff: backoff} })
}

func TestOwnerRecordsACompletedStart(t *testing.T) {
	t.Run("start complete", func(t *testing.T) {
		r := newRig(t)
		r.put(free(4))
		r.call(VerbStart)
		c := r.ok(r.write(OpClaim))
		s := r.start()
		r.pass(time.Second)
		r.noWrite() // the node writes nothing until the start is complete
		r.step(Started{Run: s.Run})
		r.ok(r.wants(OpRunning, c, func(rec *policy.AppRecord) {
			rec.Phase, rec.Since = policy.PhaseRunning, rigWall
		}))
		if err := r.answer(); err != nil {
			t.Errorf("start: %v", err)
		}
		r.step(Started{Run: s.Run})
		r.pass(time.Second)
		r.noWrite()
	})
	t.Run("not under another claim", func(t *testing.T) {
		r := newRig(t)
		s, _ := r.starting()
		p := r.join(n1)
		r.put(ownedBy(p, 6))
		r.step(Started{Run: s.Run})
		r.noWrite()
		r.killed()
	})
	t.Run("refused: decide again", func(t *testing.T) {
		r := newRig(t)
		s, _ := r.starting()
		r.step(Started{Run: s.Run})
		w := r.write(OpRunning)
		r.unheard = true
		c := r.edit(func(rec *policy.AppRecord) { rec.Since = 1 })
		r.refuse(w)
		r.reread()
		r.wants(OpRunning, c, func(rec *policy.AppRecord) {
			rec.Phase, rec.Since = policy.PhaseRunning, rigWall
		})
	})
	t.Run("no answer: the same content at the same revision", func(t *testing.T) {
		r := newRig(t)
		s, c := r.starting()
		r.step(Started{Run: s.Run})
		r.unknown(r.write(OpRunning))
		r.reread()
		r.pass(100 * time.Millisecond)
		again := r.wants(OpRunning, c, func(rec *policy.AppRecord) {
			rec.Phase, rec.Since = policy.PhaseRunning, rigWall
		})
		r.commit(again)
		r.unknown(again)
		r.reread()
		r.pass(time.Second)
		r.quiet()
	})
}

// released edits a record as the owner does when it stops a running app and releases it.
func released(rec *policy.AppRecord) {
	rec.Owner = policy.Slot{Epoch: rec.Owner.Epoch, Nonce: rec.Owner.Nonce}
	rec.From, rec.Since = n2, rigWall
	rec.StartType, rec.StartFrom = policy.StartTakeover, n2
}

// exited is like released, but for an app that ended by itself or was stopped permanently.
func exited(rec *policy.AppRecord) {
	released(rec)
	rec.StartType, rec.StartFrom = policy.StartNormal, ""
}

func TestReleaseApp(t *testing.T) {
	t.Run("yield: stop, confirm, release", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		p := r.standby(n1)
		c := r.edit(func(rec *policy.AppRecord) { rec.Next = p.slot(0) })
		if r.stopped() != run {
			t.Error("stopped another run")
		}
		r.pass(time.Second)
		r.noWrite() // no release until the app has certainly exited
		r.step(Exited{Run: run, Normal: true})
		r.ok(r.wants(OpRelease, c, released)) // the takeover request (rec.Next) is unchanged
		r.pass(time.Second)
		r.quiet()
	})
	t.Run("permission withdrawn: passed on, if anybody is there (A-47)", func(t *testing.T) {
		for _, there := range []bool{true, false} {
			r := newRig(t)
			run, c := r.owns()
			want := exited
			if there {
				r.standby(n3)
				want = released
			}
			r.call(VerbPermit, permitted(false))
			r.stopped()
			r.step(Exited{Run: run, Normal: true})
			r.ok(r.wants(OpRelease, c, want))
		}
	})
	t.Run("refused, still mine: decide again at the new revision", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		r.call(VerbPermit, permitted(false))
		r.stopped()
		r.step(Exited{Run: run, Normal: true})
		w := r.write(OpRelease)
		r.unheard = true
		c := r.edit(func(rec *policy.AppRecord) { rec.Want = policy.WantStopped })
		r.refuse(w)
		r.reread()
		r.wants(OpRelease, c, exited)
	})
	t.Run("refused, not mine: done", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		p := r.join(n1)
		r.call(VerbPermit, permitted(false))
		r.stopped()
		r.step(Exited{Run: run, Normal: true})
		w := r.write(OpRelease)
		r.unheard = true
		r.put(ownedBy(p, 6))
		r.refuse(w)
		r.reread()
		r.pass(time.Second)
		r.quiet()
	})
	t.Run("no answer: the app never restarts under this claim", func(t *testing.T) {
		r := newRig(t)
		run, c := r.owns()
		r.call(VerbPermit, permitted(false))
		r.stopped()
		r.step(Exited{Run: run, Normal: true})
		w := r.write(OpRelease)
		r.unknown(w)
		r.call(VerbPermit, permitted(true), func(c *Command) { c.ID = 2 })
		r.reread() // this node still owns the app, and is permitted to run it again
		r.noStart()
		r.pass(100 * time.Millisecond)
		again := r.wants(OpRelease, c, exited)
		r.noStart()
		r.ok(again)
		r.ok(r.write(OpClaim)) // running again needs a new claim
		if s := r.start(); s.Epoch != 6 {
			t.Errorf("start = %+v", s)
		}
	})
	t.Run("no answer, and it never ran: given up all the same", func(t *testing.T) {
		r := newRig(t)
		r.ownDisk = true
		r.ok(r.claims())
		r.call(VerbPermit, permitted(false))
		r.unknown(r.write(OpRelease))
		r.call(VerbPermit, permitted(true), func(c *Command) { c.ID = 2 })
		for len(r.disk) > 0 { // only now complete the disk write of the claim's epoch
			d := r.disk[0]
			r.disk = r.disk[1:]
			r.step(Remembered{Req: d.Req, OK: true})
		}
		r.reread()
		r.noStart()
		r.pass(100 * time.Millisecond)
		r.write(OpRelease)
		r.noStart()
	})
	t.Run("temporary app exits: stopped in the same write", func(t *testing.T) {
		for _, normal := range []bool{true, false} {
			r := newRig(t)
			run, c := r.owns()
			r.step(Exited{Run: run, Normal: normal})
			r.ok(r.wants(OpRelease, c, func(rec *policy.AppRecord) {
				exited(rec)
				rec.Want, rec.Finished = policy.WantStopped, rec.Owner.Epoch
			}))
			r.pass(10 * time.Second)
			r.quiet()
		}
	})
	t.Run("exits while another takes over: no restart, next cleared", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		p := r.standby(n1)
		r.step(Exited{Run: run})
		w := r.write(OpRelease)
		r.unheard = true
		c := r.edit(func(rec *policy.AppRecord) { rec.Next = p.slot(0) })
		r.refuse(w)
		r.reread()
		r.wants(OpRelease, c, func(rec *policy.AppRecord) {
			exited(rec)
			rec.Want, rec.Next, rec.Finished = policy.WantStopped, policy.Slot{}, rec.Owner.Epoch
		})
	})
	t.Run("exits after stop and start elsewhere: the start stays", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		r.step(Exited{Run: run})
		w := r.write(OpRelease)
		r.unheard = true
		c := r.edit(func(rec *policy.AppRecord) { rec.First = policy.FirstGo })
		r.refuse(w)
		r.reread()
		r.wants(OpRelease, c, exited) // the fields Want and First are unchanged
	})
	t.Run("first start fails: stopped (A-22)", func(t *testing.T) {
		r := newRig(t)
		r.put(policy.AppRecord{App: theApp, Want: policy.WantRun, First: policy.FirstGo, High: 4})
		r.call(VerbStart)
		c := r.ok(r.write(OpClaim))
		r.step(StartFailed{Run: r.start().Run, Reason: "boom"})
		r.wants(OpRelease, c, func(rec *policy.AppRecord) {
			released(rec)
			rec.StartType, rec.StartFrom = policy.StartNormal, ""
			rec.Want, rec.Error = policy.WantStopped, "n2@h: boom"
		})
		if err := r.answer(); err == nil || err.Kind != RefuseFailed {
			t.Errorf("start: %v", err)
		}
	})
	t.Run("first start fails under a second claim: still a first start", func(t *testing.T) {
		r := newRig(t)
		r.put(policy.AppRecord{App: theApp, Want: policy.WantRun, First: policy.FirstGo, High: 4})
		r.call(VerbStart)
		r.ok(r.write(OpClaim)) // the claim clears the field First
		c := r.records[policy.AppKey(theApp)]
		s := r.start()
		a := r.m.appOf[theApp]
		if !a.firstAttempt {
			t.Fatal("not remembered that it cleared first")
		}
		// An older write was applied late, so the record shows this node's claim with a different
		// nonce.
		r.edit(func(rec *policy.AppRecord) { rec.Owner.Nonce, rec.High = "landed", c.App.High })
		r.killed()
		r.step(StartFailed{Run: s.Run, Reason: "killed"})
		r.ok(r.write(OpClaim))
		r.step(StartFailed{Run: r.start().Run, Reason: "boom"})
		if w := r.write(OpRelease); w.Write.Record.App.Want != policy.WantStopped {
			t.Errorf("want = %s", w.Write.Record.App.Want)
		}
	})
	t.Run("failover's start fails: tried elsewhere (B-7)", func(t *testing.T) {
		r := newRig(t, timeout(0))
		r.follow().ends(policy.SessionDead)
		c := r.ok(r.write(OpClaim))
		r.step(StartFailed{Run: r.start().Run, Reason: "boom"})
		r.ok(r.wants(OpRelease, c, func(rec *policy.AppRecord) {
			released(rec)
			rec.StartType, rec.StartFrom = policy.StartFailover, n1
			rec.Error = "n2@h: boom"
		}))
		r.pass(fitness.FirstPause - time.Second)
		r.quiet()
		if !slices.ContainsFunc(r.heartbeat.Apps, func(a AppHeartbeat) bool { return a.Unable == status.StandingFailed && a.Error == "boom" }) {
			t.Errorf("heartbeat = %+v", r.heartbeat.Apps)
		}
	})
	t.Run("a permanent app that ends while another takes over is not stopped", func(t *testing.T) {
		r := newRig(t, kind(policy.Permanent))
		run, _ := r.owns()
		p := r.standby(n1)
		r.step(Exited{Run: run, Reason: "boom"})
		w := r.write(OpMarkEnded)
		r.unheard = true
		c := r.edit(func(rec *policy.AppRecord) { rec.Next = p.slot(0) })
		r.refuse(w)
		r.reread()
		r.wants(OpRelease, c, exited) // the node that requested the takeover gets the app
	})
}

func TestOwnerClearsTheTakeoverRequestOfADeadNode(t *testing.T) {
	t.Run("next ended: cleared, run on", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		p := r.join(n1)
		p.ends(policy.SessionExpired) // the peer's takeover request will be applied after its session has ended
		c := r.edit(func(rec *policy.AppRecord) { rec.Next = p.slot(0) })
		w := r.wants(OpClearDead, c, func(rec *policy.AppRecord) { rec.Next = policy.Slot{} })
		r.unheard = true
		c = r.edit(func(rec *policy.AppRecord) { rec.Since = 1 })
		r.refuse(w)
		r.reread()
		w = r.wants(OpClearDead, c, func(rec *policy.AppRecord) { rec.Next = policy.Slot{} })
		r.unheard = false
		r.unknown(w)
		r.reread()
		r.pass(100 * time.Millisecond)
		r.ok(r.write(OpClearDead))
		r.quiet()
		if r.m.appOf[theApp].run.id != run {
			t.Error("another run")
		}
	})

	t.Run("next ends while the app is being stopped for it", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		p := r.join(n1)
		r.edit(func(rec *policy.AppRecord) { rec.Next = p.slot(0) })
		r.stopped()
		p.ends(policy.SessionExpired)
		r.ok(r.write(OpClearDead))
		r.step(Exited{Run: run, Normal: true})
		r.ok(r.write(OpRelease)) // the node has already stopped the app for n1, so it still releases the app
		r.write(OpClaim)         // the best node claims, even if it is the old owner
	})
	t.Run("not by others", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		p := r.join(n3)
		r.edit(func(rec *policy.AppRecord) { rec.Next = p.slot(0) })
		p.ends(policy.SessionExpired)
		r.pass(time.Second)
		r.quiet()
	})
}

func TestLocalRestartKeepsTheClaim(t *testing.T) {
	t.Run("no write, pauses double", func(t *testing.T) {
		r := newRig(t, restarts(3, 100*time.Millisecond))
		run, _ := r.owns()
		for _, pause := range []time.Duration{100, 200, 400} {
			pause *= time.Millisecond
			r.step(Exited{Run: run, Reason: "crash"})
			r.pass(pause - time.Millisecond)
			r.quiet()
			r.pass(time.Millisecond)
			s := r.start()
			r.noWrite()
			if s.Epoch != 5 || s.Run == run {
				t.Fatalf("start = %+v", s)
			}
			run = s.Run
			r.step(Started{Run: run})
		}
		r.step(Exited{Run: run, Reason: "crash"})
		if w := r.write(OpRelease); w.Write.Record.App.Want != policy.WantStopped {
			t.Error("the fourth end in a minute is the last")
		}
	})
	t.Run("no restart when another takes over", func(t *testing.T) {
		r := newRig(t, restarts(3, time.Second))
		run, _ := r.owns()
		p := r.standby(n1)
		r.step(Exited{Run: run, Reason: "crash"})
		c := r.edit(func(rec *policy.AppRecord) { rec.Next = p.slot(0) })
		r.wants(OpRelease, c, exited) // rec.Want is unchanged, so the node that requested the takeover can claim
		r.pass(10 * time.Second)
		r.noStart()
	})
	t.Run("a normal end is no crash, except of a permanent app", func(t *testing.T) {
		r := newRig(t, restarts(3, 0))
		run, _ := r.owns()
		r.step(Exited{Run: run, Normal: true})
		r.write(OpRelease)
		r.noStart()

		r = newRig(t, restarts(3, 0), kind(policy.Permanent))
		run, _ = r.owns()
		r.step(Exited{Run: run, Normal: true})
		r.start()
	})
}

func TestCrashLoopMovesOrStopsTheApp(t *testing.T) {
	scope.Slow(t)
	nextNode := func(r *rig, _ *Config) { r.spec.OnCrashLoop = policy.CrashNextNode }
	crash := func(r *rig) *policy.AppRecord {
		run, _ := r.owns()
		r.step(Exited{Run: run, Reason: "crash"})
		return r.ok(r.write(OpRelease)).App
	}
	t.Run("next_node: passed on, and not chosen again", func(t *testing.T) {
		r := newRig(t, nextNode)
		rec := crash(r)
		if !rec.Owner.Empty() || rec.Want != policy.WantRun || rec.StartType != policy.StartFailover || rec.StartFrom != n2 || rec.Error != "n2@h: crash loop: crash" {
			t.Errorf("release = %+v", rec)
		}
		if !slices.ContainsFunc(r.heartbeat.Apps, func(a AppHeartbeat) bool { return a.Unable == status.StandingFailed }) {
			t.Errorf("others are not told: %+v", r.heartbeat.Apps)
		}
		if !slices.ContainsFunc(r.heartbeat.Apps, func(a AppHeartbeat) bool { return a.Crashes.Last.Cause.CrashLoop }) {
			t.Errorf("the last exit has no cause: %+v", r.heartbeat.Apps)
		}
		r.pass(time.Hour)
		r.noStart()
		r.call(VerbStart) // an operator starts the app again
		r.write(OpClaim)
	})
	t.Run("stop: stopped everywhere", func(t *testing.T) {
		if rec := crash(newRig(t)); rec.Want != policy.WantStopped {
			t.Errorf("release = %+v", rec)
		}
	})
	t.Run("an app that ends its node does so", func(t *testing.T) {
		r := newRig(t, nextNode, kind(policy.Transient))
		run, _ := r.owns()
		r.step(Exited{Run: run, Reason: "crash"})
		r.write(OpMarkEnded)
	})
	t.Run("a normal end is no crash", func(t *testing.T) {
		r := newRig(t, nextNode)
		run, _ := r.owns()
		r.step(Exited{Run: run, Normal: true})
		if rec := r.write(OpRelease).Write.Record.App; rec.Want != policy.WantStopped {
			t.Errorf("release = %+v", rec)
		}
	})
}
