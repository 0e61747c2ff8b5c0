package machine

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func nodes(ns ...node.Name) []node.Name { return ns }

// wantsState expects a write that ends a node's session with the given state, and changes nothing else
// in the record.
func (r *rig) wantsState(op Op, old policy.Record, state policy.SessionState) Write {
	r.t.Helper()
	w := r.write(op)
	want := *old.Node
	want.State, want.Death = state, w.Write.Record.Node.Death
	if d := want.Death; d.Session != want.Session || (d.Proof == policy.ProofLease) != (state == policy.SessionExpired) {
		r.t.Errorf("%s notes the death as %+v", op, d)
	}
	if got := *w.Write.Record.Node; !reflect.DeepEqual(got, want) || w.Write.Expect != old.Rev {
		r.t.Errorf("%s writes %+v at %d, want %+v at %d", op, got, w.Write.Expect, want, old.Rev)
	}
	return w
}

// frozen stores the session record of a node that sends no more heartbeats or renewals.
func (r *rig) frozen(n node.Name, change func(*policy.SessionRecord)) policy.Record {
	r.t.Helper()
	p := r.stranger(n)
	p.rec.Session, p.rec.Process = "s-old", p.process
	if change != nil {
		change(&p.rec)
	}
	return r.putNode(p.rec)
}

func TestInventedNodesShareOneLimit(t *testing.T) {
	const apps = unknownAppsMax * 3 / 5
	m := &Machine{facts: facts{memberOf: map[node.Name]*member{}, bucket: bucket{ready: true}}}
	m.member("real@x").rev = 1
	var kept []int
	for _, n := range nodes("a@x", "b@x", "c@x", "real@x") {
		mb := m.member(n)
		for i := range apps {
			m.setReport(mb, AppHeartbeat{App: policy.App(fmt.Sprintf("app%05d", i)), Started: true})
		}
		kept = append(kept, len(mb.said))
	}
	if want := []int{apps, unknownAppsMax - apps, 0, apps}; !reflect.DeepEqual(kept, want) {
		t.Errorf("the nodes have %v reports, want %v", kept, want)
	}
	hidden := m.member("hidden@x")
	for _, said := range []AppHeartbeat{{App: "local", Running: true}, {App: "former", Epoch: 7}} {
		if m.setReport(hidden, said); hidden.saidAbout(said.App) != said {
			t.Errorf("the other nodes have crowded out %+v", said)
		}
	}
}

func TestExpireSession(t *testing.T) {
	for _, tc := range []struct {
		name   string
		theirs time.Duration
		after  time.Duration
	}{
		{"own lease is longer", time.Second, 3 * time.Second},
		{"stated lease is longer", 7 * time.Second, 7 * time.Second},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newRig(t)
			c := r.frozen(n1, func(s *policy.SessionRecord) { s.TTL = policy.Duration(tc.theirs) })
			r.pass(tc.after - time.Millisecond)
			r.noWrite()
			r.pass(time.Millisecond)
			r.ok(r.wantsState(OpExpire, c, policy.SessionExpired))
			r.pass(10 * time.Second)
			r.noWrite()
		})
	}
	t.Run("without a session of its own", func(t *testing.T) {
		r := newRig(t, manualRenew)
		run, _ := r.owns()
		c := r.frozen(n1, nil)
		r.fenceNow()
		r.writes = nil
		r.pass(r.lease().TTL)
		r.wantsState(OpExpire, c, policy.SessionExpired)
		if r.m.lease.Session() != "" || r.killed() != run {
			t.Error("it was to have no session")
		}
	})
	for _, state := range []policy.SessionState{policy.SessionClosed, policy.SessionExpired, policy.SessionDead} {
		t.Run("not a session that is "+string(state), func(t *testing.T) {
			r := newRig(t)
			r.frozen(n1, func(s *policy.SessionRecord) { s.State = state })
			r.pass(10 * time.Second)
			r.noWrite()
		})
	}
	t.Run("not a session that a silent node renews", func(t *testing.T) {
		r := newRig(t)
		r.join(n1).mute = true
		r.pass(10 * time.Second)
		r.noWrite()
	})
	t.Run("a node sends heartbeats but does not renew", func(t *testing.T) {
		r := newRig(t)
		p := r.join(n1)
		p.stuck = true
		r.pass(r.lease().TTL)
		r.wantsState(OpExpire, r.records[policy.NodeKey(n1)], policy.SessionExpired)
	})
	t.Run("refused: not done, count again", func(t *testing.T) {
		r := newRig(t)
		p := r.stranger(n1)
		p.rec.Session, p.rec.Process = "s-old", p.process
		r.putNode(p.rec)
		r.pass(r.lease().TTL)
		w := r.write(OpExpire)
		r.unheard = true
		p.rec.Seq++
		c := r.putNode(p.rec)
		r.refuse(w)
		r.reread()
		r.step(r.change(c))
		r.pass(r.lease().TTL - time.Millisecond)
		r.noWrite()
		r.pass(time.Millisecond)
		r.wantsState(OpExpire, c, policy.SessionExpired)
	})
	t.Run("no answer: read again", func(t *testing.T) {
		r := newRig(t)
		c := r.frozen(n1, nil)
		r.pass(r.lease().TTL)
		w := r.write(OpExpire)
		r.unknown(w)
		r.reread() // the write was not applied
		r.pass(100 * time.Millisecond)
		w = r.wantsState(OpExpire, c, policy.SessionExpired)
		r.commit(w)
		r.unknown(w)
		r.reread() // the write was applied
		r.pass(time.Second)
		r.noWrite()
	})
}

