package machine

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/disk"
	"github.com/regent/regent/policy/status"
)

var noMemory = config(func(c *Config) { c.Memory = Memory{} })

func (r *rig) trusts() bool { return r.m.Status().Trusted }

func TestNodeWritesOnlyToATrustedBucket(t *testing.T) {
	t.Run("known from disk: at once", func(t *testing.T) {
		r := bareRig(t)
		r.snapshot()
		if !r.trusts() {
			t.Error("not trusted")
		}
	})
	t.Run("known from disk with another creation time: at once", func(t *testing.T) {
		r := bareRig(t, config(func(c *Config) { c.Memory.Identity = "earlier/" + bucketID }))
		r.snapshot()
		if !r.trusts() {
			t.Error("not trusted")
		}
	})
	for _, tc := range []struct {
		name   string
		memory Memory
	}{
		{"no memory", Memory{}},
		{"memory of another bucket", Memory{Identity: "another", Seq: 1}},
		{"its sequence is lower than remembered", Memory{Identity: bucketID, Seq: 1000}},
	} {
		t.Run(tc.name+": nothing for the longest lease and fence", func(t *testing.T) {
			r := bareRig(t, config(func(c *Config) { c.Memory = tc.memory }))
			r.unheard = true
			r.frozen(n3, func(s *policy.SessionRecord) { s.TTL = policy.Duration(7 * time.Second) })
			r.snapshot()
			r.pass(7*time.Second + r.lease().Fence() - 20*time.Millisecond)
			r.noWrite()
			if w := r.m.Status().Waiting; len(w) != 1 || !strings.Contains(w[0], "--new-cluster") {
				t.Errorf("waiting = %q", w)
			}
			r.pass(50 * time.Millisecond)
			if len(r.writes) == 0 {
				t.Error("still waits")
			}
		})
	}
	t.Run("the node waits for the longest lease of the previous bucket", func(t *testing.T) {
		const theirs = 7 * time.Second
		r := newRig(t)
		r.frozen(n3, func(s *policy.SessionRecord) { s.TTL = policy.Duration(theirs) })
		mem := r.m.disk.Durable()
		if mem.Longest != theirs {
			t.Fatalf("memory = %+v", mem)
		}
		mem.Identity = "another"
		r = bareRig(t, config(func(c *Config) { c.Memory = mem }))
		r.snapshot()
		r.pass(theirs + r.lease().Fence() - 20*time.Millisecond)
		r.noWrite()
		r.pass(50 * time.Millisecond)
		r.write(OpRegister)
		if got := r.m.disk.Durable(); got.Identity != bucketID || got.Longest != 0 {
			t.Errorf("memory = %+v, want none of the bucket before", got)
		}
	})
	t.Run("a live node that acts on it vouches", func(t *testing.T) {
		r := bareRig(t, noMemory)
		r.snapshot()
		p := r.join(n3)
		p.view = bucketID
		p.speak()
		r.noWrite() // the other node sees the same bucket, but does not trust it
		p.vouches, p.view = true, "another"
		p.speak()
		r.noWrite()
		p.view = bucketID
		p.speak()
		r.write(OpRegister)
	})
	t.Run("a node that is down does not vouch", func(t *testing.T) {
		r := bareRig(t, noMemory)
		p := r.join(n3)
		p.vouches, p.view = true, bucketID
		p.speak()
		p.suspected()
		r.snapshot()
		r.pass(time.Second)
		r.noWrite()
	})
	t.Run("a true first boot: all heard, none remembers", func(t *testing.T) {
		r := bareRig(t, noMemory)
		r.snapshot()
		r.join(n1)
		r.noWrite()
		r.join(n3)
		r.write(OpRegister)
	})
	t.Run("no first boot if another node remembers a bucket", func(t *testing.T) {
		r := bareRig(t, noMemory)
		r.snapshot()
		p := r.stranger(n1)
		p.memory = true
		p.register("s1")
		r.join(n3)
		r.pass(time.Second)
		r.noWrite()
		if w := r.m.Status().Waiting; !strings.Contains(w[0], "n1@h remembers another bucket") {
			t.Errorf("waiting = %q", w)
		}
	})
	t.Run("no first boot if this node remembers a bucket", func(t *testing.T) {
		r := bareRig(t, config(func(c *Config) { c.Memory = Memory{Identity: "another"} }))
		r.snapshot()
		r.join(n1)
		r.join(n3)
		r.pass(time.Second)
		r.noWrite()
		if w := r.m.Status().Waiting; !strings.Contains(w[0], "n2@h remembers another bucket") {
			t.Errorf("waiting = %q", w)
		}
	})
	t.Run("the operator says that the cluster is new", func(t *testing.T) {
		r := bareRig(t, noMemory, config(func(c *Config) { c.NewCluster = true }))
		r.snapshot()
		r.write(OpRegister)
	})
	t.Run("the identity is on disk before the first write", func(t *testing.T) {
		r := bareRig(t, noMemory, config(func(c *Config) { c.NewCluster = true }))
		r.ownDisk = true
		r.snapshot()
		r.noWrite()
		d := r.disk[0]
		if d.Memory.Identity != bucketID || d.Memory.Seq != r.rev {
			t.Errorf("memory = %+v", d.Memory)
		}
		r.disk = nil
		r.step(Remembered{Req: d.Req})
		r.pass(disk.RetryAfterFailure - time.Millisecond)
		r.noWrite()
		r.pass(50 * time.Millisecond)
		r.step(Remembered{Req: r.disk[0].Req, OK: true})
		r.write(OpRegister)
	})
	t.Run("nothing before the store answers", func(t *testing.T) {
		r := bareRig(t)
		r.pass(10 * time.Second)
		r.noWrite()
		if w := r.m.Status().Waiting; len(w) != 1 || w[0] != "the store to answer" {
			t.Errorf("waiting = %q", w)
		}
		r.step(Viewed{View: policy.View{Lost: "no responders"}})
		if w := r.m.Status().Waiting; w[0] != "the store: no responders" {
			t.Errorf("waiting = %q", w)
		}
	})
	t.Run("the status names a store error once the error blocks the node", func(t *testing.T) {
		r := newRig(t, manualRenew, timeout(time.Second))
		r.follow().suspected()
		r.step(Viewed{View: policy.View{Lost: "bucket has other settings"}})
		if w := r.m.Status().Waiting; len(w) != 0 {
			t.Errorf("waiting = %q", w)
		}
		r.fenceNow()
		st := r.m.Status()
		if len(st.Waiting) != 1 || st.Waiting[0] != "the store: bucket has other settings" {
			t.Errorf("waiting = %q", st.Waiting)
		}
		if a := st.Apps[0]; a.State != status.AppFailingOver || a.FailoverAt != 0 || a.Cause != status.CauseStore {
			t.Errorf("its Timeout is over: %+v", a)
		}
	})
	// another delivers the snapshot of a different, empty bucket.
	another := func(r *rig) { r.step(Viewed{View: policy.View{Snapshot: true, Identity: "another", Seq: 1}}) }
	t.Run("another bucket: run on until the deadline, claim nothing, then register", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		deadline := r.m.lease.Deadline().At
		seen := r.now
		another(r)
		r.records = map[policy.Key]policy.Record{}
		r.pass(deadline.Sub(r.now) - time.Millisecond)
		r.quiet()
		r.pass(time.Millisecond)
		if r.killed() != run {
			t.Error("killed another run")
		}
		r.step(Exited{Run: run})
		r.pass(seen.Add(r.lease().TTL+r.lease().Fence()).Sub(r.now) - time.Millisecond)
		r.noWrite()
		r.pass(time.Millisecond)
		if w := r.write(OpRegister); w.Write.Expect != 0 {
			t.Errorf("register = %+v", w.Write)
		}
	})
	t.Run("another bucket: open requests are dropped", func(t *testing.T) {
		r := newRig(t)
		w := r.claims()
		another(r)
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: 99})
		r.pass(2 * time.Second)
		r.quiet()
	})
	t.Run("another bucket is no first boot", func(t *testing.T) {
		r := newRig(t, config(func(c *Config) { c.FirstBoot, c.NewCluster = nil, true }))
		another(r)
		r.pass(2 * time.Second)
		r.noWrite()
	})
	t.Run("the sequence went back: the node waits, then starts over", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		r.step(Viewed{View: policy.View{Snapshot: true, Identity: bucketID, Seq: 2}})
		if w := r.m.Status().Waiting; len(w) != 1 || !strings.Contains(w[0], "set back") {
			t.Errorf("waiting = %q", w)
		}
		r.now = r.m.lease.Deadline().At
		r.step(Tick{})
		if r.killed() != run {
			t.Error("killed another run")
		}
		r.step(Exited{Run: run})
		r.noWrite()
		r.pass(r.lease().TTL + r.lease().Fence())
		r.step(Viewed{View: policy.View{Snapshot: true, Identity: bucketID, Seq: 3}})
		r.pass(r.lease().TTL + r.lease().Fence())
		if w := r.write(OpRegister); w.Write.Expect != 0 {
			t.Errorf("register = %+v", w.Write)
		}
	})
	// setBack makes this node the owner. Then the store loses the claim and all later writes, and another
	// node claims the app.
	setBack := func(t *testing.T, opts ...rigOption) (r *rig, run InstanceID, theirs policy.Record) {
		r = newRig(t, opts...)
		p := r.stranger(n1)
		run, c := r.owns()
		rec := ownedBy(p, 5)
		theirs = policy.Record{Key: c.Key, Rev: c.Rev - 1, App: &rec}
		r.records[c.Key] = theirs
		return r, run, theirs
	}
	t.Run("the sequence went back and on, past where it was", func(t *testing.T) {
		r, run, _ := setBack(t)
		r.rev = 500
		r.snapshot()
		if r.trusts() {
			t.Error("acts on it")
		}
		if r.killed() != run {
			t.Error("killed another run")
		}
		r.step(Exited{Run: run})
		r.pass(r.lease().TTL + r.lease().Fence() - 20*time.Millisecond)
		r.noWrite()
		r.pass(50 * time.Millisecond) // the node resumes writing without another snapshot
		if got := ops(r.writes); !slices.Equal(got, []Op{OpRegister, OpExpire}) {
			t.Errorf("writes = %v, want a registration and the expiry of the owner that has no record", got)
		}
	})
	t.Run("the sequence went back, and updates raise it again", func(t *testing.T) {
		r, run, theirs := setBack(t)
		r.step(Viewed{View: policy.View{Snapshot: true, Identity: bucketID, Seq: theirs.Rev, Records: []policy.Record{theirs}}})
		r.quiet() // the snapshot may just be stale
		r.step(Viewed{View: policy.View{Identity: bucketID, Seq: 500}})
		if r.trusts() || r.killed() != run {
			t.Error("took it for an old mirror")
		}
	})
	t.Run("a renewal gets a revision that was given before", func(t *testing.T) {
		r, run, _ := setBack(t, manualRenew)
		r.jump(r.lease().Renew)
		w := r.write(OpRenew)
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: r.rev})
		r.reread() // an owner rereads its records if its local mirror of the store lags
		if r.trusts() || r.killed() != run {
			t.Error("goes on")
		}
	})
	t.Run("a claim at a reused revision starts nothing", func(t *testing.T) {
		r := newRig(t)
		w := r.claims()
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: r.rev})
		r.noStart()
	})
	t.Run("nobody vouches for a bucket that went back", func(t *testing.T) {
		r, _, theirs := setBack(t)
		p := r.standby(n3)
		p.vouches, p.view = true, bucketID
		r.records[theirs.Key] = theirs
		r.rev = 500
		r.snapshot()
		p.says(func(*AppHeartbeat) {})
		if r.trusts() {
			t.Error("acts on it")
		}
	})
	// forgets makes the store lose an acknowledged claim before that claim reaches the node's mirror.
	forgets := func(t *testing.T) (r *rig, run InstanceID, lost policy.Record) {
		r = newRig(t)
		s, c := r.starting()
		r.step(Started{Run: s.Run})
		w := r.write(OpRunning)
		lost = r.commit(w)
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: lost.Rev})
		r.records[c.Key] = c
		return r, s.Run, lost
	}
	t.Run("the mirror reaches an acknowledged write and lacks it", func(t *testing.T) {
		r, run, lost := forgets(t)
		if !r.trusts() {
			t.Fatal("the echo is late, no more")
		}
		r.rev = lost.Rev - 1
		p := r.stranger(n3)
		p.rec.Session, p.rec.Process = "s", "a"
		p.renew() // reuses the revision of the lost claim
		if r.trusts() {
			t.Error("acts on it")
		}
		r.fenceNow()
		r.step(Exited{Run: run})
		r.pass(r.m.lease.Quarantine() + 50*time.Millisecond)
		if !slices.Contains(ops(r.writes), OpRegister) {
			t.Errorf("writes %v, and needs no snapshot for that", ops(r.writes))
		}
	})
	t.Run("the mirror does not reach an acknowledged write in time", func(t *testing.T) {
		r, run, lost := forgets(t)
		r.ownRenew = true
		r.rev = lost.Rev - 1
		for r.now < r.m.bucket.aheadAt.Add(r.m.lease.Quarantine()) {
			if !r.trusts() {
				t.Fatal("too early")
			}
			r.pass(100 * time.Millisecond)
			r.writes = nil
		}
		if r.trusts() || r.killed() != run {
			t.Error("waits for ever")
		}
	})
	t.Run("a lost mirror need not reach an acknowledged write", func(t *testing.T) {
		r, _, _ := forgets(t)
		r.ownRenew = true
		r.step(Viewed{View: policy.View{Lost: "no connection"}})
		r.pass(3 * r.m.lease.Quarantine())
		if !r.trusts() {
			t.Error("does not act on it any more")
		}
	})
	t.Run("a record that a snapshot lacks does not exist", func(t *testing.T) {
		r := newRig(t)
		c := r.put(free(4))
		delete(r.records, c.Key)
		r.rev++
		r.snapshot()
		if r.trusts() {
			t.Error("acts on it")
		}
	})
	t.Run("the store has lost a permission", func(t *testing.T) {
		r := newRig(t)
		r.put(free(4))
		r.call(VerbPermit, permitted(false), func(c *Command) { c.Persist = true })
		w := r.write(OpPermit)
		rev := r.rev + 1
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: rev})
		p := r.stranger(n3)
		p.rec.Session, p.rec.Process = "s", "a"
		p.renew()
		if r.trusts() {
			t.Error("acts on it")
		}
	})
	for name, catchUp := range map[string]func(r *rig){
		"snapshot": func(r *rig) { r.rev = 500; r.snapshot() },
		"change": func(r *rig) {
			for rev := range r.rev + 1 {
				for _, c := range r.records {
					if c.Rev == rev {
						r.step(r.change(c))
					}
				}
			}
			r.step(Viewed{View: policy.View{Identity: bucketID, Seq: 500}})
		},
	} {
		t.Run("an old mirror, caught up by a "+name, func(t *testing.T) {
			r := newRig(t)
			r.owns()
			r.step(Viewed{View: policy.View{Snapshot: true, Identity: bucketID, Seq: 2}})
			r.jump(10 * time.Millisecond)
			if r.trusts() {
				t.Error("trusted")
			}
			catchUp(r)
			if !r.trusts() {
				t.Error("not trusted again")
			}
			r.rev = 500
			r.pass(10 * time.Second)
			r.quiet()
		})
	}
}

// A heartbeat has Vouches set only if its node trusts the bucket.
func TestNodeVouchesOnlyForATrustedBucket(t *testing.T) {
	r := bareRig(t, noMemory)
	r.snapshot()
	r.pass(2 * time.Second)
	if r.heartbeat.Vouches || r.heartbeat.Memory || r.heartbeat.Identity != bucketID {
		t.Errorf("heartbeat = %+v", r.heartbeat)
	}
	r = newRig(t)
	if !r.heartbeat.Vouches || !r.heartbeat.Memory {
		t.Errorf("heartbeat = %+v", r.heartbeat)
	}
}
