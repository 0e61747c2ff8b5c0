package machine

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/status"
)

// docs/dev/protocol.md specifies how the owner reacts when the app's record changes.

func TestOwnerReactsToRecordChanges(t *testing.T) {
	t.Run("another owner: kill, forget", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		r.put(ownedBy(r.join(n1), 6))
		if r.killed() != run || r.m.appOf[theApp].claim != nil {
			t.Error("not forgotten")
		}
		r.step(Exited{Run: run})
		r.pass(time.Second)
		r.quiet()
	})
	t.Run("another claim of the same session: kill, claim again", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		r.edit(func(rec *policy.AppRecord) { rec.Owner.Nonce, rec.Owner.Epoch, rec.High = "another", 6, 6 })
		if r.killed() != run {
			t.Error("killed another run")
		}
		r.pass(time.Second)
		r.noWrite() // the instance is still alive
		r.step(Exited{Run: run})
		if w := r.write(OpClaim); w.Write.Record.App.Owner.Epoch != 7 {
			t.Errorf("claim = %+v", w.Write)
		}
	})
	t.Run("no owner: kill", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		r.edit(func(rec *policy.AppRecord) { rec.Owner = policy.Slot{} })
		if r.killed() != run {
			t.Error("killed another run")
		}
	})
	for _, tc := range []struct {
		name   string
		change func(*policy.AppRecord)
	}{
		{"want = stopped", func(rec *policy.AppRecord) { rec.Want = policy.WantStopped }},
		{"stopped and started since", func(rec *policy.AppRecord) { rec.First = policy.FirstGo }},
	} {
		t.Run(tc.name+": stop, confirm, release", func(t *testing.T) {
			r := newRig(t)
			run, _ := r.owns()
			c := r.edit(tc.change)
			if r.stopped() != run {
				t.Error("stopped another run")
			}
			r.noWrite()
			r.step(Exited{Run: run, Normal: true})
			r.wants(OpRelease, c, exited) // the fields Want and First are unchanged
		})
	}
	t.Run("asked while it starts: the start is given up", func(t *testing.T) {
		r := newRig(t)
		s, _ := r.starting()
		p := r.standby(n1)
		c := r.edit(func(rec *policy.AppRecord) { rec.Next = p.slot(0) })
		if r.stopped() != s.Run {
			t.Error("stopped another run")
		}
		r.step(StartFailed{Run: s.Run, Reason: "stopped"})
		r.wants(OpRelease, c, func(rec *policy.AppRecord) {
			exited(rec) // the record shows neither a failed start nor that the app was running
		})
	})
	t.Run("an app that was claimed but never started is released unchanged", func(t *testing.T) {
		r := newRig(t)
		r.ownDisk = true
		r.ok(r.claims())
		r.disk = nil
		r.noStart()
		c := r.edit(func(rec *policy.AppRecord) { rec.StartType, rec.StartFrom = policy.StartFailover, n1 })
		r.call(VerbPermit, permitted(false))
		r.wants(OpRelease, c, func(rec *policy.AppRecord) {
			rec.Owner = policy.Slot{Epoch: 5, Nonce: rec.Owner.Nonce}
			rec.From, rec.Since = n2, rigWall
		})
	})
}