func TestProofOfDeathEndsSession(t *testing.T) {
	sameHost := func(s *policy.SessionRecord) { s.Host, s.UID = hostA, 1000 }
	t.Run("proved gone", func(t *testing.T) {
		r := newRig(t)
		c := r.frozen(n1, sameHost)
		if len(r.proves) != 1 || !reflect.DeepEqual(r.proves[0].Record, *c.Node) {
			t.Fatalf("proves = %+v", r.proves)
		}
		r.noWrite()
		r.step(Proved{Node: n1, Process: c.Node.Process, Gone: true})
		r.ok(r.wantsState(OpCertify, c, policy.SessionDead))
		r.noWrite()
	})
	t.Run("not proved: check again until the lease ends", func(t *testing.T) {
		r := newRig(t)
		c := r.frozen(n1, sameHost)
		for range 3 {
			r.step(Proved{Node: n1, Process: c.Node.Process})
			r.pass(50 * time.Millisecond)
		}
		r.noWrite()
		if len(r.proves) != 4 {
			t.Errorf("looked %d times, want 4", len(r.proves))
		}
		r.pass(r.lease().TTL)
		r.wantsState(OpExpire, c, policy.SessionExpired)
	})
	t.Run("many silent nodes cost as many checks as one", func(t *testing.T) {
		r := newRig(t)
		for i := range 10 {
			r.frozen(node.Name(fmt.Sprintf("silent%d@x", i)), sameHost)
		}
		checks, answered := map[node.Name]int{}, 0
		for range 1200 / 50 {
			for ; answered < len(r.proves); answered++ {
				rec := r.proves[answered].Record
				checks[rec.Node]++
				r.step(Proved{Node: rec.Node, Process: rec.Process})
			}
			r.pass(50 * time.Millisecond)
		}
		if len(checks) != 10 || slices.ContainsFunc(slices.Collect(maps.Values(checks)), func(n int) bool { return n != 3 }) {
			t.Errorf("checks in 1.2 s: %v, want one at once and then one every 500 ms", checks)
		}
	})
	for _, tc := range []struct {
		name   string
		change func(*policy.SessionRecord)
	}{
		{"another machine", func(s *policy.SessionRecord) { s.Host.MachineID = "x" }},
		{"another boot", func(s *policy.SessionRecord) { s.Host.BootID = "x" }},
		{"another PID namespace", func(s *policy.SessionRecord) { s.Host.PIDNamespace = 8 }},
		{"another user", func(s *policy.SessionRecord) { s.UID = 0 }},
		{"no longer live", func(s *policy.SessionRecord) { s.State = policy.SessionClosed }},
	} {
		t.Run("no proof: "+tc.name, func(t *testing.T) {
			r := newRig(t)
			r.frozen(n1, func(s *policy.SessionRecord) { sameHost(s); tc.change(s) })
			r.pass(time.Second)
			r.noWrite()
			if len(r.proves) > 0 {
				t.Errorf("asked for %+v", r.proves)
			}
		})
	}
	t.Run("a node that sends heartbeats is not checked", func(t *testing.T) {
		r := newRig(t)
		p := r.stranger(n1)
		sameHost(&p.rec)
		p.register("s1")
		r.proves = nil // the record was seen before the first heartbeat
		r.step(Proved{Node: n1, Process: p.process})
		r.pass(time.Second)
		if len(r.proves) > 0 {
			t.Errorf("asked for %+v", r.proves)
		}
	})
	t.Run("a proof for another node process proves nothing", func(t *testing.T) {
		r := newRig(t)
		r.frozen(n1, sameHost)
		r.step(Proved{Node: n1, Process: "another", Gone: true})
		r.noWrite()
	})
	t.Run("a record that names no node process is not proved gone by default", func(t *testing.T) {
		r := newRig(t)
		r.frozen(n1, func(s *policy.SessionRecord) { s.Process = "" })
		r.pass(time.Second)
		r.noWrite()
	})
	t.Run("the next process came in between", func(t *testing.T) {
		r := newRig(t)
		c := r.frozen(n1, sameHost)
		next := *c.Node
		next.Process, next.Session = "next-agent", "s-next"
		r.putNode(next)
		r.step(Proved{Node: n1, Process: c.Node.Process, Gone: true})
		r.noWrite()
	})
	t.Run("a late renewal of the dead node comes first: write again", func(t *testing.T) {
		r := newRig(t)
		c := r.frozen(n1, sameHost)
		r.step(Proved{Node: n1, Process: c.Node.Process, Gone: true})
		w := r.write(OpCertify)
		r.unheard = true
		late := *c.Node
		late.Seq++
		c = r.putNode(late)
		r.refuse(w)
		r.reread()
		r.wantsState(OpCertify, c, policy.SessionDead)
	})
	t.Run("refused by another process: finished", func(t *testing.T) {
		r := newRig(t)
		c := r.frozen(n1, sameHost)
		r.step(Proved{Node: n1, Process: c.Node.Process, Gone: true})
		w := r.write(OpCertify)
		r.unheard = true
		next := *c.Node
		next.Process, next.Session = "next-agent", "s-next"
		r.putNode(next)
		r.refuse(w)
		r.reread()
		r.noWrite()
	})
	t.Run("no answer: read again, idempotent", func(t *testing.T) {
		r := newRig(t)
		c := r.frozen(n1, sameHost)
		r.step(Proved{Node: n1, Process: c.Node.Process, Gone: true})
		r.unknown(r.write(OpCertify))
		r.reread()
		r.pass(100 * time.Millisecond)
		r.wantsState(OpCertify, c, policy.SessionDead)
	})
	t.Run("its own former process on this host, before it registers", func(t *testing.T) {
		r := bareRig(t)
		r.unheard = true
		earlier := former(policy.SessionLive)
		sameHost(&earlier)
		c := r.putNode(earlier)
		r.snapshot()
		if len(r.proves) != 1 {
			t.Fatalf("proves = %+v", r.proves)
		}
		r.step(Proved{Node: n2, Process: "old-agent", Gone: true})
		dead := r.ok(r.wantsState(OpCertify, c, policy.SessionDead))
		if w := r.write(OpRegister); w.Write.Expect != dead.Rev {
			t.Errorf("register expects %d, want %d", w.Write.Expect, dead.Rev)
		}
	})
}

