package machine

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// alarms returns the history events that report two owners of one app.
func (r *rig) alarms() (all []audit.Event) {
	for _, h := range r.history {
		if h.Type == audit.DoubleOwner {
			all = append(all, h)
		}
	}
	return all
}

func (r *rig) wantAlarms(n int) {
	r.t.Helper()
	if got := r.alarms(); len(got) != n {
		r.t.Fatalf("alarms %+v, want %d", got, n)
	}
}

// rivals returns a rig and two other nodes: the app's owner and its previous owner.
func rivals(t *testing.T, opts ...rigOption) (r *rig, owner, before *peer) {
	r = newRig(t, opts...)
	before, owner = r.standby(n1), r.standby(n3)
	r.put(ownedBy(before, 4))
	r.put(ownedBy(owner, 5))
	r.pass(time.Second)
	return r, owner, before
}

// proofs lists two ways to show that a heartbeat is recent: the sender has seen the store's latest
// revision, or has received this node's latest heartbeat.
var proofs = map[string]func(r *rig, b *Heartbeat){
	"the bucket": func(r *rig, b *Heartbeat) { b.Identity, b.Seq = bucketID, r.rev },
	"an echo":    func(r *rig, b *Heartbeat) { b.Heard = []Echo{{Process: "agent-2", N: r.m.heartbeat.n}} },
}

// runs sends a full heartbeat in which the peer reports running the app with the given epoch.
func (p *peer) runs(epoch policy.Epoch, change func(*Heartbeat)) {
	p.n++
	ab := p.app
	ab.Run = epoch
	b := Heartbeat{Node: p.name, Process: p.process, Session: p.session, N: p.n, Phase: p.phase, Full: true, Capability: currentCapability, Digest: "d", Apps: []AppHeartbeat{ab}}
	if change != nil {
		change(&b)
	}
	p.r.step(Heard{Heartbeat: b})
}

func TestAlarmWhenTwoInstancesRun(t *testing.T) {
	for name, proof := range proofs {
		t.Run("proved by "+name, func(t *testing.T) {
			r, owner, before := rivals(t)
			before.runs(4, func(b *Heartbeat) { proof(r, b) })
			r.wantAlarms(1)
			if h := r.alarms()[0]; h.Node != before.name || h.From != owner.name || h.Epoch != 4 || h.Session != before.session {
				t.Errorf("alarm %+v", h)
			}
			for range 5 { // further heartbeats must not repeat the alarm
				r.pass(2 * time.Second)
				before.runs(4, func(b *Heartbeat) { proof(r, b) })
			}
			r.wantAlarms(1)
		})
		for what, change := range map[string]func(*Heartbeat){
			"it was told to end":            func(b *Heartbeat) { b.Apps[0].Ending = true },
			"it says nothing of it":         func(b *Heartbeat) { b.Apps[0].Run = 0 },
			"by a later claim":              func(b *Heartbeat) { b.Apps[0].Run = 6 },
			"of another bucket, no echo":    func(b *Heartbeat) { b.Identity, b.Heard = "another", nil },
			"an echo of somebody else":      func(b *Heartbeat) { b.Seq = 0; b.Heard = []Echo{{Process: "agent-x", N: 99}} },
			"brief: it says nothing at all": func(b *Heartbeat) { b.Full = false },
		} {
			t.Run("not when "+what+", "+name, func(t *testing.T) {
				r, _, before := rivals(t)
				before.runs(4, func(b *Heartbeat) { proof(r, b); change(b) })
				r.wantAlarms(0)
			})
		}
	}
}

// Old heartbeats of a dead or slow node may arrive at any later time.
func TestNoAlarmForLateHeartbeats(t *testing.T) {
	r := newRig(t)
	before, owner := r.standby(n1), r.standby(n3)
	r.put(ownedBy(before, 4))
	sent := r.m.heartbeat.n
	rev := r.rev
	r.put(ownedBy(owner, 5))
	for range 40 {
		before.runs(4, func(b *Heartbeat) {
			b.Identity, b.Seq, b.Heard = bucketID, rev, []Echo{{Process: "agent-2", N: sent}}
		})
		r.pass(500 * time.Millisecond)
	}
	r.wantAlarms(0)
}

