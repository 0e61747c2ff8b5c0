package machine

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/fitness"
)

func TestCreateRecord(t *testing.T) {
	t.Run("absent and told to start", func(t *testing.T) {
		r := newRig(t)
		r.call(VerbStart)
		w := r.wants(OpCreate, policy.Record{}, func(rec *policy.AppRecord) {
			rec.Want, rec.First, rec.Since = policy.WantRun, policy.FirstWait, rigWall
		})
		r.ok(w)
		r.write(OpClaim)
	})
	t.Run("not when nobody was told to start", func(t *testing.T) {
		r := newRig(t)
		r.pass(time.Second)
		r.noWrite()
	})
	t.Run("not before the whole bucket was seen", func(t *testing.T) {
		r := bareRig(t)
		r.call(VerbStart)
		r.step(Viewed{View: policy.View{Identity: bucketID, Seq: r.rev}})
		r.pass(time.Second)
		r.noWrite()
	})
	t.Run("not when an epoch is remembered here", func(t *testing.T) {
		r := newRig(t, config(func(c *Config) { c.Memory.Apps = []AppMemory{{App: theApp, Seen: 3, Allotted: 3}} }))
		r.call(VerbStart)
		r.pass(time.Second)
		r.noWrite()
	})
	t.Run("not when another node remembers an epoch", func(t *testing.T) {
		r := newRig(t)
		r.join(n1).says(func(a *AppHeartbeat) { a.Epoch = 3 })
		r.call(VerbStart)
		r.pass(time.Second)
		r.noWrite()
	})
	t.Run("not when the start was withdrawn", func(t *testing.T) {
		r := bareRig(t)
		r.call(VerbStart)
		r.call(VerbStop, everywhere)
		r.snapshot()
		r.ok(r.write(OpRegister))
		r.pass(time.Second)
		r.noWrite()
	})
	t.Run("refused: decide again on what is there", func(t *testing.T) {
		r := newRig(t)
		r.call(VerbStart)
		w := r.write(OpCreate)
		r.unheard = true
		r.put(policy.AppRecord{App: theApp, Want: policy.WantRun, First: policy.FirstWait})
		r.refuse(w)
		r.reread()
		r.write(OpClaim)
	})
	t.Run("no answer: read again; a write that is applied late starts nothing", func(t *testing.T) {
		r := newRig(t)
		r.call(VerbStart)
		w := r.write(OpCreate)
		r.unknown(w)
		r.reread()
		r.noWrite()
		r.call(VerbStop, everywhere, func(c *Command) { c.ID = 2 })
		r.store(r.commit(w))
		r.pass(time.Second)
		r.noStart()
	})
}

// claimWrite returns the change that a claim makes to a record.
func (r *rig) claimWrite(k policy.StartType, from *peer) func(*policy.AppRecord) {
	return func(rec *policy.AppRecord) {
		rec.High++
		rec.Owner = r.mySlot(rec.High, "new")
		rec.Phase, rec.First = policy.PhaseStarting, policy.FirstNone
		rec.Next = policy.Slot{}
		rec.StartType, rec.Since, rec.Error = k, rigWall, ""
		rec.StartFrom = ""
		if from != nil {
			rec.StartFrom = from.name
		}
	}
}

