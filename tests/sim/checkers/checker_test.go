package checkers

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// Each test runs twice: once with a documented exception that the checkers must accept, and once with a
// violation that looks almost the same.

const (
	n1, n2 = node.Name("n1@h"), node.Name("n2@h")
	red    = policy.App("red")
)

// world feeds a Checker with the events of two nodes and one app. All hosts have the same clock.
type world struct {
	t       *testing.T
	c       *Checker
	now     machine.Instant
	rev     policy.Revision
	ids     int
	runs    map[PID]machine.InstanceID
	records map[policy.Key]policy.Record
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, now: machine.Instant(time.Hour), runs: map[PID]machine.InstanceID{}, records: map[policy.Key]policy.Record{}}
	spec := &policy.Spec{App: red, Takeover: policy.Exclusive, OnCrashLoop: policy.CrashStop, Groups: [][]node.Name{{n1}, {n2}}}
	w.c = New([]*policy.Spec{spec}, func(PID) machine.Instant { return w.now })
	return w
}

func lease(ttl time.Duration) policy.Lease { return policy.NewLease(ttl, 0) }

var short = lease(3 * time.Second)

func (w *world) boot(n node.Name, l policy.Lease) PID {
	w.ids++
	pid := PID(len(w.c.processes))
	w.c.Booted(pid, n, policy.Nonce(fmt.Sprint("agent", w.ids)), l, policy.Sync{}, 0)
	return pid
}

func (w *world) process(l PID) policy.Nonce {
	for n, pid := range w.c.byNonce {
		if pid == l {
			return n
		}
	}
	return ""
}

func (w *world) pass(d time.Duration) { w.now = w.now.Add(d) }

// write builds a write that expects the key's current revision.
func (w *world) write(record policy.Record) *policy.Write {
	w.ids++
	return &policy.Write{ID: fmt.Sprint("id", w.ids), Record: record, Expect: w.records[record.Key].Rev}
}

func (w *world) sent(l PID, op machine.Op, record policy.Record) *policy.Write {
	wr := w.write(record)
	w.c.Sent(l, op, machine.RequestID(w.ids), wr)
	return wr
}

func (w *world) lands(l PID, wr *policy.Write) {
	w.rev++
	wr.Record.Rev = w.rev
	w.records[wr.Record.Key] = wr.Record
	w.c.Applied(l, wr, w.rev)
}

func (w *world) ok(l PID, op machine.Op, record policy.Record) *policy.Write {
	wr := w.sent(l, op, record)
	req := machine.RequestID(w.ids)
	w.lands(l, wr)
	w.c.Acknowledged(l, op, req, wr, false)
	return wr
}

// sendRecords delivers all records of the store to a node process.
func (w *world) sendRecords(l PID) {
	for _, c := range w.records {
		w.c.Saw(l, c)
	}
}

func (w *world) node(l PID, s policy.Session, state policy.SessionState) policy.Record {
	n := w.c.processes[l].node
	w.ids++
	return policy.Record{Key: policy.NodeKey(n), Node: &policy.SessionRecord{Node: n, Session: s, Process: w.process(l), State: state, Seq: uint64(w.ids)}}
}

func (w *world) register(l PID, s policy.Session) {
	w.sendRecords(l)
	w.ok(l, machine.OpRegister, w.node(l, s, policy.SessionLive))
}

func (w *world) renew(l PID, s policy.Session) {
	w.sendRecords(l)
	w.ok(l, machine.OpRenew, w.node(l, s, policy.SessionLive))
}

func (w *world) slot(l PID, s policy.Session, e policy.Epoch) policy.Slot {
	return policy.Slot{Node: w.c.processes[l].node, Session: s, Epoch: e, Nonce: policy.Nonce(fmt.Sprint("claim of ", s, " ", e))}
}

func (w *world) record(l PID, s policy.Session, e policy.Epoch) policy.Record {
	return policy.Record{Key: policy.AppKey(red), App: &policy.AppRecord{App: red, Owner: w.slot(l, s, e), High: e, Want: policy.WantRun, Phase: policy.PhaseRunning}}
}

