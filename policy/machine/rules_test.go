package machine

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/disk"
)

// The tests in this file check the rules of docs/dev/protocol.md. Two rules are tested elsewhere: when
// a node trusts a bucket (bucket_test.go), and when an owner rereads its records (confirm_test.go).

func TestSessionNeedsAcknowledgedRenewals(t *testing.T) {
	t.Run("the deadline counts from the sending", func(t *testing.T) {
		r := newRig(t, manualRenew)
		r.jump(r.lease().Renew)
		w, sent := r.write(OpRenew), r.now
		r.jump(100 * time.Millisecond)
		r.ok(w)
		if got, want := r.m.lease.Deadline().At, sent.Add(r.lease().Fence()); got != want {
			t.Errorf("deadline %v, want %v", got, want)
		}
		r.jump(sent.Add(r.lease().Renew).Sub(r.now))
		r.write(OpRenew) // the next renewal is also timed from when the previous one was sent
	})
	t.Run("only a renewal moves the deadline", func(t *testing.T) {
		r := newRig(t, manualRenew)
		r.owns()
		deadline := r.m.lease.Deadline().At
		r.jump(r.lease().Renew)
		w := r.write(OpRenew)
		r.store(r.commit(w)) // the mirror shows that the write was applied
		r.unknown(w)
		r.snapshot()
		r.edit(func(rec *policy.AppRecord) { rec.Since = 1 })
		r.step(Heard{Heartbeat: Heartbeat{Node: n2, Process: "x", N: 1, Phase: PhaseUp}})
		if r.m.lease.Deadline().At != deadline {
			t.Errorf("deadline moved by %v", r.m.lease.Deadline().At.Sub(deadline))
		}
	})
	t.Run("an acknowledgement of a repeat counts from the first sending", func(t *testing.T) {
		r := newRig(t, manualRenew)
		r.jump(r.lease().Renew)
		w, sent := r.write(OpRenew), r.now
		r.jump(r.lease().Request)
		r.unknown(w)
		r.ok(r.write(OpRenew))
		if got, want := r.m.lease.Deadline().At, sent.Add(r.lease().Fence()); got != want {
			t.Errorf("deadline %v, want %v", got, want)
		}
	})
	t.Run("the node tries another server after a third of the fence time", func(t *testing.T) {
		r := newRig(t, manualRenew)
		acked := r.now
		r.jump(r.lease().Renew)
		for r.now.Sub(acked) < r.lease().Fence() {
			w := r.write(OpRenew)
			if late := r.now.Sub(acked) >= r.lease().Fence()/3; w.Write.Alt != late {
				t.Errorf("%v after the last acknowledged: alternate = %t", r.now.Sub(acked), w.Write.Alt)
			}
			r.now = r.now.Add(r.lease().Request)
			r.unknown(w)
		}
		r.write(OpRegister) // the node lost its lease, so it registers a new session
	})
	t.Run("an acknowledgement after the deadline prolongs nothing", func(t *testing.T) {
		r := newRig(t, manualRenew)
		run, _ := r.owns()
		r.jump(r.lease().Renew)
		w := r.write(OpRenew)
		r.now = r.m.lease.Deadline().At
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: r.rev + 1})
		if r.killed() != run || r.m.lease.Valid(r.now) {
			t.Error("revived")
		}
	})
}

func TestUnansweredWritesAreResolved(t *testing.T) {
	t.Run("a late answer after an unknown outcome gives no right", func(t *testing.T) {
		r := newRig(t)
		w := r.claims()
		c := r.commit(w)
		r.unknown(w)
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: c.Rev})
		r.noStart()
	})
	t.Run("while the revision is unchanged, the write may still be applied", func(t *testing.T) {
		r := newRig(t)
		w := r.claims()
		r.unknown(w)
		r.reread()
		a := r.m.appOf[theApp]
		if len(a.open) != 1 || a.open[0] != OpClaim {
			t.Errorf("open = %v", a.open)
		}
		r.pass(100 * time.Millisecond)
		if again := r.write(OpClaim); again.Write.Expect != w.Write.Expect {
			t.Error("two that could both win")
		}
	})
	t.Run("a higher revision is known: no read is needed", func(t *testing.T) {
		r := newRig(t)
		p := r.join(n1)
		w := r.claims()
		r.put(ownedBy(p, 5))
		r.unknown(w)
		if len(r.reads) > 0 {
			t.Errorf("reads = %v", r.reads)
		}
		r.quiet()
	})
	t.Run("answers to unknown requests change nothing", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		r.step(Wrote{Req: 999, Outcome: policy.OutcomeOK, Rev: 999})
		r.step(ReadDone{Req: 999, OK: true, Record: policy.Record{Key: policy.AppKey(theApp), Rev: 999}})
		r.step(Remembered{Req: 999, OK: true})
		r.step(Started{Run: 9})
		r.step(Exited{Run: 9})
		r.step(StartFailed{Run: 9})
		r.step(Proved{Node: n1, Process: "x", Gone: true})
		r.step(Cancel{ID: 9})
		r.quiet()
	})
}