func TestNodeClaimsAppWhenAllConditionsAreMet(t *testing.T) {
	t.Run("owner free", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		rec := free(4)
		rec.From, rec.Error = n3, "boom"
		c := r.put(rec)
		r.ok(r.wants(OpClaim, c, r.claimWrite(policy.StartNormal, nil)))
		if s := r.start(); s.Epoch != 5 || s.Session != r.m.lease.Session() || s.StartType != policy.StartNormal {
			t.Errorf("start = %+v", s)
		}
	})
	t.Run("passed on by a running owner: takeover", func(t *testing.T) {
		r := newRig(t)
		p := r.follow()
		rec := free(4)
		rec.StartType, rec.StartFrom = policy.StartTakeover, n1
		r.wants(OpClaim, r.put(rec), r.claimWrite(policy.StartTakeover, p))
	})
	t.Run("an unacknowledged claim has made the node's session the owner", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		rec := free(4)
		rec.Owner = r.mySlot(4, "another claim")
		r.wants(OpClaim, r.put(rec), r.claimWrite(policy.StartNormal, nil))
		r.noStart()
	})
	t.Run("the owner is dead and the failover timeout is over", func(t *testing.T) {
		r := newRig(t, timeout(time.Second))
		p := r.follow()
		c := r.records[policy.AppKey(theApp)]
		p.ends(policy.SessionDead)
		r.pass(950 * time.Millisecond)
		r.noWrite()
		r.pass(50 * time.Millisecond)
		r.ok(r.wants(OpClaim, c, r.claimWrite(policy.StartFailover, p)))
		if s := r.start(); s.StartType != policy.StartFailover || s.From != n1 {
			t.Errorf("start = %+v", s)
		}
	})
	t.Run("failover of an app without start phases: normal (A-27)", func(t *testing.T) {
		r := newRig(t, timeout(0), classic)
		p := r.follow()
		c := r.records[policy.AppKey(theApp)]
		p.ends(policy.SessionExpired)
		r.wants(OpClaim, c, r.claimWrite(policy.StartNormal, nil))
	})
	t.Run("owner is a former process of this node: at once", func(t *testing.T) {
		r := bareRig(t)
		r.unheard = true
		earlier := r.putNode(former(policy.SessionExpired))
		rec := free(4)
		rec.Owner = policy.Slot{Node: n2, Session: "old", SRev: earlier.Rev, Epoch: 4}
		c := r.put(rec)
		r.unheard = false
		r.snapshot()
		r.ok(r.write(OpRegister))
		r.call(VerbStart)
		r.wants(OpClaim, c, r.claimWrite(policy.StartNormal, nil))
	})
	t.Run("the owner is dead and the app was started again: no failover timeout", func(t *testing.T) {
		r := newRig(t)
		p := r.follow()
		p.ends(policy.SessionClosed)
		c := r.edit(func(rec *policy.AppRecord) { rec.First = policy.FirstGo })
		r.wants(OpClaim, c, r.claimWrite(policy.StartNormal, nil))
	})
	t.Run("this node has asked for the app", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		rec := free(4)
		rec.Next = r.mySlot(0, "")
		r.wants(OpClaim, r.put(rec), r.claimWrite(policy.StartNormal, nil))
	})
	t.Run("asked for by command: placed there", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		rec := free(4)
		rec.Next = r.mySlot(0, "")
		rec.Next.Command = true
		r.wants(OpClaim, r.put(rec), func(rec *policy.AppRecord) {
			r.claimWrite(policy.StartNormal, nil)(rec)
			rec.Pinned = true
		})
	})
	t.Run("the node that asked for the app is dead", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		p := r.join(n3)
		rec := free(4)
		rec.Next = p.slot(0)
		p.ends(policy.SessionExpired)
		r.wants(OpClaim, r.put(rec), r.claimWrite(policy.StartNormal, nil))
	})
	t.Run("the owner is dead, and a live node has asked for the app", func(t *testing.T) {
		r := newRig(t, timeout(0))
		p, q := r.follow(), r.join(n3)
		c := r.edit(func(rec *policy.AppRecord) { rec.Next = q.slot(0) })
		p.ends(policy.SessionDead)
		r.wants(OpClaim, c, r.claimWrite(policy.StartFailover, p))
	})
	t.Run("the node that asked does not claim the free app within a lease", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		p := r.join(n3)
		rec := free(4)
		rec.Next = p.slot(0)
		c := r.put(rec)
		r.pass(r.lease().TTL - time.Millisecond)
		r.noWrite()
		r.pass(time.Millisecond)
		r.wants(OpClaim, c, r.claimWrite(policy.StartNormal, nil))
	})
}

