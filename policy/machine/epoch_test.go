package machine

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// A record with an impossibly high epoch is treated as damaged.

// madeUp lists impossibly high epochs that somebody might write into a record.
var madeUp = []policy.Epoch{1 << 30, policy.EpochMax / 2, policy.EpochMax}

func TestImpossibleEpochsAreIgnored(t *testing.T) {
	t.Run("in the record of an app that runs here: the app goes on with the next epoch", func(t *testing.T) {
		r := newRig(t)
		_, c := r.owns()
		next := c.App.High
		for _, e := range madeUp {
			r.edit(func(rec *policy.AppRecord) { rec.High = e })
			next++
			if back := r.ok(r.write(OpReassert)).App; back.High != next || back.Owner.Epoch != next {
				t.Errorf("after %d: %+v, want epoch %d", e, back, next)
			}
		}
		r.pass(time.Second)
		r.quiet()
		if countHistory(r, audit.DoubleOwner) > 0 {
			t.Error("an alarm for a damaged record")
		}
	})
	t.Run("in a heartbeat", func(t *testing.T) {
		r := newRig(t)
		q := r.standby(n3)
		r.owns()
		for _, e := range madeUp {
			q.says(func(a *AppHeartbeat) { a.Epoch, a.Run = e, e })
			r.quiet()
		}
	})
	t.Run("in a heartbeat about an app that never ran", func(t *testing.T) {
		r := newRig(t)
		q := r.join(n3)
		q.says(func(a *AppHeartbeat) { a.Epoch = policy.EpochMax })
		r.call(VerbStart)
		r.ok(r.write(OpCreate))
		if w := r.write(OpClaim); w.Write.Record.App.High != 1 {
			t.Errorf("claim = %+v", w.Write.Record.App)
		}
	})
	t.Run("in a free record: above what may have been given meanwhile", func(t *testing.T) {
		r := newRig(t)
		r.follow().ends(policy.SessionDead)
		r.put(free(policy.EpochMax))
		r.nearQuarantine()
		r.quiet()
		r.pass(50 * time.Millisecond)
		anew := r.ok(r.write(OpRecreate)).App.High
		if anew < 1000 || anew.Impossible(4) {
			t.Errorf("written anew at %d", anew)
		}
		if w := r.write(OpClaim); w.Write.Record.App.Owner.Epoch != anew+1 {
			t.Errorf("claim = %+v", w.Write.Record.App)
		}
	})
	t.Run("a node that remembers no epoch believes the record", func(t *testing.T) {
		r := newRig(t)
		r.put(free(1 << 40))
		r.call(VerbStart)
		if w := r.write(OpClaim); w.Write.Record.App.Owner.Epoch != 1<<40+1 {
			t.Errorf("claim = %+v", w.Write.Record.App)
		}
	})
	t.Run("a record that leaves no higher epoch is never believed", func(t *testing.T) {
		r := newRig(t)
		r.put(free(policy.EpochMax))
		r.call(VerbStart)
		r.pass(r.m.lease.Quarantine() + 50*time.Millisecond)
		r.ok(r.write(OpRecreate))
	})
	for _, e := range []policy.Epoch{1 << 40, 5} {
		t.Run("a node that runs the app under the epoch is believed", func(t *testing.T) {
			r := newRig(t)
			r.put(free(map[policy.Epoch]policy.Epoch{1 << 40: 4, 5: 1 << 40}[e])) // the node first sees an epoch far below or far above e
			p := r.join(n1)
			r.put(ownedBy(p, e))
			p.says(func(a *AppHeartbeat) { a.Epoch, a.Run = e, e })
			r.call(VerbStart)
			if err := r.answer(); err != nil {
				t.Errorf("start: %v", err)
			}
			p.ends(policy.SessionDead)
			r.pass(5 * time.Second)
			if w := r.write(OpClaim); w.Write.Record.App.Owner.Epoch != e+1 {
				t.Errorf("claim = %+v", w.Write.Record.App)
			}
		})
	}
}

func TestClaimIsAboveTheFloorOfTheBucket(t *testing.T) {
	r := newRig(t)
	r.put(firstRecord(policy.FirstGo))
	r.m.bucket.floor = policy.EpochGap
	r.call(VerbStart)
	if got := r.write(OpClaim).Write.Record.App.Owner.Epoch; got <= policy.EpochGap {
		t.Errorf("epoch %d", got)
	}
}

func TestFloorOutlastsALossOfData(t *testing.T) {
	for name, after := range map[string]policy.View{
		"a rollback":                     {Identity: bucketID, Floor: policy.EpochGap},
		"a rollback to before the floor": {Identity: bucketID},
		"another bucket":                 {Identity: "another"},
	} {
		t.Run(name, func(t *testing.T) {
			r := bareRig(t)
			r.step(Viewed{View: policy.View{Snapshot: true, Identity: bucketID, Seq: r.rev + 100, Floor: policy.EpochGap}})
			r.write(OpRegister)
			after.Snapshot, after.Seq = true, r.rev
			r.step(Viewed{View: after})
			r.pass(3 * r.m.lease.Quarantine())
			r.write(OpRegister)
			if got := r.m.allotEpoch(r.m.appOf[theApp]); got <= policy.EpochGap {
				t.Errorf("the next epoch is %d, which a lost record may have had", got)
			}
		})
	}
}

// An epoch that this node has only seen must reach the disk too, but not during the failover of another node.
func TestSeenEpochReachesTheDiskSoon(t *testing.T) {
	for name, then := range map[string]func(*rig){
		"after a short time":  func(r *rig) { r.pass(policy.FailoverHeadStart) },
		"when the node stops": func(r *rig) { r.call(VerbShutdown) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			p := r.follow()
			r.pass(time.Second)
			r.ownDisk = true
			r.put(ownedBy(p, 5))
			if len(r.disk) > 0 {
				t.Fatalf("written at once: %+v", r.disk)
			}
			then(r)
			if len(r.disk) != 1 || r.disk[0].Memory.Apps[0].Seen != 5 {
				t.Errorf("written: %+v", r.disk)
			}
		})
	}
}
