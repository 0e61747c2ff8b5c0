package machine

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/status"
)

// firstRecord returns the record of an app that was stopped and then started, but is not claimed yet.
func firstRecord(f policy.First) policy.AppRecord {
	rec := free(4)
	rec.First = f
	return rec
}

func TestFirstStartWaitsForBetterNodes(t *testing.T) {
	waits := func(r *rig) bool {
		r.put(firstRecord(policy.FirstWait))
		r.call(VerbStart)
		r.pass(time.Second)
		if st := r.m.Status().Apps[0]; (st.WaitingFor == n1) != (len(r.writes) == 0) {
			r.t.Errorf("waiting for %q, writes %v", st.WaitingFor, ops(r.writes))
		}
		return len(r.writes) == 0
	}
	t.Run("for a better node that was not told to start (A-16)", func(t *testing.T) {
		r := newRig(t)
		r.join(n1)
		if !waits(r) {
			t.Error("claimed")
		}
	})
	t.Run("for a better node in its barrier", func(t *testing.T) {
		r := newRig(t)
		p := r.join(n1)
		p.phase, p.session = PhaseSyncing, ""
		if !waits(r) {
			t.Error("claimed")
		}
	})
	t.Run("one lease for a better node that has waited long for the store", func(t *testing.T) {
		r := newRig(t)
		p := r.join(n1)
		p.session = ""
		p.says(func(a *AppHeartbeat) { a.Started, a.Unable = true, status.StandingNoRecords })
		if !waits(r) {
			t.Error("claimed")
		}
		r.pass(r.lease().TTL - time.Second)
		r.write(OpClaim)
	})
	for _, tc := range []struct {
		name string
		make func(r *rig)
	}{
		{"nobody", func(*rig) {}},
		{"a worse one", func(r *rig) { r.join(n3) }},
		{"one not permitted", func(r *rig) { r.join(n1).says(func(a *AppHeartbeat) { a.Unable = status.StandingDenied }) }},
		{"one that closes", func(r *rig) { p := r.join(n1); p.phase = PhaseClosing; p.speak() }},
		{"one that is suspected", func(r *rig) { r.join(n1).suspected() }},
		{"one that was never heard", func(r *rig) { r.pass(r.m.lease.Longest()); r.frozen(n1, nil) }},
	} {
		t.Run("not for "+tc.name, func(t *testing.T) {
			r := newRig(t)
			tc.make(r)
			if waits(r) {
				t.Error("waits")
			}
		})
	}
	equals := func(t *testing.T) (*rig, *peer) {
		r := newRig(t, tuple, as(n3))
		p := r.join(n2)
		r.put(firstRecord(policy.FirstWait))
		r.call(VerbStart)
		r.quiet()
		return r, p
	}
	t.Run("a moment for an equal that would come first (A-36)", func(t *testing.T) {
		r, _ := equals(t)
		r.pass(equalsWait)
		r.write(OpClaim)
	})
	t.Run("for an equal that is told in that moment", func(t *testing.T) {
		r, p := equals(t)
		p.says(func(a *AppHeartbeat) { a.Started = true })
		r.pass(10 * time.Second)
		r.quiet()
	})
	t.Run("no longer for a node whose session has ended", func(t *testing.T) {
		r := newRig(t)
		p := r.join(n1)
		if !waits(r) {
			t.Fatal("claimed")
		}
		r.unheard = true
		p.ends(policy.SessionExpired)
		p.silent = false // the peer keeps sending heartbeats while it rejoins
		r.unheard = false
		r.step(r.change(r.records[policy.NodeKey(n1)]))
		r.write(OpClaim)
	})
	t.Run("no longer for a node that has a new session", func(t *testing.T) {
		r := newRig(t)
		p := r.join(n1)
		if !waits(r) {
			t.Fatal("claimed")
		}
		p.returns()
		r.write(OpClaim)
	})
	t.Run("for a node where an earlier start failed (A-22)", func(t *testing.T) {
		r := newRig(t)
		r.join(n1).says(func(a *AppHeartbeat) { a.Unable = status.StandingFailed })
		if !waits(r) {
			t.Error("claimed")
		}
	})
	t.Run("for a node that was told to start again after a failure", func(t *testing.T) {
		r := newRig(t)
		r.join(n1).says(func(a *AppHeartbeat) { a.Started, a.Unable = true, status.StandingFailed })
		r.put(firstRecord(policy.FirstWait))
		r.call(VerbStart)
		r.pass(time.Second)
		r.quiet() // this node leaves the claim to n1, which forgets its earlier failure when it sees the new start
	})
	t.Run("until it is told: then it claims", func(t *testing.T) {
		r := newRig(t)
		p := r.join(n1)
		waits(r)
		p.says(func(a *AppHeartbeat) { a.Started = true })
		r.pass(10 * time.Second)
		r.quiet()
	})
	t.Run("however long it takes", func(t *testing.T) {
		r := newRig(t)
		r.join(n1)
		waits(r)
		r.pass(10 * r.lease().TTL)
		r.quiet()
	})
}