func TestNodeKillsItsAppsWhenItsSessionEnds(t *testing.T) {
	local := config(func(c *Config) {
		c.Apps = append(c.Apps, AppConfig{App: "local", Defined: true, Type: policy.Temporary, Start: true})
	})
	t.Run("at the deadline every distributed app is killed, without asking", func(t *testing.T) {
		r := newRig(t, manualRenew, local)
		if s := r.start(); s.App != "local" || s.Epoch != 0 || s.Session != "" {
			t.Errorf("start = %+v", s)
		}
		run, _ := r.owns()
		r.now = r.m.lease.Deadline().At - 1
		r.step(Tick{})
		if len(r.kills) > 0 {
			t.Error("killed early")
		}
		r.fenceNow()
		if r.killed() != run {
			t.Error("killed another run")
		}
		if r.m.Status().Session != "" || r.heartbeat.Session != "" {
			t.Error("still speaks of a session")
		}
	})
	t.Run("whatever input comes at the deadline", func(t *testing.T) {
		r := newRig(t, manualRenew)
		run, _ := r.owns()
		r.now = r.m.lease.Deadline().At
		r.step(Heard{Heartbeat: Heartbeat{Node: n1, Process: "x", N: 1}})
		if r.killed() != run {
			t.Error("killed another run")
		}
	})
	t.Run("after a suspend that stopped the clock, the node first kills its apps", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		r.ahead += r.lease().TTL
		r.step(Heard{Heartbeat: Heartbeat{Node: n1, Process: "x", N: 1}})
		if r.killed() != run || r.m.lease.Session() != "" {
			t.Error("went on")
		}
		if end := r.now.Add(r.lease().Late + r.lease().Kill); r.m.KillDeadline() != end {
			t.Errorf("ended from outside at %v, want %v", r.m.KillDeadline(), end)
		}
	})
	t.Run("the node starts nothing under its old claims", func(t *testing.T) {
		r := newRig(t)
		r.call(VerbStart)
		r.ok(r.write(OpCreate))
		w := r.write(OpClaim)
		r.ahead += r.lease().TTL
		c := r.commit(w)
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: c.Rev})
		r.noStart()
	})
	t.Run("short pauses add up", func(t *testing.T) {
		r := newRig(t, manualRenew)
		run, _ := r.owns()
		for range 26 {
			r.ahead += 100 * time.Millisecond // the host was paused for 90 ms of this time
			r.now = r.now.Add(10 * time.Millisecond)
			r.step(Tick{})
		}
		if len(r.kills) > 0 {
			t.Error("killed early")
		}
		r.ahead += 100 * time.Millisecond
		r.step(Tick{})
		if r.killed() != run {
			t.Error("killed another run")
		}
	})
	t.Run("the next renewal repairs a step of the time of day", func(t *testing.T) {
		r := newRig(t)
		r.owns()
		for _, step := range []time.Duration{500 * time.Millisecond, 2 * time.Second, -time.Hour, 2 * time.Second} {
			r.ahead += step
			r.pass(r.lease().Renew)
		}
		r.quiet()
	})
	t.Run("a registration sent before the host slept makes no session valid", func(t *testing.T) {
		r := bareRig(t, manualRenew)
		r.snapshot()
		w := r.write(OpRegister)
		r.ahead += r.lease().TTL
		c := r.commit(w)
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: c.Rev})
		if r.m.lease.Valid(r.now) {
			t.Fatal("valid since who knows when")
		}
	})
	t.Run("it rejoins with a new session and must claim again", func(t *testing.T) {
		r := newRig(t, manualRenew)
		run, c := r.owns()
		before := r.m.lease.Session()
		r.fenceNow()
		r.killed()
		r.writes = nil
		r.step(Exited{Run: run})
		r.ok(r.write(OpRegister))
		if r.m.lease.Session() == before {
			t.Error("the same session")
		}
		r.noStart()
		r.ok(r.wants(OpClaim, c, r.claimWrite(policy.StartNormal, nil)))
		if s := r.start(); s.Epoch != 6 || s.Session != r.m.lease.Session() {
			t.Errorf("start = %+v", s)
		}
	})
	t.Run("another node ends the session", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		rec := *r.records[policy.NodeKey(n2)].Node
		rec.State = policy.SessionExpired
		r.putNode(rec)
		if r.killed() != run {
			t.Error("killed another run")
		}
	})
	t.Run("another node ends the session at a reused revision", func(t *testing.T) {
		r := newRig(t, manualRenew)
		run, _ := r.owns()
		r.jump(r.lease().Renew)
		c := r.ok(r.write(OpRenew))
		rec := *c.Node
		rec.State = policy.SessionExpired
		c.Node = &rec
		r.step(r.change(c))
		if r.killed() != run || r.m.lease.Session() != "" {
			t.Errorf("session %+v", r.m.lease)
		}
		r.noWrite()
	})
}

