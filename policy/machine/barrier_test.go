package machine

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func barrier(mandatory, optional []node.Name, d policy.Timeout) rigOption {
	return config(func(c *Config) {
		c.Sync = policy.Sync{Mandatory: mandatory, Optional: optional, Timeout: d, Defined: true}
		c.Apps[0].Start = true
	})
}

const fiveSeconds = policy.Timeout(5 * time.Second)

func (r *rig) phase() NodePhase { return r.m.Status().Phase }

func TestBootBarrier(t *testing.T) {
	t.Run("without a timeout the node waits for nobody (A-8)", func(t *testing.T) {
		r := bareRig(t, config(func(c *Config) { c.Sync.Mandatory = nodes(n1) }))
		if r.phase() != PhaseUp {
			t.Error("waits")
		}
	})
	t.Run("opens as soon as all nodes are up, whatever the timeout (A-9)", func(t *testing.T) {
		for _, d := range []policy.Timeout{fiveSeconds, policy.Infinite} {
			r := bareRig(t, barrier(nodes(n1, n2), nodes(n3), d)) // a node may list itself among the nodes to wait for
			r.snapshot()
			r.join(n1)
			r.pass(time.Second)
			if got := r.m.Status().Missing; len(got) != 1 || got[0] != n3 {
				t.Errorf("missing = %v", got)
			}
			r.noWrite()
			r.join(n3)
			if r.phase() != PhaseUp {
				t.Error("still waits")
			}
			r.write(OpRegister)
		}
	})
	t.Run("opens at the timeout if only optional nodes are down (A-9, A-14)", func(t *testing.T) {
		r := bareRig(t, barrier(nil, nodes(n3), fiveSeconds))
		r.pass(4950 * time.Millisecond)
		if r.phase() != PhaseSyncing {
			t.Error("up early")
		}
		r.pass(50 * time.Millisecond)
		if r.phase() != PhaseUp {
			t.Error("still waits")
		}
	})
	t.Run("exit 3 at the timeout if a mandatory node is down (A-11)", func(t *testing.T) {
		r := bareRig(t, barrier(nodes(n1, n3), nil, fiveSeconds))
		r.step(RefusedBy{Node: n3})
		r.join(n1)
		r.pass(5 * time.Second)
		if r.exit == nil || r.exit.Code != 3 || r.exit.Reason != "mandatory nodes down: n3@h (refused: other cookie)" {
			t.Errorf("exit = %+v", r.exit)
		}
		r.noWrite()
	})
	t.Run("a node that has died again does not count (B-14)", func(t *testing.T) {
		r := bareRig(t, barrier(nodes(n1, n3), nil, fiveSeconds))
		r.join(n1).suspected()
		r.join(n3)
		r.pass(time.Second)
		if r.phase() != PhaseSyncing {
			t.Error("up")
		}
	})
	t.Run("hidden nodes take no part (B-25)", func(t *testing.T) {
		r := bareRig(t, barrier(nodes(n1), nil, fiveSeconds))
		r.step(Heard{Heartbeat: Heartbeat{Node: n1, Process: "a", N: 1, Phase: PhaseUp, Hidden: true}})
		if r.phase() != PhaseSyncing {
			t.Error("a hidden node counted")
		}
		r = bareRig(t, barrier(nodes(n1), nil, fiveSeconds), config(func(c *Config) { c.Hidden = true }))
		if r.phase() != PhaseUp {
			t.Error("a hidden node waits")
		}
	})
	t.Run("never ends with infinity", func(t *testing.T) {
		r := bareRig(t, barrier(nodes(n1), nil, policy.Infinite))
		r.pass(time.Hour / 60)
		if r.phase() != PhaseSyncing || r.exit != nil {
			t.Error("ended")
		}
	})
	t.Run("a start meanwhile is pending", func(t *testing.T) {
		r := bareRig(t, barrier(nodes(n1), nil, policy.Infinite))
		r.snapshot()
		r.call(VerbStart)
		r.pass(time.Second)
		r.pending()
		r.quiet()
	})
}

