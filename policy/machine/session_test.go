package machine

import (
	"reflect"
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

// former returns a session record that another process of n2 wrote.
func former(state policy.SessionState) policy.SessionRecord {
	return policy.SessionRecord{
		Node: n2, Session: "old", Process: "old-agent", State: state, TTL: policy.Duration(3 * time.Second),
		Host: policy.Host{MachineID: "elsewhere"},
	}
}

func TestRegisterSession(t *testing.T) {
	t.Run("absent record", func(t *testing.T) {
		r := bareRig(t)
		r.snapshot()
		w := r.write(OpRegister)
		got := *w.Write.Record.Node
		want := policy.SessionRecord{
			Node: n2, Session: got.Session, Process: "agent-2", State: policy.SessionLive, Host: hostA, PID: 22,
			StartTime: 222, UID: 1000, Groups: "/run/groups", TTL: policy.Duration(3 * time.Second), Seq: 1, Since: rigWall,
		}
		if got.Session == "" || !reflect.DeepEqual(got, want) || w.Write.Expect != 0 {
			t.Errorf("register writes %+v at %d", got, w.Write.Expect)
		}
		r.ok(w)
		if !r.m.lease.Valid(r.now) || r.heartbeat.Session != got.Session {
			t.Errorf("session %+v, heartbeat %q after OK", r.m.lease, r.heartbeat.Session)
		}
	})
	for _, state := range []policy.SessionState{policy.SessionClosed, policy.SessionExpired, policy.SessionDead} {
		t.Run("former process "+string(state), func(t *testing.T) {
			r := bareRig(t)
			r.unheard = true
			c := r.putNode(former(state))
			r.snapshot()
			if w := r.write(OpRegister); w.Write.Expect != c.Rev || w.Write.Record.Node.Session == "old" {
				t.Errorf("register = %+v, want a new session at %d", w.Write, c.Rev)
			}
		})
	}
	t.Run("live record of a foreign node process is never overwritten", func(t *testing.T) {
		r := bareRig(t)
		r.unheard = true
		r.putNode(former(policy.SessionLive))
		r.snapshot()
		r.pass(2900 * time.Millisecond)
		r.noWrite()
		if len(r.proves) > 0 {
			t.Error("looked for processes of another host")
		}
		r.pass(150 * time.Millisecond)
		c := r.ok(r.write(OpExpire))
		if w := r.write(OpRegister); w.Write.Expect != c.Rev {
			t.Errorf("register expects %d, want %d", w.Write.Expect, c.Rev)
		}
	})
	t.Run("live record of this node process after its fence", func(t *testing.T) {
		r := newRig(t, manualRenew)
		s, _ := r.starting()
		before := r.m.lease.Session()
		r.fenceNow()
		if id := r.killed(); id != s.Run {
			t.Errorf("killed run %d, want %d", id, s.Run)
		}
		r.writes = nil
		r.pass(time.Second)
		r.noWrite() // an app of the node's previous process may still be running
		r.step(Exited{Run: s.Run})
		w := r.write(OpRegister)
		if got := w.Write.Record.Node; got.Session == before || w.Write.Expect != r.records[policy.NodeKey(n2)].Rev {
			t.Errorf("register = %+v at %d", got, w.Write.Expect)
		}
	})
	t.Run("not in the barrier, not when hidden, not in an unknown bucket", func(t *testing.T) {
		for _, opt := range []rigOption{
			config(func(c *Config) { c.Sync = policy.Sync{Mandatory: nodes(n1), Timeout: policy.Infinite, Defined: true} }),
			config(func(c *Config) { c.Hidden = true }),
			config(func(c *Config) { c.Memory = Memory{} }),
		} {
			r := bareRig(t, opt)
			r.snapshot()
			r.pass(time.Second)
			r.noWrite()
		}
	})
	t.Run("refused: read again and decide again", func(t *testing.T) {
		r := bareRig(t)
		r.snapshot()
		w := r.write(OpRegister)
		r.unheard = true
		c := r.putNode(former(policy.SessionDead))
		r.refuse(w)
		r.noWrite()
		r.reread()
		if again := r.write(OpRegister); again.Write.Expect != c.Rev || again.Write.ID == w.Write.ID {
			t.Errorf("register = %+v, want a new request at %d", again.Write, c.Rev)
		}
	})
	t.Run("refused by a live foreign session: wait", func(t *testing.T) {
		r := bareRig(t)
		r.snapshot()
		w := r.write(OpRegister)
		r.unheard = true
		r.putNode(former(policy.SessionLive))
		r.refuse(w)
		r.reread()
		r.pass(time.Second)
		r.noWrite()
	})
	t.Run("no answer, but applied: adopt the session without a lease", func(t *testing.T) {
		r := bareRig(t, manualRenew)
		r.put(free(4))
		r.snapshot()
		w := r.write(OpRegister)
		r.call(VerbStart)
		r.jump(400 * time.Millisecond)
		c := r.commit(w)
		r.unknown(w)
		r.reread()
		if r.m.lease.Session() != c.Node.Session || r.m.lease.Valid(r.now) {
			t.Fatalf("session %+v, want adopted and not valid", r.m.lease)
		}
		renew := r.write(OpRenew) // the node claims nothing until this renewal is acknowledged
		if renew.Write.Expect != c.Rev {
			t.Errorf("renew expects %d, want %d", renew.Write.Expect, c.Rev)
		}
		sent := r.now
		r.jump(100 * time.Millisecond)
		r.ok(renew)
		if got, want := r.m.lease.Deadline().At, sent.Add(r.lease().Fence()); got != want {
			t.Errorf("deadline %v, want %v", got, want)
		}
		r.write(OpClaim)
	})
	t.Run("no answer and not applied: write again at the same revision", func(t *testing.T) {
		r := bareRig(t)
		r.snapshot()
		w := r.write(OpRegister)
		r.unknown(w)
		r.reread()
		r.noWrite() // no immediate retry, because the write may still be applied
		r.pass(100 * time.Millisecond)
		again := r.write(OpRegister)
		if again.Write.Expect != 0 || again.Write.Record.Node.Session == w.Write.Record.Node.Session {
			t.Errorf("register = %+v", again.Write)
		}
		r.commit(w) // the first write is applied after all; its answer is ignored
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: r.rev})
		if r.m.lease.Session() != "" {
			t.Error("a late acknowledgement made a session")
		}
	})
}