func TestExpiryNeedsAFullLeaseWithoutChange(t *testing.T) {
	t.Run("any change restarts the wait", func(t *testing.T) {
		r := newRig(t)
		p := r.stranger(n1)
		p.rec.Session, p.rec.Process = "s", "a"
		p.renew()
		r.pass(2900 * time.Millisecond)
		p.renew()
		r.pass(2900 * time.Millisecond)
		r.noWrite()
	})
	t.Run("a change to a lower revision restarts the wait", func(t *testing.T) {
		r := newRig(t)
		c := r.frozen(n1, nil)
		r.pass(2900 * time.Millisecond)
		old := c
		old.Rev--
		r.step(r.change(old))
		r.pass(2900 * time.Millisecond)
		r.noWrite()
		r.pass(100 * time.Millisecond)
		r.wantsState(OpExpire, c, policy.SessionExpired)
	})
	t.Run("the same revision again is no change", func(t *testing.T) {
		r := newRig(t)
		c := r.frozen(n1, nil)
		r.pass(2900 * time.Millisecond)
		r.step(r.change(c))
		r.snapshot()
		r.pass(100 * time.Millisecond)
		r.write(OpExpire)
	})
	t.Run("a session never seen counts as live from now", func(t *testing.T) {
		r := newRig(t)
		r.unheard = true
		r.frozen(n1, func(s *policy.SessionRecord) { s.Since = 1 }) // timestamps in records are only for display
		r.pass(10 * time.Second)
		r.snapshot()
		r.pass(2900 * time.Millisecond)
		r.noWrite()
		r.pass(100 * time.Millisecond)
		r.write(OpExpire)
	})
	t.Run("an unreadable record does not end the session", func(t *testing.T) {
		r := newRig(t, timeout(0))
		p := r.follow()
		p.silent = true
		r.pass(2 * time.Second)
		r.store(policy.Record{Key: policy.NodeKey(n1), Damaged: "garbage"})
		r.quiet()
		r.pass(2900 * time.Millisecond)
		r.noWrite() // the node may have missed earlier renewals
		r.pass(100 * time.Millisecond)
		w := r.write(OpExpire) // the write uses the last readable value and the current revision
		if w.Write.Expect != r.records[policy.NodeKey(n1)].Rev || w.Write.Record.Node.Session != p.session {
			t.Errorf("expire = %+v", w.Write)
		}
		r.noStart()
	})
}

func TestUnacknowledgedExpiryHasNoEffect(t *testing.T) {
	// The node acts on an expiry only after the store has acknowledged it. member_test.go checks the write
	// itself.
	r := newRig(t, timeout(0))
	p := r.follow()
	p.silent = true
	r.pass(r.lease().TTL)
	w := r.write(OpExpire)
	r.noStart()
	r.unheard = true
	p.rec.Seq++
	r.putNode(p.rec)
	r.refuse(w)
	r.reread()
	r.pass(time.Second)
	r.quiet()
}