// A heartbeat may report a new owner before this node sees that owner in the app's record.
func TestNoAlarmForALaterClaim(t *testing.T) {
	r := newRig(t)
	later, owner := r.standby(n1), r.standby(n3)
	rec := ownedBy(owner, 5)
	rec.High = 6
	r.put(rec)
	r.pass(time.Second)
	for _, proof := range proofs {
		later.runs(6, func(b *Heartbeat) { proof(r, b) })
	}
	r.wantAlarms(0)
}

func TestAlarmWhenAnEpochIsAssignedTwice(t *testing.T) {
	r, _, before := rivals(t)
	rec := ownedBy(before, 5)
	rec.Owner.Nonce = "another claim"
	r.put(rec)
	r.wantAlarms(1)
	if h := r.alarms()[0]; h.Node != n1 || h.From != n3 || h.Epoch != 5 || h.Claim != "another claim" {
		t.Errorf("alarm %+v", h)
	}
	r.put(rec)
	r.pass(time.Minute)
	r.put(rec)
	r.wantAlarms(1)
}

func TestAlarmWhenTheEpochDecreases(t *testing.T) {
	r, _, before := rivals(t)
	r.put(ownedBy(before, 3))
	r.wantAlarms(1)
	if h := r.alarms()[0]; h.Node != n1 || h.Epoch != 3 {
		t.Errorf("alarm %+v", h)
	}
}

// A lagging replica or a cut-off leader may send a stale snapshot of the bucket. That must not raise
// an alarm, even if the store has acknowledged newer writes.
func TestNoAlarmForAStaleSnapshot(t *testing.T) {
	r, owner, before := rivals(t)
	old := policy.View{Snapshot: true, Identity: bucketID, Seq: r.rev - 1, Records: []policy.Record{r.records[policy.AppKey(theApp)]}}
	rec := ownedBy(before, 4)
	old.Records[0].App, old.Records[0].Rev = &rec, 3
	r.put(ownedBy(owner, 6))
	r.step(Viewed{View: old})
	r.wantAlarms(0)
	r.put(ownedBy(before, 4)) // the old epoch at a new revision is a real violation
	r.wantAlarms(1)
}

func TestAlarmWhenANewBucketHasLowerEpochs(t *testing.T) {
	r, _, before := rivals(t)
	rec := ownedBy(before, 2)
	r.step(Viewed{View: policy.View{Snapshot: true, Identity: "another", Seq: 2, Records: []policy.Record{{Key: policy.AppKey(theApp), Rev: 2, App: &rec}}}})
	r.wantAlarms(1)
}

// The app's record names another owner, although this node has a valid session and has not released
// the app.
func TestAlarmWhenALiveOwnerIsReplaced(t *testing.T) {
	r := newRig(t)
	p := r.standby(n3)
	r.owns()
	r.put(ownedBy(p, 20))
	r.killed()
	r.wantAlarms(1)
	if h := r.alarms()[0]; h.Node != n3 || h.From != n2 || h.Epoch != 20 {
		t.Errorf("alarm %+v", h)
	}
}

// Forged records can't fill the history with alarms.
func TestAlarmsAreRateLimited(t *testing.T) {
	r, _, before := rivals(t)
	for i := range 100 {
		rec := ownedBy(before, 5)
		rec.Owner.Nonce = policy.Nonce(rune('a' + i%26))
		rec.Owner.SRev = policy.Revision(i)
		r.put(rec)
	}
	r.wantAlarms(1)
}

// The node learns only from a read that its session was registered, so the session has no deadline
// yet. If the bucket is then replaced, the session must end. Otherwise the node could never register a
// new session.
func TestUnrenewedSessionEndsIfBucketIsReplaced(t *testing.T) {
	r := bareRig(t, manualRenew)
	r.snapshot()
	w := r.write(OpRegister)
	r.commit(w)
	r.unknown(w)
	r.reread()
	r.write(OpRenew)
	r.records = map[policy.Key]policy.Record{}
	r.step(Viewed{View: policy.View{Snapshot: true, Identity: "another", Seq: 2}})
	r.pass(r.m.lease.Quarantine() + 100*time.Millisecond)
	r.write(OpRegister)
}