func TestNextOwnerReactsToRecordChanges(t *testing.T) {
	asked := func(r *rig) *peer {
		r.t.Helper()
		p, _ := r.worseOwner()
		r.ok(r.write(OpAsk))
		return p
	}
	t.Run("starts on the OK of its own claim only", func(t *testing.T) {
		r := newRig(t)
		asked(r)
		r.pass(time.Second)
		r.quiet()
		c := r.edit(func(rec *policy.AppRecord) { // the owner has released the app
			rec.Owner, rec.From = policy.Slot{}, n3
			rec.StartType, rec.StartFrom = policy.StartTakeover, n3
		})
		r.noStart()
		w := r.wants(OpClaim, c, func(rec *policy.AppRecord) {
			r.claimWrite(policy.StartTakeover, r.peers[0])(rec)
		})
		r.ok(w)
		if s := r.start(); s.StartType != policy.StartTakeover || s.From != n3 {
			t.Errorf("start = %+v", s)
		}
	})
	t.Run("the owner dies instead: failover timeout applies to it as well", func(t *testing.T) {
		r := newRig(t, timeout(time.Second))
		p := asked(r)
		p.ends(policy.SessionDead)
		r.pass(900 * time.Millisecond)
		r.noWrite()
		r.pass(100 * time.Millisecond)
		r.write(OpClaim)
	})
	t.Run("its start fails: failed here, released", func(t *testing.T) {
		r := newRig(t)
		asked(r)
		r.edit(func(rec *policy.AppRecord) { rec.Owner, rec.From = policy.Slot{}, n3 })
		r.ok(r.write(OpClaim))
		r.step(StartFailed{Run: r.start().Run, Reason: "boom"})
		if w := r.write(OpRelease); w.Write.Record.App.Want != policy.WantRun {
			t.Error("stopped") // the app must return to its old owner (B-8)
		}
		if r.m.appOf[theApp].fitness.WhyFailed() != "boom" {
			t.Error("not failed here")
		}
	})
}

func TestWhichNodeClaimsFirst(t *testing.T) {
	t.Run("a live node that has asked goes first", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		p := r.standby(n3)
		rec := free(4)
		rec.Next = p.slot(0)
		c := r.put(rec)
		r.pass(r.lease().TTL - 50*time.Millisecond)
		r.quiet()
		r.pass(50 * time.Millisecond)
		r.wants(OpClaim, c, r.claimWrite(policy.StartNormal, nil))
	})
	t.Run("a live node that has asked also goes first after the owner's death", func(t *testing.T) {
		r := newRig(t, timeout(0))
		p, q := r.follow(), r.standby(n3)
		c := r.edit(func(rec *policy.AppRecord) { rec.Next = q.slot(0) })
		p.ends(policy.SessionDead)
		r.pass(r.lease().TTL - 50*time.Millisecond)
		r.quiet()
		r.pass(50 * time.Millisecond)
		r.wants(OpClaim, c, r.claimWrite(policy.StartFailover, p))
	})
	t.Run("an owner that returns within the failover timeout goes first (A-30)", func(t *testing.T) {
		r := newRig(t, manualRenew)
		run, c := r.owns()
		r.edit(func(rec *policy.AppRecord) { rec.Pinned = true })
		c = r.records[c.Key]
		r.fenceNow()
		r.killed()
		r.writes = nil
		r.standby(n1) // n1 has higher priority and is up
		r.step(Exited{Run: run})
		r.ok(r.write(OpRegister))
		r.wants(OpClaim, c, func(rec *policy.AppRecord) {
			r.claimWrite(policy.StartNormal, nil)(rec)
			rec.Pinned = false
		})
	})
	t.Run("otherwise the best node that is up", func(t *testing.T) {
		r := newRig(t)
		p := r.follow()
		p.says(func(a *AppHeartbeat) { a.Started = true })
		r.standby(n3)
		r.put(free(4))
		r.pass(time.Second)
		r.quiet()
		p.suspected() // the peer seems down, so the next best node claims the app
		r.write(OpClaim)
	})
	t.Run("of equal nodes the one with the fewest apps, then the first by name", func(t *testing.T) {
		r := newRig(t, tuple, as(n3))
		r.unheard = false
		r.standby(n2)
		r.put(free(4))
		r.call(VerbStart)
		r.pass(time.Second)
		r.quiet()
		for _, p := range r.peers {
			p.says(func(a *AppHeartbeat) { a.Unable = status.StandingFailed })
		}
		r.write(OpClaim)
	})
	for _, tc := range []struct {
		name   string
		change func(*peer)
	}{
		{"not permitted", func(p *peer) { p.app.Unable = status.StandingDenied }},
		{"failed there", func(p *peer) { p.app.Unable = status.StandingFailed }},
		{"not started there (B-4)", func(p *peer) { p.app.Started = false }},
		{"closing", func(p *peer) { p.phase = PhaseClosing }},
		{"left", func(p *peer) { p.phase = PhaseLeft }},
		{"in its barrier", func(p *peer) { p.phase = PhaseSyncing }},
		{"without a session", func(p *peer) { p.session = "" }},
	} {
		t.Run("no candidate: "+tc.name, func(t *testing.T) {
			r := newRig(t)
			r.follow()
			p := r.peers[0]
			p.app.Started = true
			tc.change(p)
			p.speak()
			r.put(free(4))
			r.write(OpClaim)
		})
	}
}