func TestOnlyAnIntactRecordAllowsAClaim(t *testing.T) {
	t.Run("another session proves the end only above the recorded revision", func(t *testing.T) {
		for _, above := range []bool{false, true} {
			r := newRig(t, timeout(0))
			p := r.follow()
			p.silent = true
			rec := ownedBy(p, 5)
			rec.Owner.Session = "another"
			rec.Owner.SRev = p.rev
			if above {
				rec.Owner.SRev--
			}
			r.put(rec)
			if claims := len(r.writes) == 1; claims != above {
				t.Errorf("above = %t: writes %v", above, ops(r.writes))
			}
		}
	})
	for name, bad := range unusableRecords {
		t.Run("damaged is not free: "+name, func(t *testing.T) {
			r := newRig(t)
			r.follow()
			c := r.store(bad)
			r.pass(r.lease().TTL + r.lease().Fence() - 20*time.Millisecond)
			r.quiet()
			r.pass(50 * time.Millisecond)
			w := r.wants(OpRecreate, policy.Record{Rev: c.Rev}, func(rec *policy.AppRecord) {
				rec.Want, rec.High, rec.Since = policy.WantRun, 5+policy.EpochGap, rigWall
			})
			r.ok(w)
			r.ok(r.write(OpClaim))
			if s := r.start(); s.Epoch != 6+policy.EpochGap {
				t.Errorf("start = %+v", s)
			}
		})
		t.Run("the owner rewrites its claim: "+name, func(t *testing.T) {
			r := newRig(t)
			run, _ := r.owns()
			c := r.store(bad)
			w := r.wants(OpReassert, policy.Record{Rev: c.Rev}, func(rec *policy.AppRecord) {
				rec.Want, rec.High, rec.Owner = policy.WantRun, 6, r.mySlot(6, "new")
				rec.Phase, rec.StartType, rec.Since = policy.PhaseRunning, policy.StartNormal, rigWall
				rec.Spec = r.spec.Version()
			})
			r.unknown(w)
			r.reread()
			r.pass(100 * time.Millisecond)
			r.ok(r.write(OpReassert))
			r.pass(10 * time.Second)
			r.quiet()
			if r.m.appOf[theApp].run.id != run {
				t.Error("another run")
			}
		})
	}
	t.Run("during a start the owner rewrites its claim as starting", func(t *testing.T) {
		r := newRig(t)
		r.starting()
		r.store(damagedRecord)
		if w := r.write(OpReassert); w.Write.Record.App.Phase != policy.PhaseStarting {
			t.Errorf("phase = %s", w.Write.Record.App.Phase)
		}
	})
	t.Run("others remember a higher epoch: the owner claims above that epoch", func(t *testing.T) {
		r := newRig(t)
		r.owns()
		r.standby(n1).says(func(a *AppHeartbeat) { a.Epoch = 9 })
		if w := r.write(OpReassert); w.Write.Record.App.Owner.Epoch != 10 {
			t.Errorf("epoch = %d", w.Write.Record.App.Owner.Epoch)
		}
	})
	restarting := config(func(c *Config) {
		c.Apps[0].Type, c.Apps[0].Restart = policy.Permanent, policy.Restart{Max: 3, Within: time.Minute}
	})
	t.Run("no restart under a claim that may have been replaced", func(t *testing.T) {
		r := newRig(t, restarting)
		run, c := r.owns()
		r.standby(n1).says(func(a *AppHeartbeat) { a.Epoch = 9 })
		w := r.write(OpReassert)
		r.step(Exited{Run: run, Reason: "exit 1"})
		r.noStart()
		r.unknown(w)
		r.reread() // the write is not applied yet, but may still be
		r.noStart()
		r.pass(100 * time.Millisecond)
		again := r.write(OpClaim)
		if again.Write.Expect != c.Rev || again.Write.Record.App.Owner.Epoch != 11 {
			t.Errorf("claim = %+v", again.Write)
		}
		r.ok(again)
		if s := r.start(); s.Epoch != 11 {
			t.Errorf("start = %+v", s)
		}
	})
	t.Run("the new claim does not restart an app that has ended", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		r.standby(n1).says(func(a *AppHeartbeat) { a.Epoch = 9 })
		w := r.write(OpReassert)
		r.step(Exited{Run: run, Normal: true, Reason: "exit 0"})
		r.ok(w)
		r.noStart()
		if rel := r.write(OpRelease); rel.Write.Record.App.Want != policy.WantStopped {
			t.Errorf("release = %+v", rel.Write.Record.App)
		}
	})
	t.Run("an outdated record with a live owner is left alone", func(t *testing.T) {
		r := newRig(t)
		p := r.follow()
		r.put(ownedBy(p, 2))
		r.pass(20 * time.Second)
		r.quiet()
	})
	t.Run("an own session record that can't be read", func(t *testing.T) {
		r := bareRig(t)
		r.unheard = true
		c := r.store(policy.Record{Key: policy.NodeKey(n2), Damaged: "garbage"})
		r.snapshot()
		r.pass(r.lease().TTL + r.lease().Fence() - 20*time.Millisecond)
		r.noWrite()
		r.pass(50 * time.Millisecond)
		if w := r.write(OpRegister); w.Write.Expect != c.Rev {
			t.Errorf("register expects %d, want %d", w.Write.Expect, c.Rev)
		}
	})
	t.Run("not permitted any more when the OK comes: released", func(t *testing.T) {
		r := newRig(t)
		w := r.claims()
		r.call(VerbPermit, permitted(false))
		c := r.ok(w)
		r.noStart()
		r.wants(OpRelease, c, func(rec *policy.AppRecord) {
			rec.Owner = policy.Slot{Epoch: 5, Nonce: rec.Owner.Nonce}
			rec.From, rec.Since = n2, rigWall
		})
	})
}

