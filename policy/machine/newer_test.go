package machine

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// newerRecord was written by a newer version of regent. A node never changes such a record, and gives
// the newer version as the reason when it refuses a command.

var newerRecord = policy.Record{Key: policy.AppKey(theApp), Newer: true}

// saysNewer checks that a refusal names a newer version as its reason.
func saysNewer(t *testing.T, what string, err *Refusal) {
	t.Helper()
	if err == nil || !strings.Contains(err.Reason, policy.ByNewer) {
		t.Errorf("%s: %v", what, err)
	}
}

func (r *rig) appStatus() status.App { return r.m.Status().Apps[0] }

func TestAppRecordOfNewerVersionIsLeftAlone(t *testing.T) {
	t.Run("is left alone, whoever runs the app", func(t *testing.T) {
		r := newRig(t)
		p := r.follow()
		r.store(newerRecord)
		if r.heartbeat.Apps[0].Unable != status.StandingNewer {
			t.Errorf("it says %+v, and the others wait for it", r.heartbeat.Apps[0])
		}
		if s := r.appStatus(); s.State != status.AppWaiting || s.Cause != status.CauseNewer || !strings.Contains(s.Error, policy.ByNewer) {
			t.Errorf("status: %+v", s)
		}
		p.says(func(ab *AppHeartbeat) { ab.Run, ab.Epoch = 9, 9 })
		if s := r.appStatus(); s.State != status.AppRunning || s.Node != n1 || s.Epoch != 9 {
			t.Errorf("status while it runs: %+v", s)
		}
		r.pass(time.Minute)
		p.ends(policy.SessionDead)
		r.pass(time.Minute)
		r.quiet()
		r.put(free(9))
		r.ok(r.write(OpClaim))
	})
	t.Run("commands that would write are refused", func(t *testing.T) {
		r := newRig(t)
		r.store(newerRecord)
		r.call(VerbStart)
		saysNewer(t, "start", r.answer())
		r.call(VerbStop, everywhere)
		saysNewer(t, "stop", r.answer())
		r.quiet()
	})
	t.Run("the owner restarts nothing by it: the newer version may have given the app to another node", func(t *testing.T) {
		r := newRig(t, config(func(c *Config) { c.Apps[0].Restart = policy.Restart{Max: 3, Within: time.Minute} }))
		run, _ := r.owns()
		r.store(newerRecord)
		r.step(Exited{Run: run, Reason: "crash"})
		r.pass(time.Minute)
		r.noStart()
	})
	t.Run("the owner goes on by its claim", func(t *testing.T) {
		r := newRig(t, config(func(c *Config) { c.Apps[0].Restart = policy.Restart{Max: 3, Within: time.Minute} }))
		run, _ := r.owns()
		r.store(newerRecord)
		r.pass(time.Minute)
		r.quiet()
		if s := r.appStatus(); s.State != status.AppRunning || s.Node != n2 {
			t.Errorf("status: %+v", s)
		}
		r.fenceNow()
		if r.killed() != run {
			t.Error("killed another run")
		}
		r.step(Exited{Run: run})
		r.ok(r.write(OpRegister))
		r.pass(time.Minute)
		r.quiet()
	})
}

func TestSessionOfNewerVersionIsLeftAlone(t *testing.T) {
	record := func(n string) policy.Record {
		return policy.Record{Key: policy.Key{Kind: policy.KeyNode, Name: n}, Newer: true}
	}
	t.Run("is not ended, though nobody hears the node", func(t *testing.T) {
		r := newRig(t)
		p := r.follow()
		r.store(record(string(n1)))
		p.silent = true
		r.pass(time.Minute)
		r.quiet()
		if s := r.appStatus(); s.Cause != status.CauseNewer {
			t.Errorf("status: %+v", s)
		}
	})
	t.Run("an earlier proof of death still counts", func(t *testing.T) {
		r := newRig(t)
		r.follow().ends(policy.SessionClosed)
		r.store(record(string(n1)))
		r.quiet() // the failover timeout is not over
		r.pass(6 * time.Second)
		r.write(OpClaim)
	})
	t.Run("if the record is this node's own, the node has no session", func(t *testing.T) {
		r := bareRig(t)
		r.records[policy.NodeKey(n2)] = func() policy.Record { c := record(string(n2)); c.Rev = 5; return c }()
		r.snapshot()
		r.pass(time.Minute)
		r.quiet()
		if w := r.m.Status().Waiting; len(w) != 1 || !strings.Contains(w[0], policy.ByNewer) {
			t.Errorf("waits for %q", w)
		}
	})
}