func TestFailoverWaitsForItsTimeout(t *testing.T) {
	// n1 owns the app, with a failover timeout of 5 s. When n1 dies, the proof of death comes at once.
	claimed := func(r *rig) bool { return len(r.writes) > 0 && r.writes[0].Op == OpClaim }
	t.Run("from the first suspicion, not from the proof", func(t *testing.T) {
		r := newRig(t)
		p := r.follow()
		p.mute = true
		r.pass(r.lease().Suspicion() + 4*time.Second)
		p.ends(policy.SessionExpired)
		r.pass(950 * time.Millisecond)
		r.noWrite()
		r.pass(100 * time.Millisecond)
		r.write(OpClaim)
	})
	t.Run("not before the proof", func(t *testing.T) {
		r := newRig(t)
		p := r.follow()
		p.mute = true
		r.pass(20 * time.Second)
		r.noWrite()
		p.ends(policy.SessionExpired)
		r.write(OpClaim)
	})
	t.Run("the same session heard again: nothing happened (B-5)", func(t *testing.T) {
		r := newRig(t)
		p := r.follow()
		p.mute = true
		r.pass(4 * time.Second)
		p.mute = false
		r.pass(50 * time.Millisecond)
		p.ends(policy.SessionDead)
		r.pass(4900 * time.Millisecond)
		r.noWrite()
		r.pass(200 * time.Millisecond)
		r.write(OpClaim)
	})
	t.Run("a new session of the node does not cancel it", func(t *testing.T) {
		r := newRig(t)
		p := r.follow()
		p.ends(policy.SessionDead)
		r.pass(3 * time.Second)
		p.returns() // the peer restarts, but does not start the app
		r.pass(1950 * time.Millisecond)
		r.noWrite()
		r.pass(100 * time.Millisecond)
		if !claimed(r) {
			t.Errorf("writes = %v", ops(r.writes))
		}
	})
	t.Run("another owner in the record ends it", func(t *testing.T) {
		r := newRig(t, tuple)
		p, q := r.follow(), r.join(n3)
		p.ends(policy.SessionDead)
		r.pass(4 * time.Second)
		r.put(ownedBy(q, 5))
		r.noWrite()
		q.ends(policy.SessionDead)
		r.pass(4900 * time.Millisecond)
		r.noWrite()
		r.pass(200 * time.Millisecond)
		r.write(OpClaim)
	})
	t.Run("another dead owner in the record counts anew", func(t *testing.T) {
		r := newRig(t, tuple)
		p, q := r.follow(), r.join(n3)
		p.ends(policy.SessionDead)
		q.ends(policy.SessionDead)
		r.pass(4 * time.Second)
		r.put(ownedBy(q, 5)) // q claimed the app and died before any node saw the claim
		r.pass(4900 * time.Millisecond)
		r.noWrite()
		r.pass(100 * time.Millisecond)
		r.write(OpClaim)
	})
	t.Run("a node that joins later counts from when it first sees the record", func(t *testing.T) {
		r := bareRig(t, config(func(c *Config) { c.Apps[0].Start = true }))
		r.unheard = true
		p := r.stranger(n1)
		p.rec.State, p.session, p.rec.Session = policy.SessionExpired, "s1", "s1"
		p.renew()
		r.put(ownedBy(p, 4))
		r.unheard = false
		r.snapshot()
		r.ok(r.write(OpRegister))
		if st := r.m.Status().Apps[0]; st.State != status.AppFailingOver || st.FailoverAt != policy.Time(int64(r.m.cfg.Wall())+5000) {
			t.Errorf("status = %+v", st)
		}
		r.pass(4950 * time.Millisecond)
		r.noWrite()
		r.pass(50 * time.Millisecond)
		r.write(OpClaim)
	})
	t.Run("a free app has no failover timeout", func(t *testing.T) {
		r := newRig(t, infinite)
		r.follow()
		r.put(free(4))
		r.write(OpClaim)
	})
}