func (w *world) claim(l PID, s policy.Session, e policy.Epoch) {
	w.sendRecords(l)
	w.ok(l, machine.OpClaim, w.record(l, s, e))
}

func (w *world) start(l PID, s policy.Session, e policy.Epoch) machine.InstanceID {
	w.runs[l]++
	w.c.Starting(l, w.runs[l], red, s, e)
	w.c.Up(l, w.runs[l])
	return w.runs[l]
}

// run registers a node process, claims the app and starts it.
func (w *world) run(l PID, s policy.Session, e policy.Epoch) machine.InstanceID {
	w.register(l, s)
	w.claim(l, s, e)
	return w.start(l, s, e)
}

// checkpoint is a state of the store that setBack can restore.
type checkpoint struct {
	rev     policy.Revision
	records map[policy.Key]policy.Record
}

func (w *world) checkpoint() checkpoint {
	cp := checkpoint{w.rev, map[policy.Key]policy.Record{}}
	maps.Copy(cp.records, w.records)
	return cp
}

func (w *world) setBack(cp checkpoint) {
	w.rev, w.records = cp.rev, map[policy.Key]policy.Record{}
	var records []policy.Record
	for k, c := range cp.records {
		w.records[k] = c
		records = append(records, c)
	}
	w.c.SetBack(records)
}

func (w *world) loseBucket() {
	w.rev, w.records = 0, map[policy.Key]policy.Record{}
	w.c.Recreated()
}

// wantNoViolation fails the test if the checker found a violation.
func (w *world) wantNoViolation() {
	w.t.Helper()
	if err := w.c.Err(); err != nil {
		w.t.Fatalf("unexpected violation: %v", err)
	}
}

func (w *world) caught(rule string) {
	w.t.Helper()
	if err := w.c.Err(); err == nil {
		w.t.Fatalf("not noticed: %s", rule)
	} else if err.Rule != rule {
		w.t.Fatalf("%v, want %s", err, rule)
	}
}

// both runs a scenario twice: without a violation, then with one.
func both(t *testing.T, name, rule string, live func(w *world, violate bool)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		w := newWorld(t)
		live(w, false)
		w.wantNoViolation()
		w = newWorld(t)
		live(w, true)
		w.caught(rule)
	})
}

func TestWriteAtAReusedRevisionIsExcusedOnlyIfUnnoticed(t *testing.T) {
	both(t, "a renewal at a revision that was given to another process", "S1", func(w *world, told bool) {
		a := w.boot(n1, short)
		w.register(a, "s0")
		w.sendRecords(a)
		w.ok(a, machine.OpClose, w.node(a, "s0", policy.SessionClosed))
		cp := w.checkpoint()
		w.register(a, "s1")
		w.c.Died(a)
		w.setBack(cp)
		b := w.boot(n1, short)
		w.register(b, "s2") // this registration gets the revision that s1 had
		if told {
			w.sendRecords(a)
		}
		w.lands(a, w.sent(a, machine.OpRenew, w.node(a, "s1", policy.SessionLive)))
	})
	both(t, "a claim at a revision that was given to another claim", "A1/A3", func(w *world, told bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.register(a, "s1")
		w.register(b, "s2")
		cp := w.checkpoint()
		w.claim(a, "s1", 1)
		w.setBack(cp)
		w.claim(b, "s2", 2) // this claim gets the revision that the first claim had
		w.start(b, "s2", 2)
		if told {
			w.sendRecords(a)
		}
		w.lands(a, w.sent(a, machine.OpReassert, w.record(a, "s1", 3)))
	})
	both(t, "no store was set back", "A1/A3", func(w *world, violate bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.register(a, "s1")
		w.run(b, "s2", 1)
		if violate {
			w.lands(a, w.sent(a, machine.OpClaim, w.record(a, "s1", 2)))
		}
	})
	t.Run("by the value that the key had before, and has again", func(t *testing.T) {
		w := newWorld(t)
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.register(b, "s2")
		w.run(a, "s1", 1)
		w.sendRecords(b)
		cp := w.checkpoint()
		w.ok(a, machine.OpRunning, w.record(a, "s1", 1))
		w.setBack(cp)
		w.lands(b, w.sent(b, machine.OpClaim, w.record(b, "s2", 2)))
		w.caught("A1/A3")
	})
}