// A node is suspected to be down after three missed heartbeats, or when its connection ends. Neither
// proves that the node is dead.
func TestSilentOrDisconnectedNodeIsSuspected(t *testing.T) {
	t.Run("three heartbeats missed", func(t *testing.T) {
		r := newRig(t)
		p := r.join(n1)
		p.silent = true
		r.pass(r.lease().Suspicion() - time.Millisecond)
		if !r.m.memberOf[n1].isUp() {
			t.Error("suspected early")
		}
		r.pass(time.Millisecond)
		if r.m.memberOf[n1].isUp() || countHistory(r, audit.NodeSuspect) != 1 {
			t.Error("not suspected")
		}
	})
	t.Run("a connection ended", func(t *testing.T) {
		r := newRig(t)
		p := r.join(n1)
		r.step(Disconnected{Node: n1})
		if r.m.memberOf[n1].isUp() {
			t.Error("not suspected")
		}
		p.speak()
		if !r.m.memberOf[n1].isUp() {
			t.Error("still suspected though heard")
		}
	})
	t.Run("its record has a proof of death", func(t *testing.T) {
		r := newRig(t, timeout(0))
		p := r.standby(n1)
		r.put(ownedBy(p, 4))
		r.call(VerbStart)
		p.ends(policy.SessionDead) // the record says that the peer is dead, but its connection still seems open
		if r.m.memberOf[n1].isUp() || countHistory(r, audit.NodeSuspect) != 1 {
			t.Error("not suspected")
		}
		r.write(OpClaim)
	})
	t.Run("the death of another process is certified", func(t *testing.T) {
		r := newRig(t)
		p := r.join(n1)
		p.process += "'"
		p.n = 0
		p.speak()
		p.suspected() // the peer's previous process times out
		p.speak()
		p.ends(policy.SessionDead)
		if !r.m.memberOf[n1].isUp() {
			t.Error("the next process is suspected")
		}
	})
	t.Run("only one node writes the event", func(t *testing.T) {
		r := newRig(t)
		r.join(n1)
		p := r.join(n3)
		p.suspected()
		if countHistory(r, audit.NodeSuspect) != 0 {
			t.Error("n1 is there to write it")
		}
	})
	t.Run("late and foreign heartbeats count for nothing", func(t *testing.T) {
		r := newRig(t)
		p := r.join(n1)
		old := Heartbeat{Node: n1, Process: p.process, Session: p.session, N: 99, Phase: PhaseUp}
		p.returns()
		p.suspected()
		r.step(Heard{Heartbeat: old})                                                                    // a late heartbeat of the earlier process
		r.step(Heard{Heartbeat: Heartbeat{Node: n1, Process: p.process, N: p.n, Phase: PhaseUp}})        // a duplicate heartbeat
		r.step(Heard{Heartbeat: Heartbeat{Node: n1, Process: r.m.cfg.Process, N: 1000, Phase: PhaseUp}}) // a heartbeat with the receiver's own process ID
		r.step(Heard{Heartbeat: Heartbeat{Process: "x", N: 1}})                                          // without a node name
		r.step(Heard{Heartbeat: Heartbeat{Node: n1, N: 1}})                                              // without a process ID
		if r.m.memberOf[n1].isUp() {
			t.Error("heard")
		}
	})
}