// A newer version may write a session state that this version doesn't know. Such a session must not be
// treated as ended.
func TestUnknownSessionStateIsNotTreatedAsEnded(t *testing.T) {
	r := newRig(t, timeout(0))
	p := r.follow()
	p.rec.State = "resting"
	p.renew()
	r.pass(time.Second)
	r.quiet()
	p.silent = true
	r.pass(r.lease().TTL + 100*time.Millisecond)
	r.ok(r.write(OpExpire))
	r.write(OpClaim)
}

func keepsSpec(c *Config) {
	c.Specification = &policy.SpecRecord{Node: n2, Digest: "d", Specs: []policy.Spec{*c.Apps[0].Spec}}
}

func TestSpecOfNewerVersionIsLeftAlone(t *testing.T) {
	newer := policy.Record{Key: policy.ConfigKey(), Newer: true}
	t.Run("is not replaced, and this node claims nothing until it can read one again", func(t *testing.T) {
		r := newRig(t, config(keepsSpec))
		r.ok(r.write(OpSpec))
		readable := r.records[newer.Key]
		r.join(n1)
		r.store(newer)
		r.pass(time.Minute)
		r.quiet()
		r.call(VerbConfig, func(c *Command) { c.App, c.Apply = "", &policy.SpecRecord{Digest: "e"} })
		saysNewer(t, "config", r.answer())
		r.put(free(4))
		r.call(VerbStart)
		r.pass(time.Minute)
		r.quiet()
		if w := r.m.Status().Waiting; len(w) != 1 || !strings.Contains(w[0], policy.ByNewer) || r.heartbeat.Apps[0].Unable != status.StandingNewer {
			t.Errorf("waits for %q, heartbeat %+v", w, r.heartbeat.Apps)
		}
		r.store(readable)
		r.write(OpClaim)
	})
	t.Run("the owner keeps its app until it loses the claim", func(t *testing.T) {
		r := newRig(t, config(keepsSpec), config(func(c *Config) { c.Apps[0].Restart = policy.Restart{Max: 3, Within: time.Minute} }))
		r.ok(r.write(OpSpec))
		run, _ := r.owns()
		r.store(newer)
		r.pass(time.Minute)
		r.quiet()
		r.step(Exited{Run: run, Reason: "crash"})
		r.pass(time.Second)
		r.start()
		r.fenceNow()
		r.step(Exited{Run: r.killed()})
		r.ok(r.write(OpRegister))
		r.pass(time.Minute)
		r.quiet()
	})
	t.Run("was there before this node: it runs nothing and says so", func(t *testing.T) {
		r := bareRig(t, config(keepsSpec))
		newer.Rev = 5
		r.records[newer.Key] = newer
		r.snapshot()
		r.ok(r.write(OpRegister))
		r.put(free(4))
		r.call(VerbStart)
		r.pass(time.Minute)
		r.quiet()
		if r.exit != nil {
			t.Errorf("it ends: %+v", r.exit)
		}
		if s := r.appStatus(); s.Cause != status.CauseNewer || r.heartbeat.Apps[0].Unable != status.StandingNewer {
			t.Errorf("status: %+v, heartbeat %+v", s, r.heartbeat.Apps)
		}
	})
}

func TestPermissionsOfNewerVersionAreLeftAlone(t *testing.T) {
	r := newRig(t)
	r.store(policy.Record{Key: policy.PermitKey(theApp), Newer: true})
	r.call(VerbPermit, func(c *Command) { c.Persist = true })
	saysNewer(t, "permit", r.answer())
	r.pass(time.Minute)
	r.quiet()
}

// An app with an unknown takeover mode is not taken over. It still fails over.
func TestUnknownTakeoverModeMovesNoApp(t *testing.T) {
	r := newRig(t, timeout(0), func(r *rig, _ *Config) { r.spec.Takeover = "overlap" })
	p := r.standby(n3)
	r.put(ownedBy(p, 4))
	r.call(VerbStart)
	r.pass(time.Minute)
	r.quiet()
	if s := r.appStatus(); s.Cause != status.CauseNewer {
		t.Errorf("status: %+v", s)
	}
	p.ends(policy.SessionDead)
	r.write(OpClaim)
}