func TestExcusesAfterAStoreRollbackAreLimited(t *testing.T) {
	// forgotten runs the app on n1 under a claim that the store then loses.
	forgotten := func(w *world) (a, b PID, cp checkpoint) {
		a, b = w.boot(n1, short), w.boot(n2, short)
		w.register(a, "s1")
		w.register(b, "s2")
		cp = w.checkpoint()
		w.claim(a, "s1", 1)
		w.start(a, "s1", 1)
		w.setBack(cp)
		return a, b, cp
	}
	limit := 2*short.Fence() + short.Late + short.Kill
	both(t, "what ran by a forgotten claim, beside another", "rule 9", func(w *world, late bool) {
		a, b, _ := forgotten(w)
		w.pass(limit)
		if late {
			w.pass(time.Millisecond)
		}
		w.renew(a, "s1")
		w.renew(b, "s2")
		w.claim(b, "s2", 2)
		w.start(b, "s2", 2)
	})
	both(t, "a second set back is no second excuse", "rule 9", func(w *world, violate bool) {
		a, b, cp := forgotten(w)
		w.pass(limit)
		w.renew(a, "s1")
		if violate {
			w.setBack(cp)
			w.pass(time.Millisecond)
			w.renew(a, "s1")
		}
		w.renew(b, "s2")
		w.claim(b, "s2", 2)
		w.start(b, "s2", 2)
	})
	both(t, "what the store still has is not excused", "I1", func(w *world, kept bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.register(b, "s2")
		w.register(a, "s1")
		cp := w.checkpoint()
		w.claim(a, "s1", 1)
		if kept {
			cp = w.checkpoint()
		}
		w.start(a, "s1", 1)
		w.setBack(cp)
		w.c.apps[red].record.Owner = policy.Slot{}
		w.claim(b, "s2", 2)
		w.start(b, "s2", 2)
	})
	both(t, "a lease that was renewed again is as good as before", "I1", func(w *world, again bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.register(b, "s2")
		w.run(a, "s1", 1)
		cp := w.checkpoint()
		w.renew(a, "s1")
		w.setBack(cp)
		if again {
			w.renew(a, "s1")
		}
		w.c.apps[red].record.Owner = policy.Slot{}
		w.claim(b, "s2", 2)
		w.start(b, "s2", 2)
	})
	both(t, "an expiry by a renewal that was forgotten", "I8", func(w *world, again bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.register(a, "s1")
		cp := w.checkpoint()
		w.pass(time.Second)
		w.renew(a, "s1")
		w.setBack(cp)
		w.pass(short.Fence() - time.Second + time.Millisecond)
		if again {
			w.renew(a, "s1")
		}
		w.sendRecords(b)
		w.ok(b, machine.OpExpire, w.node(a, "s1", policy.SessionExpired))
	})
	both(t, "exclusive: having asked for it is no right", "I1", func(w *world, owned bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.register(a, "s1")
		w.register(b, "s2")
		w.sendRecords(b)
		asked := w.record(b, "s2", 1)
		asked.App.Next = policy.Slot{Node: n1, Session: "s1"}
		w.ok(b, machine.OpAsk, asked)
		cp := w.checkpoint()
		w.claim(a, "s1", 2)
		if owned {
			cp = w.checkpoint()
		}
		w.start(a, "s1", 2)
		w.setBack(cp)
		w.c.apps[red].record.Owner = policy.Slot{}
		w.claim(b, "s2", 3)
		w.start(b, "s2", 3)
	})
	both(t, "an epoch that was forgotten is given again", "I3", func(w *world, read bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.register(a, "s1")
		w.register(b, "s2")
		cp := w.checkpoint()
		w.claim(a, "s1", 2)
		run := w.start(a, "s1", 2)
		if read {
			w.sendRecords(b)
		}
		w.c.Gone(a, run, w.now)
		w.setBack(cp)
		w.ok(b, machine.OpClaim, w.record(b, "s2", 1))
		w.start(b, "s2", 1)
	})
	both(t, "one that the store still has is not", "I3", func(w *world, kept bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.register(a, "s1")
		w.register(b, "s2")
		cp := w.checkpoint()
		w.claim(a, "s1", 2)
		if kept {
			cp = w.checkpoint()
		}
		w.setBack(cp)
		w.ok(b, machine.OpClaim, w.record(b, "s2", 1))
	})
}