// If an app is started or permitted while its owner is down, the new instance gets a normal start, not
// a failover.
func TestStartWhileTheOwnerIsDownIsNoFailover(t *testing.T) {
	starts := func(t *testing.T, r *rig) {
		t.Helper()
		r.ok(r.write(OpClaim))
		if s := r.start(); s.StartType != policy.StartNormal || s.From != "" {
			t.Errorf("start = %+v", s)
		}
		if countHistory(r, audit.Failover) != 0 {
			t.Error("told as a failover")
		}
	}
	gone := func(t *testing.T, opts ...rigOption) (*rig, *peer) {
		r := newRig(t, opts...)
		p := r.join(n1)
		r.put(ownedBy(p, 4))
		p.ends(policy.SessionDead)
		r.pass(time.Second)
		r.quiet()
		return r, p
	}
	for name, opt := range map[string]rigOption{"within the Timeout": timeout(time.Minute), "Timeout infinity": infinite, "after it": timeout(0)} {
		t.Run("start: "+name, func(t *testing.T) {
			r, _ := gone(t, opt)
			r.call(VerbStart)
			starts(t, r)
		})
		t.Run("permit: "+name, func(t *testing.T) {
			r := newRig(t, opt)
			p := r.follow()
			r.accepted(VerbPermit, permitted(false))
			p.ends(policy.SessionDead)
			r.pass(time.Second)
			r.quiet()
			r.call(VerbPermit, permitted(true))
			starts(t, r)
		})
	}
	t.Run("not before the owner is proved dead", func(t *testing.T) {
		r := newRig(t, infinite)
		p := r.join(n1)
		r.put(ownedBy(p, 4))
		p.mute = true
		r.pass(time.Second)
		r.call(VerbStart)
		r.pass(10 * time.Second)
		r.quiet()
		p.ends(policy.SessionExpired)
		starts(t, r)
	})
	t.Run("heard again: its next death is a failover", func(t *testing.T) {
		r := newRig(t)
		p := r.join(n1)
		r.put(ownedBy(p, 4))
		p.mute = true
		r.pass(time.Second)
		r.call(VerbStart)
		p.mute = false
		r.pass(time.Second)
		p.ends(policy.SessionDead)
		r.pass(4 * time.Second)
		r.noWrite()
		r.pass(2 * time.Second)
		r.ok(r.write(OpClaim))
		if s := r.start(); s.StartType != policy.StartFailover {
			t.Errorf("start = %+v", s)
		}
	})
	t.Run("permitted all the time: the failover timeout goes on", func(t *testing.T) {
		r := newRig(t, infinite)
		r.follow().ends(policy.SessionDead)
		r.pass(time.Second)
		r.call(VerbPermit, permitted(true))
		r.pass(10 * time.Second)
		r.noWrite()
	})
	t.Run("a better standby still waits for its failover timeout", func(t *testing.T) {
		r := newRig(t, as(n3))
		r.standby(n2)
		p := r.join(n1)
		r.put(ownedBy(p, 4))
		p.ends(policy.SessionDead)
		r.pass(time.Second)
		r.call(VerbStart)
		r.pass(3 * time.Second)
		r.noWrite()
	})
}