// Two nodes use the same name.
func TestDuplicateName(t *testing.T) {
	other := func(r *rig, process policy.Nonce, session policy.Session, n int) {
		for i := range n {
			r.now = r.now.Add(250 * time.Millisecond)
			r.step(Heard{Heartbeat: Heartbeat{Node: n2, Process: process, Session: session, N: uint64(i + 1), Phase: PhaseUp}})
		}
	}
	exits := func(t *testing.T, r *rig, want bool) {
		t.Helper()
		if got := r.exit != nil && r.exit.Code == 7; got != want {
			t.Errorf("exit = %+v, want 7: %t", r.exit, want)
		}
	}
	t.Run("the node exits if the other process has a session", func(t *testing.T) {
		r := bareRig(t)
		other(r, "zzz", "s", 6)
		exits(t, r, true)
		if !strings.Contains(r.exit.Reason, "another node seems to use the name") {
			t.Errorf("exit = %+v", r.exit)
		}
	})
	t.Run("of two processes without a session, the lower ID stays", func(t *testing.T) {
		r := bareRig(t)
		other(r, "zzz", "", 6)
		exits(t, r, false)
		r = bareRig(t)
		other(r, "aaa", "", 6)
		exits(t, r, true)
	})
	t.Run("late heartbeats of a dead process are no duplicate", func(t *testing.T) {
		r := bareRig(t)
		other(r, "zzz", "s", 2)
		r.pass(5 * time.Second)
		exits(t, r, false)
	})
	t.Run("the process with a session stays", func(t *testing.T) {
		r := newRig(t)
		other(r, "aaa", "s", 10)
		exits(t, r, false)
	})
	t.Run("a foreign node process renews the record of this name", func(t *testing.T) {
		r := bareRig(t)
		r.snapshot()
		r.write(OpRegister)
		rec := former(policy.SessionLive)
		for range 3 {
			rec.Seq++
			r.putNode(rec)
		}
		exits(t, r, true)
	})
}

// Under Erlang's rules, a joining node is refused if its specification differs. The running nodes are unaffected (B-10).
func TestNodeWithAnotherSpecIsRefused(t *testing.T) {
	differs := func(r *rig) {
		r.store(policy.Record{Key: policy.ConfigKey(), Config: &policy.SpecRecord{Node: n1, Digest: "another", Specs: []policy.Spec{{App: "myapp", Rules: policy.ErlangRules}}}})
		r.step(Heard{Heartbeat: Heartbeat{Node: n1, Process: "a", Session: "s", N: 1, Phase: PhaseUp, Full: true, Digest: "another"}})
	}
	t.Run("the joining node ends with 6", func(t *testing.T) {
		r := bareRig(t)
		differs(r)
		if r.exit == nil || r.exit.Code != 6 || !strings.Contains(r.exit.Reason, "n1@h") {
			t.Errorf("exit = %+v", r.exit)
		}
		st := r.m.Status()
		if d := st.Document("", status.Quorum{}, nil); d.FindNode(d.Node).State != status.NodeLeft {
			t.Errorf("its last status has %+v", d.Nodes)
		}
	})
	t.Run("calls that wait are answered before the end", func(t *testing.T) {
		r := bareRig(t)
		r.call(VerbStart)
		differs(r)
		if err := r.answer(); err == nil || err.Kind != RefuseClosing {
			t.Errorf("start: %v", err)
		}
	})
	t.Run("a node with a session stays", func(t *testing.T) {
		r := newRig(t)
		differs(r)
		if r.exit != nil {
			t.Errorf("exit = %+v", r.exit)
		}
	})
	t.Run("a hidden node stays", func(t *testing.T) {
		r := bareRig(t, config(func(c *Config) { c.Hidden = true }))
		differs(r)
		if r.exit != nil {
			t.Errorf("exit = %+v", r.exit)
		}
	})
}

func TestHeartbeats(t *testing.T) {
	r := newRig(t)
	count := func() (full, brief int) {
		for range 20 { // five seconds
			r.now = r.now.Add(250 * time.Millisecond)
			for _, a := range r.m.Step(r.now, Tick{}) {
				switch b, ok := a.(SendHeartbeat); {
				case !ok:
				case b.Heartbeat.Full:
					full++
				default:
					brief++
				}
			}
		}
		return full, brief
	}
	if full, brief := count(); full > 0 || brief != 20 {
		t.Errorf("%d full and %d brief heartbeats in five seconds", full, brief)
	}
	t.Run("at once when something changes", func(t *testing.T) {
		r := newRig(t)
		n := r.heartbeat.N
		r.call(VerbPermit, permitted(false))
		if r.heartbeat.N != n+1 || r.heartbeat.Apps[0].Unable != status.StandingDenied {
			t.Errorf("heartbeat = %+v", r.heartbeat)
		}
	})
	t.Run("a brief heartbeat keeps the details of the last full one", func(t *testing.T) {
		r := newRig(t)
		p := r.standby(n1)
		r.step(Heard{Heartbeat: Heartbeat{Node: n1, Process: p.process, Session: p.session, N: 99, Phase: PhaseUp}})
		if !r.m.appOf[theApp].reportBy(n1).Started || !r.m.memberOf[n1].known {
			t.Error("forgotten")
		}
	})
}