func TestNewEpochIsAboveAllKnownOnes(t *testing.T) {
	epoch := func(r *rig) policy.Epoch {
		r.call(VerbStart)
		return r.write(OpClaim).Write.Record.App.Owner.Epoch
	}
	t.Run("above the record's high, which counts reservations", func(t *testing.T) {
		r := newRig(t)
		rec := free(9)
		rec.Owner.Epoch = 4
		r.put(rec)
		if e := epoch(r); e != 10 {
			t.Errorf("epoch %d", e)
		}
	})
	t.Run("above the epochs on disk, also unacknowledged ones", func(t *testing.T) {
		r := newRig(t, config(func(c *Config) { c.Memory.Apps = []AppMemory{{App: theApp, Seen: 3, Allotted: 12}} }))
		r.put(free(9))
		if e := epoch(r); e != 13 {
			t.Errorf("epoch %d", e)
		}
	})
	t.Run("above what a live node remembers", func(t *testing.T) {
		r := newRig(t)
		r.join(n3).says(func(a *AppHeartbeat) { a.Epoch = 20 })
		r.put(free(9))
		r.call(VerbStart)
		r.quiet() // the node waits, because the record's epoch is lower than the epoch that n3 remembers
		r.pass(r.m.lease.Quarantine())
		if e := r.write(OpClaim).Write.Record.App.Owner.Epoch; e != 21 {
			t.Errorf("epoch %d", e)
		}
	})
	t.Run("on disk before the start", func(t *testing.T) {
		r := newRig(t)
		r.ownDisk = true
		r.ok(r.claims())
		r.noStart()
		for _, d := range r.disk {
			r.step(Remembered{Req: d.Req})
		}
		r.disk = nil
		r.noStart()
		if w := r.m.Status().Waiting; len(w) != 1 || !strings.Contains(w[0], "data directory") {
			t.Errorf("waiting = %q", w)
		}
		r.pass(disk.RetryAfterFailure)
		for len(r.disk) > 0 {
			d := r.disk[0]
			r.disk = r.disk[1:]
			if apps := d.Memory.Apps; len(apps) != 1 || apps[0].Allotted != 5 {
				t.Errorf("memory = %+v", d.Memory)
			}
			r.step(Remembered{Req: d.Req, OK: true})
		}
		if s := r.start(); s.Epoch != 5 {
			t.Errorf("start = %+v", s)
		}
	})
	t.Run("survives a stop", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		r.call(VerbStop)
		r.ok(r.write(OpStopWant))
		r.step(Exited{Run: run, Normal: true})
		r.ok(r.write(OpRelease))
		r.call(VerbStart)
		r.ok(r.write(OpStartWant))
		if e := r.write(OpClaim).Write.Record.App.Owner.Epoch; e != 6 {
			t.Errorf("epoch %d", e)
		}
	})
}