func countHistory(r *rig, typ audit.EventType) int {
	n := 0
	for _, h := range r.history {
		if h.Type == typ {
			n++
		}
	}
	return n
}

// Somebody with the cookie can forge a heartbeat that makes a live node look down. The node's real
// heartbeats soon correct that.
func TestRealHeartbeatsOverrideForgedOnes(t *testing.T) {
	for name, forged := range map[string]func(*peer) Heartbeat{
		"a count that can't be reached": func(p *peer) Heartbeat {
			return Heartbeat{Node: n1, Process: p.process, Session: p.session, N: 1 << 60, Phase: PhaseLeft}
		},
		"another process without a session": func(*peer) Heartbeat {
			return Heartbeat{Node: n1, Process: "forged", N: 1, Phase: PhaseLeft}
		},
	} {
		for _, session := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, session %t", name, session), func(t *testing.T) {
				r := newRig(t)
				p := r.stranger(n1)
				if session {
					p.register("s")
				} else {
					p.silent, p.stuck = false, true
					p.speak()
				}
				r.step(Heard{Heartbeat: forged(p)})
				r.pass(3 * time.Second)
				for range 50 {
					if r.pass(100 * time.Millisecond); !r.m.memberOf[n1].isUp() {
						t.Fatal("not heard any more")
					}
				}
			})
		}
	}
}

// After a rollback, the store reuses revisions. So a known revision may now contain the session of a
// new process. A proof of death for the previous process must not end that session.
func TestReusedRevisionDoesNotEndANewSession(t *testing.T) {
	r := newRig(t)
	old := r.putNode(policy.SessionRecord{Node: n1, Session: "u", Process: "a", State: policy.SessionLive, Host: hostA, UID: 1000, TTL: policy.Duration(3 * time.Second)})
	rec := *old.Node
	rec.Session, rec.Process = "v", "b"
	again := old
	again.Node = &rec
	r.step(r.change(again))
	if got := r.m.member(n1).value.Node.Session; got != "v" {
		t.Errorf("it is taken for session %s", got)
	}
	for _, p := range r.proves {
		r.step(Proved{Node: n1, Process: p.Record.Process, Gone: p.Record.Process == "a"})
	}
	r.noWrite()
}

// The status shows no session for a restarted node until its new process has one. A caller who waits for
// the new session must not see the old one.
func TestStatusHasNoSessionOfAnEarlierProcess(t *testing.T) {
	r := newRig(t)
	seen := func() (s status.Node) {
		for _, n := range r.m.Status().Nodes {
			if n.Name == n1 {
				s = n
			}
		}
		return s
	}
	p := r.join(n1)
	if s := seen(); s.State != status.NodeUp || s.Session != p.session {
		t.Errorf("joined: %+v", s)
	}
	p.suspected()
	former := p.session
	p.process, p.n, p.session, p.silent, p.stuck = p.process+"'", 0, "", false, true
	p.speak()
	if s := seen(); s.State != status.NodeUp || s.Session != "" {
		t.Errorf("the next process, while the record is the former's: %+v", s)
	}
	p.register(string(former) + "'")
	if s := seen(); s.State != status.NodeUp || s.Session != former+"'" {
		t.Errorf("registered: %+v", s)
	}
}