func TestNoClaimIfAConditionIsMissing(t *testing.T) {
	for _, tc := range []struct {
		name string
		opts []rigOption
		make func(r *rig, p *peer) // p owns the app, but is not a candidate to run it again
	}{
		{"want = run", nil, func(r *rig, _ *peer) {
			rec := free(4)
			rec.Want = policy.WantStopped
			r.put(rec)
		}},
		{"the owner gone: live", nil, func(r *rig, _ *peer) { r.pass(10 * time.Second) }},
		{"the owner ended: only suspected", []rigOption{timeout(0)}, func(r *rig, p *peer) {
			p.mute = true
			r.pass(10 * time.Second)
		}},
		{"the owner ended: a hint of its end", []rigOption{timeout(0)}, func(r *rig, p *peer) { r.step(Disconnected{Node: n1}) }},
		{"the owner ended: another session at an older revision", []rigOption{timeout(0)}, func(r *rig, p *peer) {
			rec := free(4)
			rec.Owner = policy.Slot{Node: n1, Session: "s-newer", SRev: r.rev + 100, Epoch: 4}
			r.put(rec)
		}},
		{"the owner ended: its record was never seen", []rigOption{timeout(0)}, func(r *rig, p *peer) {
			rec := free(4)
			rec.Owner = policy.Slot{Node: "n9@h", Session: "s", SRev: 1, Epoch: 4}
			r.put(rec)
			r.pass(10 * time.Second)
		}},
		{"Timeout over", nil, func(r *rig, p *peer) { p.ends(policy.SessionDead); r.pass(4 * time.Second) }},
		{"Timeout over: infinity", []rigOption{infinite}, func(r *rig, p *peer) { p.ends(policy.SessionDead); r.pass(time.Hour / 60) }},
		{"permission", nil, func(r *rig, _ *peer) {
			r.call(VerbPermit, permitted(false))
			r.put(free(4))
		}},
		{"start called here", nil, func(r *rig, _ *peer) {
			r.call(VerbStop)
			r.put(free(4))
		}},
		{"to be the best candidate", nil, func(r *rig, p *peer) {
			p.says(func(a *AppHeartbeat) { a.Started = true })
			r.put(free(4))
			r.pass(10 * time.Second)
		}},
		{"a session", []rigOption{manualRenew}, func(r *rig, _ *peer) {
			r.fenceNow()
			r.writes = nil
			r.put(free(4))
		}},
		{"no start that failed here", nil, func(r *rig, _ *peer) {
			r.ok(func() Write { r.put(free(4)); return r.write(OpClaim) }())
			r.step(StartFailed{Run: r.start().Run, Reason: "boom"})
			r.ok(r.write(OpRelease))
			r.pass(fitness.FirstPause - time.Second)
		}},
		{"a record of this app", nil, func(r *rig, _ *peer) {
			r.store(policy.Record{Key: policy.AppKey("other"), App: &policy.AppRecord{App: "other", Want: policy.WantRun}})
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newRig(t, tc.opts...)
			tc.make(r, r.follow())
			for _, w := range r.writes {
				if w.Op == OpClaim {
					t.Errorf("claimed: %+v", w.Write)
				}
			}
			r.noStart()
		})
	}
}