func TestDamagedRecordExcusesALowerEpochInTwoCases(t *testing.T) {
	damage := func(w *world, record policy.Record) {
		w.rev++
		record.Rev = w.rev
		w.records[record.Key] = record
		w.c.Corrupted(record, false)
	}
	recreate := func(w *world, l PID, high policy.Epoch) {
		w.ok(l, machine.OpRecreate, policy.Record{Key: policy.AppKey(red), App: &policy.AppRecord{App: red, High: high, Want: policy.WantRun}})
	}
	garbage := policy.Record{Key: policy.AppKey(red), Damaged: "garbage"}
	both(t, "only a node without a lease has read the first repair", "I3", func(w *world, hasLease bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.register(a, "s1")
		w.register(b, "s2")
		recreate(w, a, 12)
		damage(w, garbage)
		recreate(w, a, 13+policy.EpochGap)
		w.sendRecords(a)
		if !hasLease {
			w.ok(a, machine.OpClose, w.node(a, "s1", policy.SessionClosed))
		}
		damage(w, garbage)
		recreate(w, b, 1+policy.EpochGap)
	})
	both(t, "the cluster has continued from a forged epoch", "I3", func(w *world, runs bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.register(b, "s2")
		damage(w, policy.Record{Key: policy.AppKey(red), App: &policy.AppRecord{App: red, High: 1 << 40}})
		if run := w.run(a, "s1", 1<<40+1); !runs {
			w.c.Gone(a, run, w.now)
		}
		recreate(w, b, policy.EpochGap)
	})
	both(t, "only a node that has not used the forged epoch may leave it", "I3", func(w *world, same bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.register(b, "s2")
		damage(w, policy.Record{Key: policy.AppKey(red), App: &policy.AppRecord{App: red, High: 1 << 40}})
		if w.c.Gone(a, w.run(a, "s1", 1<<40+1), w.now); same {
			b = a
		}
		recreate(w, b, policy.EpochGap)
	})
}

func TestLostBucketExcusesOnlyUnknownLongerLeases(t *testing.T) {
	long := lease(20 * time.Second)
	beside := func(w *world, a PID, by func() PID) {
		w.run(a, "s1", 1)
		w.loseBucket()
		b := by()
		w.pass(short.TTL + short.Fence())
		w.register(b, "s2")
		w.claim(b, "s2", 1)
		w.start(b, "s2", 1)
	}
	both(t, "a longer lease than a new process can know of", "I1", func(w *world, known bool) {
		a, b := w.boot(n1, long), w.boot(n2, short)
		beside(w, a, func() PID {
			if known {
				return b
			}
			w.c.Died(b)
			return w.boot(n2, short)
		})
	})
	t.Run("a longer lease that is on the node's disk", func(t *testing.T) {
		w := newWorld(t)
		beside(w, w.boot(n1, long), func() PID {
			b := w.boot(n2, short)
			w.c.processes[b].longest = long.TTL
			return b
		})
		w.caught("I1")
	})
	both(t, "until its fence", "I4", func(w *world, late bool) {
		a := w.boot(n1, long)
		beside(w, a, func() PID { return w.boot(n2, short) })
		w.pass(long.Fence() + long.Kill + long.Late - short.TTL - short.Fence())
		if late {
			w.pass(time.Millisecond)
		}
		w.c.checkFence(&w.c.instances[0], w.now)
	})
	t.Run("the old lease is not longer than the new one", func(t *testing.T) {
		w := newWorld(t)
		beside(w, w.boot(n1, lease(short.TTL)), func() PID { return w.boot(n2, short) })
		w.caught("I1")
	})
	t.Run("a claim in the current bucket", func(t *testing.T) {
		w := newWorld(t)
		a := w.boot(n1, long)
		w.loseBucket()
		b := w.boot(n2, short)
		w.run(a, "s1", 1)
		w.c.apps[red].record.Owner = policy.Slot{}
		w.run(b, "s2", 2)
		w.caught("I1")
	})
	both(t, "epochs begin again, but not on a node that has them on disk", "I3", func(w *world, same bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.c.Gone(a, w.run(a, "s1", 2), w.now)
		w.loseBucket()
		if same {
			w.register(a, "s2")
			w.claim(a, "s2", 1)
			w.start(a, "s2", 1)
			return
		}
		w.run(b, "s2", 1)
	})
}