func TestRenewSession(t *testing.T) {
	t.Run("after the renewal interval, at the session's revision", func(t *testing.T) {
		r := newRig(t, manualRenew)
		c := r.records[policy.NodeKey(n2)]
		r.pass(r.lease().Renew - time.Millisecond)
		r.noWrite()
		r.pass(time.Millisecond)
		w := r.write(OpRenew)
		want := *c.Node
		want.Seq++
		if got := *w.Write.Record.Node; !reflect.DeepEqual(got, want) || w.Write.Expect != c.Rev {
			t.Errorf("renew writes %+v at %d, want %+v at %d", got, w.Write.Expect, want, c.Rev)
		}
	})
	t.Run("refused, the session is gone: kill and forget", func(t *testing.T) {
		for _, foreign := range []policy.SessionRecord{
			former(policy.SessionLive),
			func() policy.SessionRecord { s := former(policy.SessionExpired); s.Process = "agent-2"; return s }(),
		} {
			r := newRig(t, manualRenew)
			run, _ := r.owns()
			r.jump(r.lease().Renew)
			w := r.write(OpRenew)
			r.unheard = true
			r.putNode(foreign)
			r.refuse(w)
			r.reread()
			if r.killed() != run || r.m.lease.Session() != "" || r.m.appOf[theApp].claim != nil {
				t.Errorf("session %+v, claim %+v", r.m.lease, r.m.appOf[theApp].claim)
			}
		}
	})
	t.Run("refused, still mine: adopt the revision, renew again", func(t *testing.T) {
		r := newRig(t, manualRenew)
		deadline := r.m.lease.Deadline().At
		r.jump(r.lease().Renew)
		w := r.write(OpRenew)
		r.unheard = true
		mine := *w.Write.Record.Node
		mine.Seq += 7
		c := r.putNode(mine)
		r.refuse(w)
		r.reread()
		if again := r.write(OpRenew); again.Write.Expect != c.Rev {
			t.Errorf("renew expects %d, want %d", again.Write.Expect, c.Rev)
		}
		if r.m.lease.Deadline().At != deadline {
			t.Error("a read moved the deadline")
		}
	})
	t.Run("no answer: the identical request again", func(t *testing.T) {
		r := newRig(t, manualRenew)
		r.jump(r.lease().Renew)
		w := r.write(OpRenew)
		r.jump(r.lease().Request)
		r.unknown(w)
		again := r.write(OpRenew)
		if again.Write.ID != w.Write.ID || again.Write.Expect != w.Write.Expect || again.Write.Record != w.Write.Record {
			t.Errorf("%+v, want the identical request %+v", again.Write, w.Write)
		}
	})
	t.Run("not without a session, and not when a closing node has no apps left", func(t *testing.T) {
		r := newRig(t, manualRenew)
		run, _ := r.owns()
		r.fenceNow()
		r.writes = nil
		r.pass(2 * time.Second)
		r.noWrite()
		if r.killed() != run {
			t.Error("not killed")
		}

		r = newRig(t, manualRenew)
		r.call(VerbShutdown)
		r.write(OpClose)
		r.pass(r.lease().Renew + 50*time.Millisecond)
		r.noWrite()
	})
}