func TestOnlyAnAcknowledgedClaimStartsTheApp(t *testing.T) {
	t.Run("refused, owned by another now: no start", func(t *testing.T) {
		r := newRig(t)
		p := r.join(n1)
		w := r.claims()
		r.unheard = true
		r.put(ownedBy(p, 5))
		r.refuse(w)
		r.reread()
		r.pass(time.Second)
		r.quiet()
	})
	t.Run("refused, still free: claim again above the new high", func(t *testing.T) {
		r := newRig(t)
		w := r.claims()
		r.unheard = true
		c := r.put(free(7))
		r.refuse(w)
		r.reread()
		r.wants(OpClaim, c, r.claimWrite(policy.StartNormal, nil))
	})
	t.Run("no answer, but applied: no start, claim again", func(t *testing.T) {
		r := newRig(t)
		w := r.claims()
		c := r.commit(w)
		r.unknown(w)
		r.reread()
		r.noStart()
		again := r.wants(OpClaim, c, r.claimWrite(policy.StartNormal, nil))
		if again.Write.Record.App.Owner.Epoch != 6 {
			t.Errorf("epoch %d, want 6", again.Write.Record.App.Owner.Epoch)
		}
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: c.Rev})
		r.noStart() // the answer to claim 1 does not acknowledge claim 2
		r.ok(again)
		if s := r.start(); s.Epoch != 6 {
			t.Errorf("start = %+v", s)
		}
	})
	t.Run("no answer and not applied: claim again with a higher epoch", func(t *testing.T) {
		r := newRig(t)
		w := r.claims()
		r.unknown(w)
		r.reread()
		r.noWrite()
		r.pass(100 * time.Millisecond)
		again := r.write(OpClaim)
		if again.Write.Expect != w.Write.Expect || again.Write.Record.App.Owner.Epoch != 6 || again.Write.ID == w.Write.ID {
			t.Errorf("claim 2 = %+v", again.Write)
		}
		r.store(r.commit(w)) // claim 1 is applied and read while claim 2 is unanswered
		r.noStart()
		r.refuse(again)
		third := r.write(OpClaim) // the node claims again, because only an acknowledged claim allows a start
		r.noStart()
		r.ok(third)
		if s := r.start(); s.Epoch != 7 {
			t.Errorf("start = %+v", s)
		}
	})
	t.Run("no answer, and the read tells nothing: read again", func(t *testing.T) {
		r := newRig(t)
		w := r.claims()
		r.unknown(w)
		rd := r.reads[0]
		r.reads = nil
		r.step(ReadDone{Req: rd.Req})
		r.quiet()
		r.pass(50 * time.Millisecond)
		if len(r.reads) != 1 || r.reads[0].Req == rd.Req {
			t.Fatalf("reads = %+v", r.reads)
		}
		r.step(ReadDone{Req: rd.Req, OK: true}) // a late reply to the first read
		r.quiet()
		r.reread()
	})
	t.Run("OK after the deadline starts nothing", func(t *testing.T) {
		r := newRig(t, manualRenew)
		w := r.claims()
		r.jump(r.lease().Fence() + time.Millisecond)
		c := r.commit(w)
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: c.Rev})
		r.noStart()
	})
}

// The owner rewrites its claim, and sees the new record before the write is acknowledged. The app must
// keep running.
func TestAppSurvivesReassertSeenBeforeItsAck(t *testing.T) {
	r := newRig(t)
	_, record := r.owns()
	r.store(policy.Record{Key: record.Key, Damaged: "garbage"})
	w := r.write(OpReassert)
	echo := r.commit(w)
	r.step(r.change(echo))
	r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: echo.Rev})
	r.pass(time.Second)
	if len(r.kills)+len(r.stops) > 0 {
		t.Error("ended by its own re-assertion")
	}
}

// The instance changes state while the owner is rewriting its claim. The new claim must keep the new
// state.
func TestRewrittenClaimKeepsTheStateOfItsInstance(t *testing.T) {
	restarts := config(func(c *Config) { c.Apps[0].Restart = policy.Restart{Max: 3, Within: time.Minute} })
	reassert := func(r *rig) Write {
		r.store(policy.Record{Key: policy.AppKey(theApp), Damaged: "garbage"})
		return r.write(OpReassert)
	}
	t.Run("after a complete start, a failed restart is repeated", func(t *testing.T) {
		r := newRig(t, restarts)
		r.ok(r.claims())
		run := r.start().Run
		w := reassert(r)
		r.step(Started{Run: run})
		r.ok(w)
		r.ok(r.write(OpRunning))
		r.step(Exited{Run: run, Reason: "exit 1"})
		r.step(StartFailed{Run: r.start().Run, Reason: "port in use"})
		r.noWrite()
		r.start()
	})
	t.Run("after a crash without a mirror, the record is read first", func(t *testing.T) {
		r := newRig(t, restarts)
		run, _ := r.owns()
		w := reassert(r)
		written := r.commit(w)
		r.step(Viewed{View: policy.View{Lost: "no connection"}})
		r.step(Exited{Run: run, Reason: "exit 1"})
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: written.Rev})
		r.noStart()
		r.reread()
		r.start()
	})
	t.Run("the time of the end is kept", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		w := reassert(r)
		r.step(Exited{Run: run, Normal: true})
		want := r.m.now
		r.ok(w)
		if got := r.m.appOf[theApp].claim.ended; got != want {
			t.Errorf("ended = %v, want %v", got, want)
		}
	})
}