func TestCheckerToleratesAHostPauseOnlyWithinLimits(t *testing.T) {
	// start starts a second instance just when the owner's paused host continues.
	start := func(w *world, b, paused PID) {
		w.c.Slept(func(l PID) bool { return l == paused })
		w.c.apps[red].record.Owner = policy.Slot{}
		w.register(b, "s2")
		w.claim(b, "s2", 2)
		w.start(b, "s2", 2)
	}
	both(t, "its lease ran out while its host was paused, and not another", "I1", func(w *world, other bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.run(a, "s1", 1)
		w.pass(short.TTL)
		start(w, b, map[bool]PID{false: a, true: b}[other])
	})
	both(t, "nor while it has a lease", "I1", func(w *world, within bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		w.run(a, "s1", 1)
		if !within {
			w.pass(short.TTL)
		}
		start(w, b, a)
	})
	both(t, "nobody is left who would end it: an expiry, not a proof of death", "I4", func(w *world, dead bool) {
		a, b := w.boot(n1, short), w.boot(n2, short)
		run := w.run(a, "s1", 1)
		w.c.Died(a)
		w.c.Excuse(a, run)
		w.pass(short.TTL)
		w.sendRecords(b)
		state := policy.SessionExpired
		if dead {
			state = policy.SessionDead
		}
		w.ok(b, machine.OpExpire, w.node(a, "s1", state))
	})
}

func TestFalseAlarmIsAViolation(t *testing.T) {
	both(t, "after a set back behind an instance", "alarm", func(w *world, before bool) {
		a := w.boot(n1, short)
		w.register(a, "s1")
		cp := w.checkpoint()
		w.claim(a, "s1", 1)
		w.start(a, "s1", 1)
		if before {
			cp = w.checkpoint()
		}
		w.setBack(cp)
		w.c.Alarmed(n1, red, "two")
	})
}

// An owner keeps the app when the app's list changes, until a better node returns.
func TestOwnerMayKeepTheAppAfterAListChange(t *testing.T) {
	w := newWorld(t)
	b := w.boot(n2, short)
	w.register(b, "s2")
	spec := &policy.Spec{App: red, Takeover: policy.Exclusive, Groups: [][]node.Name{{n1}, {n2}}}
	rec := w.record(b, "s2", 1)
	rec.App.Spec = spec.Version()
	w.ok(b, machine.OpClaim, rec)
	w.start(b, "s2", 1)
	for _, tc := range []struct {
		changes         int
		returned, stays bool
	}{{0, false, false}, {1, false, true}, {1, true, false}} {
		spec.Changes = tc.changes
		why := w.c.Converged(red, Standing{Candidates: []node.Name{n1, n2}, Spec: spec, Returned: tc.returned})
		if (why == "") != tc.stays || !tc.stays && !strings.Contains(why, "are candidates") {
			t.Errorf("%+v: %q", tc, why)
		}
	}
}