func TestRepeatedStartWaitsForNoBetterNode(t *testing.T) {
	t.Run("counts only nodes that have it started", func(t *testing.T) {
		r := newRig(t)
		r.join(n1)
		r.put(firstRecord(policy.FirstGo))
		r.call(VerbStart)
		r.write(OpClaim)
	})
	t.Run("no failover timeout applies", func(t *testing.T) {
		r := newRig(t, infinite)
		p := r.follow()
		p.ends(policy.SessionDead)
		r.pass(time.Second)
		r.noWrite()
		c := r.edit(func(rec *policy.AppRecord) { rec.First = policy.FirstGo })
		r.ok(r.wants(OpClaim, c, r.claimWrite(policy.StartNormal, nil)))
		if s := r.start(); s.StartType != policy.StartNormal {
			t.Errorf("start = %+v", s)
		}
		if countHistory(r, audit.Failover) != 0 {
			t.Error("told as a failover")
		}
	})
	t.Run("not over a live owner that still stops", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		r.edit(func(rec *policy.AppRecord) { rec.First = policy.FirstGo })
		r.pass(10 * time.Second)
		r.quiet()
	})
	t.Run("makes a node without a claim forget that it failed there", func(t *testing.T) {
		r := newRig(t, timeout(0))
		r.follow().ends(policy.SessionDead)
		r.ok(r.write(OpClaim))
		r.step(StartFailed{Run: r.start().Run, Reason: "boom"})
		r.ok(r.write(OpRelease))
		r.pass(time.Second)
		r.quiet()
		r.edit(func(rec *policy.AppRecord) { rec.First = policy.FirstGo })
		r.write(OpClaim)
		if r.m.appOf[theApp].fitness.Failed() {
			t.Error("still failed")
		}
	})
}

// An app that makes its node exit fails over only once. If it also ends the second node, the app stays
// stopped (B-6).
func TestAppStaysStoppedAfterEndingTwoNodes(t *testing.T) {
	t.Run("the first exit is recorded before the session is closed", func(t *testing.T) {
		r := newRig(t, kind(policy.Permanent))
		run, c := r.owns()
		r.step(Exited{Run: run, Reason: "boom"})
		w := r.wants(OpMarkEnded, c, func(rec *policy.AppRecord) {
			rec.Ended = []policy.EndedNode{{Node: n2, At: rigWall}}
			rec.Error = "n2@h: boom"
		})
		r.unknown(w)
		r.reread()
		r.pass(100 * time.Millisecond)
		r.noStart()
		r.ok(r.write(OpMarkEnded))
		r.ok(r.write(OpClose))
		if r.exit == nil || r.exit.Code != 8 || r.exit.Reason != "permanent app app terminated: boom" {
			t.Errorf("exit = %+v", r.exit)
		}
	})
	t.Run("a second exit within ten minutes stops the app", func(t *testing.T) {
		r := newRig(t, kind(policy.Transient))
		run, _ := r.owns()
		old := policy.EndedNode{Node: n3, At: rigWall - endedWindow}
		young := policy.EndedNode{Node: n1, At: rigWall - endedWindow + 1}
		c := r.edit(func(rec *policy.AppRecord) { rec.Ended = []policy.EndedNode{old, young} })
		r.step(Exited{Run: run, Reason: "boom"})
		r.ok(r.wants(OpMarkEnded, c, func(rec *policy.AppRecord) {
			exited(rec)
			rec.Want = policy.WantStopped
			rec.Ended = []policy.EndedNode{young, {Node: n2, At: rigWall}}
			rec.Error = "the app ended two nodes within ten minutes; the second was n2@h: boom"
		}))
		r.ok(r.write(OpClose))
		if r.exit == nil || r.exit.Code != 8 {
			t.Errorf("exit = %+v", r.exit)
		}
	})
	t.Run("the same node twice, or long ago: fails over", func(t *testing.T) {
		for _, e := range []policy.EndedNode{{Node: n2, At: rigWall}, {Node: n1, At: rigWall - endedWindow}} {
			r := newRig(t, kind(policy.Permanent))
			run, _ := r.owns()
			r.edit(func(rec *policy.AppRecord) { rec.Ended = []policy.EndedNode{e} })
			r.step(Exited{Run: run})
			if w := r.write(OpMarkEnded); w.Write.Record.App.Want != policy.WantRun {
				t.Errorf("want = %s", w.Write.Record.App.Want)
			}
		}
	})
	t.Run("a claim keeps the list, a start clears it", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		rec := free(4)
		rec.Ended = []policy.EndedNode{{Node: n1, At: rigWall}}
		r.wants(OpClaim, r.put(rec), r.claimWrite(policy.StartNormal, nil))
	})
	t.Run("a transient app that ends normally takes nothing down (A-51)", func(t *testing.T) {
		r := newRig(t, kind(policy.Transient))
		run, _ := r.owns()
		r.step(Exited{Run: run, Normal: true})
		if w := r.write(OpRelease); w.Write.Record.App.Want != policy.WantStopped {
			t.Errorf("want = %s", w.Write.Record.App.Want)
		}
	})
	t.Run("a first start of a permanent app that fails ends the node (A-22)", func(t *testing.T) {
		r := newRig(t, kind(policy.Permanent))
		r.put(firstRecord(policy.FirstGo))
		r.call(VerbStart)
		r.ok(r.write(OpClaim))
		r.step(StartFailed{Run: r.start().Run, Reason: "boom"})
		r.ok(r.write(OpMarkEnded))
		r.ok(r.write(OpClose))
		if r.exit == nil || r.exit.Code != 8 {
			t.Errorf("exit = %+v", r.exit)
		}
	})
}

// n1 has the highest priority, but no command to run the app. The other nodes don't wait for n1, so
// "regent why" on n1 must not say that they do.
func TestWhyDoesNotAwaitANodeWithoutTheCommand(t *testing.T) {
	r := newRig(t, as(n1), config(func(c *Config) { c.Apps[0].Defined = false }))
	r.standby(n3)
	r.put(firstRecord(policy.FirstWait))
	if cause := r.m.Status().Apps[0].Cause; cause != status.CauseClaiming {
		t.Errorf("cause = %s", cause)
	}
}
